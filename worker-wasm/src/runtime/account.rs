//! The device's account of its daily traffic, which `pages/data-account.js` keeps for the runtime and its transfers.

use js_sys::Error;
use wasm_bindgen::prelude::*;

/// The largest header of a WebSocket frame.
const FRAME_HEADER_BYTES: usize = 14;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = setDataLimit)]
    fn set_data_limit(day: u32, bytes: f64);
    #[wasm_bindgen(js_name = chargeConnection)]
    pub(super) fn charge_connection();
    #[wasm_bindgen(js_name = chargeData)]
    fn charge_data(bytes: usize);
    #[wasm_bindgen(js_name = dataUsed)]
    fn data_used() -> f64;
    #[wasm_bindgen(js_name = dataLeft)]
    fn data_left() -> f64;
}

/// Sets the limit in bytes. A change of `day` resets the count.
pub(super) fn set_limit(day: u32, bytes: Option<u64>) {
    set_data_limit(day, bytes.map_or(f64::INFINITY, |it| it as f64));
}

pub(super) fn charge_frame(frame: &[u8]) {
    charge_data(frame.len() + FRAME_HEADER_BYTES);
}

/// The bytes that the device has used today.
pub(super) fn used() -> u64 {
    data_used() as u64
}

/// The bytes that are neither used nor reserved; `None` without a limit.
pub(super) fn left() -> Option<u64> {
    let bytes = data_left();
    bytes.is_finite().then_some(bytes as u64)
}

/// Whether a transfer has failed because it does not fit into the limit.
pub(super) fn is_over_limit(error: &JsValue) -> bool {
    error.is_object() && error.unchecked_ref::<Error>().name() == "OverDataLimit"
}

//! The device's account of its daily traffic, which `pages/data-account.js` keeps for the runtime and its transfers.

use js_sys::Error;
use wasm_bindgen::prelude::*;

/// The largest header of a WebSocket frame.
const FRAME_HEADER_BYTES: usize = 14;

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = setDataLimit)]
    fn set_data_limit(day: u32, bytes: f64);
    #[wasm_bindgen(js_name = restoreData)]
    fn restore_data(bytes: f64);
    #[wasm_bindgen(js_name = chargeData)]
    fn charge_data(bytes: usize);
    #[wasm_bindgen(js_name = dataUsed)]
    fn data_used() -> f64;
    #[wasm_bindgen(js_name = dataShare)]
    fn data_share() -> f64;
}

/// Sets the limit in bytes. A change of `day` resets the count.
pub(super) fn set_limit(day: u32, bytes: Option<u64>) {
    set_data_limit(day, bytes.map_or(f64::INFINITY, |it| it as f64));
}

/// Adds the bytes that the device had used today when this runtime started.
pub(super) fn restore(bytes: u64) {
    restore_data(bytes as f64);
}

pub(super) fn charge_frame(frame: &[u8]) {
    charge_data(frame.len() + FRAME_HEADER_BYTES);
}

/// The bytes that all tabs have used today.
pub(super) fn used() -> u64 {
    data_used() as u64
}

/// The bytes that this tab may still send in frames; `None` without a limit.
pub(super) fn share() -> Option<u64> {
    let bytes = data_share();
    bytes.is_finite().then_some(bytes as u64)
}

/// Whether a transfer has failed because it does not fit into the limit.
pub(super) fn is_over_limit(error: &JsValue) -> bool {
    error.is_object() && error.unchecked_ref::<Error>().name() == "OverDataLimit"
}

//! Calls into lazily loaded JavaScript modules, which `pages/studio.js` lists by name.

use js_sys::{Array, Function, Promise, Reflect};
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::{JsFuture, spawn_local};

/// Calls the JavaScript function `name`; `None` if it fails to load, or throws.
pub(crate) async fn call_lazy(name: &str, given: &[JsValue]) -> Option<JsValue> {
    let called = call(name, given).ok()?;
    JsFuture::from(called).await.ok()
}

/// Calls the JavaScript function `name` in the background, and ignores failure.
pub(crate) fn spawn_lazy(name: &'static str, given: Vec<JsValue>) {
    spawn_local(async move {
        call_lazy(name, &given).await;
    });
}

fn call(name: &str, given: &[JsValue]) -> Result<Promise, JsValue> {
    let global = js_sys::global();
    let call_lazy: Function = Reflect::get(&global, &"late".into())?.dyn_into()?;
    let given: Array = std::iter::once(&JsValue::from(name)).chain(given).collect();
    call_lazy.apply(&global, &given)?.dyn_into()
}

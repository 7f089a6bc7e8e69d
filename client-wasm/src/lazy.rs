//! Calls into lazily loaded JavaScript modules, which `pages/studio.js` lists by name.

use js_sys::{Array, Function, Promise, Reflect};
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::{JsFuture, spawn_local};
use web_sys::HtmlInputElement;

/// Calls the JavaScript function `name`; `None` if it fails to load, or throws.
pub(crate) async fn call_lazy(name: &str, arguments: &[JsValue]) -> Option<JsValue> {
    try_lazy(name, arguments).await.ok()
}

/// Calls a lazily loaded JavaScript function like [`call_lazy`], but returns its exception as an error.
pub(crate) async fn try_lazy(name: &str, arguments: &[JsValue]) -> Result<JsValue, JsValue> {
    JsFuture::from(call(name, arguments)?).await
}

/// Calls the JavaScript function `name` in the background, and ignores failure.
pub(crate) fn spawn_lazy(name: &'static str, arguments: Vec<JsValue>) {
    spawn_local(async move {
        call_lazy(name, &arguments).await;
    });
}

fn call(name: &str, arguments: &[JsValue]) -> Result<Promise, JsValue> {
    let global = js_sys::global();
    let dispatch: Function = Reflect::get(&global, &"late".into())?.dyn_into()?;
    let arguments: Array = std::iter::once(&JsValue::from(name))
        .chain(arguments)
        .collect();
    dispatch.apply(&global, &arguments)?.dyn_into()
}

/// Asks the user to confirm a destructive `action`.
pub(crate) async fn confirmed(question: &str, detail: &str, action: &str) -> bool {
    let answer = call_lazy(
        "confirmed",
        &[question.into(), detail.into(), action.into()],
    )
    .await;
    answer.is_some_and(|it| it.is_truthy())
}

/// Shows `field` in a dialog, and returns its text unless the user cancels.
pub(crate) async fn prompted(
    question: &str,
    detail: &str,
    action: &str,
    field: &HtmlInputElement,
) -> Option<String> {
    let arguments = [question.into(), detail.into(), action.into(), field.into()];
    let answer = call_lazy("confirmed", &arguments).await?;
    answer.is_truthy().then(|| field.value())
}

//! Saving of responses as files, streamed to disk where the browser allows it.

use std::future::Future;

use js_sys::{Function, Object, Promise, Reflect};
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::Response;

use crate::api::{self, CallError};
use crate::browser;

/// Saves the response's body as `name`, or to the file that the user picks. Returns `Ok(false)` if the browser failed
/// to write it.
pub(crate) async fn save(
    name: &str,
    response: impl Future<Output = Result<Response, CallError>>,
) -> Result<bool, CallError> {
    // The file picker needs a recent click, so it opens before the request is sent.
    let chosen = match file_to_write(name) {
        Some(picker) => match JsFuture::from(picker).await {
            Ok(file) => Some(file),
            // The user cancelled the dialog.
            Err(_) => return Ok(true),
        },
        None => None,
    };
    let response = response.await?;
    let saved = match chosen {
        Some(file) => write(&response, &file).await,
        None => save_as_blob(&response, name).await,
    };
    Ok(saved.is_ok())
}

/// Opens the save dialog; `None` if the browser has no `showSaveFilePicker`.
fn file_to_write(name: &str) -> Option<Promise> {
    let options = Object::new();
    Reflect::set(&options, &"suggestedName".into(), &name.into()).ok()?;
    let window = web_sys::window()?;
    call(window.as_ref(), "showSaveFilePicker", &options).ok()
}

async fn write(response: &Response, file: &JsValue) -> Result<(), JsValue> {
    let writable = JsFuture::from(call(file, "createWritable", &JsValue::UNDEFINED)?).await?;
    let body = response.body().ok_or(JsValue::NULL)?;
    JsFuture::from(body.pipe_to(writable.unchecked_ref())).await?;
    Ok(())
}

async fn save_as_blob(response: &Response, name: &str) -> Result<(), JsValue> {
    browser::save(&api::read_blob(response).await.ok_or(JsValue::NULL)?, name)
}

/// Calls a method that not every browser has.
fn call(owner: &JsValue, method: &str, argument: &JsValue) -> Result<Promise, JsValue> {
    let method: Function = Reflect::get(owner, &method.into())?.dyn_into()?;
    method.call1(owner, argument)?.dyn_into()
}

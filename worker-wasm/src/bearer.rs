//! Requests with a worker token. The token goes in a header of its own: URLs are logged, and `Authorization` is left to
//! proxies that require a login.

use wasm_bindgen::prelude::*;
use web_sys::{Request, RequestInit};

/// Builds a GET request for `url` that carries `token`.
pub(crate) fn request(url: &str, token: &str) -> Result<Request, JsValue> {
    let init = RequestInit::new();
    let request = Request::new_with_str_and_init(url, &init)?;
    request.headers().set("x-worker-token", token)?;
    Ok(request)
}

//! Makes one request to the server's API, by calling the JavaScript function `sendRequest` in `pages/requests.js`.

use std::cell::Cell;

use js_sys::{Date, Error, Object, Reflect};
use serde::de::DeserializeOwned;
use shared::time::UnixMillis;
use wasm_bindgen::closure::Closure;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{AbortSignal, Blob, RequestInit, Response};

use crate::lazy::try_lazy;
use crate::state::Key;

thread_local! {
    /// The server's clock minus this device's, in milliseconds.
    static CLOCK_OFFSET: Cell<i64> = const { Cell::new(0) };
}

/// Converts a time of this device, whose clock may be a day off, to the server's. It is accurate to a second.
pub(crate) fn server_time(local: UnixMillis) -> UnixMillis {
    UnixMillis(local.0.saturating_add_signed(CLOCK_OFFSET.get()))
}

#[derive(Debug)]
pub(crate) enum CallError {
    /// The key is wrong or revoked.
    Unauthorized(String),
    /// Any error status other than 401.
    Rejected { status: u16, text: String },
    /// There was no response, or it broke off.
    Unreachable,
    /// The response has an unexpected shape.
    InvalidResponse,
}

impl CallError {
    pub(crate) fn message(self) -> String {
        match self {
            Self::Unauthorized(text) | Self::Rejected { text, .. } => text,
            Self::Unreachable => "The server cannot be reached.".to_owned(),
            Self::InvalidResponse => {
                "The server's response is invalid. Reload the page.".to_owned()
            }
        }
    }
}

/// The API key of a request, and the signal that aborts it.
#[derive(Debug)]
pub(crate) struct Caller<'a> {
    pub(crate) key: &'a Key,
    pub(crate) signal: Option<AbortSignal>,
}

impl<'a> From<&'a Key> for Caller<'a> {
    fn from(key: &'a Key) -> Self {
        Self { key, signal: None }
    }
}

pub(super) fn parse_response<T: DeserializeOwned>(body: &str) -> Result<T, CallError> {
    serde_json::from_str(body).map_err(|_| CallError::InvalidResponse)
}

#[derive(Debug)]
pub(super) struct Body {
    pub(super) value: JsValue,
    /// The `Content-Type`; `None` leaves it to the browser.
    pub(super) kind: Option<&'static str>,
}

impl Body {
    pub(super) fn json(text: &str) -> Self {
        Self {
            value: text.into(),
            kind: Some("application/json"),
        }
    }
}

pub(super) async fn fetch_text(
    caller: Caller<'_>,
    path: &str,
    body: Option<Body>,
) -> Result<String, CallError> {
    let response = send(caller, path, body).await?;
    text_of(&response).await.ok_or(CallError::Unreachable)
}

/// Sends a GET request, or a POST request if there is a `body`. Any status other than 2xx is an error.
pub(super) async fn send(
    caller: Caller<'_>,
    path: &str,
    body: Option<Body>,
) -> Result<Response, CallError> {
    let method = if body.is_some() { "POST" } else { "GET" };
    send_as(method, caller, path, body).await
}

pub(super) async fn send_as(
    method: &str,
    caller: Caller<'_>,
    path: &str,
    body: Option<Body>,
) -> Result<Response, CallError> {
    let init = RequestInit::new();
    init.set_signal(caller.signal.as_ref());
    init.set_method(method);
    let headers = Object::new();
    if let Some(kind) = body.as_ref().and_then(|it| it.kind) {
        Reflect::set(&headers, &"content-type".into(), &kind.into()).map_err(error_from)?;
    }
    init.set_headers(&headers);
    if let Some(body) = body {
        init.set_body(&body.value);
    }
    let arguments = [caller.key.0.as_str().into(), path.into(), init.into()];
    let response = try_lazy("sendRequest", &arguments).await;
    let response: Response = response.map_err(error_from)?.unchecked_into();
    if let Ok(Some(date)) = response.headers().get("date") {
        CLOCK_OFFSET.set((Date::parse(&date) - Date::now()) as i64);
    }
    Ok(response)
}

/// Posts JSON through the JavaScript function `postOnce`, which gives it an idempotency key.
pub(super) async fn post_once(
    key: &Key,
    path: &str,
    typed: &str,
    body: &str,
) -> Result<String, CallError> {
    let text = try_lazy("postOnce", &[&*key.0, path, typed, body].map(JsValue::from)).await;
    text.map_err(error_from)?
        .as_string()
        .ok_or(CallError::InvalidResponse)
}

/// Stores a file through the JavaScript function `storeFile`, and calls `progress` with the bytes that have arrived.
/// `kind` is `file` or `rows`, for the search for secrets.
pub(super) async fn store_file(
    key: &Key,
    file: &Blob,
    kind: &str,
    progress: Box<dyn Fn(f64)>,
) -> Result<String, CallError> {
    let progress = Closure::wrap(progress);
    let arguments = [
        key.0.as_str().into(),
        file.into(),
        kind.into(),
        progress.as_ref().clone(),
    ];
    let text = try_lazy("storeFile", &arguments).await;
    text.map_err(error_from)?
        .as_string()
        .ok_or(CallError::InvalidResponse)
}

/// Converts an exception of the JavaScript function `sendRequest` into a `CallError`. An exception with an HTTP status
/// is an error response from the server. Any other exception means that the server is unreachable.
fn error_from(thrown: JsValue) -> CallError {
    let status = Reflect::get(&thrown, &"status".into());
    let Some(status) = status.ok().and_then(|status| status.as_f64()) else {
        return CallError::Unreachable;
    };
    let text = thrown.unchecked_into::<Error>().message().into();
    match status as u16 {
        401 => CallError::Unauthorized(text),
        status => CallError::Rejected { status, text },
    }
}

async fn text_of(response: &Response) -> Option<String> {
    let text = JsFuture::from(response.text().ok()?).await.ok()?;
    text.as_string()
}

//! A single API request: its key, its body and its errors.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{AbortSignal, Request, RequestInit, Response};

use crate::state::Key;

/// The message for a 401 response without a hint.
const NOT_ACCEPTED: &str = "This key is not accepted.";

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
    let request = request(method, caller, path, body).map_err(|_| {
        // The browser rejects a key with characters that are invalid in a header.
        CallError::Unauthorized("This is not a valid API key.".to_owned())
    })?;
    let window = web_sys::window().ok_or(CallError::Unreachable)?;
    let response = JsFuture::from(window.fetch_with_request(&request)).await;
    let response: Response = response
        .map_err(|_| CallError::Unreachable)?
        .unchecked_into();
    match response.status() {
        200..=299 => Ok(response),
        status => Err(error_from(status, text_of(&response).await)),
    }
}

/// The fields of [`shared::api::Problem`] that are shown.
#[derive(Deserialize)]
struct ErrorBody {
    error: String,
    hint: Option<String>,
}

fn error_from(status: u16, body: Option<String>) -> CallError {
    let parsed: Option<ErrorBody> = body.and_then(|body| serde_json::from_str(&body).ok());
    let (text, hint) = parsed.map_or_else(
        || (format!("The server responded with status {status}."), None),
        |parsed| (parsed.error, parsed.hint),
    );
    match status {
        401 => CallError::Unauthorized(hint.unwrap_or_else(|| NOT_ACCEPTED.to_owned())),
        _ => CallError::Rejected { status, text },
    }
}

fn request(
    method: &str,
    caller: Caller<'_>,
    path: &str,
    body: Option<Body>,
) -> Result<Request, JsValue> {
    let init = RequestInit::new();
    init.set_signal(caller.signal.as_ref());
    init.set_method(method);
    if let Some(body) = &body {
        init.set_body(&body.value);
    }
    let request = Request::new_with_str_and_init(path, &init)?;
    let headers = request.headers();
    // `Authorization` is left to a reverse proxy that requires a login.
    headers.set("x-client-token", &caller.key.0)?;
    if let Some(kind) = body.and_then(|body| body.kind) {
        headers.set("content-type", kind)?;
    }
    Ok(request)
}

async fn text_of(response: &Response) -> Option<String> {
    let text = JsFuture::from(response.text().ok()?).await.ok()?;
    text.as_string()
}

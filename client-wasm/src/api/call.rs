//! A single API request: its key, its body and its errors.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use wasm_bindgen::{JsCast, JsValue};
use wasm_bindgen_futures::JsFuture;
use web_sys::{AbortSignal, Request, RequestInit, Response};

use crate::state::Key;

/// What to tell whose key is wrong.
const NOT_ACCEPTED: &str = "This key is not accepted.";

/// Why a call gave nothing.
#[derive(Debug)]
pub(crate) enum CallError {
    /// The key is not accepted (any more).
    Unauthorized(String),
    /// The server refuses.
    Rejected {
        /// HTTP status.
        status: u16,
        /// Why.
        text: String,
    },
    /// No answer, or one that broke off.
    Unreachable,
    /// An answer of another shape.
    InvalidResponse,
}

impl CallError {
    /// What to tell the user.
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

/// Who calls, and what can end the call early.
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

pub(super) fn parse_response<T: DeserializeOwned>(reply: &str) -> Result<T, CallError> {
    serde_json::from_str(reply).map_err(|_| CallError::InvalidResponse)
}

/// What a request has beside its address.
#[derive(Debug)]
pub(super) struct Body {
    pub(super) value: JsValue,
    /// `None` where the browser knows it.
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

/// The text of an answer.
pub(super) async fn fetch_text(
    caller: Caller<'_>,
    path: &str,
    body: Option<Body>,
) -> Result<String, CallError> {
    let reply = send(caller, path, body).await?;
    text_of(&reply).await.ok_or(CallError::Unreachable)
}

/// The answer to GET `path`, or to POST `body` to it, if the server does what was asked.
pub(super) async fn send(
    caller: Caller<'_>,
    path: &str,
    body: Option<Body>,
) -> Result<Response, CallError> {
    let request = request(caller, path, body).map_err(|_| {
        // The browser refuses characters that no header can have.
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

/// The part of a refusal ([`shared::api::Problem`]) that is shown.
#[derive(Deserialize)]
struct ErrorBody {
    error: String,
    /// What a person can do about it.
    hint: Option<String>,
}

fn error_from(status: u16, body: Option<String>) -> CallError {
    let fetch_text: Option<ErrorBody> = body.and_then(|body| serde_json::from_str(&body).ok());
    let (text, hint) = fetch_text.map_or_else(
        || (format!("The server responded with status {status}."), None),
        |fetch_text| (fetch_text.error, fetch_text.hint),
    );
    match status {
        401 => CallError::Unauthorized(hint.unwrap_or_else(|| NOT_ACCEPTED.to_owned())),
        _ => CallError::Rejected { status, text },
    }
}

fn request(caller: Caller<'_>, path: &str, body: Option<Body>) -> Result<Request, JsValue> {
    let init = RequestInit::new();
    init.set_signal(caller.signal.as_ref());
    if let Some(body) = &body {
        init.set_method("POST");
        init.set_body(&body.value);
    }
    let request = Request::new_with_str_and_init(path, &init)?;
    let headers = request.headers();
    // Where a proxy in front wants a login, the browser shows that as `Authorization`.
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

//! A raw HTTP response, from the server or from a proxy.

use std::borrow::Cow;
use std::time::{Duration, SystemTime};

use http_api::{Problem, ProblemKind};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use ureq::http::header::RETRY_AFTER;
use ureq::http::{HeaderMap, StatusCode};

/// A complete HTTP response, from the server, a proxy or another program.
#[derive(Debug, Clone)]
pub struct Reply {
    pub status: StatusCode,
    pub headers: HeaderMap,
    /// The whole body, without its transfer encoding.
    pub body: Vec<u8>,
    /// The server address in a redirect that was not followed.
    pub redirect_target: Option<String>,
    /// The local time halfway between request and response, an estimate of when the server responded.
    pub midway: SystemTime,
    /// The time from sending the request to receiving the response head.
    pub took: Duration,
}

/// The fields of an error body ([`Problem`]) that every API version has.
#[derive(Deserialize)]
struct ProblemFields {
    error: String,
}

/// Returns the `error` field of a JSON error body.
pub(crate) fn error_text(body: &[u8]) -> Option<String> {
    let fields: Option<ProblemFields> = serde_json::from_slice(body).ok();
    fields.map(|ProblemFields { error }| error)
}

/// Returns the `hint` field of a JSON error body, which not all errors have.
pub(crate) fn error_hint(body: &[u8]) -> Option<String> {
    let problem: serde_json::Value = serde_json::from_slice(body).ok()?;
    problem["hint"].as_str().map(str::to_owned)
}

/// Returns the type of a JSON error body, if it is one on which clients act.
pub(crate) fn error_kind(body: &[u8]) -> Option<ProblemKind> {
    ProblemKind::of(&serde_json::from_slice::<Problem>(body).ok()?.kind)
}

/// Parses `Retry-After` in seconds, the only form that the server and common proxies send.
pub(crate) fn retry_after(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse();
    seconds.ok().map(Duration::from_secs)
}

impl Reply {
    /// Parses the body as JSON; `None` if it is not a `T`.
    pub fn json<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&self.body).ok()
    }

    /// Returns the message of the server's JSON error body.
    pub fn error(&self) -> Option<String> {
        error_text(&self.body)
    }

    /// Returns the body as text, with invalid UTF-8 replaced.
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.body)
    }

    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// Returns the delay in `Retry-After`.
    pub fn retry_after(&self) -> Option<Duration> {
        retry_after(&self.headers)
    }

    /// Returns the `Location` of a redirect.
    pub fn redirect(&self) -> Option<&str> {
        self.header("location")
            .filter(|_| self.status.is_redirection())
    }
}

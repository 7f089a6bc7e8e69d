//! A raw HTTP response, from the server or from a proxy.

use std::borrow::Cow;
use std::time::{Duration, SystemTime};

use serde::Deserialize;
use serde::de::DeserializeOwned;
use ureq::http::header::RETRY_AFTER;
use ureq::http::{HeaderMap, StatusCode};

/// An answer as it came: of the server, of a proxy in front, or of another program.
#[derive(Debug, Clone)]
pub struct Reply {
    /// HTTP status.
    pub status: StatusCode,
    /// All of them.
    pub headers: HeaderMap,
    /// Whole, without its transfer encoding.
    pub body: Vec<u8>,
    /// The server that it sends us to, where that was not followed.
    pub leads_to: Option<String>,
    /// When it was written, as far as one can tell here: halfway between the question and the answer.
    pub midway: SystemTime,
    /// From the question to the head of the answer.
    pub took: Duration,
}

/// The part of a refusal ([`shared::api::Problem`]) that every version of the API has.
#[derive(Deserialize)]
struct ProblemFields {
    error: String,
}

/// The text of a refusal whose body this is.
pub(crate) fn error_text(body: &[u8]) -> Option<String> {
    let told: Option<ProblemFields> = serde_json::from_slice(body).ok();
    told.map(|ProblemFields { error }| error)
}

/// `Retry-After` in seconds, the only form that servers of ours and common proxies write.
pub(crate) fn again(headers: &HeaderMap) -> Option<Duration> {
    let seconds = headers.get(RETRY_AFTER)?.to_str().ok()?.trim().parse();
    seconds.ok().map(Duration::from_secs)
}

impl Reply {
    /// The body as JSON of a `T`; `None` where it is something else.
    pub fn json<T: DeserializeOwned>(&self) -> Option<T> {
        serde_json::from_slice(&self.body).ok()
    }

    /// The text of a server's own refusal.
    pub fn error(&self) -> Option<String> {
        error_text(&self.body)
    }

    /// The body as text; what is no UTF-8 is replaced.
    pub fn text(&self) -> Cow<'_, str> {
        String::from_utf8_lossy(&self.body)
    }

    /// A header that is text.
    pub fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    /// How long whoever answered wants to be left alone.
    pub fn again(&self) -> Option<Duration> {
        again(&self.headers)
    }

    /// Where it sends whoever asked.
    pub fn redirect(&self) -> Option<&str> {
        self.header("location")
            .filter(|_| self.status.is_redirection())
    }
}

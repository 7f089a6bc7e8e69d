//! The server's side of the check of [`API_REVISION`].

use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use http_api::{API_REVISION, API_REVISION_HEADER, FIRST_API_REVISION, check_revisions};

use crate::http::problem::ApiError;

/// A client's API revision, as far as its request's headers show it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ClientRevision {
    Known(u64),
    /// The command and the JavaScript client of the first revision send only the headers of their HTTP libraries. A
    /// user's own program may send the same, so this is a reason for a note, and never for a rejection.
    ProbablyFirst,
    /// A program that uses the HTTP API directly, which every revision serves.
    Unstated,
}

impl ClientRevision {
    /// Fails if a client of another revision wants to change something.
    pub(crate) fn check(request: &Parts) -> Result<Self, ApiError> {
        let revision = Self::of(&request.headers)?;
        if let Self::Known(client) = revision
            && !request.method.is_safe()
        {
            check_revisions(API_REVISION, client).map_err(ApiError::BadRequest)?;
        }
        Ok(revision)
    }

    fn of(headers: &HeaderMap) -> Result<Self, ApiError> {
        let text = |name: &str| headers.get(name).map(|it| it.to_str().unwrap_or_default());
        if let Some(stated) = text(API_REVISION_HEADER) {
            return stated.parse().map(Self::Known).map_err(|_| {
                ApiError::BadRequest(format!(
                    "Api-Revision must be a number, such as {API_REVISION}; correct or omit the header."
                ))
            });
        }
        let agent = text(header::USER_AGENT.as_str()).unwrap_or_default();
        let has_hex_key = text("idempotency-key")
            .is_some_and(|key| key.len() == 32 && key.bytes().all(|it| it.is_ascii_hexdigit()));
        Ok(if agent.starts_with("cluster-client/") {
            Self::Known(FIRST_API_REVISION)
        } else if agent.starts_with("ureq/") || (agent == "node" && has_hex_key) {
            Self::ProbablyFirst
        } else {
            Self::Unstated
        })
    }

    /// Returns the note for the client's submissions.
    pub(crate) fn note(self) -> Option<String> {
        (self == Self::ProbablyFirst).then(|| {
            format!(
                "The server has API revision {API_REVISION}, and this client seems to have revision \
                 {FIRST_API_REVISION}. Upgrade the client, so that both are of the same release. A program that calls \
                 the HTTP API itself can ignore this."
            )
        })
    }
}

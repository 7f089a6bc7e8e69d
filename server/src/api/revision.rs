//! The server's side of the check of [`API_REVISION`].

use axum::http::request::Parts;
use http_api::{API_REVISION, API_REVISION_HEADER, check_revisions};

use crate::http::problem::ApiError;

/// Fails if a client that states another revision wants to change something. A program that uses the HTTP API directly
/// states none, and every revision serves it.
pub(crate) fn check(request: &Parts) -> Result<(), ApiError> {
    let Some(stated) = request.headers.get(API_REVISION_HEADER) else {
        return Ok(());
    };
    let client = stated.to_str().unwrap_or_default().parse().map_err(|_| {
        ApiError::BadRequest(format!(
            "Api-Revision must be a number, such as {API_REVISION}; correct or omit the header."
        ))
    })?;
    if request.method.is_safe() {
        return Ok(());
    }
    check_revisions(API_REVISION, client).map_err(ApiError::BadRequest)
}

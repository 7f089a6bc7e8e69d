//! The HTTP API, with one module per resource, and the helpers that they share.

mod body;
pub(crate) mod checkpoints;
pub(crate) mod connection;
pub(crate) mod contents;
pub(crate) mod datasets;
mod docs;
pub(crate) mod entry;
pub(crate) mod extract;
pub(crate) mod files;
mod follow;
pub(crate) mod fuzzed;
mod groups;
pub(crate) mod health;
pub(crate) mod idempotency;
pub(crate) mod invites;
pub(crate) mod jobs;
pub(crate) mod keys;
pub(crate) mod links;
mod members;
pub(crate) mod metrics;
mod nodes;
pub(crate) mod openapi;
pub(crate) mod packages;
mod paging;
mod pauses;
pub(crate) mod prometheus;
mod ranges;
mod redirect;
mod refusals;
pub(crate) mod response_budget;
pub(crate) mod result_files;
mod resumable;
mod retention;
mod revision;
mod route;
pub(crate) mod router;
mod routes;
mod secure;
pub(crate) mod session_view;
mod sessions;
pub(crate) mod stream_permit;
pub(crate) mod throttle;
pub(crate) mod timelines;
mod upload;
pub(crate) mod workers;

use axum::response::{IntoResponse, Response};

use crate::http::problem::ApiError;

pub(crate) use routes::routes;

/// Runs work that must finish even if the client disconnects, so that a stored change also takes effect. It runs in its
/// own task.
pub(crate) async fn run_to_completion<T: Send + 'static>(
    work: impl Future<Output = Result<T, ApiError>> + Send + 'static,
) -> Result<T, ApiError> {
    tokio::spawn(work).await.unwrap_or(Err(ApiError::Internal))
}

/// Handles a method that the route does not support.
pub(crate) async fn method_not_allowed() -> ApiError {
    ApiError::MethodNotAllowed
}

/// Response for a handler that panicked; the panic hook has logged the message.
pub(crate) fn panicked(_: Box<dyn std::any::Any + Send>) -> Response {
    ApiError::Internal.into_response()
}

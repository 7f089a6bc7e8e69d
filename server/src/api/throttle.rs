//! Rate limiting middleware: applies the per-address `limits` and adds the rate limit headers.

use axum::extract::{Request, State};
use axum::http::{HeaderName, HeaderValue};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};

use crate::app::App;
use crate::http::problem::{ApiError, whole_seconds};
use crate::net::proxy::Caller;

const LIMIT: HeaderName = HeaderName::from_static("ratelimit-limit");
const REMAINING: HeaderName = HeaderName::from_static("ratelimit-remaining");
const RESET: HeaderName = HeaderName::from_static("ratelimit-reset");
const POLICY: HeaderName = HeaderName::from_static("ratelimit-policy");

/// Rejects requests that exceed their path's rate limit.
pub(crate) async fn throttle(
    State(app): State<App>,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    let counted = app.limits.count(caller.address, request.uri().path());
    let Some(counted) = counted else {
        return next.run(request).await;
    };
    let (limit, state) = (counted.limit, counted.state);
    let mut response = if counted.is_over {
        let retry_after = state.reset;
        ApiError::TooManyRequests { retry_after }.into_response()
    } else {
        next.run(request).await
    };
    let policy = format!("{};w={}", limit.max, whole_seconds(limit.window));
    for (name, value) in [
        (LIMIT, limit.max.to_string()),
        (REMAINING, state.remaining.to_string()),
        (RESET, whole_seconds(state.reset).to_string()),
        (POLICY, policy),
    ] {
        let value = HeaderValue::from_str(&value).expect("digits and punctuation");
        response.headers_mut().insert(name, value);
    }
    response
}

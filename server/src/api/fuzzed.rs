//! Request body parsing as the routes do it, exposed for `crate::fuzzing`.

use axum::http::HeaderMap;
use axum::response::IntoResponse;
use http_api::validation::{Found, JobLimits, ProgramRequest, parse_add, parse_run_js};
use serde_json::Value;
use shared::job::JobSpec;

use super::body::{self, Encoding, Kind};
use super::jobs::misspelt;
use super::{invites, keys};
use crate::http::problem::ApiError;

/// The default job limits.
pub const LIMITS: JobLimits = JobLimits {
    max_code_bytes: 32 * 1024,
    max_args_bytes: 32 * 1024,
    default_timeout_ms: 0,
    max_collect_bytes: 1 << 30,
};
/// The default body limit: 6 × (code + args) + 4 KiB.
const MAX_BODY_BYTES: usize = 6 * (32 + 32) * 1024 + 4096;

/// Decompresses and parses a request body.
pub(crate) fn body(headers: &HeaderMap, bytes: &[u8]) -> Result<Value, ApiError> {
    if bytes.len() > MAX_BODY_BYTES {
        return Err(ApiError::BodyTooLarge {
            max: MAX_BODY_BYTES,
        });
    }
    let encoding = Encoding::of(headers).unwrap_or(Encoding::Identity);
    let bytes = body::decoded(bytes.to_vec(), encoding, MAX_BODY_BYTES)?;
    body::parse(Kind::of(headers), &bytes)
}

/// Parses a body as each submission route does.
pub fn jobs(body: &Value) -> Vec<JobSpec> {
    let render = |error: ApiError| drop(error.into_response());
    let add = parse_add(body).map_err(|it| render(it.into()));
    let script = parse_run_js(body, &LIMITS, 7).map_err(|it| render(it.into()));
    if script.is_ok() {
        let _ = misspelt::note(body);
    }
    let program = ProgramRequest::read(body, &LIMITS).and_then(|request| {
        let found = Found {
            data: request.items.map(|_| (100, 1000)),
            ..Found::default()
        };
        let program = request.into_program(found, &LIMITS, 7)?;
        Ok(JobSpec::Program(Box::new(program)))
    });
    let program = program.map_err(|it| render(it.into()));
    [add, script, program].into_iter().flatten().collect()
}

/// Parses a body as a request for an invite and for a named key.
pub fn admin_actions(body: &Value) {
    let _ = invites::InviteParams::parse(body);
    let _ = keys::parse_request(body);
}

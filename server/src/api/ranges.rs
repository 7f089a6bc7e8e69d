//! Ranges and size limits, with which a worker continues a download and keeps it within its data limit.

use axum::body::{Bytes, HttpBody};
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use shared::ids::Digest32;

use super::body::announced;

/// The request header with the most bytes that a worker accepts, and the response header with the size of a larger body.
const MAX_BYTES: &str = "x-max-bytes";
const BYTES: &str = "x-bytes";

/// Responds with `bytes`, or with their rest for `Range: bytes=N-`. Any other range gets the whole, as HTTP allows.
pub(super) fn respond(request: &HeaderMap, hash: Digest32, bytes: Bytes) -> Response {
    let (tag, total) = (format!("\"{hash}\""), bytes.len());
    let is_same = request.get(header::IF_RANGE).is_none_or(|it| *it == *tag);
    let start = start_of_range(request).filter(|start| is_same && *start < total);
    let length = (total - start.unwrap_or(0)).to_string();
    let headers = [(header::ETAG, tag), (header::CONTENT_LENGTH, length)];
    let Some(start) = start else {
        return (headers, bytes).into_response();
    };
    let range = format!("bytes {start}-{}/{total}", total - 1);
    let range = [(header::CONTENT_RANGE, range)];
    let rest = bytes.slice(start..);
    (StatusCode::PARTIAL_CONTENT, headers, range, rest).into_response()
}

fn start_of_range(request: &HeaderMap) -> Option<usize> {
    let range = request.get(header::RANGE)?.to_str().ok()?;
    let start = range.strip_circumfix("bytes=", '-')?;
    start.parse().ok()
}

/// Replaces a body that is larger than the worker accepts by its size. Aborting the download would come too late,
/// because megabytes can be under way by then.
pub(super) fn within_limit(request: &HeaderMap, response: Response) -> Response {
    let max = request.get(MAX_BYTES);
    let max = max.and_then(|it| it.to_str().ok()?.parse::<u64>().ok());
    let bytes = announced(response.headers()).unwrap_or(response.body().size_hint().lower());
    if max.is_none_or(|max| bytes <= max) {
        return response;
    }
    let uncached = [(header::CACHE_CONTROL, "no-store")];
    (StatusCode::ACCEPTED, uncached, [(BYTES, bytes)]).into_response()
}

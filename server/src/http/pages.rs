//! Static pages and their assets, embedded in the binary or served from a directory.
//!
//! This module handles compression, caching and the base path. See `pages/files` for file lookup, `pages/csp` for the
//! security policies and `build.rs` for embedding. Names under `/assets` contain a content hash and are cached forever;
//! pages are revalidated on every request. Intermediaries must not modify either (`no-transform`), because scripts
//! rewritten by a CDN do not start.

mod bundles;
mod csp;
mod files;
pub(crate) mod settings;

use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use shared::job::Runtimes;

use crate::http::problem::ApiError;
use crate::net::proxy::{Authority, Caller};
use files::{File, Files};
use settings::PageSettings;

/// Placeholder for the base path.
const BASE_MARK: &str = "/__BASE__/";
/// Placeholder for the reason why an invite link is invalid.
const REFUSAL_MARK: &str = "data-refusal=\"\"";
/// Placeholder for server-generated content.
const CONTENT_MARK: &str = "__CONTENT__";
const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=utf-8");
const NOT_BUILT: &str =
    "The pages are not built. Run `cargo xtask build` and start the server again.\n";

/// The pages of one server.
#[derive(Debug)]
pub(crate) struct Pages {
    files: Files,
    runtimes: Runtimes,
    /// Prefix of every path; empty or `/…`.
    base_path: String,
    /// The worker page's placeholders for the operator's texts, and their HTML.
    project: [(&'static str, String); 3],
}

/// `/client`
pub(crate) async fn client(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "client.html")
}

/// `/worker`
pub(crate) async fn worker(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "worker.html")
}

/// `/metrics`
pub(crate) async fn metrics(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "metrics.html")
}

/// `/raytrace-viewer`
pub(crate) async fn raytrace_viewer(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "raytrace-viewer.html")
}

/// `/parallel-guide`
pub(crate) async fn parallel_guide(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "parallel-guide.html")
}

/// `/licences`
pub(crate) async fn licences(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "licences.html")
}

/// `/sandbox`: the frame in which job code runs, of an opaque origin.
pub(crate) async fn sandbox(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "sandbox.html")
}

/// `/assets/<name>`
pub(crate) async fn asset(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    name: Result<Path<String>, PathRejection>,
    headers: HeaderMap,
) -> Result<Response, ApiError> {
    let Path(name) = name.map_err(|_| ApiError::NotFound)?;
    let extension = name.rsplit_once('.').map_or("", |(_, extension)| extension);
    if matches!(extension, "html" | "br") {
        return Err(ApiError::NotFound);
    }
    let compressed = accepts_brotli(&headers).then(|| pages.files.get(&format!("{name}.br")));
    let compressed = compressed.flatten();
    let is_compressed = compressed.is_some();
    let file = compressed.or_else(|| pages.files.get(&name));
    let mut response = cacheable(&headers, file.ok_or(ApiError::NotFound)?);
    let response_headers = response.headers_mut();
    response_headers.insert(header::CONTENT_TYPE, media_type(extension));
    response_headers.insert(
        header::CACHE_CONTROL,
        HeaderValue::from_static(match extension {
            // Bundle names have no content hash, because clients fetch them by name to test programs locally.
            bundles::EXTENSION => "no-cache, no-transform",
            _ => "public, max-age=31536000, immutable, no-transform",
        }),
    );
    response_headers.insert(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    if is_compressed {
        response_headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("br"));
    }
    if extension == "js" {
        // A Web Worker, such as the worker's runtime, takes its policy from its script's response.
        let policy = csp::of_pages(&Authority::of(&headers, caller));
        response_headers.insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    Ok(response)
}

impl Pages {
    /// Opens the pages of a server under `base_path`, and logs a warning if there are none.
    pub(crate) fn new(settings: PageSettings, base_path: String) -> Self {
        let files = Files::new(settings.assets_dir);
        if let Some(problem) = files.problem() {
            tracing::warn!("{problem}");
        }
        Self {
            runtimes: bundles::runtimes(&files),
            files,
            base_path,
            project: [
                ("__ASKER__", escaped(&settings.server_name)),
                ("__DESCRIPTION__", escaped(settings.description.as_str())),
                ("__LINK__", escaped(&settings.link)),
            ],
        }
    }

    /// Replaces a response's body with the worker page, showing that the link is invalid for the reason `why`. The page
    /// accepts another invite.
    pub(crate) fn of_dead_link(
        &self,
        caller: Caller,
        headers: &HeaderMap,
        response: Response,
        why: &str,
    ) -> Response {
        let Some(page) = self.html("worker.html") else {
            return response;
        };
        let html = String::from_utf8_lossy(&page.bytes);
        let (mut head, _) = response.into_parts();
        head.headers.insert(header::CONTENT_TYPE, HTML);
        let policy = csp::of_pages(&Authority::of(headers, caller));
        head.headers.insert(header::CONTENT_SECURITY_POLICY, policy);
        let refusal = format!("data-refusal=\"{why}\"");
        Response::from_parts(head, html.replace(REFUSAL_MARK, &refusal).into())
    }

    /// Loads a page, and fills in the base path and the operator's texts.
    fn html(&self, name: &str) -> Option<File> {
        self.files.adapted(name, |bytes| {
            let base = format!("{}/", self.base_path);
            let html = String::from_utf8_lossy(&bytes).replace(BASE_MARK, &base);
            let texts = self.project.iter();
            texts
                .fold(html, |html, (mark, text)| html.replace(mark, text))
                .into()
        })
    }

    fn page(&self, caller: Caller, headers: &HeaderMap, name: &str) -> Response {
        self.with_content(caller, headers, name, "")
    }

    /// Serves a page with server-generated HTML in its placeholder.
    pub(crate) fn with_content(
        &self,
        caller: Caller,
        headers: &HeaderMap,
        name: &str,
        content: &str,
    ) -> Response {
        let Some(mut page) = self.html(name) else {
            return (StatusCode::SERVICE_UNAVAILABLE, NOT_BUILT).into_response();
        };
        let authority = Authority::of(headers, caller);
        let policy = match name {
            "sandbox.html" => csp::of_sandbox(&String::from_utf8_lossy(&page.bytes)),
            "client.html" | "worker.html" => csp::of_pages(&authority),
            _ => csp::of_plain_pages(&authority),
        };
        if !content.is_empty() {
            let html = String::from_utf8_lossy(&page.bytes).replace(CONTENT_MARK, content);
            page = Bytes::from(html).into();
        }
        let mut response = cacheable(headers, page);
        let response_headers = response.headers_mut();
        response_headers.insert(header::CONTENT_TYPE, HTML);
        response_headers.insert(
            header::CACHE_CONTROL,
            HeaderValue::from_static("no-cache, no-transform"),
        );
        response_headers.insert(header::CONTENT_SECURITY_POLICY, policy);
        response
    }
}

/// Escapes text for an element or a quoted attribute, so that it cannot form a placeholder either.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('"', "&quot;")
        .replace("__", "&#95;&#95;")
}

/// Responds with a file and its ETag, or with 304 if the client has it.
fn cacheable(headers: &HeaderMap, file: File) -> Response {
    let etag = format!("\"{}\"", &file.hash.to_string()[..24]);
    let is_known = headers
        .get(header::IF_NONE_MATCH)
        .and_then(|known| known.to_str().ok())
        .is_some_and(|known| {
            known
                .split(',')
                .any(|tag| matches!(tag.trim().trim_start_matches("W/"), tag if tag == etag))
        });
    let mut response = if is_known {
        StatusCode::NOT_MODIFIED.into_response()
    } else {
        Response::new(Body::from(file.bytes))
    };
    let etag = HeaderValue::from_str(&etag).expect("quoted hex is a header value");
    response.headers_mut().insert(header::ETAG, etag);
    response
}

fn accepts_brotli(headers: &HeaderMap) -> bool {
    let accepted = headers.get(header::ACCEPT_ENCODING);
    accepted
        .and_then(|list| list.to_str().ok())
        .is_some_and(|list| {
            list.split(',').any(|entry| {
                let mut parts = entry.split(';').map(str::trim);
                parts.next() == Some("br") && !parts.any(|part| matches!(part, "q=0" | "q=0.0"))
            })
        })
}

fn media_type(extension: &str) -> HeaderValue {
    HeaderValue::from_static(match extension {
        "js" => "text/javascript; charset=utf-8",
        "wasm" => "application/wasm",
        "css" => "text/css; charset=utf-8",
        "svg" => "image/svg+xml",
        "png" => "image/png",
        "webp" => "image/webp",
        "ico" => "image/x-icon",
        "json" => "application/json",
        "webmanifest" => "application/manifest+json",
        "txt" => "text/plain; charset=utf-8",
        _ => "application/octet-stream",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accept_encoding_selects_brotli() {
        for (list, accepted) in [
            ("br", true),
            ("gzip, deflate, br;q=0.9", true),
            ("gzip", false),
            ("br;q=0", false),
            ("brotli", false),
        ] {
            let headers = [(header::ACCEPT_ENCODING, HeaderValue::from_static(list))];
            assert_eq!(
                accepts_brotli(&headers.into_iter().collect()),
                accepted,
                "{list}"
            );
        }
    }
}

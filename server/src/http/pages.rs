//! Static pages and their assets, embedded in the binary or served from a directory.
//!
//! This module handles caching and the base path. See `pages/files` for file lookup, `pages/csp` for the
//! security policies and `build.rs` for embedding. Names under `/assets` contain a content hash and are cached forever;
//! pages are revalidated on every request. Intermediaries must not modify either (`no-transform`), because scripts
//! rewritten by a CDN do not start.

mod bundles;
mod csp;
mod files;
mod negotiation;
pub(crate) mod settings;

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use shared::job::Runtimes;

use crate::http::problem::ApiError;
use crate::net::proxy::{Authority, Caller};
use files::{File, Files};
use negotiation::{accepts, cacheable, encoded, gzipped_if_accepted};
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

/// `/screen`: the frame with the video that keeps a device's screen on.
pub(crate) async fn screen(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "screen.html")
}

/// Any path that matches no route. Outside the API, a browser gets a page that leads on.
pub(crate) async fn not_found(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    uri: Uri,
    headers: HeaderMap,
) -> Response {
    let response = ApiError::NotFound.into_response();
    let api = format!("{}/api/", pages.base_path.to_ascii_lowercase());
    match pages.html("not-found.html") {
        Some(page) if !uri.path().starts_with(&api) => {
            let policy = csp::of_plain_pages(&Authority::of(&headers, caller));
            for_browsers(&headers, response, page.bytes, policy)
        }
        Some(_) | None => response,
    }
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
    let mut response = match pages.files.get(&format!("{name}.br")) {
        Some(brotli) if accepts(&headers, "br") => encoded(&headers, brotli, "br"),
        brotli => {
            let file = pages.files.get(&name).ok_or(ApiError::NotFound)?;
            match brotli {
                Some(_) => gzipped_if_accepted(&headers, file),
                // Runtime bundles are compressed already.
                None => cacheable(&headers, file),
            }
        }
    };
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
    if extension == "js" {
        // A Web Worker, such as the worker's runtime, takes its policy from its script's response.
        let policy = csp::of_pages(&Authority::of(&headers, caller));
        csp::set(response_headers, policy, &headers);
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

    /// Gives a browser the worker page instead of a response's body, showing that the link is invalid for the reason
    /// `why`. The page accepts another invite.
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
        let refusal = format!("data-refusal=\"{why}\"");
        let html = String::from_utf8_lossy(&page.bytes).replace(REFUSAL_MARK, &refusal);
        let policy = csp::of_pages(&Authority::of(headers, caller));
        for_browsers(headers, response, html.into(), policy)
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
        let Some(page) = self.html(name) else {
            return (StatusCode::SERVICE_UNAVAILABLE, NOT_BUILT).into_response();
        };
        let authority = Authority::of(headers, caller);
        let policy = match name {
            "sandbox.html" => csp::of_sandbox(&String::from_utf8_lossy(&page.bytes)),
            "screen.html" => csp::OF_SCREEN,
            "client.html" | "worker.html" => csp::of_pages(&authority),
            _ => csp::of_plain_pages(&authority),
        };
        let mut response = match content {
            // The sandbox's page contains its scripts. The other pages that a device loads are small.
            "" if name == "sandbox.html" => gzipped_if_accepted(headers, page),
            "" => cacheable(headers, page),
            _ => {
                let html = String::from_utf8_lossy(&page.bytes).replace(CONTENT_MARK, content);
                cacheable(headers, Bytes::from(html).into())
            }
        };
        let response_headers = response.headers_mut();
        response_headers.insert(header::CONTENT_TYPE, HTML);
        response_headers.insert(
            header::CACHE_CONTROL,
            HeaderValue::from_static("no-cache, no-transform"),
        );
        csp::set(response_headers, policy, headers);
        response
    }
}

/// Replaces the body of an error response with a page if the request accepts one. Programs get the response as it is.
fn for_browsers(
    headers: &HeaderMap,
    response: Response,
    page: Bytes,
    policy: HeaderValue,
) -> Response {
    let accepted = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
    if !accepted.is_some_and(|accepted| accepted.contains("text/html")) {
        return response;
    }
    let (mut head, _) = response.into_parts();
    head.headers.insert(header::CONTENT_TYPE, HTML);
    csp::set(&mut head.headers, policy, headers);
    Response::from_parts(head, page.into())
}

/// Escapes text for an element or a quoted attribute, so that it cannot form a placeholder either.
fn escaped(text: &str) -> String {
    text.replace('&', "&amp;")
        .replace('<', "&lt;")
        .replace('"', "&quot;")
        .replace("__", "&#95;&#95;")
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

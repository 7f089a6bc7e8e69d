//! The pages and what they load: built into the program, or served from a folder.
//!
//! Lives here: finding files, compression, caching, the base path. Not here: which headers hold a
//! page down (`pages/csp`), and how the files are made and come into the program (`build.rs`). Names under
//! `/assets` contain a hash of the content, so they are cached for ever; pages are asked for anew each time. Nobody on
//! the way may change them (`no-transform`): scripts that a CDN has improved do not start.

mod csp;
mod packs;
pub(crate) mod settings;

use std::borrow::Cow;
use std::path::PathBuf;
use std::sync::Arc;

use axum::body::Body;
use axum::extract::rejection::PathRejection;
use axum::extract::{Path, State};
use axum::http::{HeaderMap, HeaderValue, StatusCode, header};
use axum::response::{IntoResponse, Response};
use rust_embed::RustEmbed;
use sha2::{Digest, Sha256};
use shared::job::Runtimes;

use crate::problem::ApiError;
use crate::proxy::{Authority, Caller};
use settings::PageSettings;

/// Where a page expects the base path.
const BASE_MARK: &str = "/__BASE__/";
/// Where the worker page expects who asks, in front of the address.
const ASKER_MARK: &str = "__ASKER__";
/// Where the worker page expects why the link that was followed leads nowhere.
const REFUSAL_MARK: &str = "data-refusal=\"\"";
/// Where a page expects what the server writes.
const CONTENT_MARK: &str = "__CONTENT__";
const HTML: HeaderValue = HeaderValue::from_static("text/html; charset=utf-8");
const NOT_BUILT: &str =
    "The pages are not built. Run `cargo xtask build` and start the server again.\n";

#[derive(RustEmbed)]
#[folder = "$CLUSTER_PAGES"]
#[allow_missing = true]
// Their compressed form is there as well.
#[exclude = "*.css"]
#[exclude = "*.js"]
#[exclude = "*.wasm"]
#[exclude = "licences.html"]
struct Built;

/// The pages of one server.
#[derive(Debug)]
pub(crate) struct Pages {
    files: Files,
    runtimes: Runtimes,
    /// In front of every path; empty or `/…`.
    base_path: String,
    /// What its operator calls the server.
    server_name: String,
}

/// Where files come from.
#[derive(Debug)]
enum Files {
    /// The program itself.
    BuiltIn,
    /// A folder (`ASSETS_DIR`), read at each request.
    Folder(PathBuf),
}

/// `/client`
pub(crate) async fn client(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "client.html").await
}

/// `/worker`
pub(crate) async fn worker(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "worker.html").await
}

/// `/metrics`
pub(crate) async fn metrics(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "metrics.html").await
}

/// `/raytrace-viewer`
pub(crate) async fn raytrace_viewer(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "raytrace-viewer.html").await
}

/// `/parallel-guide`
pub(crate) async fn parallel_guide(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "parallel-guide.html").await
}

/// `/licences`
pub(crate) async fn licences(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "licences.html").await
}

/// `/sandbox`: the frame in which job code runs, of an opaque origin.
pub(crate) async fn sandbox(
    State(pages): State<Arc<Pages>>,
    caller: Caller,
    headers: HeaderMap,
) -> Response {
    pages.page(caller, &headers, "sandbox.html").await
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
    let compressed = if accepts_brotli(&headers) {
        pages.files.read(&format!("{name}.br")).await
    } else {
        None
    };
    let is_compressed = compressed.is_some();
    let bytes = match compressed {
        Some(bytes) => bytes,
        None => pages
            .files
            .unpacked(&name)
            .await
            .ok_or(ApiError::NotFound)?,
    };
    let mut response = cacheable(&headers, bytes);
    let answer = response.headers_mut();
    answer.insert(header::CONTENT_TYPE, media_type(extension));
    answer.insert(
        header::CACHE_CONTROL,
        HeaderValue::from_static(match extension {
            // Clients try programs with what workers run them with, which they ask for by its plain name.
            packs::EXTENSION => "no-cache, no-transform",
            _ => "public, max-age=31536000, immutable, no-transform",
        }),
    );
    answer.insert(header::VARY, HeaderValue::from_static("Accept-Encoding"));
    if is_compressed {
        answer.insert(header::CONTENT_ENCODING, HeaderValue::from_static("br"));
    }
    if extension == "js" {
        // The worker's runtime is such a script, and takes its policy from its own answer.
        let policy = csp::of_pages(&Authority::of(&headers, caller));
        answer.insert(header::CONTENT_SECURITY_POLICY, policy);
    }
    Ok(response)
}

impl Pages {
    /// Those of a server below `base_path`. The log tells if there are none.
    pub(crate) fn new(settings: PageSettings, base_path: String) -> Self {
        let files = settings.assets_dir.map_or(Files::BuiltIn, Files::Folder);
        if let Some(fault) = files.fault() {
            tracing::warn!("{fault}");
        }
        Self {
            runtimes: packs::runtimes(&files),
            files,
            base_path,
            server_name: settings.server_name,
        }
    }

    /// The worker page in the place of `answer`, to a link that leads nowhere for the reason `why`. It takes
    /// another invitation.
    pub(crate) async fn of_dead_link(
        &self,
        caller: Caller,
        headers: &HeaderMap,
        answer: Response,
        why: &str,
    ) -> Response {
        let Some(html) = self.html("worker.html").await else {
            return answer;
        };
        let (mut head, _) = answer.into_parts();
        head.headers.insert(header::CONTENT_TYPE, HTML);
        let policy = csp::of_pages(&Authority::of(headers, caller));
        head.headers.insert(header::CONTENT_SECURITY_POLICY, policy);
        let refusal = format!("data-refusal=\"{why}\"");
        Response::from_parts(head, html.replace(REFUSAL_MARK, &refusal).into())
    }

    /// A page with the base path and the server's name in their places.
    async fn html(&self, name: &str) -> Option<String> {
        let bytes = self.files.unpacked(name).await?;
        let base = format!("{}/", self.base_path);
        let html = String::from_utf8_lossy(&bytes).replace(BASE_MARK, &base);
        Some(html.replace(ASKER_MARK, &asker(&self.server_name)))
    }

    async fn page(&self, caller: Caller, headers: &HeaderMap, name: &str) -> Response {
        self.with_content(caller, headers, name, "").await
    }

    /// A page with HTML of ours in its place.
    pub(crate) async fn with_content(
        &self,
        caller: Caller,
        headers: &HeaderMap,
        name: &str,
        content: &str,
    ) -> Response {
        let Some(html) = self.html(name).await else {
            return (StatusCode::SERVICE_UNAVAILABLE, NOT_BUILT).into_response();
        };
        let authority = Authority::of(headers, caller);
        let policy = match name {
            "sandbox.html" => csp::of_sandbox(&html),
            "client.html" | "worker.html" => csp::of_pages(&authority),
            _ => csp::of_plain_pages(&authority),
        };
        let html = html.replace(CONTENT_MARK, content);
        let mut response = cacheable(headers, html.into_bytes().into());
        let answer = response.headers_mut();
        answer.insert(header::CONTENT_TYPE, HTML);
        answer.insert(
            header::CACHE_CONTROL,
            HeaderValue::from_static("no-cache, no-transform"),
        );
        answer.insert(header::CONTENT_SECURITY_POLICY, policy);
        response
    }
}

/// Text, whatever the name is made of.
fn asker(name: &str) -> String {
    if name.is_empty() {
        return String::new();
    }
    format!("{} at ", name.replace('&', "&amp;").replace('<', "&lt;"))
}

impl Files {
    /// Why there are none, if so.
    fn fault(&self) -> Option<String> {
        const PROOF: &str = "client.html";
        let (is_there, fault) = match self {
            Self::BuiltIn => (
                Built::get(PROOF).is_some(),
                "the pages are not built, as this program is for development: run `cargo xtask wasm`".into(),
            ),
            Self::Folder(folder) => (
                folder.join(PROOF).is_file(),
                format!(
                    "ASSETS_DIR holds no pages: leave it out, or run `cargo xtask wasm` and name its dist/ instead of {}",
                    folder.display()
                ),
            ),
        };
        (!is_there).then_some(fault)
    }

    async fn read(&self, name: &str) -> Option<Cow<'static, [u8]>> {
        if !is_plain(name) {
            return None;
        }
        match self {
            Self::BuiltIn => Built::get(name).map(|file| file.data),
            Self::Folder(folder) => tokio::fs::read(folder.join(name))
                .await
                .ok()
                .map(Cow::Owned),
        }
    }

    /// As [`Self::read`], of a file that may be there in its compressed form only: for browsers that do not take that,
    /// as over plain http. It takes some milliseconds.
    async fn unpacked(&self, name: &str) -> Option<Cow<'static, [u8]>> {
        if let Some(bytes) = self.read(name).await {
            return Some(bytes);
        }
        let packed = self.read(&format!("{name}.br")).await?;
        let mut bytes = Vec::new();
        brotli_decompressor::BrotliDecompress(&mut &packed[..], &mut bytes).ok()?;
        Some(bytes.into())
    }

    /// As [`Self::read`], of a name that is known to be plain, before anybody waits for anything.
    fn read_now(&self, name: &str) -> Option<Cow<'static, [u8]>> {
        match self {
            Self::BuiltIn => Built::get(name).map(|file| file.data),
            Self::Folder(folder) => std::fs::read(folder.join(name)).ok().map(Cow::Owned),
        }
    }
}

/// Whether a name stays inside the folder.
fn is_plain(name: &str) -> bool {
    name.split('/').all(|segment| {
        !segment.is_empty()
            && !segment.starts_with('.')
            && segment
                .bytes()
                .all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'.' | b'_' | b'-'))
    })
}

/// The bytes with their ETag, or 304 where the client has them.
fn cacheable(headers: &HeaderMap, bytes: Cow<'static, [u8]>) -> Response {
    let etag = etag(&bytes);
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
        Response::new(match bytes {
            Cow::Borrowed(bytes) => Body::from(bytes),
            Cow::Owned(bytes) => Body::from(bytes),
        })
    };
    let etag = HeaderValue::from_str(&etag).expect("quoted hex is a header value");
    response.headers_mut().insert(header::ETAG, etag);
    response
}

fn etag(bytes: &[u8]) -> String {
    let digest = Sha256::digest(bytes);
    let hex: String = digest[..12]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    format!("\"{hex}\"")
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
    fn names_stay_inside_the_folder() {
        for good in ["worker-1a2b.js", "snippets/a_b/inline0.js"] {
            assert!(is_plain(good), "{good}");
        }
        for bad in [
            "",
            "../Cargo.toml",
            "a/../../b",
            "/etc/passwd",
            ".env",
            "a//b",
            "a\\b",
            "a%2fb",
        ] {
            assert!(!is_plain(bad), "{bad}");
        }
    }

    #[test]
    fn a_folder_without_pages_is_told() {
        let folder = tempfile::tempdir().unwrap();
        let pages = Files::Folder(folder.path().into());
        assert!(pages.fault().unwrap().contains("holds no pages"));
        std::fs::write(folder.path().join("client.html"), "").unwrap();
        assert_eq!(pages.fault(), None);
    }

    #[test]
    fn brotli_is_sent_to_who_takes_it() {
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

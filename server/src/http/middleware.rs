//! Middleware for all requests: path normalisation, metrics and logging.

use std::sync::Arc;
use std::time::Instant;

use axum::extract::{MatchedPath, Request, State};
use axum::http::{Method, Version, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use shared::ids::JobId;

use crate::http::problem::ApiError;
use crate::net::proxy::set_path;
use crate::telemetry::metrics::Metrics;

/// Converts the path to lower case and strips one trailing slash. Asset names, worker ids and key names keep their
/// case.
pub(crate) fn normalise(mut request: Request, base_path: &str) -> Request {
    let path = request.uri().path();
    let normal = normal_path(path, &base_path.to_ascii_lowercase());
    if normal != path {
        set_path(&mut request, normal);
    }
    request
}

fn normal_path(path: &str, base_path: &str) -> String {
    let lower = path.to_ascii_lowercase();
    let assets = format!("{base_path}/assets/");
    if lower.starts_with(&assets) {
        return format!("{assets}{}", &path[assets.len()..]);
    }
    let normal = match lower.strip_suffix('/') {
        Some(cut) if !cut.is_empty() => cut.to_owned(),
        Some(_) | None => lower,
    };
    let named = ["workers", "keys"].map(|kind| format!("{base_path}/api/{kind}/"));
    let named = named.iter().find(|prefix| normal.starts_with(*prefix));
    match named {
        Some(prefix) => {
            let rest = &normal[prefix.len()..];
            let (name, suffix) = rest.split_at(rest.find('/').unwrap_or(rest.len()));
            let name = &path[prefix.len()..][..name.len()];
            format!("{prefix}{name}{suffix}")
        }
        None => normal,
    }
}

/// Rejects a request without exactly one Host header (RFC 9112, 3.2): with two, a proxy may have routed by the other
/// one.
pub(crate) async fn require_host(request: Request, next: Next) -> Response {
    let hosts = request.headers().get_all(header::HOST).iter().count();
    let is_old = request.version() < Version::HTTP_11;
    if hosts == 1 || hosts == 0 && is_old {
        return next.run(request).await;
    }
    let found = if hosts == 0 { "none" } else { "more than one" };
    let text = format!("A request has exactly one Host header; this one has {found}.");
    ApiError::BadRequest(text).into_response()
}

/// Counts each request, and logs one line of it: method, path, status, time.
pub(crate) async fn log(
    State(metrics): State<Arc<Metrics>>,
    request: Request,
    next: Next,
) -> Response {
    let began = Instant::now();
    let route = request.extensions().get::<MatchedPath>().cloned();
    let route = route.as_ref().map(MatchedPath::as_str);
    let method = shown_method(request.method());
    let path = shown_path(route, request.uri().path());
    let response = next.run(request).await;
    let status = response.status().as_u16();
    metrics.request(route, status);
    tracing::debug!(
        method,
        path,
        status,
        took_us = began.elapsed().as_micros() as u64,
        "answered"
    );
    response
}

/// Returns the path to log: the route template with only job ids filled in. Other segments come from the caller, and
/// may contain an invite or a key.
fn shown_path(route: Option<&str>, path: &str) -> String {
    let Some(route) = route else {
        return "no route".into();
    };
    let parts = route.split('/').zip(path.split('/'));
    let shown = parts.map(|(form, given)| match given.parse::<JobId>() {
        Ok(_) => given,
        Err(_) => form,
    });
    shown.collect::<Vec<_>>().join("/")
}

/// Returns the method to log. Non-standard methods are hidden, because they are arbitrary caller input.
fn shown_method(method: &Method) -> &'static str {
    const KNOWN: [&str; 9] = [
        "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "TRACE", "CONNECT",
    ];
    let known = KNOWN.into_iter().find(|known| method == known);
    known.unwrap_or("no method")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_normalised_but_names_keep_their_case() {
        for (path, base, normal) in [
            ("/", "", "/"),
            ("/API/Jobs/", "", "/api/jobs"),
            ("/api/jobs//", "", "/api/jobs/"),
            ("/assets/Worker-1A.js", "", "/assets/Worker-1A.js"),
            ("/X/Assets/Worker-1A.js", "/x", "/x/assets/Worker-1A.js"),
            ("/X/", "/x", "/x"),
            ("/API/Workers/", "", "/api/workers"),
            ("/X/API/Workers/Ab.C/BAN/", "/x", "/x/api/workers/Ab.C/ban"),
            ("/api/workers/AbC", "", "/api/workers/AbC"),
            ("/API/Keys/Ada/", "", "/api/keys/Ada"),
        ] {
            assert_eq!(normal_path(path, base), normal, "{path}");
        }
    }

    #[test]
    fn logged_path_has_only_route_and_job_id() {
        let job = "0b1e6c2a-3f60-4d0c-9a53-8f6f2f1f0a11";
        let events = format!("/grid/api/jobs/{job}/events");
        for (route, path, shown) in [
            (Some("/health"), "/health", "/health"),
            (Some("/j/{invite}"), "/j/k7m2xqa", "/j/{invite}"),
            (Some("/grid/api/jobs/{job}/events"), &events, &events),
            (
                Some("/api/jobs/{job}"),
                "/api/jobs/hunter2",
                "/api/jobs/{job}",
            ),
            (Some("/assets/{*name}"), "/assets/a/b", "/assets/{*name}"),
            (None, "/k7m2xqa", "no route"),
        ] {
            assert_eq!(shown_path(route, path), shown);
        }
        assert_eq!(shown_method(&Method::HEAD), "HEAD");
        assert_eq!(shown_method(&"HUNTER2".parse().unwrap()), "no method");
    }
}

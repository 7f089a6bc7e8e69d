//! Middleware that adds the security headers to every response.

use axum::extract::{Request, State};
use axum::http::{HeaderMap, StatusCode, header};
use axum::middleware::Next;
use axum::response::Response;

use crate::app::App;
use crate::http::headers::{OPENER_POLICY, ORIGIN_AGENT_CLUSTER, add};
use crate::net::hsts::strict_transport;
use crate::net::proxy::{self, Authority, Caller};
use crate::net::reach;

/// Adds the headers that a response does not set itself.
pub(crate) async fn secure(
    State(app): State<App>,
    caller: Caller,
    request: Request,
    next: Next,
) -> Response {
    let is_https = proxy::scheme(request.headers(), caller) == "https";
    let known_as = Authority::of(request.headers(), caller);
    let mut response = next.run(request).await;
    // With HSTS, browsers offer no way past the warning about a self-signed certificate.
    let is_self_signed = caller.is_tls && app.fingerprint.is_some();
    let hsts = strict_transport(&app.hsts, is_https && !is_self_signed, &app.base_path);
    let is_navigation = is_navigation(response.status(), response.headers());
    add(response.headers_mut(), hsts);
    if is_navigation && !is_https && !reach::is_this_computer(&known_as) {
        // Browsers honour these headers only on trustworthy origins, and log warnings elsewhere.
        response.headers_mut().remove(OPENER_POLICY);
        response.headers_mut().remove(ORIGIN_AGENT_CLUSTER);
    }
    response
}

/// Whether a response is a navigation: a page, or a redirect.
fn is_navigation(status: StatusCode, headers: &HeaderMap) -> bool {
    let kind = headers.get(header::CONTENT_TYPE);
    status.is_redirection() || kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/html"))
}

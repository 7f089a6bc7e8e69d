//! Headers added to every response (`docs/API.md`).

use axum::http::{HeaderMap, HeaderName, HeaderValue, header};

use crate::net::hsts::{Hsts, strict_transport};

pub(crate) const ORIGIN_AGENT_CLUSTER: HeaderName = HeaderName::from_static("origin-agent-cluster");
pub(crate) const OPENER_POLICY: HeaderName = HeaderName::from_static("cross-origin-opener-policy");
pub(super) const RESOURCE_POLICY: HeaderName =
    HeaderName::from_static("cross-origin-resource-policy");

const ALWAYS: [(HeaderName, &str); 10] = [
    (header::X_CONTENT_TYPE_OPTIONS, "nosniff"),
    (header::X_FRAME_OPTIONS, "SAMEORIGIN"),
    (header::REFERRER_POLICY, "no-referrer"),
    (OPENER_POLICY, "same-origin"),
    (RESOURCE_POLICY, "same-origin"),
    (ORIGIN_AGENT_CLUSTER, "?1"),
    (header::X_DNS_PREFETCH_CONTROL, "off"),
    (HeaderName::from_static("x-download-options"), "noopen"),
    (
        HeaderName::from_static("x-permitted-cross-domain-policies"),
        "none",
    ),
    (header::X_XSS_PROTECTION, "0"),
];

/// Content security policy of every response that is not a page.
const DATA_CSP: HeaderValue =
    HeaderValue::from_static("default-src 'none'; base-uri 'none'; frame-ancestors 'none'");

/// Most responses are private to a key, and a shared cache may not know `x-client-token`.
const NOT_STORED: HeaderValue = HeaderValue::from_static("no-store");

/// A proxy that compressed events would buffer them first.
const EVENTS: HeaderValue = HeaderValue::from_static("no-store, no-transform");

/// Builds the headers for the response to a malformed request, whose scheme is unknown.
pub(crate) fn of_unreadable(hsts: &Hsts, base_path: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    add(&mut headers, strict_transport(hsts, false, base_path));
    headers
}

/// Adds the headers that the response does not set itself.
pub(crate) fn add(headers: &mut HeaderMap, hsts: Option<HeaderValue>) {
    for (name, value) in ALWAYS {
        headers
            .entry(name)
            .or_insert(HeaderValue::from_static(value));
    }
    headers
        .entry(header::CONTENT_SECURITY_POLICY)
        .or_insert(DATA_CSP);
    let kind = headers.get(header::CONTENT_TYPE);
    if kind.is_some_and(|kind| kind.as_bytes().starts_with(b"text/event-stream")) {
        headers.insert(header::CACHE_CONTROL, EVENTS);
    }
    headers.entry(header::CACHE_CONTROL).or_insert(NOT_STORED);
    if is_of_opaque_origin(headers) {
        // An opaque origin already has its own agent cluster, and browsers warn about the header.
        headers.remove(ORIGIN_AGENT_CLUSTER);
    }
    if let Some(value) = hsts {
        headers.insert(header::STRICT_TRANSPORT_SECURITY, value);
    }
}

/// Whether the response's own policy gives it an opaque origin, as the sandbox's does.
fn is_of_opaque_origin(headers: &HeaderMap) -> bool {
    let policy = headers.get(header::CONTENT_SECURITY_POLICY);
    policy.is_some_and(|policy| policy.as_bytes().starts_with(b"sandbox "))
}

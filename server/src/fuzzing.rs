//! Fuzzing entry points for `dev/fuzz/`, which parse untrusted input as a running server does.
//!
//! There is one function per kind of input. They contain no rules of their own, but call the server's code. The parsers
//! of `shared` and `datasets` are fuzzed directly.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::LazyLock;

use axum::http::{HeaderMap, HeaderName, HeaderValue};
use axum::response::IntoResponse;
use serde_json::Value;
use shared::time::UnixMillis;
use shared::wire::ToServer;

use crate::api::extract;
use crate::auth::invites::{InviteKey, links};
use crate::auth::session_token::SessionTokens;
use crate::gateway;
use crate::net::proxy;
use crate::net::proxy::{Authority, Caller, ProxyTrust};

pub use crate::api::fuzzed::{LIMITS, admin_actions, jobs};

/// The default size limits of a frame and of a result.
pub const MAX_FRAME_BYTES: usize = 1_114_112;
const MAX_RESULT_BYTES: usize = 1024 * 1024;

const SECRET: &str = "a secret that no stranger knows";
static SESSIONS: LazyLock<SessionTokens> = LazyLock::new(|| SessionTokens::new(SECRET, None, 1));
static INVITES: LazyLock<InviteKey> = LazyLock::new(|| InviteKey::new(SECRET, None));
static TRUSTS: LazyLock<Vec<ProxyTrust>> = LazyLock::new(|| {
    let networks = ProxyTrust::parse("127.0.0.0/8 10.0.0.0/8");
    let trusts = [ProxyTrust::Nobody, ProxyTrust::OneHop];
    trusts.into_iter().chain(networks).collect()
});

/// Decodes and validates a worker's frame. Returns `None` if it would close the connection.
pub fn frame(frame: &[u8]) -> Option<ToServer> {
    gateway::read_frame(frame, MAX_FRAME_BYTES, MAX_RESULT_BYTES)
}

/// Whether a token opens a session or admits a worker. Only tokens signed here may.
pub fn is_let_in(token: &str) -> bool {
    let (session, secret) = shared::group::split_proof(token);
    SESSIONS.check(session, secret, UnixMillis(0)).is_some() || INVITES.read(token).is_ok()
}

/// Signs arbitrary `claims` and parses the invite, because other versions may sign different claims.
pub fn read_signed_invite(claims: &[u8]) {
    let _ = INVITES.read(&INVITES.sign(claims));
}

/// Parses user input as an invite code or phrase.
pub fn read_typed(text: &str) {
    let _ = links::typed(text);
}

/// Parses a request's caller, URL and token, and returns its JSON body. `lines` has one `name: value` header per line.
pub fn request(lines: &str, body: &[u8]) -> Option<Value> {
    let headers = headers(lines);
    let peer = IpAddr::V4(Ipv4Addr::LOCALHOST);
    for trust in TRUSTS.iter() {
        let caller = Caller::of(peer, &headers, trust);
        let authority = Authority::of(&headers, caller);
        let url = format!(
            "{}://{}",
            proxy::scheme(&headers, caller),
            authority.as_str()
        );
        assert!(HeaderValue::from_str(&url).is_ok(), "{url:?}");
    }
    let _ = proxy::forwarding_headers(&headers);
    let _ = extract::worker_token(&headers);
    match crate::api::fuzzed::body(&headers, body) {
        Ok(value) => Some(value),
        Err(error) => {
            let _ = error.into_response();
            None
        }
    }
}

fn headers(lines: &str) -> HeaderMap {
    let pairs = lines.lines().filter_map(|line| {
        let (name, value) = line.split_once(": ")?;
        let name = HeaderName::from_bytes(name.as_bytes()).ok()?;
        Some((name, HeaderValue::from_bytes(value.as_bytes()).ok()?))
    });
    let mut headers = HeaderMap::new();
    for (name, value) in pairs {
        headers.append(name, value);
    }
    headers
}

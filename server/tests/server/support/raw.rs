//! Raw TCP client for malformed requests.

use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// The timeout for a response.
const LIMIT: Duration = Duration::from_secs(30);

/// The security headers of every response (`docs/API.md`). The sandbox page has an opaque origin, and so omits
/// `origin-agent-cluster`.
pub(crate) const SECURITY: [(&str, &str); 10] = [
    ("x-content-type-options", "nosniff"),
    ("x-frame-options", "SAMEORIGIN"),
    ("referrer-policy", "no-referrer"),
    ("cross-origin-opener-policy", "same-origin"),
    ("cross-origin-resource-policy", "same-origin"),
    ("origin-agent-cluster", "?1"),
    ("x-dns-prefetch-control", "off"),
    ("x-download-options", "noopen"),
    ("x-permitted-cross-domain-policies", "none"),
    ("x-xss-protection", "0"),
];

/// A response parsed from raw bytes.
#[derive(Debug)]
pub(crate) struct RawResponse {
    pub(crate) status: u16,
    /// Names in lower case.
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: String,
}

impl RawResponse {
    /// Parses the first response on a connection. Any later ones become part of the body.
    pub(crate) fn parse(text: &str) -> Option<Self> {
        let (head, body) = text.split_once("\r\n\r\n")?;
        let mut lines = head.split("\r\n");
        let status = lines.next()?.strip_prefix("HTTP/1.1 ")?.get(..3)?;
        let headers = lines.filter_map(|line| {
            let (name, value) = line.split_once(':')?;
            Some((name.to_ascii_lowercase(), value.trim().to_owned()))
        });
        Some(Self {
            status: status.parse().ok()?,
            headers: headers.collect(),
            body: body.to_owned(),
        })
    }

    pub(crate) fn header(&self, name: &str) -> Option<&str> {
        let found = self.headers.iter().find(|(known, _)| known == name);
        found.map(|(_, value)| value.as_str())
    }

    /// Returns the name of a security header that is missing or wrong, or of a forbidden one that is present.
    pub(crate) fn unsafe_header(&self) -> Option<&'static str> {
        let policy = self.header("content-security-policy").unwrap_or_default();
        let is_opaque = policy.starts_with("sandbox ");
        // Only the target of the sandbox's self-test is open to other origins, and it is empty.
        let is_probe = self.status == 200
            && self.header("content-length") == Some("1")
            && self.body.trim().is_empty();
        let lacks = |(name, value): &&(&'static str, &str)| {
            let is_exempt = (is_opaque && *name == "origin-agent-cluster")
                || (is_probe && *name == "cross-origin-resource-policy");
            !is_exempt && self.header(name) != Some(*value)
        };
        if policy.is_empty() {
            return Some("content-security-policy");
        }
        let mut never = ["server", "x-powered-by"]
            .into_iter()
            .chain((!is_probe).then_some("access-control-allow-origin"));
        let lacking = SECURITY.iter().find(lacks).map(|(name, _)| *name);
        lacking.or_else(|| never.find(|name| self.header(name).is_some()))
    }

    /// Returns the `error` field of a JSON body.
    pub(crate) fn error(&self) -> Option<String> {
        let body: Value = serde_json::from_str(&self.body).ok()?;
        Some(body["error"].as_str()?.to_owned())
    }
}

/// Sends bytes on a new connection, and returns everything received until it closes. Write errors are ignored, because
/// the server may respond before it has read everything.
pub(crate) async fn exchange(url: &str, bytes: &[u8]) -> String {
    let authority = url.strip_prefix("http://").unwrap();
    let authority = authority.split('/').next().unwrap();
    let mut socket = TcpStream::connect(authority).await.unwrap();
    let _ = socket.write_all(bytes).await;
    let mut response = Vec::new();
    let ended = timeout(LIMIT, socket.read_to_end(&mut response)).await;
    ended.expect("the server ends the connection").unwrap();
    String::from_utf8_lossy(&response).into_owned()
}

/// Calls [`exchange`], and parses the single response.
pub(crate) async fn send_raw(url: &str, bytes: &[u8]) -> RawResponse {
    let text = exchange(url, bytes).await;
    RawResponse::parse(&text).unwrap_or_else(|| panic!("not an HTTP response: {text:?}"))
}

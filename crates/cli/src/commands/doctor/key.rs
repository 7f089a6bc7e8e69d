//! The client key check.

use http_api::AuthCheck;
use sdk::{Host, Reply};
use setup::mnemonic::ClientKey;

use super::files::Files;
use super::finding::Finding;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;
use crate::connection::settings;
use crate::terminal::failure::KEY_LOCATION;

const PATH: &str = "/api/auth/check";
/// The header that the server accepts as an alternative to `Authorization`.
const OTHER_HEADER: &str = "x-client-token";

/// A key that the server has accepted.
#[derive(Debug)]
pub(super) struct Accepted<'k> {
    key: &'k str,
}

impl Accepted<'_> {
    /// Returns the request header that carries the key.
    pub(super) fn header(&self) -> (&'static str, &str) {
        (OTHER_HEADER, self.key)
    }
}

/// Checks that the server accepts the key in the header that other commands use.
pub(super) fn check<'k>(
    probe: &Probe,
    host: &Host,
    key: Option<&'k str>,
    files: &Files,
) -> Result<Accepted<'k>, Finding> {
    let key = key.ok_or_else(|| no_key(files))?;
    if !settings::is_header_safe(key) {
        return Err(Finding::fail(
            "the key holds characters that no key has: it must be printable ASCII",
            "copy it again, without line breaks",
        ));
    }
    let bearer = format!("Bearer {key}");
    // A proxy login occupies `Authorization`, so the key goes in the other header.
    let shown = match host.login() {
        Some(_) => (OTHER_HEADER, key),
        None => ("authorization", bearer.as_str()),
    };
    let response = probe.get(PATH, &[shown])?;
    if response.status == 429 {
        return Err(throttled(&response, host));
    }
    let is_rejected = response.status == 401 && response.error().is_some();
    if !is_rejected {
        return unexpected::read::<AuthCheck>(&response, host).map(|_| Accepted { key });
    }
    // Retry with the other header, to detect a proxy that drops or rewrites `Authorization`.
    let other = probe.get(PATH, &[(OTHER_HEADER, key)])?;
    if other.status == 200 {
        return Err(Finding::fail(
            "the key is good, but the Authorization header does not arrive as it was sent",
            "let the proxy pass Authorization on (no auth_basic, and no proxy_set_header for it)",
        ));
    }
    Err(not_accepted(key, files))
}

fn no_key(files: &Files) -> Finding {
    let fix = files
        .client_key()
        .map_or_else(ask_for_key, |found| from_file(found.location));
    Finding::fail("there is none", fix)
}

/// Explains a 429, which comes either from the general rate limit or from the limit on wrong keys.
fn throttled(response: &Reply, host: &Host) -> Finding {
    if response.header("ratelimit-remaining") == Some("0") {
        return unexpected::check_status(response, host);
    }
    let wait = response.header("retry-after").unwrap_or("60");
    Finding::fail(
        "this address has sent too many wrong keys (status 429)",
        format!("wait {wait} s, then use the right one"),
    )
}

fn not_accepted(key: &str, files: &Files) -> Finding {
    let seen = "the server does not accept it";
    match files.client_key() {
        Some(found) if !ClientKey::new(found.text).accepts(key) => Finding::fail(
            format!("{seen}, and {} has another", found.location),
            from_file(found.location),
        ),
        Some(_) | None => Finding::fail(seen, ask_for_key()),
    }
}

fn ask_for_key() -> String {
    format!("save a key with `cluster login`, or export CLIENT_API_KEY=…: {KEY_LOCATION}")
}

/// Returns a shell command that exports the key from a file without printing it.
fn from_file(location: &str) -> String {
    format!("export CLIENT_API_KEY=\"$(sed -n 's/^CLIENT_API_KEY=//p' {location} | tail -n 1)\"")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unprintable_key_is_not_blamed_on_the_server() {
        // An invalid key fails before any request, so no server is needed.
        let host = "http://127.0.0.1:1".parse().unwrap();
        let seen = |key: &str| match check(&Probe::new(&host), &host, Some(key), &Files::default())
        {
            Err(Finding::Fail { seen, .. }) => seen,
            other => panic!("{other:?}"),
        };
        for key in ["schl\u{fc}ssel", "key\nkey"] {
            assert_eq!(
                seen(key),
                "the key holds characters that no key has: it must be printable ASCII"
            );
        }
        assert_eq!(seen("key"), "nothing listens at 127.0.0.1:1");
    }
}

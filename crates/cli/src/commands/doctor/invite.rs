//! The invite check: whether an invite is valid for this server and its signing key.

use std::net::IpAddr;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use sdk::Host;
use serde::Deserialize;
use shared::envelope::VerifyingKey;

use super::finding::Finding;
use super::server::ServerInfo;
use super::signing::short;
use crate::commands::doctor::probe::Probe;
use crate::commands::doctor::unexpected;
use crate::terminal::output::one_line;

const MAKE_ANOTHER: &str = "make another with `cluster invite`";
/// The query parameter that holds the token in a worker page URL.
const TOKEN_PARAMETER: &str = "invite=";
/// Path prefixes of short links and phrase links.
const LINKS: [&str; 2] = ["/j/", "/p/"];

/// The payload of a token.
#[derive(Deserialize)]
struct Claims {
    typ: String,
    /// The id of the server's signing key.
    kid: Option<String>,
    /// The expiry, in seconds since 1970.
    exp: Option<u64>,
}

/// Checks `given`, which is a token, a worker page URL with a token, or a link that redirects to one.
pub(super) fn check(probe: &Probe, host: &Host, given: Option<&str>, info: &ServerInfo) -> Finding {
    let Some(given) = given else {
        return Finding::skipped("pass one with --invite to check it");
    };
    let given = given.split('#').next().unwrap_or_default();
    let token = match token(probe, host, given) {
        Ok(token) => token,
        Err(finding) => return finding,
    };
    let Some(claims) = claims(&token) else {
        return Finding::fail("that is not an invite", MAKE_ANOTHER);
    };
    match (
        check_status(&claims, info),
        rejection_reason(probe, host, &token),
    ) {
        (Err(finding), _) | (_, Err(finding)) => finding,
        (Ok(_), Ok(Some(reason))) => Finding::fail(in_words(&reason), MAKE_ANOTHER),
        (Ok(left_sec), Ok(None)) => Finding::ok(format!(
            "it names the server's signing key, lets devices in, and is valid for {left_sec} s"
        )),
    }
}

/// Returns the server's reason code for rejecting the invite; `None` if it is accepted.
fn rejection_reason(probe: &Probe, host: &Host, token: &str) -> Result<Option<String>, Finding> {
    let bearer = format!("Bearer {token}");
    let headers = [("authorization", bearer.as_str())];
    let response = probe.get("/api/worker/metrics", &headers)?;
    let error = response.error().unwrap_or_default();
    match error.rsplit_once("worker invite: ") {
        Some((_, reason)) if response.status == 401 => Ok(Some(reason.to_owned())),
        _ if response.status.is_success() => Ok(None),
        _ => Err(unexpected::check_status(&response, host)),
    }
}

fn in_words(reason: &str) -> String {
    match reason {
        "stale_token" => "it was replaced by a newer one".into(),
        "revoked_token" => "it was revoked".into(),
        "used_up_token" => "it has reached its maximum number of uses".into(),
        "expired_token" => "it has expired".into(),
        "invalid_signature" => "another server made it, or the secret was changed".into(),
        other => format!("it is not valid: {}", one_line(other)),
    }
}

fn token(probe: &Probe, host: &Host, given: &str) -> Result<String, Finding> {
    if !LINKS.iter().any(|path| given.contains(path)) {
        return Ok(token_in(given).unwrap_or(given).to_owned());
    }
    let response = probe.get_url(&without_certificate(host, given), &[])?;
    let token = response.redirect().and_then(token_in);
    let token = token.map(str::to_owned);
    token.ok_or_else(|| match response.status.as_u16() {
        404 => Finding::fail("the server does not know this link", MAKE_ANOTHER),
        410 => Finding::fail("the invite has expired", MAKE_ANOTHER),
        _ => unexpected::check_status(&response, host),
    })
}

/// Moves a link to `host` if it leads to the HTTPS side of a server on this machine, whose certificate may be self-signed.
fn without_certificate(host: &Host, link: &str) -> String {
    let is_same_server = |linked: &Host| {
        let is_by_address = linked.name().parse::<IpAddr>().is_ok();
        let is_other_side = host.is_here() && host.is_plain() && !linked.is_plain();
        is_other_side && is_by_address && linked.port() == host.port()
    };
    match Host::typed(link).ok().filter(is_same_server) {
        Some(linked) => link.replacen(&linked.origin(), &host.origin(), 1),
        None => link.to_owned(),
    }
}

fn token_in(url: &str) -> Option<&str> {
    let (_, rest) = url.split_once(TOKEN_PARAMETER)?;
    rest.split(['&', '#']).next()
}

/// Decodes the invite's claims without verifying the signature, which only the server can do.
fn claims(token: &str) -> Option<Claims> {
    let payload = token.trim().strip_prefix("v1.")?.split('.').next()?;
    let claims: Claims = serde_json::from_slice(&BASE64URL.decode(payload).ok()?).ok()?;
    (claims.typ == "worker_invite").then_some(claims)
}

/// Checks the signing key and expiry in the claims. Returns the seconds of validity left.
fn check_status(claims: &Claims, info: &ServerInfo) -> Result<u64, Finding> {
    let ours = info.config.job_signing_key_id;
    let previous = info
        .config
        .previous_job_signing_public_key_spki_b64
        .as_deref();
    let previous = previous.and_then(|key| VerifyingKey::from_spki_b64(key).ok());
    let known = [Some(ours), previous.map(|key| key.kid())];
    let now_sec = info.health.now.0.0 / 1000;
    if let Some(kid) = claims.kid.as_deref().filter(|kid| {
        known
            .iter()
            .flatten()
            .all(|known| *kid != known.to_string())
    }) {
        return Err(Finding::fail(
            format!(
                "it names the signing key {}, but the server signs with {}: workers refuse that",
                short(&kid),
                short(&ours)
            ),
            MAKE_ANOTHER,
        ));
    }
    let left_sec = claims.exp.unwrap_or(0).checked_sub(now_sec);
    match left_sec {
        None => Err(Finding::fail("it has expired", MAKE_ANOTHER)),
        Some(left) if claims.kid.is_none() => Err(Finding::warn(
            format!("it names no signing key; it is valid for {left} s"),
            MAKE_ANOTHER,
        )),
        Some(left) => Ok(left),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invite_token_is_extracted_from_urls() {
        let url = "https://h/base/worker?invite=v1.a.b#x";
        assert_eq!(token_in(url), Some("v1.a.b"));
        assert_eq!(token_in("/worker?invite=v1.a.b&x=1"), Some("v1.a.b"));
        assert_eq!(token_in("v1.a.b"), None);
    }

    #[test]
    fn malformed_invite_has_no_claims() {
        let payload = |text: &str| format!("v1.{}.sig", BASE64URL.encode(text));
        assert!(claims(&payload(r#"{"typ":"worker_invite"}"#)).is_some());
        for wrong in [
            "nonsense",
            "v1.###.sig",
            &payload("{}"),
            &payload("no json"),
        ] {
            assert!(claims(wrong).is_none(), "{wrong}");
        }
    }
}

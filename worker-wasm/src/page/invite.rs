//! Parsing of invite tokens. Only the server can verify one.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;

/// Strips the punctuation or text that a chat or an email has appended to an invite. An invite always ends in a letter
/// or digit.
pub(super) fn tidy(text: &str) -> &str {
    let is_own = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '-' | '_');
    let end = text.find(|c| !is_own(c)).unwrap_or(text.len());
    text[..end].trim_end_matches(|c: char| !c.is_ascii_alphanumeric())
}

/// Whether an invite's claims can be read, which they cannot in a link that was cut short.
pub(super) fn is_readable(invite: &str) -> bool {
    claims(invite).is_some()
}

/// Returns the id of the signing key that an invite names, if any.
pub(super) fn key_id(invite: &str) -> Option<String> {
    claims(invite)?.kid
}

/// Returns the group that an invite names, if any.
pub(super) fn group(invite: &str) -> Option<String> {
    claims(invite)?.group
}

/// Whether a device that already has the session `token` should join with `invite` instead.
///
/// The invite replaces a token that was issued for a different invite, which may be about to be revoked. However, a
/// token that grants membership of a device group is never replaced by an invite without a group.
pub(super) fn replaces(invite: &str, token: &str) -> bool {
    let Some(Claims {
        jti: Some(id),
        group,
        ..
    }) = claims(invite)
    else {
        return false;
    };
    // Check whether the token was issued for this invite. Only the server can decode a token's payload, but the payload
    // contains the invite's id as plain text, so a substring search suffices.
    let has_id = payload(token).is_some_and(|bytes| String::from_utf8_lossy(&bytes).contains(&id));
    !has_id && (group.is_some() || shared::group::of_token(token).is_none())
}

#[derive(serde::Deserialize)]
struct Claims {
    jti: Option<String>,
    kid: Option<String>,
    group: Option<String>,
}

fn claims(invite: &str) -> Option<Claims> {
    serde_json::from_slice(&payload(invite)?).ok()
}

fn payload(token: &str) -> Option<Vec<u8>> {
    URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_id_is_read_from_the_invite_payload() {
        let payload = URL_SAFE_NO_PAD.encode(r#"{"kid":"ab"}"#);
        let invite = format!("v1.{payload}.signature");
        assert_eq!(key_id(&invite).as_deref(), Some("ab"));
    }

    #[test]
    fn trailing_punctuation_is_stripped_from_an_invite() {
        for suffix in [
            "",
            ".",
            ")",
            "\".",
            "\u{201d}",
            "_",
            ">, see you",
            "&amp;x=1",
        ] {
            assert_eq!(tidy(&format!("v1.a-_b.c{suffix}")), "v1.a-_b.c");
        }
    }

    #[test]
    fn malformed_invite_has_no_key_id() {
        for text in ["", "v1", "v1.%.x", "v1._w.x"] {
            assert_eq!(key_id(text), None, "{text}");
            assert!(!is_readable(text), "{text}");
        }
    }
}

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

/// Returns the id of the signing key that an invite names, if any.
pub(super) fn key_id(invite: &str) -> Option<String> {
    claims(invite)?.kid
}

/// Returns the group that an invite names, if any.
pub(super) fn group(invite: &str) -> Option<String> {
    claims(invite)?.group
}

#[derive(serde::Deserialize)]
struct Claims {
    kid: Option<String>,
    group: Option<String>,
}

fn claims(invite: &str) -> Option<Claims> {
    let payload = URL_SAFE_NO_PAD.decode(invite.split('.').nth(1)?).ok()?;
    serde_json::from_slice(&payload).ok()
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
        }
    }
}

//! Compact JWS with RS256 only (RFC 7515, RFC 7518 section 3.3).
//!
//! The algorithm is fixed, never taken from the input: a received header must equal, byte for byte, the one
//! that this module writes for a known key. Any other header is parsed only to report the reason.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use super::keys::{KeyRing, VerifyingKey};
use crate::ids::Digest32;
use crate::wire::RejectionReason;

const ALGORITHM: &str = "RS256";

/// The reason for rejecting a token.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JwsError {
    #[error("signature token is malformed")]
    Malformed,
    #[error("signature algorithm is not RS256")]
    WrongAlgorithm,
    #[error("signature token has the wrong type")]
    WrongType,
    #[error("signed by an unknown key")]
    UnknownKey,
    #[error("signature is invalid")]
    BadSignature,
}

impl JwsError {
    pub(super) const fn reason(&self) -> RejectionReason {
        match self {
            Self::Malformed => RejectionReason::Malformed,
            Self::WrongAlgorithm => RejectionReason::WrongAlgorithm,
            Self::WrongType => RejectionReason::WrongType,
            Self::UnknownKey => RejectionReason::UnknownKey,
            Self::BadSignature => RejectionReason::BadSignature,
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Header {
    alg: String,
    typ: String,
    kid: String,
}

fn header_part(typ: &str, kid: Digest32) -> String {
    BASE64URL.encode(to_json(&Header {
        alg: ALGORITHM.into(),
        typ: typ.into(),
        kid: kid.to_string(),
    }))
}

fn to_json(value: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(value).expect("strings and integers serialise")
}

/// Parses claims that are byte for byte what [`sign`] writes, in ASCII without escapes. This rules out whitespace,
/// other spellings of a number, and unknown, repeated or reordered fields.
fn parse_claims<T: Serialize + DeserializeOwned>(json: &[u8]) -> Option<T> {
    let is_plain = |byte: &u8| matches!(byte, b' '..=b'~') && *byte != b'\\';
    let claims = serde_json::from_slice(json).ok()?;
    (json.iter().all(is_plain) && to_json(&claims) == json).then_some(claims)
}

/// Signs `claims` as a token of type `typ`. `sign` must compute RSASSA-PKCS1-v1_5 with SHA-256, using the key whose ID
/// is `kid`.
pub(super) fn sign<E>(
    typ: &str,
    kid: Digest32,
    claims: &impl Serialize,
    sign: impl FnOnce(&[u8]) -> Result<Vec<u8>, E>,
) -> Result<String, E> {
    let mut token = header_part(typ, kid);
    token.push('.');
    BASE64URL.encode_string(to_json(claims), &mut token);
    let signature = sign(token.as_bytes())?;
    token.push('.');
    BASE64URL.encode_string(signature, &mut token);
    Ok(token)
}

/// Verifies a token of type `typ` and returns its claims.
pub(super) fn open<T: Serialize + DeserializeOwned>(
    token: &str,
    typ: &str,
    keys: &KeyRing,
) -> Result<T, JwsError> {
    let (signed, signature) = token.rsplit_once('.').ok_or(JwsError::Malformed)?;
    let (header, payload) = signed.split_once('.').ok_or(JwsError::Malformed)?;
    let key = signer(header, typ, keys)?;
    let signature = BASE64URL
        .decode(signature)
        .map_err(|_| JwsError::Malformed)?;
    if !key.verifies(signed.as_bytes(), &signature) {
        return Err(JwsError::BadSignature);
    }
    let payload = BASE64URL.decode(payload).map_err(|_| JwsError::Malformed)?;
    parse_claims(&payload).ok_or(JwsError::Malformed)
}

fn signer<'k>(header: &str, typ: &str, keys: &'k KeyRing) -> Result<&'k VerifyingKey, JwsError> {
    keys.iter()
        .find(|key| header_part(typ, key.kid()) == header)
        .ok_or_else(|| why_unknown(header, typ))
}

fn why_unknown(header: &str, typ: &str) -> JwsError {
    let header = BASE64URL.decode(header).ok();
    match header.and_then(|json| serde_json::from_slice::<Header>(&json).ok()) {
        Some(header) if header.alg != ALGORITHM => JwsError::WrongAlgorithm,
        Some(header) if header.typ != typ => JwsError::WrongType,
        Some(_) => JwsError::UnknownKey,
        None => JwsError::Malformed,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    struct Claims {
        a: u64,
        b: String,
    }

    const GOOD: &str = r#"{"a":1,"b":"x"}"#;

    #[test]
    fn claims_round_trip() {
        for a in [0, u64::MAX] {
            let claims = Claims { a, b: "x".into() };
            assert_eq!(parse_claims(&to_json(&claims)), Some(claims));
        }
    }

    #[test]
    fn non_canonical_claims_are_rejected() {
        assert!(parse_claims::<Claims>(GOOD.as_bytes()).is_some());
        let numbers = [
            "01",
            "-1",
            "1.0",
            "1e0",
            " 1",
            "18446744073709551616",
            "null",
            "{}",
        ];
        let strings = [r"\n", r"\u0078", "\u{e4}", "\u{7f}"];
        let ends = ["", "}x", "} ", ",}", r#","a":1}"#, r#","c":1}"#];
        let others = [
            "",
            "{}",
            "{",
            r#"[1,"x"]"#,
            r#"{a:1,"b":"x"}"#,
            r#"{"b":"x","a":1}"#,
        ];
        let all = [
            &numbers.map(|it| GOOD.replace('1', it))[..],
            &strings.map(|it| GOOD.replace('x', it)),
            &ends.map(|it| GOOD.replace('}', it)),
            &others.map(String::from),
        ];
        for bad in all.concat() {
            assert_eq!(parse_claims::<Claims>(bad.as_bytes()), None, "{bad}");
        }
        assert_eq!(parse_claims::<Claims>(b"{\"a\":1,\"b\":\"\xff\"}"), None);
    }
}

//! Invite token format: `v1.<claims>.<signature>`, HMAC-SHA256 under `WORKER_INVITE_SECRET`.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use shared::group::GroupName;
use store::invite_state::Closed;
use store::{InviteRecord, InviteToken};

use crate::limits::input::INVITE_TOKEN_CHARS;

pub(super) const TYPE: &str = "worker_invite";

/// The claims of an invite.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InviteClaims {
    typ: String,
    /// The invite's id.
    pub jti: String,
    /// Issue time, in Unix seconds.
    #[serde(default)]
    pub iat: u64,
    /// Expiry in Unix seconds; `None` if missing or not an unsigned integer.
    #[serde(default, deserialize_with = "lenient")]
    pub exp: Option<u64>,
    /// The label given at creation, up to 64 characters.
    #[serde(default)]
    pub label: Option<String>,
    /// Id of the key that will sign assignments, so that a worker detects a different one.
    #[serde(default)]
    pub kid: Option<String>,
    /// Maximum workers that may join; `None` if unlimited.
    #[serde(default, rename = "maxUses", skip_serializing_if = "Option::is_none")]
    pub max_uses: Option<u32>,
    /// The group that its devices join.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
}

fn lenient<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<Option<u64>, D::Error> {
    serde_json::Value::deserialize(deserializer).map(|value| value.as_u64())
}

/// The reason why an invite is rejected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum InviteError {
    Format,
    Signature,
    /// Correctly signed, but the claims are not those of an invite.
    Payload,
    /// A genuine invite that no longer admits new workers.
    Closed(Closed),
}

impl InviteError {
    /// Returns the reason code that clients see.
    pub(crate) const fn reason(self) -> &'static str {
        match self {
            Self::Format => "invalid_token_format",
            Self::Signature => "invalid_signature",
            Self::Payload => "invalid_payload",
            Self::Closed(why) => why.reason(),
        }
    }
}

/// Whether a token has the format of an invite, rather than of a session token.
pub(crate) fn is_invite(token: &str) -> bool {
    token.starts_with("v1.")
}

/// Signs and verifies invites.
pub(crate) struct InviteKey {
    current: Hmac<Sha256>,
    /// The previous key, whose signatures stay valid.
    previous: Option<Hmac<Sha256>>,
}

impl InviteKey {
    pub(crate) fn new(secret: &str, previous: Option<&str>) -> Self {
        let mac = |secret: &str| {
            Hmac::new_from_slice(secret.as_bytes()).expect("HMAC takes keys of any length")
        };
        Self {
            current: mac(secret),
            previous: previous.map(mac),
        }
    }

    /// Creates the signed token of an invite. `kid` is the id of the server's signing key.
    pub(super) fn token(&self, record: &InviteRecord, kid: &str) -> InviteToken {
        let claims = InviteClaims {
            typ: TYPE.into(),
            jti: record.jti.clone(),
            iat: record.issued_at_sec,
            exp: Some(record.expires_at_sec),
            label: record.label.clone(),
            kid: Some(kid.into()),
            max_uses: record.max_uses,
            group: record.group.clone(),
        };
        let json = serde_json::to_vec(&claims).expect("claims have no unserialisable part");
        InviteToken(self.sign(&json))
    }

    pub(crate) fn sign(&self, claims: &[u8]) -> String {
        let payload = BASE64URL.encode(claims);
        let signature = mac_of(&self.current, &payload).finalize().into_bytes();
        format!("v1.{payload}.{}", BASE64URL.encode(signature))
    }

    /// Verifies a token with the current or the previous key, and returns its claims.
    pub(crate) fn read(&self, token: &str) -> Result<InviteClaims, InviteError> {
        let (payload, signature) = parts(token).ok_or(InviteError::Format)?;
        let signature = BASE64URL
            .decode(signature)
            .map_err(|_| InviteError::Signature)?;
        let is_of = |mac| mac_of(mac, payload).verify_slice(&signature).is_ok();
        if !is_of(&self.current) && !self.previous.as_ref().is_some_and(is_of) {
            return Err(InviteError::Signature);
        }
        BASE64URL
            .decode(payload)
            .ok()
            .and_then(|json| serde_json::from_slice::<InviteClaims>(&json).ok())
            .filter(|claims| claims.typ == TYPE)
            .ok_or(InviteError::Payload)
    }
}

fn mac_of(mac: &Hmac<Sha256>, payload: &str) -> Hmac<Sha256> {
    mac.clone().chain_update(payload)
}

/// Splits a token into payload and signature, without verifying it.
pub(super) fn parts(token: &str) -> Option<(&str, &str)> {
    if !INVITE_TOKEN_CHARS.contains(&token.len()) {
        return None;
    }
    let mut parts = token.split('.');
    match (parts.next(), parts.next(), parts.next(), parts.next()) {
        (Some("v1"), Some(payload), Some(signature), None) => Some((payload, signature)),
        _ => None,
    }
}

//! Session tokens, which resume a worker's session or open a new one after a page reload.
//!
//! The format is `s1.<claims>.<mac>`: postcard and HMAC-SHA256, both in unpadded base64url, under a dedicated key
//! derived from the invite secret. They expire by the server's running time (`clock`), so setting the wall clock
//! neither shortens nor extends them. `gateway::admission` makes the other admission checks.
//!
//! A worker in a group gets `s1.<claims>.<mac>.<group>`. That MAC also covers the group and the digest of the device's
//! secret, so a copy of the token alone opens nothing.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use hmac::{Hmac, KeyInit, Mac};
use serde::{Deserialize, Serialize};
use sha2::Sha256;
use shared::group::GroupName;
use shared::ids::{Digest32, WorkerId, WorkerSessionId};
use shared::time::UnixMillis;

use crate::limits::input::MAX_SESSION_TOKEN_BYTES;

/// The maximum of `DEVICE_ABSENCE_DAYS`.
pub(crate) const MAX_ABSENCE_DAYS: u64 = 365;

/// The generation (version number) in a worker's session tokens until an admin first revokes them, by draining or
/// disconnecting the worker.
pub(crate) const FIRST_GENERATION: UnixMillis = UnixMillis(0);

const VERSION: &str = "s1";
const PURPOSE: &[u8] = b"cluster session token v1";

/// The identity in a session token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SessionClaims {
    pub worker: WorkerId,
    pub session: WorkerSessionId,
    /// Id of the invite with which the worker first joined.
    pub invite: String,
    /// The group of that invite.
    #[serde(skip)]
    pub group: Option<GroupName>,
    /// A version number for revoking tokens. When an admin drains or disconnects a worker, the worker's minimum
    /// generation rises, and its earlier tokens become invalid.
    ///
    /// The generation is encoded after the other fields, because tokens from earlier releases do not have it.
    #[serde(skip)]
    pub generation: UnixMillis,
}

#[derive(Serialize, Deserialize)]
struct Stamped {
    claims: SessionClaims,
    expires_at_sec: u64,
}

/// Issues and validates session tokens.
pub(crate) struct SessionTokens {
    mac: Hmac<Sha256>,
    /// The key derived from the previous secret, whose tokens stay valid.
    previous: Option<Hmac<Sha256>>,
    lifetime_days: u64,
}

impl std::fmt::Debug for SessionTokens {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("SessionTokens([redacted])")
    }
}

impl SessionTokens {
    pub(crate) fn new(invite_secret: &str, previous: Option<&str>, lifetime_days: u64) -> Self {
        Self {
            mac: derived(invite_secret),
            previous: previous.map(derived),
            lifetime_days,
        }
    }

    pub(crate) fn issue(&self, claims: SessionClaims, secret: Digest32, now: UnixMillis) -> String {
        let stamped = Stamped {
            claims,
            expires_at_sec: now.0 / 1000 + self.lifetime_days * 86_400,
        };
        let payload = postcard::to_vec(&(&stamped, stamped.claims.generation.0))
            .expect("claims have no unserialisable part");
        let payload = BASE64URL.encode(payload);
        let group = stamped.claims.group.as_ref();
        let mac = mac_of(&self.mac, &payload, group.zip(Some(secret)))
            .finalize()
            .into_bytes();
        let suffix = group.map_or_else(String::new, |group| format!(".{group}"));
        format!("{VERSION}.{payload}.{}{suffix}", BASE64URL.encode(mac))
    }

    /// Verifies a token's MAC and expiry, and returns its claims. Only a group's token needs the `secret`.
    pub(crate) fn check(
        &self,
        token: &str,
        secret: Option<Digest32>,
        now: UnixMillis,
    ) -> Option<SessionClaims> {
        if token.len() > MAX_SESSION_TOKEN_BYTES {
            return None;
        }
        let (payload, mac) = token
            .strip_prefix(VERSION)?
            .strip_prefix('.')?
            .split_once('.')?;
        let (mac, member) = match mac.split_once('.') {
            Some((mac, group)) => (mac, Some((group.parse::<GroupName>().ok()?, secret?))),
            None => (mac, None),
        };
        let mac = BASE64URL.decode(mac).ok()?;
        let covered = member.as_ref().map(|(group, secret)| (group, *secret));
        let is_of = |key| mac_of(key, payload, covered).verify_slice(&mac).is_ok();
        if !is_of(&self.mac) && !self.previous.as_ref().is_some_and(is_of) {
            return None;
        }
        let payload = BASE64URL.decode(payload).ok()?;
        let (stamped, rest): (Stamped, _) = postcard::take_from_bytes(&payload).ok()?;
        (now.0 / 1000 <= stamped.expires_at_sec).then(|| SessionClaims {
            group: member.map(|(group, _)| group),
            generation: postcard::from_bytes(rest).map_or(FIRST_GENERATION, UnixMillis),
            ..stamped.claims
        })
    }
}

fn derived(invite_secret: &str) -> Hmac<Sha256> {
    let mut key = [0; 32];
    hkdf::Hkdf::<Sha256>::new(None, invite_secret.as_bytes())
        .expand(PURPOSE, &mut key)
        .expect("32 bytes are within HKDF's output limit");
    Hmac::new_from_slice(&key).expect("HMAC takes keys of any length")
}

fn mac_of(
    mac: &Hmac<Sha256>,
    payload: &str,
    member: Option<(&GroupName, Digest32)>,
) -> Hmac<Sha256> {
    let suffix = member.map_or_else(String::new, |(group, secret)| format!(".{group}.{secret}"));
    mac.clone().chain_update(payload).chain_update(suffix)
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: UnixMillis = UnixMillis(1_767_225_600_000);
    const SECRET: Digest32 = Digest32::from_bytes([1; 32]);

    fn claims() -> SessionClaims {
        SessionClaims {
            worker: "worker-ab12cd".parse().unwrap(),
            session: WorkerSessionId::from_bytes([7; 16]),
            invite: "5f0c".into(),
            group: None,
            generation: NOW,
        }
    }

    #[test]
    fn token_of_an_earlier_release_has_the_first_generation() {
        let tokens = SessionTokens::new("secret", None, 30);
        let stamped = Stamped {
            claims: claims(),
            expires_at_sec: NOW.0,
        };
        let payload = BASE64URL.encode(postcard::to_vec(&stamped).unwrap());
        let mac = mac_of(&tokens.mac, &payload, None).finalize().into_bytes();
        let token = format!("s1.{payload}.{}", BASE64URL.encode(mac));
        let expected = SessionClaims {
            generation: FIRST_GENERATION,
            ..claims()
        };
        assert_eq!(tokens.check(&token, None, NOW), Some(expected));
    }

    #[test]
    fn session_token_expires_after_its_lifetime() {
        let tokens = SessionTokens::new("secret", None, 30);
        let token = tokens.issue(claims(), SECRET, NOW);
        let month = 30 * 86_400_000;
        assert_eq!(tokens.check(&token, None, NOW), Some(claims()));
        assert_eq!(tokens.check(&token, None, NOW.plus(month)), Some(claims()));
        assert_eq!(tokens.check(&token, None, NOW.plus(month + 1000)), None);
    }

    #[test]
    fn token_of_a_group_is_bound_to_its_group_and_device() {
        let tokens = SessionTokens::new("secret", None, 30);
        let member = SessionClaims {
            group: "lab.1".parse().ok(),
            ..claims()
        };
        let token = tokens.issue(member.clone(), SECRET, NOW);
        assert_eq!(tokens.check(&token, Some(SECRET), NOW), Some(member));
        assert_eq!(tokens.check(&token, None, NOW), None);
        assert_eq!(
            tokens.check(&token, Some(Digest32::of(b"other")), NOW),
            None
        );
        let public = tokens.issue(claims(), SECRET, NOW);
        for forged in [
            token.replace(".lab.1", ".lab"),
            token.replace(".lab.1", ""),
            format!("{public}.lab.1"),
        ] {
            assert_eq!(tokens.check(&forged, Some(SECRET), NOW), None, "{forged}");
        }
    }

    #[test]
    fn foreign_or_tampered_tokens_are_rejected() {
        let tokens = SessionTokens::new("secret", None, 30);
        let token = tokens.issue(claims(), SECRET, NOW);
        assert_eq!(
            SessionTokens::new("other", None, 30).check(&token, None, NOW),
            None
        );
        let rotated = SessionTokens::new("other", Some("secret"), 30);
        assert_eq!(rotated.check(&token, None, NOW), Some(claims()));
        let fresh = rotated.issue(claims(), SECRET, NOW);
        assert_eq!(
            tokens.check(&fresh, None, NOW),
            None,
            "signed with the new secret"
        );
        for index in 0..token.len() {
            let mut changed = token.clone().into_bytes();
            changed[index] = if changed[index] == b'A' { b'B' } else { b'A' };
            let changed = String::from_utf8(changed).unwrap();
            assert_eq!(tokens.check(&changed, None, NOW), None, "{changed}");
        }
        for cut in 0..token.len() {
            assert_eq!(tokens.check(&token[..cut], None, NOW), None);
        }
    }
}

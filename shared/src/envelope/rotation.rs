//! Key rotation: a new signing key, announced under the old one (`cluster-key+jws`).

use serde::{Deserialize, Serialize};

use super::jws::{self, JwsError};
use super::keys::{KeyRing, VerifyingKey};
use crate::ids::Digest32;
use crate::limits::MAX_JWS_BYTES;

const KEY_TYPE: &str = "cluster-key+jws";
const VERSION: u64 = 1;

#[derive(Serialize, Deserialize)]
struct KeyClaims {
    v: u64,
    spki: String,
}

/// Creates a token in which the key `kid` endorses the key `new`. `sign` computes the raw signature.
pub fn announce_key<E>(
    new: &VerifyingKey,
    kid: Digest32,
    sign: impl FnOnce(&[u8]) -> Result<Vec<u8>, E>,
) -> Result<String, E> {
    let claims = KeyClaims {
        v: VERSION,
        spki: new.to_spki_b64(),
    };
    jws::sign(KEY_TYPE, kid, &claims, sign)
}

impl KeyRing {
    /// Replaces the trusted keys with the one that an announcement names, if one of them signed it. Returns
    /// the new key's ID.
    pub fn accept(&mut self, announcement: &str) -> Result<Digest32, JwsError> {
        if announcement.len() > MAX_JWS_BYTES {
            return Err(JwsError::Malformed);
        }
        let key = announced_key(announcement, self)?;
        let kid = key.kid();
        *self = Self::new(key);
        Ok(kid)
    }
}

fn announced_key(token: &str, keys: &KeyRing) -> Result<VerifyingKey, JwsError> {
    let KeyClaims { v, spki } = jws::open(token, KEY_TYPE, keys)?;
    if v != VERSION {
        return Err(JwsError::WrongType);
    }
    VerifyingKey::from_spki_b64(&spki).map_err(|_| JwsError::Malformed)
}

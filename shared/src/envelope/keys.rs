//! The public keys that a verifier trusts.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use rsa::pkcs1::ALGORITHM_ID;
use rsa::pkcs8::SubjectPublicKeyInfoRef;
use rsa::traits::PublicKeyParts;
use rsa::{Pkcs1v15Sign, PublicKey};
use sha2::Sha256;

use crate::ids::Digest32;
use crate::limits::{MAX_RSA_BITS, MIN_RSA_BITS};

/// The reason for rejecting a public key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    #[error("public key is not base64")]
    Base64,
    #[error("public key is not an RSA key in SPKI DER form")]
    Spki,
    /// A modulus that is too short to be safe, or too long to verify cheaply.
    #[error("public key has {0} bits, must have {MIN_RSA_BITS} to {MAX_RSA_BITS}")]
    Bits(usize),
}

/// An RSA public key of 2048 to 8192 bits, with its id.
#[derive(Debug, Clone)]
pub struct VerifyingKey {
    kid: Digest32,
    spki: Vec<u8>,
    key: Key,
}

#[derive(Debug, Clone)]
enum Key {
    Rsa(PublicKey),
    #[cfg(feature = "insecure-test-keys")]
    InsecureForTests,
}

impl VerifyingKey {
    /// Reads SPKI DER in standard base64, as `/api/public-config` publishes it.
    pub fn from_spki_b64(text: &str) -> Result<Self, KeyError> {
        let spki = BASE64.decode(text.trim()).map_err(|_| KeyError::Base64)?;
        Self::from_spki_der(&spki)
    }

    /// Reads SPKI DER.
    pub fn from_spki_der(spki: &[u8]) -> Result<Self, KeyError> {
        // Check the algorithm here, because the `rsa` crate would also accept a key that is meant for PSS signatures
        // only.
        let key = SubjectPublicKeyInfoRef::try_from(spki)
            .ok()
            .filter(|info| info.algorithm == ALGORITHM_ID)
            .and_then(|info| PublicKey::try_from(info).ok())
            .ok_or(KeyError::Spki)?;
        let bits = key.n().bit_width_vartime() as usize;
        if !(MIN_RSA_BITS..=MAX_RSA_BITS).contains(&bits) {
            return Err(KeyError::Bits(bits));
        }
        Ok(Self {
            kid: Digest32::of(spki),
            spki: spki.to_vec(),
            key: Key::Rsa(key),
        })
    }

    /// Returns the key ID: the SHA-256 of the SPKI DER.
    pub const fn kid(&self) -> Digest32 {
        self.kid
    }

    /// Encodes the key as SPKI DER in standard base64.
    pub fn to_spki_b64(&self) -> String {
        BASE64.encode(&self.spki)
    }

    /// Verifies an RSASSA-PKCS1-v1_5 signature with SHA-256.
    pub(super) fn verifies(&self, message: &[u8], signature: &[u8]) -> bool {
        match &self.key {
            Key::Rsa(key) => {
                let scheme = Pkcs1v15Sign::new::<Sha256>();
                key.verify(scheme, Digest32::of(message).as_bytes(), signature)
                    .is_ok()
            }
            #[cfg(feature = "insecure-test-keys")]
            Key::InsecureForTests => signature == insecure_test_signature(message),
        }
    }

    /// Returns a key that anyone can sign for, so that simulations need not wait for RSA.
    #[cfg(feature = "insecure-test-keys")]
    pub fn insecure_for_tests() -> Self {
        let spki = b"insecure test key".to_vec();
        Self {
            kid: Digest32::of(&spki),
            spki,
            key: Key::InsecureForTests,
        }
    }
}

/// Returns the signature that [`VerifyingKey::insecure_for_tests`] accepts: a mere digest.
#[cfg(feature = "insecure-test-keys")]
pub fn insecure_test_signature(message: &[u8]) -> Vec<u8> {
    Digest32::of(message).as_bytes().to_vec()
}

/// The trusted keys. A worker has the one that it got at joining, or the latest that was announced by
/// rotation.
#[derive(Debug, Clone)]
pub struct KeyRing {
    keys: Vec<VerifyingKey>,
}

impl KeyRing {
    /// Trusts one key.
    pub fn new(key: VerifyingKey) -> Self {
        Self { keys: vec![key] }
    }

    /// Trusts further keys.
    #[must_use]
    pub fn and(mut self, keys: impl IntoIterator<Item = VerifyingKey>) -> Self {
        self.keys.extend(keys);
        self
    }

    /// Returns the initial key, or its replacement after rotation.
    pub fn first(&self) -> &VerifyingKey {
        &self.keys[0]
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &VerifyingKey> {
        self.keys.iter()
    }
}

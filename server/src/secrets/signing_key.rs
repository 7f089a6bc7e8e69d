//! The RSA key that signs assignments: parsing, validation and raw signing.
//!
//! Signing uses ring, which is constant-time. Verification uses `shared::envelope`, the code that workers run.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::error::Unspecified;
use ring::rand::SystemRandom;
use ring::signature::{RSA_PKCS1_SHA256, RsaKeyPair};
use shared::envelope::{Envelope, KeyRing, Leaf, TimeLeaf, VerifyingKey, announce_key, seal};
use shared::ids::{Digest32, Nonce};
use shared::time::UnixMillis;
use shared::wire::SignedLeaf;

/// An unusable signing key. The messages say what to do.
#[derive(Debug, thiserror::Error)]
pub enum SigningKeyError {
    #[error(
        "JOB_SIGNING_PRIVATE_KEY_B64 is not an RSA key of 2048 to 4096 bits as PKCS#8 DER in \
         base64; `cluster-server gen-secrets` makes one"
    )]
    Private,
    #[error(
        "JOB_SIGNING_PUBLIC_KEY_B64 cannot be used: {0}; `cluster-server gen-secrets` makes a pair"
    )]
    Public(#[from] shared::envelope::KeyError),
    /// The public key does not verify the private key's signatures.
    #[error(
        "JOB_SIGNING_PUBLIC_KEY_B64 does not match JOB_SIGNING_PRIVATE_KEY_B64; \
         `cluster-server gen-secrets` makes a pair that does"
    )]
    Mismatch,
}

/// A private key that was verified to match its public key.
#[derive(Debug)]
pub(crate) struct SigningKey {
    private: RsaKeyPair,
    public: VerifyingKey,
}

impl SigningKey {
    /// Parses both keys, and checks them by signing and verifying a probe.
    pub(crate) fn from_base64(private: &str, public: &str) -> Result<Self, SigningKeyError> {
        let der = BASE64
            .decode(private.trim())
            .map_err(|_| SigningKeyError::Private)?;
        let key = Self {
            private: RsaKeyPair::from_pkcs8(&der).map_err(|_| SigningKeyError::Private)?,
            public: VerifyingKey::from_spki_b64(public)?,
        };
        key.check_probe()?;
        Ok(key)
    }

    pub(crate) const fn public(&self) -> &VerifyingKey {
        &self.public
    }

    /// Returns the key id: the SHA-256 of the SPKI.
    pub(crate) const fn kid(&self) -> Digest32 {
        self.public.kid()
    }

    /// Signs all leaves with one signature, and returns them in the same order. Fails if there are none or too many.
    pub(crate) fn seal(&self, leaves: &[Leaf]) -> Result<Vec<SignedLeaf>, SealFailed> {
        seal(leaves, self.kid(), |message| self.sign(message)).map_err(|_| SealFailed)
    }

    /// Endorses `next` as this key's successor.
    pub(crate) fn vouch_for(&self, next: &Self) -> Result<String, SigningKeyError> {
        let announced = announce_key(&next.public, self.kid(), |message| self.sign(message));
        announced.map_err(|_| SigningKeyError::Private)
    }

    fn sign(&self, message: &[u8]) -> Result<Vec<u8>, Unspecified> {
        let mut signature = vec![0; self.private.public().modulus_len()];
        self.private.sign(
            &RSA_PKCS1_SHA256,
            &SystemRandom::new(),
            message,
            &mut signature,
        )?;
        Ok(signature)
    }

    fn check_probe(&self) -> Result<(), SigningKeyError> {
        let probe = Leaf::Time(TimeLeaf {
            challenge: Nonce::from_bytes([0; 16]),
            now: UnixMillis(0),
        });
        let signed = self.seal(&[probe]).map_err(|_| SigningKeyError::Mismatch)?;
        let keys = KeyRing::new(self.public.clone());
        let holds = signed
            .into_iter()
            .all(|leaf| Envelope::new(leaf).verify(&keys).is_ok());
        holds.ok_or(SigningKeyError::Mismatch)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("cannot sign assignments")]
pub(crate) struct SealFailed;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::secrets;

    fn generate_pair() -> (String, String) {
        let fresh = secrets::generate();
        (fresh.private_key_b64, fresh.public_key_b64)
    }

    #[test]
    fn generated_key_pair_loads_and_verifies() {
        let (private, public) = generate_pair();
        let key = SigningKey::from_base64(&private, &public).unwrap();
        assert_eq!(key.public().to_spki_b64(), public);
    }

    #[test]
    fn mismatched_or_malformed_keys_are_rejected() {
        let (private, public) = generate_pair();
        let (_, other) = generate_pair();
        let error_message = |private: &str, public: &str| {
            SigningKey::from_base64(private, public)
                .unwrap_err()
                .to_string()
        };
        assert!(error_message(&private, &other).contains("does not match"));
        assert!(error_message("AAAA", &public).starts_with("JOB_SIGNING_PRIVATE_KEY_B64"));
        assert!(error_message(&private, "AAAA").starts_with("JOB_SIGNING_PUBLIC_KEY_B64"));
        assert!(!error_message("AAAA", &public).contains("AAAA"));
    }
}

//! Decoding of an RSA public key from SPKI DER, the form in which servers publish theirs.

use rsa::pkcs1::{ALGORITHM_ID, RsaPublicKeyRef};
use rsa::pkcs8::SubjectPublicKeyInfoRef;

use super::public_key::PublicKey;

/// Returns `None` unless `spki` is exactly one RSA key.
pub(super) fn read(spki: &[u8]) -> Option<PublicKey> {
    let [modulus, exponent] = integers(spki)?;
    PublicKey::new(modulus, exponent)
}

/// Returns the modulus and the exponent, big-endian and not yet validated.
fn integers(spki: &[u8]) -> Option<[&[u8]; 2]> {
    let info = SubjectPublicKeyInfoRef::try_from(spki).ok();
    let info = info.filter(|info| info.algorithm == ALGORITHM_ID)?;
    let key = RsaPublicKeyRef::try_from(info.subject_public_key.as_bytes()?).ok()?;
    Some([key.modulus.as_bytes(), key.public_exponent.as_bytes()])
}

#[cfg(test)]
mod tests {
    use base64::Engine;
    use base64::engine::general_purpose::STANDARD as BASE64;
    use rsa::pkcs8::DecodePublicKey;
    use rsa::traits::PublicKeyParts;

    use super::*;
    use crate::envelope::test_signers;

    fn keys() -> Vec<Vec<u8>> {
        test_signers::with(|signers| {
            let keys = [&signers.trusted, &signers.other];
            keys.map(|key| BASE64.decode(key.to_spki_b64()).unwrap())
                .to_vec()
        })
    }

    /// Parses the key with the `rsa` crate, for comparison.
    fn by_library(spki: &[u8]) -> Option<[Box<[u8]>; 2]> {
        let key = rsa::PublicKey::from_public_key_der(spki).ok()?;
        Some([
            key.n().to_be_bytes_trimmed_vartime(),
            key.e().to_be_bytes_trimmed_vartime(),
        ])
    }

    #[test]
    fn spki_parsing_matches_rsa_crate() {
        for spki in keys() {
            let key = read(&spki);
            assert!(key.is_some());
            let [modulus, exponent] = by_library(&spki).unwrap();
            assert_eq!(key, PublicKey::new(&modulus, &exponent));
        }
    }

    #[test]
    fn mutated_spki_is_accepted_only_if_rsa_crate_agrees() {
        for spki in keys() {
            let longer = [&spki[..], &[0]].concat();
            let cut = (0..spki.len()).map(|end| spki[..end].to_vec());
            let changed = (0..spki.len()).flat_map(|at| {
                [0, 1, 0x7f, 0x80, 0x81, 0xff].map(|byte| {
                    let mut changed = spki.clone();
                    changed[at] ^= byte;
                    changed
                })
            });
            for bytes in cut.chain(changed).chain([longer]) {
                // Equal integers give equal keys, which are slow to build without optimisation.
                if integers(&bytes).map(|it| it.map(Box::from)) != by_library(&bytes) {
                    assert_eq!(read(&bytes), None);
                }
            }
        }
    }
}

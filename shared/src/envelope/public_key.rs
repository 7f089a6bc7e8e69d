//! RSA signature verification (RFC 8017, section 8.2.2).
//!
//! Library arithmetic also supports private keys, and would be a seventh of what a volunteer's browser must
//! load before it can verify anything. Nothing here is secret, so it need not be constant-time. Key
//! generation and signing use libraries.

use crate::ids::Digest32;

/// The largest accepted exponent, as in other RSA libraries. A larger one would only slow verification.
const MAX_EXPONENT: u64 = (1 << 33) - 1;

/// The DER `DigestInfo` prefix of a SHA-256 digest (RFC 8017, section 9.2, note 1).
const SHA_256: [u8; 19] = [
    0x30, 0x31, 0x30, 0x0d, 0x06, 0x09, 0x60, 0x86, 0x48, 0x01, 0x65, 0x03, 0x04, 0x02, 0x01, 0x05,
    0x00, 0x04, 0x20,
];

/// A big integer as 32-bit digits, least significant first. WebAssembly has no wider multiplication with a full result.
type Digits = Vec<u32>;

/// An RSA public key, with precomputed constants for Montgomery multiplication.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct PublicKey {
    modulus: Digits,
    exponent: u64,
    /// `-1 / modulus`, modulo 2³².
    inverse: u32,
    /// `R²` modulo the modulus, where `R` is `2^(32 * digits)`. Multiplying by it converts to Montgomery form.
    square: Digits,
}

impl PublicKey {
    /// Builds a key from big-endian integers without leading zeros. Returns `None` if they are not a valid key.
    pub(super) fn new(modulus: &[u8], exponent: &[u8]) -> Option<Self> {
        let modulus = digits(modulus);
        let high = exponent.len().saturating_sub(8);
        let exponent = exponent[high..]
            .iter()
            .fold(0, |sum, byte| (sum << 8) | u64::from(*byte));
        let is_odd = modulus.first()? % 2 == 1 && exponent % 2 == 1;
        let is_key =
            is_odd && high == 0 && (3..=MAX_EXPONENT).contains(&exponent) && modulus.len() > 2;
        if !is_key {
            return None;
        }
        // Newton's iteration: each step doubles the number of correct bits.
        let lowest = modulus[0];
        let inverse = (0..5).fold(1_u32, |known, _| {
            known.wrapping_mul(2_u32.wrapping_sub(lowest.wrapping_mul(known)))
        });
        let mut square = vec![0; modulus.len()];
        square[0] = 1;
        for _ in 0..64 * modulus.len() {
            double(&mut square, &modulus);
        }
        Some(Self {
            modulus,
            exponent,
            inverse: inverse.wrapping_neg(),
            square,
        })
    }

    /// Returns the bit length of the modulus.
    pub(super) fn bits(&self) -> usize {
        let highest = self.modulus.last().map_or(0, |digit| digit.leading_zeros());
        32 * self.modulus.len() - highest as usize
    }

    /// Verifies an RSASSA-PKCS1-v1_5 signature of a SHA-256 digest.
    pub(super) fn verifies(&self, digest: &Digest32, signature: &[u8]) -> bool {
        let length = self.bits().div_ceil(8);
        let Some(padding) = length.checked_sub(3 + SHA_256.len() + 32) else {
            return false;
        };
        let mut expected = vec![0xff; length];
        expected[0] = 0;
        expected[1] = 1;
        expected[2 + padding] = 0;
        expected[3 + padding..length - 32].copy_from_slice(&SHA_256);
        expected[length - 32..].copy_from_slice(digest.as_bytes());
        let mut signed = digits(signature);
        signed.resize(self.modulus.len(), 0);
        signature.len() == length
            && is_less(&signed, &self.modulus)
            && self.power(&signed) == digits(&expected)
    }

    /// Raises `number` to the public exponent, modulo the modulus.
    fn power(&self, number: &[u32]) -> Digits {
        let base = self.multiply(number, &self.square);
        let bits = 63 - self.exponent.leading_zeros();
        let mut power = base.clone();
        for bit in (0..bits).rev() {
            power = self.multiply(&power, &power);
            if self.exponent >> bit & 1 == 1 {
                power = self.multiply(&power, &base);
            }
        }
        let mut one = vec![0; self.modulus.len()];
        one[0] = 1;
        self.multiply(&power, &one)
    }

    /// Computes the Montgomery product `a * b / R`. Each round adds the multiple of the modulus that zeroes the lowest
    /// digit, then drops that digit.
    fn multiply(&self, a: &[u32], b: &[u32]) -> Digits {
        let size = self.modulus.len();
        let mut sum = vec![0; size];
        let mut above = 0;
        for digit in a {
            let first = u64::from(*digit) * u64::from(b[0]) + u64::from(sum[0]);
            let times = u64::from((first as u32).wrapping_mul(self.inverse));
            let mut of_product = first >> 32;
            let mut of_moduli =
                (u64::from(first as u32) + times * u64::from(self.modulus[0])) >> 32;
            for at in 1..size {
                let product =
                    u64::from(*digit) * u64::from(b[at]) + u64::from(sum[at]) + of_product;
                let whole =
                    times * u64::from(self.modulus[at]) + u64::from(product as u32) + of_moduli;
                sum[at - 1] = whole as u32;
                of_product = product >> 32;
                of_moduli = whole >> 32;
            }
            above += of_product + of_moduli;
            sum[size - 1] = above as u32;
            above >>= 32;
        }
        if above > 0 || !is_less(&sum, &self.modulus) {
            subtract(&mut sum, &self.modulus);
        }
        sum
    }
}

/// Doubles `number`, modulo `modulus`.
fn double(number: &mut [u32], modulus: &[u32]) {
    let mut carry = 0;
    for digit in &mut *number {
        let next = *digit >> 31;
        *digit = *digit << 1 | carry;
        carry = next;
    }
    if carry > 0 || !is_less(number, modulus) {
        subtract(number, modulus);
    }
}

/// Returns whether `a` is less than `b`, which has as many digits.
fn is_less(a: &[u32], b: &[u32]) -> bool {
    a.iter().rev().lt(b.iter().rev())
}

/// Subtracts `b` from `a` in place, wrapping on underflow.
fn subtract(a: &mut [u32], b: &[u32]) {
    let mut borrow = false;
    for (a, b) in a.iter_mut().zip(b) {
        let (less, is_below) = a.overflowing_sub(*b);
        let (rest, is_below_too) = less.overflowing_sub(u32::from(borrow));
        *a = rest;
        borrow = is_below || is_below_too;
    }
}

fn digits(bytes: &[u8]) -> Digits {
    let digit = |bytes: &[u8]| {
        bytes
            .iter()
            .fold(0, |sum, byte| sum << 8 | u32::from(*byte))
    };
    bytes.rchunks(4).map(digit).collect()
}

#[cfg(test)]
mod tests {
    use num_bigint::BigUint;
    use proptest::prelude::*;

    use super::*;

    fn number(digits: &[u32]) -> BigUint {
        BigUint::new(digits.to_vec())
    }

    proptest! {
        /// The bytes are biased towards 0 and 0xff, to exercise carries.
        #[test]
        fn modular_exponentiation_matches_num_bigint(
            mut modulus in prop::collection::vec(prop_oneof![Just(0_u8), Just(0xff), any::<u8>()], 12..80),
            number_of in prop::collection::vec(prop_oneof![Just(0_u8), Just(0xff), any::<u8>()], 0..100),
            exponent in prop_oneof![Just(3_u64), Just(65537), (1..=MAX_EXPONENT / 2).prop_map(|half| 2 * half + 1)],
        ) {
            modulus[0] |= 1;
            *modulus.last_mut().unwrap() |= 1;
            let exponent_bytes = exponent.to_be_bytes();
            let key = PublicKey::new(&modulus, &exponent_bytes).unwrap();
            let n = BigUint::from_bytes_be(&modulus);
            prop_assert_eq!(key.bits() as u64, n.bits());
            let base = BigUint::from_bytes_be(&number_of) % &n;
            let mut given = base.to_u32_digits();
            given.resize(key.modulus.len(), 0);
            prop_assert_eq!(number(&key.power(&given)), base.modpow(&exponent.into(), &n));
        }
    }

    #[test]
    fn invalid_modulus_or_exponent_is_rejected() {
        let modulus = [0xff; 256];
        assert!(PublicKey::new(&modulus, &[1, 0, 1]).is_some());
        for exponent in [&[][..], &[1], &[2], &[1, 0, 0], &[2, 0, 0, 0, 1], &[1; 9]] {
            assert_eq!(PublicKey::new(&modulus, exponent), None, "{exponent:?}");
        }
        let even = [&[0xff; 255][..], &[0]].concat();
        assert_eq!(PublicKey::new(&even, &[1, 0, 1]), None);
        assert_eq!(PublicKey::new(&[], &[1, 0, 1]), None);
        assert_eq!(PublicKey::new(&[3], &[1, 0, 1]), None);
    }
}

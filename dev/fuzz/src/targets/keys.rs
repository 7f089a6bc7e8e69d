//! Client keys as words, hex and base64url, and the public keys that tabs get from invites.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value;
use setup::mnemonic::{self, ClientKey};
use shared::envelope::VerifyingKey;

use super::{owned, runs_slow_checks};
use crate::Target;

pub(super) const TARGET: Target = Target {
    name: "keys",
    run,
    seeds,
    worst_case,
    max_bytes: 2 * 1024,
};

const KEY: &str = "000102030405060708090a0b0c0d0e0f";
/// A 96-bit RSA public key, which exercises the whole parser without the cost of big-number arithmetic.
const SHORT_KEY: &str = "MCgwDQYJKoZIhvcNAQEBBQADFwAwFAINALwKKN8HYuWc5ayTLwIDAQAB";

fn run(input: &[u8]) {
    let _ = VerifyingKey::from_spki_der(input);
    let Ok(text) = str::from_utf8(input) else {
        return;
    };
    let _ = VerifyingKey::from_spki_b64(text);
    let mut bytes = None;
    if !has_suggestion(text) || runs_slow_checks(input) {
        bytes = mnemonic::from_words(text).ok();
        let _ = mnemonic::slip(text);
    }
    if let Some(bytes) = &bytes {
        let words = mnemonic::to_words(&mnemonic::to_base64url(bytes));
        // Base64url that happens to contain only hex digits is parsed as hex, so the bytes need not round-trip.
        if let Ok(words) = words {
            assert!(mnemonic::from_words(&words).is_ok());
        }
    }
    let _ = ClientKey::from_digests(text);
    let shown = mnemonic::key_bytes(text).or(bytes);
    let is_key = shown.is_some_and(|bytes| bytes == (0..16).collect::<Vec<u8>>());
    assert_eq!(ClientKey::new(KEY).accepts(text), is_key, "{text:?}");
}

/// Whether the mnemonic has an unknown word, which triggers the slow search for a spelling suggestion.
fn has_suggestion(text: &str) -> bool {
    let is_unknown = |word: &str| {
        let word = word.to_lowercase();
        mnemonic::word_list().binary_search(&word.as_str()).is_err()
    };
    matches!(text.split_whitespace().count(), 12 | 15 | 18 | 21 | 24)
        && text.split_whitespace().any(is_unknown)
}

fn seeds() -> Vec<Vec<u8>> {
    let words = mnemonic::to_words(KEY).expect("16 bytes have words");
    let mut seeds = owned([
        &words,
        &words.replacen(' ', "  ", 3).to_uppercase(),
        &words.replacen("ab", "abb", 1),
        KEY,
        "AAECAwQFBgcICQoLDA0ODw",
    ]);
    seeds.push(ClientKey::new(KEY).to_digests().into());
    let keys = include_str!("../../../../shared/testdata/keys.json");
    let keys: Value = serde_json::from_str(keys).expect("keys of the tests");
    for key in [keys["signer"]["spki"].as_str().expect("a key"), SHORT_KEY] {
        seeds.extend([key.into(), BASE64.decode(key).expect("base64")]);
    }
    seeds
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    owned([
        "abandon ".repeat(bytes / 8),
        "abandonn ".repeat(bytes / 9),
        " ".repeat(bytes),
        "f".repeat(bytes),
        vec!["z".repeat(bytes / 24); 24].join(" "),
        "A".repeat(bytes),
    ])
}

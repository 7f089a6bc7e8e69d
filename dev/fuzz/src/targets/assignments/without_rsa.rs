//! The same frames under a key that anyone can sign for. RSA would dominate the fuzzer's time, and real
//! signatures would keep forged claims from being parsed.

use std::sync::LazyLock;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use shared::envelope::{KeyRing, VerifyingKey, insecure_test_signature};
use shared::wire::{self, ToWorker};

use super::SIGNED;

pub(super) static KEYS: LazyLock<KeyRing> =
    LazyLock::new(|| KeyRing::new(VerifyingKey::insecure_for_tests()));

/// The encoded token headers for the real key and for the insecure test key.
static HEADERS: LazyLock<[String; 2]> = LazyLock::new(|| {
    let root = SIGNED["cases"][0]["root"].as_str().expect("a token");
    let (real, _) = root.split_once('.').expect("a token");
    let key = VerifyingKey::from_spki_b64(SIGNED["spki"].as_str().expect("a key"));
    let keys = [key.expect("a key"), VerifyingKey::insecure_for_tests()];
    let [real_id, own_id] = keys.map(|key| key.kid().to_string());
    let header = String::from_utf8(BASE64URL.decode(real).expect("base64")).expect("JSON");
    [
        real.into(),
        BASE64URL.encode(header.replace(&real_id, &own_id)),
    ]
});

/// Re-signs a frame's token with the insecure test key, if its header names the real key.
pub(super) fn frame(frame: &[u8]) -> Vec<u8> {
    let Ok(mut message) = wire::decode(frame, usize::MAX) else {
        return frame.to_vec();
    };
    let root = if let ToWorker::Assign(assign) = &mut message {
        &mut assign.signed.root
    } else if let ToWorker::Time(time) = &mut message {
        &mut time.root
    } else {
        return frame.to_vec();
    };
    let [real, own] = &*HEADERS;
    let rest = root.strip_prefix(real);
    let Some((claims, _)) = rest.and_then(|rest| rest.rsplit_once('.')) else {
        return frame.to_vec();
    };
    let signed = format!("{own}{claims}");
    let signature = BASE64URL.encode(insecure_test_signature(signed.as_bytes()));
    *root = format!("{signed}.{signature}");
    wire::encode(&message)
}

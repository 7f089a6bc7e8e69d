//! Session tokens, and invite tokens, codes and phrases.

use server::fuzzing;

use super::owned;
use crate::Target;

/// Input: parsed as each kind of credential, and as the claims of a validly signed invite.
pub(super) const TARGET: Target = Target {
    name: "credentials",
    run,
    seeds,
    worst_case,
    max_bytes: 4 * 1024,
};

fn run(input: &[u8]) {
    fuzzing::read_signed_invite(input);
    if let Ok(text) = str::from_utf8(input) {
        assert!(!fuzzing::is_let_in(text), "{text:?}");
        fuzzing::read_typed(text);
    }
}

fn seeds() -> Vec<Vec<u8>> {
    owned([
        "v1.eyJ0eXAiOiJ3b3JrZXJfaW52aXRlIn0.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        "s1.DXdvcmtlci1hYjEyY2QQAAAA.AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA",
        r#"{"typ":"worker_invite","jti":"5f0c","iat":1767225600,"exp":1767229200,"label":"x","kid":"ab","maxUses":3}"#,
        "Lamp\u{2013}river\u{a0}zoo.",
        "K7M-2XQA",
    ])
}

fn worst_case(bytes: usize) -> Vec<Vec<u8>> {
    owned([
        format!("v1.{}.AAAA", "A".repeat(bytes)),
        ".".repeat(bytes),
        "\u{200b}a-".repeat(bytes / 5),
        format!("{{\"typ\":\"worker_invite\",\"jti\":{}", "[".repeat(bytes)),
    ])
}

//! Negative control: one vector is wrong, so this must trap. If it exits normally, the check is ineffective.

use shared::envelope::vectors;

fn main() {
    let tampered =
        vectors::ENVELOPE_JSON.replacen(r#""expect": "BadSignature""#, r#""expect": "fresh""#, 1);
    vectors::check(&tampered).expect("this vector does not hold");
}

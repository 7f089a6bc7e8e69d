//! Section 2: the forms of the client key.

use serde_json::json;

use super::KEY;
use crate::response::Expect;
use crate::row::{Row, Stage, get, row};

/// The bytes of [`KEY`] in base64url.
const BASE64URL: &str = "ASNFZ4mrze8BI0VniavN7w";
/// The bytes of [`KEY`] as a mnemonic.
const WORDS: &str = "abuse boss fly battle rubber wasp afraid hamster guide essence vibrant tattoo";
/// A key that is neither hex nor base64url: it has an odd length and spaces.
const TEXT: &str = "a text that is a key!";

fn check(claim: &str, headers: &[(&str, &str)], is_good: bool) -> Row {
    let mut request = get("/api/auth/check").anonymous();
    for (name, value) in headers {
        request = request.header(name, value);
    }
    let expect = if is_good {
        Expect::json(200, json!({"ok": true}))
    } else {
        Expect::error(401, "Unauthorized client token.")
    };
    row("2", claim, request, expect)
}

fn bearer(claim: &str, key: &str, is_good: bool) -> Row {
    check(
        claim,
        &[("authorization", &format!("Bearer {key}"))],
        is_good,
    )
}

/// Expects a 401 with a hint for an invalid mnemonic.
fn misspelt(claim: &str, words: &str, hint: &str) -> Row {
    let key = format!("Bearer {words}");
    let request = get("/api/auth/check").anonymous();
    let expect = Expect::error(401, "Unauthorized client token.");
    row(
        "2",
        claim,
        request.header("authorization", &key),
        expect.hint(hint),
    )
}

/// Checks a hex key, which is also accepted in its other encodings.
pub(crate) fn of_bytes() -> Stage {
    let (first_word, rest) = WORDS.split_once(' ').expect("words");
    let rows = vec![
        bearer("1: the exact text", KEY, true),
        bearer("2: hex of the same bytes", &KEY.to_uppercase(), true),
        bearer("2: base64url of the same bytes", BASE64URL, true),
        bearer("3: the mnemonic", WORDS, true),
        bearer("3: in capital letters", &WORDS.to_uppercase(), true),
        bearer("3: with more white space", &WORDS.replace(' ', "   "), true),
        misspelt(
            "3: with a wrong checksum",
            &format!("{rest} {first_word}"),
            "Invalid key: the words do not fit together: one is wrong or they are in another order",
        ),
        misspelt(
            "3: a word short",
            rest,
            "Invalid key: 11 words; a mnemonic has 12, 15, 18, 21 or 24",
        ),
        bearer(
            "other bytes in base64url",
            &format!("B{}", &BASE64URL[1..]),
            false,
        ),
        bearer(
            "base64url that is not canonical",
            &format!("{}x", &BASE64URL[..21]),
            false,
        ),
        bearer("base64url with padding", &format!("{BASE64URL}=="), false),
        bearer("other bytes in hex", &format!("f{}", &KEY[1..]), false),
        bearer("an empty key", "", false),
        bearer("two spaces after the scheme", &format!(" {KEY}"), true),
        check("no header", &[], false),
        check(
            "Bearer in any case",
            &[("authorization", &format!("bEARER {KEY}"))],
            true,
        ),
        check(
            "no other scheme",
            &[("authorization", &format!("Basic {KEY}"))],
            false,
        ),
        check("no scheme", &[("authorization", KEY)], false),
        check("x-client-token", &[("x-client-token", KEY)], true),
        check(
            "x-client-token in another form",
            &[("X-Client-Token", WORDS)],
            true,
        ),
        check(
            "x-client-token that is wrong",
            &[("x-client-token", "wrong")],
            false,
        ),
        check(
            "the bearer wins where it is wrong",
            &[("authorization", "Bearer wrong"), ("x-client-token", KEY)],
            false,
        ),
        check(
            "the bearer wins where it is right",
            &[
                ("authorization", &format!("Bearer {KEY}")),
                ("x-client-token", "wrong"),
            ],
            true,
        ),
    ];
    Stage {
        name: "a key of bytes",
        settings: vec![("CLIENT_API_KEY", KEY.into())],
        rows,
    }
}

/// Checks a plain-text key, which must match exactly.
pub(crate) fn of_text() -> Stage {
    Stage {
        name: "a key of text",
        settings: vec![("CLIENT_API_KEY", TEXT.into())],
        rows: vec![
            bearer("1: the exact text", TEXT, true),
            bearer("1: no other letter case", &TEXT.to_uppercase(), false),
            check("1: in the other header", &[("x-client-token", TEXT)], true),
        ],
    }
}

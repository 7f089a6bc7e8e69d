//! Replacement of lone surrogates in JSON, so that every client can parse it.
//!
//! JavaScript can split a surrogate pair, as `"😀".slice(0, 1)` does, and serialises the half as `\ud83d`. Strict
//! parsers then reject the whole text.

const REPLACEMENT: &str = "\\ufffd";

/// Replaces each lone surrogate in a JSON text. O(n).
pub(super) fn make_well_formed(json: &mut String) {
    let mut at = 0;
    while let Some(found) = json[at..].find('\\') {
        at += found;
        match (surrogate(json, at), surrogate(json, at + REPLACEMENT.len())) {
            (Some(0xd800..=0xdbff), Some(0xdc00..=0xdfff)) => at += 2 * REPLACEMENT.len(),
            (Some(_), _) => {
                json.replace_range(at..at + REPLACEMENT.len(), REPLACEMENT);
                at += REPLACEMENT.len();
            }
            // Skip the escaped character too, as it may be another backslash.
            (None, _) => at += 2,
        }
    }
}

/// Returns the surrogate code unit that is escaped at byte offset `at`, if any.
fn surrogate(json: &str, at: usize) -> Option<u16> {
    let digits = json.get(at..at + REPLACEMENT.len())?.strip_prefix("\\u")?;
    let unit = u16::from_str_radix(digits, 16).ok()?;
    (0xd800..=0xdfff).contains(&unit).then_some(unit)
}

#[cfg(test)]
mod tests {
    use super::make_well_formed;

    #[test]
    fn only_lone_surrogates_are_replaced() {
        for (json, well_formed) in [
            (r#""Hi \ud83d""#, r#""Hi \ufffd""#),
            (
                r#"{"\uDE00":"\ud83d\ud83d\ude00é\ude00"}"#,
                r#"{"\ufffd":"\ufffd\ud83d\ude00é\ufffd"}"#,
            ),
            (r#""\\ud83d \\\ud83d \n\"""#, r#""\\ud83d \\\ufffd \n\"""#),
            (r#""\ud83d\ude00""#, r#""\ud83d\ude00""#),
            ("12", "12"),
        ] {
            let mut text = json.to_owned();
            make_well_formed(&mut text);
            assert_eq!(text, well_formed);
            assert!(serde_json::from_str::<serde_json::Value>(&text).is_ok());
        }
    }
}

//! The rule for the name of an API key, which is often a person's name.

use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;

const MAX_CHARS: usize = 64;
/// Allowed beside letters and digits. It must not include `#`, which ends the name in a stored owner. The last two are
/// the joiners of Persian and Indic spelling.
const PUNCTUATION: &str = " ._@-+,'()’‘´‐–·・\u{200c}\u{200d}";
/// Invisible characters that come along when text is copied.
const IGNORED: [char; 5] = ['\u{ad}', '\u{200b}', '\u{200e}', '\u{200f}', '\u{feff}'];

/// A text that cannot be the name of a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "must have 1 to {MAX_CHARS} letters, digits, spaces and . _ @ - + , ' ( ), and begin with a letter or digit"
)]
pub struct InvalidKeyName;

/// Returns a key's name as it is stored: in Unicode form NFC, and with single spaces. Its first character is a letter or
/// digit, so neither a spreadsheet nor a command takes it for a formula or a flag.
pub fn parse_key_name(typed: &str) -> Result<String, InvalidKeyName> {
    let visible = typed.replace(IGNORED, "");
    let name: String = Vec::from_iter(visible.split_whitespace())
        .join(" ")
        .nfc()
        .collect();
    let is_allowed =
        |it: char| it.is_alphanumeric() || is_combining_mark(it) || PUNCTUATION.contains(it);
    let is_valid = name.chars().count() <= MAX_CHARS
        && name.starts_with(char::is_alphanumeric)
        && name.chars().all(is_allowed);
    is_valid.then_some(name).ok_or(InvalidKeyName)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_of_people_are_valid_and_have_one_spelling() {
        for name in [
            "room-3",
            "lena+cs@school.example",
            "Rossi, Emma",
            "Seán O’Brien",
            "李明",
            "लक्ष्मी",
            "007",
        ] {
            assert_eq!(parse_key_name(name).as_deref(), Ok(name));
        }
        let pasted = "\u{feff} Jose\u{301}\u{a0} Ruiz\u{200b}\t";
        assert_eq!(parse_key_name(pasted).as_deref(), Ok("José Ruiz"));
        for name in [
            "",
            " ",
            "a#1",
            "a/b",
            "-a",
            "=A1",
            "<b>",
            "a\u{202e}b",
            "a\0",
            &"é".repeat(65),
        ] {
            assert_eq!(parse_key_name(name), Err(InvalidKeyName), "{name:?}");
        }
    }
}

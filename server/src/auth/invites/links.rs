//! Short codes and phrases for invites: generation, and parsing of user input.
//!
//! They are guessable in principle, so lookups are rate-limited (`limits`). The database maps them to invites.

use setup::mnemonic;
use store::{InviteLink, random};

use crate::limits::input::MAX_TYPED_BYTES;

/// Without i, l, o, 0 and 1, which are mistaken for each other.
const CODE_ALPHABET: &[u8; 31] = b"abcdefghjkmnpqrstuvwxyz23456789";
/// Random codes or phrases tried per invite. Even if half of all codes are taken, all candidates collide only once in
/// 65,536 invites.
const CANDIDATES: usize = 16;
/// Input with fewer words is a code, as no phrase is shorter (`settings`).
const MIN_PHRASE_WORDS: usize = 3;

/// Generates random candidate codes.
pub(super) fn codes(length: usize) -> Vec<String> {
    let letter = || char::from(CODE_ALPHABET[random::index(CODE_ALPHABET.len())]);
    let code = || (0..length).map(|_| letter()).collect();
    (0..CANDIDATES).map(|_| code()).collect()
}

/// Generates random candidate phrases: independent words joined by `-`.
pub(super) fn phrases(words: usize) -> Vec<String> {
    let list = mnemonic::word_list();
    let word = || list[random::index(list.len())];
    let phrase = || (0..words).map(|_| word()).collect::<Vec<_>>().join("-");
    (0..CANDIDATES).map(|_| phrase()).collect()
}

/// Parses a typed code or phrase, ignoring separators; `None` if it cannot be one.
pub(crate) fn typed(text: &str) -> Option<InviteLink> {
    if text.len() > MAX_TYPED_BYTES {
        return None;
    }
    let text: String = text.chars().filter(|c| !is_unseen(*c)).collect();
    let words: Vec<String> = text
        .split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
        .collect();
    Some(if words.len() < MIN_PHRASE_WORDS {
        InviteLink::Code(words.concat())
    } else {
        InviteLink::Phrase(words.join("-"))
    })
}

/// Returns whether a character is invisible, like a soft hyphen.
const fn is_unseen(c: char) -> bool {
    matches!(
        c,
        '\u{ad}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}'
    )
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn codes_have_requested_length_and_unambiguous_alphabet() {
        for length in [4, 7, 16] {
            let codes = codes(length);
            assert_eq!(codes.len(), CANDIDATES);
            assert!(codes.iter().all(|code| code.len() == length), "{codes:?}");
        }
        let all: HashSet<char> = (0..200)
            .flat_map(|_| codes(16))
            .flat_map(|code| code.chars().collect::<Vec<_>>())
            .collect();
        assert_eq!(all, CODE_ALPHABET.iter().copied().map(char::from).collect());
    }

    #[test]
    fn phrases_use_the_word_list() {
        for words in [3, 8] {
            for phrase in phrases(words) {
                let parts: Vec<_> = phrase.split('-').collect();
                assert_eq!(parts.len(), words);
                assert!(
                    parts
                        .iter()
                        .all(|word| mnemonic::word_list().contains(word))
                );
            }
        }
    }

    #[test]
    fn typed_links_ignore_case_separators_and_punctuation() {
        let phrase = InviteLink::Phrase("lamp-river-zoo".into());
        for typed in [
            "lamp-river-zoo",
            "Lamp River  ZOO",
            " lamp_river_zoo\n",
            "lamp+river,zoo.",
            "--lamp\u{2013}river\u{a0}zoo",
            "\u{201c}lamp-ri\u{ad}ver-\u{200b}zoo\u{201d}).",
        ] {
            assert_eq!(super::typed(typed), Some(phrase.clone()), "{typed:?}");
        }
        let code = InviteLink::Code("k7m2xqa".into());
        for typed in ["k7m2xqa", " K7M2xqa ", "k7m2xqa.", "k7m2xqa\">", "K7M-2XQA"] {
            assert_eq!(super::typed(typed), Some(code.clone()), "{typed:?}");
        }
        assert_eq!(super::typed(&"lamp ".repeat(1000)), None);
    }
}

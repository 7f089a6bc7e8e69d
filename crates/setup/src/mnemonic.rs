//! The client key in its three forms: its own text, its bytes in hex or base64url, and the BIP-39
//! English words of its bytes.

use std::fmt;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64URL;
use bip39::{Language, Mnemonic};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

/// Length of the prefix of a mistyped word that is compared. The list's longest word has eight letters.
const MAX_COMPARED_CHARS: usize = 12;

/// Words of the shortest mnemonic.
pub(crate) const FEWEST_WORDS: usize = 12;

/// Longest text that can be a key in words: 24 words of eight letters, with room for white space.
const MAX_PHRASE_BYTES: usize = 1024;

/// An error in converting between a key and its mnemonic.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MnemonicError {
    #[error("the key is neither hex nor base64url text")]
    NotBytes,
    #[error("the key has {0} bytes; only 16, 20, 24, 28 or 32 bytes have a mnemonic")]
    KeyLength(usize),
    #[error("{0} words; a mnemonic has 12, 15, 18, 21 or 24")]
    WordCount(usize),
    #[error("word {position} ('{word}') is not in the list; did you mean '{suggestion}'?")]
    UnknownWord {
        /// Word number, from 1.
        position: usize,
        /// The given word, in lower case.
        word: String,
        /// The nearest word of the list.
        suggestion: &'static str,
    },
    #[error("the words do not fit together: one is wrong or they are in another order")]
    Checksum,
}

/// Decodes a key as hex if it is hex of even length, and otherwise as canonical unpadded base64url.
pub fn key_bytes(text: &str) -> Option<Vec<u8>> {
    let is_hex = !text.is_empty()
        && text.len().is_multiple_of(2)
        && text.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_hex {
        let pair = |at: usize| u8::from_str_radix(&text[at..at + 2], 16).ok();
        return (0..text.len()).step_by(2).map(pair).collect();
    }
    BASE64URL
        .decode(text)
        .ok()
        .filter(|bytes| !bytes.is_empty())
}

/// Returns the BIP-39 English words, in their order.
pub fn word_list() -> &'static [&'static str; 2048] {
    Language::English.word_list()
}

/// Returns the words of a key, separated by single spaces.
pub fn to_words(key: &str) -> Result<String, MnemonicError> {
    let bytes = key_bytes(key).ok_or(MnemonicError::NotBytes)?;
    let mnemonic =
        Mnemonic::from_entropy(&bytes).map_err(|_| MnemonicError::KeyLength(bytes.len()))?;
    Ok(mnemonic.to_string())
}

/// Decodes a mnemonic, ignoring case and extra whitespace.
pub fn from_words(phrase: &str) -> Result<Vec<u8>, MnemonicError> {
    let words: Vec<String> = phrase.split_whitespace().map(str::to_lowercase).collect();
    if !matches!(words.len(), 12 | 15 | 18 | 21 | 24) {
        return Err(MnemonicError::WordCount(words.len()));
    }
    let list = word_list();
    if let Some(at) = words
        .iter()
        .position(|word| list.binary_search(&word.as_str()).is_err())
    {
        return Err(MnemonicError::UnknownWord {
            position: at + 1,
            word: words[at].clone(),
            suggestion: nearest(&words[at], list),
        });
    }
    entropy(&words.join(" ")).ok_or(MnemonicError::Checksum)
}

/// Returns the error in a phrase that is nearly a valid mnemonic. Other phrases are treated as literal keys.
pub fn slip(phrase: &str) -> Option<MnemonicError> {
    const MAX_TYPOS: usize = 2;
    let error = from_words(phrase).err()?;
    let words = phrase.split_whitespace().map(str::to_lowercase);
    let is_unknown = |word: &String| word_list().binary_search(&word.as_str()).is_err();
    let is_near = words.filter(is_unknown).count() <= MAX_TYPOS;
    let has_length = !matches!(error, MnemonicError::WordCount(count) if count + 1 < FEWEST_WORDS);
    (is_near && has_length).then_some(error)
}

/// Decodes a mnemonic that is in lower case with single spaces.
fn entropy(phrase: &str) -> Option<Vec<u8>> {
    Mnemonic::parse_in_normalized(Language::English, phrase)
        .ok()
        .map(|mnemonic| mnemonic.to_entropy())
}

/// Returns the list word with the smallest edit distance. Only a fixed-length prefix is compared, which bounds the
/// cost.
fn nearest(word: &str, list: &'static [&'static str; 2048]) -> &'static str {
    let word: String = word.chars().take(MAX_COMPARED_CHARS).collect();
    list.iter()
        .min_by_key(|candidate| strsim::damerau_levenshtein(&word, candidate))
        .expect("the list has 2,048 words")
}

/// Encodes bytes as unpadded base64url, the format of generated keys.
pub fn to_base64url(bytes: &[u8]) -> String {
    BASE64URL.encode(bytes)
}

/// A configured client key.
#[derive(Clone, PartialEq, Eq)]
pub struct ClientKey {
    text: [u8; 32],
    bytes: Option<[u8; 32]>,
}

impl ClientKey {
    /// Keeps only digests of the key, not the key itself.
    pub fn new(text: &str) -> Self {
        Self {
            text: digest(text.as_bytes()),
            bytes: key_bytes(text).map(|bytes| digest(&bytes)),
        }
    }

    /// Returns the SHA-256 of the key's text.
    pub const fn digest(&self) -> [u8; 32] {
        self.text
    }

    /// Serialises the digests, which identify the key without revealing it, provided that it is random.
    pub fn to_digests(&self) -> String {
        let digests = [Some(self.text), self.bytes].into_iter().flatten();
        let texts: Vec<String> = digests.map(|digest| BASE64URL.encode(digest)).collect();
        texts.join(".")
    }

    /// Parses the output of [`Self::to_digests`].
    pub fn from_digests(text: &str) -> Option<Self> {
        let digest = |text: &str| <[u8; 32]>::try_from(BASE64URL.decode(text).ok()?).ok();
        let (text, bytes) = match text.split_once('.') {
            Some((text, bytes)) => (text, Some(digest(bytes)?)),
            None => (text, None),
        };
        let text = digest(text)?;
        Some(Self { text, bytes })
    }

    /// Returns whether `given` is this key in any of its forms, compared in constant time.
    pub fn accepts(&self, given: &str) -> bool {
        self.is(&PresentedKey::new(given))
    }

    /// Works like [`Self::accepts`], but lets the caller decode a presented key once and compare it with many.
    pub fn is(&self, shown: &PresentedKey) -> bool {
        let bytes = self.bytes.unwrap_or_default();
        let [spelt, in_words] = shown.bytes.map(|digest| digest.ct_eq(&bytes));
        (shown.text.ct_eq(&self.text) | spelt | in_words).into()
    }
}

/// A key presented by a caller, in every possible interpretation.
pub struct PresentedKey {
    text: [u8; 32],
    bytes: [[u8; 32]; 2],
}

impl PresentedKey {
    /// Hashes `given` as plain text, as encoded bytes and as a mnemonic.
    pub fn new(given: &str) -> Self {
        let bytes = [key_bytes(given), bytes_of_words(given)];
        Self {
            text: digest(given.as_bytes()),
            bytes: bytes.map(|bytes| digest(&bytes.unwrap_or_default())),
        }
    }
}

impl fmt::Debug for PresentedKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ShownKey([redacted])")
    }
}

/// Works like [`from_words`], but spends no time on diagnostics, because the caller is unauthenticated.
fn bytes_of_words(phrase: &str) -> Option<Vec<u8>> {
    if phrase.len() > MAX_PHRASE_BYTES {
        return None;
    }
    let words: Vec<String> = phrase.split_whitespace().map(str::to_lowercase).collect();
    entropy(&words.join(" "))
}

impl fmt::Debug for ClientKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ClientKey([redacted])")
    }
}

fn digest(bytes: &[u8]) -> [u8; 32] {
    Sha256::digest(bytes).into()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HEX: &str = "000102030405060708090a0b0c0d0e0f";
    const WORDS: &str =
        "abandon amount liar amount expire adjust cage candy arch gather drum buyer";

    #[test]
    fn mnemonic_conversion_matches_bip_39() {
        assert_eq!(to_words(HEX).unwrap(), WORDS);
        assert_eq!(to_words("AAECAwQFBgcICQoLDA0ODw").unwrap(), WORDS);
        assert_eq!(from_words(WORDS).unwrap(), (0..16).collect::<Vec<u8>>());
        assert_eq!(
            from_words(&format!(" {}\n", WORDS.to_uppercase()))
                .unwrap()
                .len(),
            16
        );
    }

    #[test]
    fn invalid_mnemonics_get_specific_errors() {
        assert_eq!(from_words("one two"), Err(MnemonicError::WordCount(2)));
        assert_eq!(
            from_words(&WORDS.replace("liar", "liarr")),
            Err(MnemonicError::UnknownWord {
                position: 3,
                word: "liarr".into(),
                suggestion: "liar"
            })
        );
        assert_eq!(
            from_words(&WORDS.replace("buyer", "zoo")),
            Err(MnemonicError::Checksum)
        );
        assert_eq!(to_words("abcd"), Err(MnemonicError::KeyLength(2)));
        assert_eq!(to_words("not a key!"), Err(MnemonicError::NotBytes));
    }

    #[test]
    fn mistyped_mnemonic_is_distinguished_from_literal_key() {
        assert_eq!(slip(WORDS), None);
        assert!(matches!(
            slip(&WORDS.replace("liar", "liarr")),
            Some(MnemonicError::UnknownWord { position: 3, .. })
        ));
        let short = WORDS.trim_end_matches(" buyer");
        assert_eq!(slip(short), Some(MnemonicError::WordCount(11)));
        for other in [HEX, "correct horse battery", &"xyz ".repeat(12)] {
            assert_eq!(slip(other), None, "{other}");
        }
    }

    #[test]
    fn a_key_is_accepted_in_every_form() {
        for configured in [HEX, "AAECAwQFBgcICQoLDA0ODw"] {
            let key = ClientKey::new(configured);
            let upper = HEX.to_uppercase();
            for given in [HEX, &upper, "AAECAwQFBgcICQoLDA0ODw", WORDS] {
                assert!(key.accepts(given), "{given} for {configured}");
            }
            for given in [
                "",
                "AAECAwQFBgcICQoLDA0ODg",
                "AAECAwQFBgcICQoLDA0ODw==",
                &HEX[2..],
            ] {
                assert!(!key.accepts(given), "{given} for {configured}");
            }
        }
    }

    #[test]
    fn plain_text_key_requires_exact_match() {
        let key = ClientKey::new("correct horse!");
        assert!(key.accepts("correct horse!"));
        assert!(!key.accepts(""));
        assert!(!key.accepts("correct horse"));
    }

    #[test]
    fn client_key_round_trips_through_digests() {
        for key in [HEX, "correct horse!"] {
            let digests = ClientKey::new(key).to_digests();
            assert!(!digests.contains(key));
            assert_eq!(ClientKey::from_digests(&digests), Some(ClientKey::new(key)));
            assert_eq!(ClientKey::from_digests(&digests[1..]), None);
        }
        assert_eq!(ClientKey::from_digests(""), None);
    }

    #[test]
    fn suggestion_compares_only_prefix_of_long_word() {
        let suggestion = |word: String| match from_words(&WORDS.replace("liar", &word)) {
            Err(MnemonicError::UnknownWord { suggestion, .. }) => suggestion,
            other => panic!("{other:?}"),
        };
        // Comparing the whole word would take minutes.
        assert_eq!(
            suggestion("liar".repeat(1_000_000)),
            suggestion("liar".repeat(3))
        );
    }

    #[test]
    fn oversized_mnemonic_is_rejected() {
        let phrase = WORDS.replace(' ', &" ".repeat(1_000_000));
        assert!(from_words(&phrase).is_ok());
        assert!(!ClientKey::new(HEX).accepts(&phrase));
    }

    #[test]
    fn mnemonic_ignores_whitespace_and_case() {
        let spread = format!("\t{}  ", WORDS.to_uppercase().replace(' ', "   "));
        assert!(ClientKey::new(HEX).accepts(&spread));
    }

    #[test]
    fn base64url_must_be_canonical() {
        assert_eq!(key_bytes("AB"), Some(vec![0xab]), "hex comes first");
        assert_eq!(key_bytes("-_8"), Some(vec![0xfb, 0xff]));
        assert_eq!(key_bytes("-_9"), None);
    }

    #[test]
    fn client_key_debug_output_is_redacted() {
        assert_eq!(
            format!("{:?}", ClientKey::new(HEX)),
            "ClientKey([redacted])"
        );
    }
}

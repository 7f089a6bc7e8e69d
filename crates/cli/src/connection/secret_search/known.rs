//! A search for values that are known to be secret: API keys, and the secrets in the environment.

use std::env;
use std::path::Path;

use aho_corasick::{AhoCorasick, MatchKind};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use setup::{mnemonic, secrets};

use super::patterns::{PATTERNS, snake_case};
use super::scanner::Finding;

/// No server accepts a shorter key, and it could match unrelated data.
const MIN_KEY_BYTES: usize = 16;
const ESCAPED_IN_URLS: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');

/// A search through one stream of bytes.
#[derive(Clone)]
pub(super) struct Known<T> {
    spellings: AhoCorasick,
    /// The secret that each spelling belongs to.
    owners: Vec<T>,
    /// The end of the stream so far, in which a secret may have begun.
    tail: Vec<u8>,
}

impl Known<()> {
    pub(super) fn keys(keys: impl Iterator<Item = String>) -> Self {
        let keys = keys.map(|key| secrets::typed_key(&key));
        let keys = keys.filter(|key| key.len() >= MIN_KEY_BYTES);
        let mut all = Vec::from_iter(keys.flat_map(|key| key_spellings(&key)));
        all.sort_unstable();
        all.dedup();
        Self::new(all.into_iter().map(|it| (it, ())))
    }
}

impl Known<Finding> {
    pub(super) fn environment() -> Self {
        let variables = env::vars_os()
            .filter_map(|(name, text)| name.into_string().ok().zip(text.into_string().ok()));
        let is_key =
            |name: &str| [secrets::CLIENT_KEY, secrets::CLIENT_KEY_MNEMONIC].contains(&name);
        Self::variables(variables.filter(|(name, _)| !is_key(name)))
    }

    pub(super) fn variables(variables: impl Iterator<Item = (String, String)>) -> Self {
        let mut all = Vec::new();
        for (name, text) in variables {
            for value in secrets_in(&name, text.trim()) {
                // A plain word or number could occur by chance, so it must be a whole string.
                let forms = match PATTERNS.variables.plain.matches(&value) {
                    true => vec![format!("\"{value}\"").into(), format!("\"{value}\\").into()],
                    false => spellings(&value),
                };
                let finding = Finding {
                    description: format!("the value of the environment variable {name}"),
                    name: name.clone(),
                    value,
                };
                all.extend(forms.into_iter().map(|it| (it, finding.clone())));
            }
        }
        Self::new(all.into_iter())
    }
}

impl<T> Known<T> {
    fn new(secrets: impl Iterator<Item = (Vec<u8>, T)>) -> Self {
        let (patterns, owners): (Vec<_>, _) = secrets.unzip();
        // Only the leftmost kinds are searched with vector instructions.
        let spellings = AhoCorasick::builder()
            .match_kind(MatchKind::LeftmostFirst)
            .build(patterns);
        Self {
            spellings: spellings.expect("an environment is far below the automaton's limits"),
            owners,
            tail: Vec::new(),
        }
    }

    /// Searches the next `bytes` of the stream, and calls `found` for each occurrence of a secret.
    pub(super) fn push(&mut self, bytes: &[u8], mut found: impl FnMut(&T)) {
        if self.owners.is_empty() {
            return;
        }
        let overlap = self.spellings.max_pattern_len();
        self.tail
            .extend_from_slice(&bytes[..overlap.min(bytes.len())]);
        for text in [&self.tail, bytes] {
            for spelling in self.spellings.find_iter(text) {
                found(&self.owners[spelling.pattern().as_usize()]);
            }
        }
        if bytes.len() > overlap {
            self.tail.extend_from_slice(&bytes[bytes.len() - overlap..]);
        }
        self.tail.drain(..self.tail.len().saturating_sub(overlap));
    }
}

/// Returns a variable's whole value if its name suggests a secret, and the password of a URL in it.
fn secrets_in(name: &str, text: &str) -> Vec<String> {
    let (rules, words) = (&PATTERNS.variables, snake_case(name));
    let is_ambiguous = rules.ambiguous.matches(&words) && !rules.plain.matches(text);
    let is_secret = (is_ambiguous || rules.secret.matches(&words))
        && !rules.reference.matches(&words)
        && !Path::new(text).exists();
    let password = text
        .contains('@')
        .then(|| rules.url_password.group(text.as_bytes()));
    let password = password.flatten().and_then(|it| str::from_utf8(it).ok());
    let secrets = password.into_iter().chain(is_secret.then_some(text));
    let secrets = secrets.filter(|it| it.len() >= PATTERNS.min_length);
    secrets.map(str::to_owned).collect()
}

/// Returns the spellings of a key as given, in base64url, and as words.
fn key_spellings(key: &str) -> Vec<Vec<u8>> {
    let bytes = mnemonic::from_words(key)
        .ok()
        .or_else(|| mnemonic::key_bytes(key));
    let encoded = bytes.map(|it| mnemonic::to_base64url(&it));
    let words = encoded
        .as_deref()
        .and_then(|it| mnemonic::to_words(it).ok());
    let others = encoded.iter().chain(&words).flat_map(|it| widths(it));
    spellings(key).into_iter().chain(others).collect()
}

/// Returns a secret in each of its [`widths`], in a JSON string, in a URL, and within base64.
fn spellings(secret: &str) -> Vec<Vec<u8>> {
    let json = serde_json::Value::from(secret).to_string();
    let in_url = utf8_percent_encode(secret, ESCAPED_IN_URLS).to_string();
    let mut all = vec![json.as_bytes()[1..json.len() - 1].to_vec(), in_url.into()];
    all.extend(widths(secret));
    all.extend([0, 1, 2].map(|offset| within_base64(secret, offset)));
    all.sort_unstable();
    all.dedup();
    all
}

/// Returns a text in UTF-8 and, if it is ASCII, in UTF-16 and UTF-32. Zeros only between its bytes match both byte orders.
fn widths(text: &str) -> [Vec<u8>; 3] {
    let bytes = Vec::from_iter(text.as_bytes().chunks(1));
    [0, 1, 3].map(|zeros| bytes.join(&[0; 3][..zeros]))
}

/// Returns the digits of base64 that depend on the secret alone, if it starts `offset` bytes into a group of three.
fn within_base64(secret: &str, offset: usize) -> Vec<u8> {
    let bytes = [&[0; 2][..offset], secret.as_bytes()].concat();
    BASE64.encode(&bytes).as_bytes()[(offset * 4).div_ceil(3)..bytes.len() * 4 / 3].to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";

    fn finds(key: &str, content: &[u8], chunk_bytes: usize) -> bool {
        let (mut search, mut is_found) = (Known::keys([key.to_owned()].into_iter()), false);
        for chunk in content.chunks(chunk_bytes) {
            search.push(chunk, |()| is_found = true);
        }
        is_found
    }

    #[test]
    fn key_is_found_across_chunks_of_any_size() {
        let padding = "x".repeat(1500);
        let (whole, part) = (
            format!("{padding}{KEY}"),
            format!("{}{padding}{}", &KEY[..20], &KEY[20..]),
        );
        for size in [1, 7, 505, 755, 1501, 1542, 4096] {
            assert!(finds(KEY, whole.as_bytes(), size), "{size}");
            assert!(!finds(KEY, part.as_bytes(), size), "{size}");
        }
    }

    #[test]
    fn key_is_found_in_its_other_spellings() {
        let words = mnemonic::to_words(KEY).unwrap();
        assert!(finds(KEY, words.as_bytes(), 64) && finds(&words, KEY.as_bytes(), 64));
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            assert!(finds(
                KEY,
                &Vec::from_iter(KEY.encode_utf16().flat_map(order)),
                64
            ));
        }
        assert!(finds(
            r#"a "quoted" key of text"#,
            br#"a \"quoted\" key of text"#,
            64
        ));
        assert!(!finds("short", b"a short text", 64));
    }
}

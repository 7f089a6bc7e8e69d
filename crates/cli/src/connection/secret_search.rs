//! Searches what a job sends for the API keys that the command knows, because volunteers can read all of it.

use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use aho_corasick::{AhoCorasick, MatchKind};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Serialize;
use setup::{mnemonic, secrets};

use crate::connection::account::Account;
use crate::connection::connection_file;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// No server accepts a shorter key, and it could match unrelated data.
const MIN_KEY_BYTES: usize = 16;

/// A search through one stream of bytes. Clone an unused one for each further stream.
#[derive(Clone)]
pub(crate) struct SecretSearch {
    spellings: AhoCorasick,
    /// The end of the stream so far, in which a key may have begun.
    tail: Vec<u8>,
}

/// Omits the keys.
impl fmt::Debug for SecretSearch {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SecretSearch").finish_non_exhaustive()
    }
}

impl SecretSearch {
    /// Searches for the `given` key, and for those of the environment, the login and the local cluster.
    pub(crate) fn new(given: Option<&str>) -> Self {
        let variables = [secrets::CLIENT_KEY, secrets::CLIENT_KEY_MNEMONIC];
        let variables = variables.into_iter().flat_map(std::env::var);
        let accounts = [Account::read().ok().flatten(), connection_file::running()];
        let saved = accounts.into_iter().flatten().map(|account| account.key);
        Self::of(variables.chain(saved).chain(given.map(str::to_owned)))
    }

    fn of(keys: impl Iterator<Item = String>) -> Self {
        let keys = keys.map(|key| secrets::typed_key(&key));
        let keys = keys.filter(|key| key.len() >= MIN_KEY_BYTES);
        let mut patterns = Vec::from_iter(keys.flat_map(|key| spellings(&key)));
        patterns.sort_unstable();
        patterns.dedup();
        // Only the leftmost kinds are searched with vector instructions.
        let spellings = AhoCorasick::builder()
            .match_kind(MatchKind::LeftmostFirst)
            .build(patterns);
        Self {
            spellings: spellings.expect("a few keys are far below the automaton's limits"),
            tail: Vec::new(),
        }
    }

    /// Searches the next `bytes` of the stream. `subject` names it in the error.
    pub(crate) fn push(&mut self, bytes: &[u8], subject: impl fmt::Display) -> Result<(), Failure> {
        let overlap = self.spellings.max_pattern_len();
        self.tail
            .extend_from_slice(&bytes[..overlap.min(bytes.len())]);
        if self.spellings.is_match(&self.tail) || self.spellings.is_match(bytes) {
            return Err(Failure::usage(output::one_line(&format!(
                "{subject} contains one of your API keys, which volunteers could read, so no job was submitted. \
                 Remove the key from it, or leave it out"
            ))));
        }
        if bytes.len() > overlap {
            self.tail.extend_from_slice(&bytes[bytes.len() - overlap..]);
        }
        self.tail.drain(..self.tail.len().saturating_sub(overlap));
        Ok(())
    }

    /// Searches a job's request.
    pub(crate) fn check_request(&self, request: &impl Serialize) -> Result<(), Failure> {
        let json = serde_json::to_vec(request).expect("a request has no unserialisable part");
        let subject = "The job's code, an argument, a variable or a name";
        self.clone().push(&json, subject)
    }

    /// Searches a file while `consume` reads it. The inner error is that of reading.
    pub(crate) fn read_file<T>(
        &self,
        path: &Path,
        subject: &dyn fmt::Display,
        consume: impl FnOnce(&mut dyn Read) -> io::Result<T>,
    ) -> Result<io::Result<T>, Failure> {
        let (mut search, mut found) = (self.clone(), Ok(()));
        let consumed = File::open(path).and_then(|file| {
            consume(&mut Inspected(file, |bytes: &[u8]| {
                found = search.push(bytes, subject);
                found.is_ok()
            }))
        });
        found.map(|()| consumed)
    }
}

/// A file whose bytes pass through a test as they are read.
struct Inspected<F>(File, F);

impl<F: FnMut(&[u8]) -> bool> Read for Inspected<F> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let read = self.0.read(buffer)?;
        match self.1(&buffer[..read]) {
            true => Ok(read),
            false => Err(io::ErrorKind::InvalidData.into()),
        }
    }
}

/// Returns a key as given, in a JSON string, in base64url and as words, each in UTF-8, UTF-16 and UTF-32; and within base64.
fn spellings(key: &str) -> Vec<Vec<u8>> {
    let json = serde_json::Value::from(key).to_string();
    let mut texts = vec![key.to_owned(), json[1..json.len() - 1].to_owned()];
    if let Some(bytes) = mnemonic::from_words(key)
        .ok()
        .or_else(|| mnemonic::key_bytes(key))
    {
        let encoded = mnemonic::to_base64url(&bytes);
        texts.extend(mnemonic::to_words(&encoded));
        texts.push(encoded);
    }
    // Keys are ASCII. Zeros only between its bytes match both byte orders.
    let widened =
        |text: &String, zeros: &[u8]| Vec::from_iter(text.as_bytes().chunks(1)).join(zeros);
    let widths = |text| [0, 1, 3].map(|zeros| widened(text, &[0; 3][..zeros]));
    let embedded = [0, 1, 2].map(|offset| within_base64(key, offset));
    texts.iter().flat_map(widths).chain(embedded).collect()
}

/// Returns the digits of base64 that depend on the key alone, if it starts `offset` bytes into a group of three.
fn within_base64(key: &str, offset: usize) -> Vec<u8> {
    let bytes = [&[0; 2][..offset], key.as_bytes()].concat();
    BASE64.encode(&bytes).as_bytes()[(offset * 4).div_ceil(3)..bytes.len() * 4 / 3].to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";

    fn finds(key: &str, content: &[u8], chunk_bytes: usize) -> bool {
        let mut search = SecretSearch::of([key.to_owned()].into_iter());
        content
            .chunks(chunk_bytes)
            .any(|chunk| search.push(chunk, "").is_err())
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

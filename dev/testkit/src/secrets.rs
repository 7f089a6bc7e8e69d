//! Leak detection: finds a server's secrets in a string, in any encoding.
//!
//! Callers choose the strings to scan. Tokens and links are recognised by their format, whoever issued them.

use std::path::{Path, PathBuf};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use regex::RegexSet;
use setup::mnemonic;

/// Names of the settings that hold secrets.
pub const SETTINGS: [&str; 5] = [
    "CLIENT_API_KEY",
    "CLIENT_API_KEY_MNEMONIC",
    "WORKER_INVITE_SECRET",
    "JOB_SIGNING_PRIVATE_KEY_B64",
    "METRICS_TOKEN",
];
/// Length of the substring by which a long secret is detected.
const PART_CHARS: usize = 40;
/// Patterns for invite and session tokens: verbatim, hex-encoded, and as a `Debug` list of bytes.
const TOKENS: [&str; 4] = [
    r"v1\.[A-Za-z0-9_-]{20,}\.[A-Za-z0-9_-]{20,}",
    r"s1\.[A-Za-z0-9_-]{20,}\.[A-Za-z0-9_-]{20,}",
    r"7[36]312[eE](?:[0-9a-fA-F]{2}){20,}2[eE](?:[0-9a-fA-F]{2}){20,}",
    r"11[58], 49, 46(?:, [0-9]+){40,}",
];
/// Additional patterns forbidden in logs: invite link suffixes and query strings.
const LOG_PATTERNS: [&str; 2] = [r"/[jJpP]/[A-Za-z0-9]", r"\?[A-Za-z_%]+="];

/// A set of secrets to search for, each in all its encodings.
#[derive(Debug, Clone)]
pub struct Secrets {
    /// Each secret's name with one of its encodings.
    forms: Vec<(String, String)>,
    tokens: RegexSet,
    log_patterns: RegexSet,
}

impl Default for Secrets {
    fn default() -> Self {
        let set = |patterns: &[&str]| RegexSet::new(patterns).expect("valid regexes");
        Self {
            forms: Vec::new(),
            tokens: set(&TOKENS),
            log_patterns: set(&LOG_PATTERNS),
        }
    }
}

impl Secrets {
    /// Adds the secret `value` under a name.
    pub fn add(&mut self, name: &str, value: &str) {
        let forms = forms(value).into_iter().filter(|form| form.len() >= 8);
        self.forms.extend(forms.map(|form| (name.to_owned(), form)));
    }

    /// Adds the secrets among `NAME=value` lines.
    pub fn add_lines(&mut self, lines: &str) {
        for (name, value) in lines.lines().filter_map(|line| line.split_once('=')) {
            if SETTINGS.contains(&name) {
                self.add(name, value.trim_matches('"'));
            }
        }
    }

    /// Describes a secret found in `text`, if any.
    pub fn find(&self, text: &str) -> Option<String> {
        let named = self.forms.iter().find(|(_, form)| text.contains(form));
        named
            .map(|(name, form)| format!("{name} as {form}"))
            .or_else(|| match self.tokens.is_match(text) {
                true => Some("a token".to_owned()),
                false => None,
            })
    }

    /// Describes an added secret found in a file, as text or raw bytes.
    pub fn find_in_bytes(&self, bytes: &[u8]) -> Option<String> {
        let text: String = bytes.iter().copied().map(char::from).collect();
        let held = self.forms.iter().find(|(_, form)| text.contains(form));
        held.map(|(name, form)| format!("{name} as {form:?}"))
    }

    /// Describes a secret or other forbidden content found in a log line.
    pub fn find_in_log(&self, line: &str) -> Option<String> {
        let is_forbidden = self.log_patterns.is_match(line);
        self.find(line)
            .or_else(|| is_forbidden.then(|| "an invite link or a query".to_owned()))
    }
}

/// Returns the encodings of a secret.
fn forms(value: &str) -> Vec<String> {
    let escaped = |byte: u8| match byte {
        b'a'..=b'z' | b'A'..=b'Z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => {
            char::from(byte).into()
        }
        _ => format!("%{byte:02X}"),
    };
    let in_url: String = value.bytes().map(escaped).collect();
    let mut forms = vec![
        part(value),
        part(&in_url),
        part(&in_url.replace("%20", "+")),
    ];
    forms.extend(forms_of_bytes(value.as_bytes()));
    let bytes = mnemonic::key_bytes(value).or_else(|| STANDARD.decode(value).ok());
    forms.extend(bytes.iter().flat_map(|bytes| forms_of_bytes(bytes)));
    if let Ok(words) = mnemonic::to_words(value) {
        forms.extend([" ", "-", "_", "%20", "+"].map(|space| words.replace(' ', space)));
    }
    forms
}

fn forms_of_bytes(bytes: &[u8]) -> Vec<String> {
    let hex: String = bytes.iter().map(|byte| format!("{byte:02x}")).collect();
    let middle = &bytes[bytes.len() / 3..];
    let middle = &middle[..middle.len().min(16)];
    let list = format!("{middle:?}");
    vec![
        part(&hex.to_uppercase()),
        part(&hex),
        part(&STANDARD.encode(bytes)),
        part(&URL_SAFE_NO_PAD.encode(bytes)),
        list.trim_matches(['[', ']']).to_owned(),
        // Raw bytes, decoded as Latin-1 as in `find_in_bytes`.
        middle.iter().copied().map(char::from).collect(),
    ]
}

/// Returns at most [`PART_CHARS`] characters from the middle of `text`.
fn part(text: &str) -> String {
    let chars = text.chars();
    let surplus = text.chars().count().saturating_sub(PART_CHARS);
    chars.skip(surplus / 2).take(PART_CHARS).collect()
}

/// A leak scanner for the output of one server.
#[derive(Debug)]
pub(crate) struct LeakScanner {
    secrets: Secrets,
    /// The path of the server's generated `secrets.env`; `None` once it has been read.
    secrets_file: Option<PathBuf>,
    /// Lines seen before that file was read, to be scanned again for its secrets.
    early: Vec<String>,
    leaks: Vec<String>,
}

impl LeakScanner {
    pub(crate) fn new(secrets: Secrets, data_dir: &Path) -> Self {
        Self {
            secrets,
            secrets_file: Some(data_dir.join("secrets.env")),
            early: Vec::new(),
            leaks: Vec::new(),
        }
    }

    pub(crate) fn scan(&mut self, line: &str) {
        self.read_secrets_file();
        if self.secrets_file.is_some() {
            self.early.push(line.to_owned());
        }
        self.record_leak(line);
    }

    fn read_secrets_file(&mut self) {
        let kept = self.secrets_file.as_ref();
        if let Some(lines) = kept.and_then(|path| std::fs::read_to_string(path).ok()) {
            self.secrets.add_lines(&lines);
            self.secrets_file = None;
            for line in std::mem::take(&mut self.early) {
                self.record_leak(&line);
            }
        }
    }

    fn record_leak(&mut self, line: &str) {
        if let Some(secret) = self.secrets.find_in_log(line) {
            self.leaks.push(format!("{secret}: {line}"));
        }
    }

    /// Returns the lines that leaked a secret.
    pub(crate) fn leaks(&self) -> &[String] {
        &self.leaks
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";

    fn secrets() -> Secrets {
        let mut secrets = Secrets::default();
        secrets.add("CLIENT_API_KEY", KEY);
        secrets.add_lines(
            "METRICS_TOKEN=correct horse battery\nJOB_SIGNING_PUBLIC_KEY_B64=MIIBIjAN\n",
        );
        secrets
    }

    #[test]
    fn secrets_are_found_in_every_encoding() {
        let hex: String = (0..32).map(|byte| format!("{byte:02x}")).collect();
        let invite = format!("v1.{}.{}", "e".repeat(40), "m".repeat(43));
        let frame: String = invite.bytes().map(|byte| format!("{byte:02x}")).collect();
        let words = mnemonic::to_words(KEY).unwrap();
        for text in [
            KEY,
            "key=000102030405060708090A0B0C0D0E0F101112131415161718191A1B1C1D1E1F",
            &format!("{:?}", (0..32).collect::<Vec<u8>>()),
            "the correct horse battery staple",
            &hex,
            &words,
            &words.replace(' ', "%20"),
            "token=correct%20horse%20battery",
            &invite,
            &format!("payload: 0x00{frame}00"),
            &format!("{:?}", invite.as_bytes()),
            &format!("GET /worker?invite={invite}"),
        ] {
            assert!(secrets().find(text).is_some(), "{text}");
        }
    }

    #[test]
    fn log_scan_flags_links_and_queries_but_not_public_values() {
        for line in [
            "Listening on http://127.0.0.1:8080",
            "DEBUG server::app: answered method=GET path=\"/j/{invite}\" status=302 took_us=10",
            "worker joined worker.id=worker-ab12cd resumes=false",
            "JOB_SIGNING_PUBLIC_KEY_B64=MIIBIjAN",
        ] {
            assert_eq!(secrets().find_in_log(line), None, "{line}");
        }
        for line in [
            "path=\"/j/k7m2xqa\"",
            "path=\"/x?after=1\"",
            "/p/lamp-river",
        ] {
            assert!(secrets().find_in_log(line).is_some(), "{line}");
        }
    }
}

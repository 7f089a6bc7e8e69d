//! Editor for the server's `.env` file in the installation directory.
//!
//! It changes single lines and preserves all others. The server defines the settings; only those that the installer
//! sets are named here.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use http_api::IsoTime;
use setup::secrets::{
    CLIENT_KEY, CLIENT_KEY_MNEMONIC, INVITE_SECRET, PRIVATE_KEY, PUBLIC_KEY, Secrets,
};
use setup::{env_file, mnemonic};
use shared::time::UnixMillis;

/// The setting that lists rotated keys, each with its expiry time.
const PREVIOUS_KEYS: &str = "CLIENT_API_KEY_PREVIOUS";
/// Grace period of a rotated key.
pub(crate) const GRACE_MS: u64 = 24 * 3600 * 1000;
const DATA_DIR: &str = "DATA_DIR";

/// The text of an env file.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct EnvFile {
    text: String,
}

impl std::fmt::Debug for EnvFile {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("EnvFile([redacted])")
    }
}

/// The change made to the client key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum KeyChange {
    /// Generated, because there was no key.
    Generated,
    /// Replaced; the old key stays valid until this time.
    Rotated(IsoTime),
    Kept,
}

impl EnvFile {
    /// Reads and validates the file. A missing file counts as empty.
    pub(crate) fn read(path: &Path) -> Result<Self> {
        let bytes = match std::fs::read(path) {
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
            bytes => bytes.with_context(|| format!("cannot read {}", path.display()))?,
        };
        let unusable = || format!("{} cannot be used", path.display());
        let text = http_api::encoding::text(&bytes).with_context(unusable)?;
        env_file::parse(&text).with_context(unusable)?;
        Ok(Self { text })
    }

    pub(crate) fn text(&self) -> &str {
        &self.text
    }

    /// Returns a setting's value; an empty value counts as unset.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        let pairs = env_file::parse(&self.text).unwrap_or_default();
        let (_, value) = pairs.into_iter().find(|(known, _)| *known == name)?;
        Some(value).filter(|value| !value.is_empty())
    }

    /// Replaces the last line that sets `name`, or appends a line. `value` must need no quoting.
    pub(crate) fn set(&mut self, name: &str, value: &str) {
        if self.get(name) == Some(value) {
            // Keep the line's quotes and comment.
            return;
        }
        let line = format!("{name}={value}");
        let mut lines: Vec<&str> = self.text.split_terminator('\n').collect();
        let sets_name = |text: &&str| matches!(env_file::parse(text).as_deref(), Ok([(known, _)]) if *known == name);
        match lines.iter().rposition(sets_name) {
            Some(index) => lines[index] = &line,
            None => lines.push(&line),
        }
        self.text = lines.join("\n") + "\n";
    }

    /// Like [`Self::set`], but keeps an existing value.
    pub(crate) fn set_missing(&mut self, name: &str, value: &str) {
        if self.get(name).is_none() {
            self.set(name, value);
        }
    }

    /// Returns the server's data directory, resolved against the installation directory.
    pub(crate) fn data_dir(&self, app_dir: &Path) -> PathBuf {
        app_dir.join(self.get(DATA_DIR).unwrap_or("data"))
    }

    /// Generates the missing secrets, and rotates the client key if requested.
    pub(crate) fn complete_secrets(&mut self, rotate: bool, now: UnixMillis) -> KeyChange {
        let old_key = self.get(CLIENT_KEY).map(str::to_owned);
        let has_pair = self.get(PRIVATE_KEY).is_some() && self.get(PUBLIC_KEY).is_some();
        let has_all = has_pair && self.get(INVITE_SECRET).is_some() && old_key.is_some();
        if has_all && !rotate {
            return KeyChange::Kept;
        }
        let fresh = Secrets::generate(&mut |bytes| {
            getrandom::fill(bytes).expect("the operating system has random bytes");
        });
        if !has_pair {
            self.set(PRIVATE_KEY, &fresh.private_key_b64);
            self.set(PUBLIC_KEY, &fresh.public_key_b64);
        }
        self.set_missing(INVITE_SECRET, &fresh.worker_invite_secret);
        if old_key.is_some() && !rotate {
            return KeyChange::Kept;
        }
        self.set(CLIENT_KEY, &fresh.client_api_key);
        let words = fresh.client_key_mnemonic();
        self.set(CLIENT_KEY_MNEMONIC, &words.unwrap_or_default());
        match old_key {
            Some(key) => KeyChange::Rotated(self.retire(&key, now)),
            None => KeyChange::Generated,
        }
    }

    /// Returns the client key and its mnemonic, if it has one.
    pub(crate) fn client_key(&self) -> Option<(&str, Option<String>)> {
        let key = self.get(CLIENT_KEY)?;
        Some((key, mnemonic::to_words(key).ok()))
    }

    /// Adds a key's digests to `PREVIOUS_KEYS` and drops expired entries. Returns the end of the key's grace period.
    fn retire(&mut self, key: &str, now: UnixMillis) -> IsoTime {
        let until = IsoTime(now.plus(GRACE_MS));
        let earlier = self.get(PREVIOUS_KEYS).unwrap_or_default();
        let is_unexpired = |entry: &&str| {
            let until = entry
                .rsplit_once('@')
                .and_then(|(_, until)| until.parse().ok());
            until.is_some_and(|IsoTime(until)| until > now)
        };
        let mut entries: Vec<String> = earlier
            .split(',')
            .filter(is_unexpired)
            .map(str::to_owned)
            .collect();
        entries.push(format!(
            "{}@{until}",
            mnemonic::ClientKey::new(key).to_digests()
        ));
        self.set(PREVIOUS_KEYS, &entries.join(","));
        until
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: UnixMillis = UnixMillis(1_767_225_600_000);

    fn env(text: &str) -> EnvFile {
        EnvFile { text: text.into() }
    }

    #[test]
    fn set_changes_one_line_and_preserves_the_rest() {
        let mut file = env("# mine\nexport PORT = 8080 # web\nHOST='::1' # here\nPORTS=1");
        file.set("PORT", "18080");
        file.set("HOST", "::1");
        file.set("BASE_PATH", "/cluster");
        file.set_missing("PORTS", "2");
        assert_eq!(
            file.text(),
            "# mine\nPORT=18080\nHOST='::1' # here\nPORTS=1\nBASE_PATH=/cluster\n"
        );
    }

    #[test]
    fn set_ignores_comments_and_similar_names() {
        let mut file = env("# PORT=80 was it\nWEB_PORT=80\nPORT=80\nHOST=\nHOST=::1\n");
        file.set("PORT", "18080");
        file.set("HOST", "::1");
        assert_eq!(
            file.text(),
            "# PORT=80 was it\nWEB_PORT=80\nPORT=18080\nHOST=\nHOST=::1\n"
        );
    }

    #[test]
    fn set_changes_last_duplicate_setting() {
        let mut file = env("PORT=1\nPORT=2\nHOST=a\n");
        assert_eq!(file.get("PORT"), Some("2"));
        file.set("PORT", "3");
        assert_eq!(file.text(), "PORT=1\nPORT=3\nHOST=a\n");
        assert_eq!(file.get("PORT"), Some("3"));
    }

    #[test]
    fn secrets_are_generated_once_and_only_client_key_rotates() {
        let mut file = env("");
        assert_eq!(file.complete_secrets(true, NOW), KeyChange::Generated);
        let made = file.clone();
        assert_eq!(file.complete_secrets(false, NOW), KeyChange::Kept);
        assert_eq!(file, made);

        let until = IsoTime(NOW.plus(GRACE_MS));
        assert_eq!(file.complete_secrets(true, NOW), KeyChange::Rotated(until));
        for name in [INVITE_SECRET, PRIVATE_KEY, PUBLIC_KEY] {
            assert_eq!(file.get(name), made.get(name), "{name}");
        }
        let (key, words) = file.client_key().unwrap();
        assert_ne!(Some(key), made.get(CLIENT_KEY));
        assert_eq!(file.get(CLIENT_KEY_MNEMONIC), words.as_deref());
        assert!(!file.text().contains(made.get(CLIENT_KEY).unwrap()));
    }

    #[test]
    fn rotated_key_keeps_grace_period_across_rotations() {
        let mut file = env("CLIENT_API_KEY=the first of all keys\n");
        let previous = |file: &EnvFile| file.get(PREVIOUS_KEYS).unwrap().split(',').count();
        file.complete_secrets(true, NOW);
        file.complete_secrets(true, NOW.plus(GRACE_MS - 1));
        assert_eq!(previous(&file), 2);
        file.complete_secrets(true, NOW.plus(GRACE_MS));
        assert_eq!(previous(&file), 2, "the first key has expired");
    }
}

//! Raw setting values, collected from all sources.

use std::collections::BTreeMap;
use std::fmt;

use setup::env_file::without_quotes;

use super::setting::Setting;

/// The raw values by setting name. An empty string counts as unset.
#[derive(Clone, Default)]
pub struct Given {
    texts: BTreeMap<&'static str, String>,
    mistyped: Vec<Mistyped>,
}

/// A name in an env file that closely resembles a setting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mistyped {
    /// The env file.
    pub path: String,
    /// The name as written in the file.
    pub name: String,
    /// The setting that was probably meant.
    pub meant: &'static str,
}

impl fmt::Debug for Given {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_set().entries(self.texts.keys()).finish()
    }
}

impl Given {
    /// Sets a value unless it is already set; sources are added in order of precedence. Surrounding quotes and a
    /// leading setting name are stripped, because containers pass env file lines on verbatim.
    pub fn add(&mut self, setting: &Setting, text: &str) {
        let text = without_quotes(text);
        let value = text.strip_prefix(setting.name);
        let value = value.and_then(|rest| rest.strip_prefix('='));
        let text = value.map_or(text, without_quotes);
        if !text.is_empty() {
            self.texts
                .entry(setting.name)
                .or_insert_with(|| text.into());
        }
    }

    pub(crate) fn extend_mistyped(&mut self, mistyped: impl IntoIterator<Item = Mistyped>) {
        self.mistyped.extend(mistyped);
    }

    /// Returns the unknown names in env files that are probably misspelt settings.
    pub fn mistyped(&self) -> &[Mistyped] {
        &self.mistyped
    }

    /// Returns whether any source has set this setting.
    pub(crate) fn has(&self, setting: &Setting) -> bool {
        self.get(setting).is_some()
    }

    pub(super) fn get(&self, setting: &Setting) -> Option<&str> {
        self.texts.get(setting.name).map(String::as_str)
    }
}

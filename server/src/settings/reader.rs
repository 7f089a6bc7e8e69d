//! Parsing of raw settings into typed values, collecting all errors.

use std::fmt;

use super::accepts::Accepts;
use super::given::Given;
use super::setting::Setting;

/// A setting whose text becomes a `T`.
pub(crate) struct Declared<T> {
    pub(crate) setting: Setting,
    accepts: Accepts<T>,
}

impl<T> Declared<T> {
    /// Declares a setting. `default` must be a value that `accepts` can parse.
    pub(crate) const fn new(
        name: &'static str,
        default: &'static str,
        accepts: Accepts<T>,
        help: &'static str,
    ) -> Self {
        Self {
            setting: Setting {
                name,
                default,
                kind: accepts.kind,
                help,
            },
            accepts,
        }
    }
}

/// A setting whose value is not accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingError {
    pub name: &'static str,
    /// The given value or a description of it; secrets are redacted.
    pub value: String,
    /// A description of the accepted values.
    pub expected: String,
}

impl fmt::Display for SettingError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} is {}, must be {}",
            self.name, self.value, self.expected
        )
    }
}

/// All invalid settings, displayed one per line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettingErrors(pub Vec<SettingError>);

impl fmt::Display for SettingErrors {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines: Vec<String> = self.0.iter().map(SettingError::to_string).collect();
        f.write_str(&lines.join("\n"))
    }
}

impl std::error::Error for SettingErrors {}

/// Reads typed values and collects their errors.
#[derive(Debug)]
pub(crate) struct Reader<'g> {
    given: &'g Given,
    errors: Vec<SettingError>,
}

impl<'g> Reader<'g> {
    pub(crate) const fn new(given: &'g Given) -> Self {
        Self {
            given,
            errors: Vec::new(),
        }
    }

    /// Returns `read` if all values were valid, and otherwise all errors.
    pub(crate) fn finish<T>(self, read: T) -> Result<T, SettingErrors> {
        if self.errors.is_empty() {
            Ok(read)
        } else {
            Err(SettingErrors(self.errors))
        }
    }

    /// Parses a setting. An invalid value is replaced by the default, and reported by [`Self::finish`].
    pub(crate) fn read<T>(&mut self, declared: &Declared<T>) -> T {
        let Declared { setting, accepts } = declared;
        if let Some(text) = self.given.get(setting) {
            match accepts.parse(text) {
                Some(value) => return value,
                None => self.reject(setting, setting.expected()),
            }
        }
        let default = accepts.parse(setting.default);
        default.expect("every default is accepted; a test reads them all")
    }

    /// Returns whether a value was given, valid or not.
    pub(crate) fn is_given(&self, setting: &Setting) -> bool {
        self.given.has(setting)
    }

    /// Records that a setting's value is invalid.
    pub(crate) fn reject(&mut self, setting: &Setting, expected: String) {
        let value = match self.given.get(setting) {
            None => "not set".into(),
            Some(_) if setting.is_secret() => "[redacted]".into(),
            Some(text) => format!("{text:?}"),
        };
        self.errors.push(SettingError {
            name: setting.name,
            value,
            expected,
        });
    }
}

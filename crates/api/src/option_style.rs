//! The spelling of reading options in messages, which the reader's caller chooses.

use serde::{Deserialize, Serialize};
use shared::variant_names;

/// The way in which a message writes an option that it advises.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OptionStyle {
    /// `header=3`
    #[default]
    Query,
    /// `--header 3`, quoted for a POSIX shell.
    Flags,
    /// `--header 3`, quoted for the shells of Windows.
    WindowsFlags,
}

variant_names!(
    OptionStyle,
    "query, flags, windows-flags",
    Query = "query",
    Flags = "flags",
    WindowsFlags = "windows-flags"
);

impl OptionStyle {
    /// The flags of a command on this system.
    pub const LOCAL_FLAGS: Self = match cfg!(windows) {
        true => Self::WindowsFlags,
        false => Self::Flags,
    };

    /// Returns the text before the name of an option.
    pub const fn prefix(self) -> &'static str {
        match self {
            Self::Query => "",
            Self::Flags | Self::WindowsFlags => "--",
        }
    }

    /// Spells an option with its value.
    pub fn option(self, name: &str, value: impl ToString) -> String {
        let value = self.quoted(&value.to_string());
        match self {
            Self::Query => format!("{name}={value}"),
            Self::Flags | Self::WindowsFlags => format!("--{name} {value}"),
        }
    }

    /// Spells the option that gives a column a type.
    pub fn column_type(self, column: &str, kind: impl std::fmt::Display) -> String {
        self.option("types", format!("{column}:{kind}"))
    }

    /// Quotes a word if a shell would not pass it on unchanged.
    pub fn quoted(self, word: &str) -> String {
        let is_plain = |it: char| {
            it.is_alphanumeric()
                || "._-+=:,@%/".contains(it)
                || it == '\\' && self == Self::WindowsFlags
        };
        match self {
            Self::Flags if !word.chars().all(is_plain) => {
                format!("'{}'", word.replace('\'', r"'\''"))
            }
            Self::WindowsFlags if !word.chars().all(is_plain) => {
                format!("\"{}\"", word.replace('"', "\"\""))
            }
            Self::Query | Self::Flags | Self::WindowsFlags => word.to_owned(),
        }
    }
}

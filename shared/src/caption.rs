//! Short texts that one person writes and others read: names and descriptions.

use std::str::FromStr;

use serde::{Deserialize, Serialize};

/// One line of at most `MAX` characters that cannot control a terminal or reorder the text around it. Markup is kept,
/// so pages must still escape it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(
    feature = "schema",
    derive(schemars::JsonSchema),
    schemars(inline, description = "One line of text.")
)]
#[serde(try_from = "String")]
pub struct Caption<const MAX: usize>(String);

pub type DeviceName = Caption<40>;
pub type JobPurpose = Caption<200>;
pub type KeyName = Caption<64>;
pub type RefusalDetail = Caption<200>;

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("must be a string of at most {0} characters")]
pub struct InvalidCaption(usize);

impl<const MAX: usize> Caption<MAX> {
    /// Reads a JSON field, in which `null` and a blank string mean none.
    pub fn from_json(value: &serde_json::Value) -> Result<Option<Self>, InvalidCaption> {
        if value.is_null() {
            return Ok(None);
        }
        let text = value.as_str().ok_or(InvalidCaption(MAX))?;
        text.parse().map(Self::unless_blank)
    }

    /// Shortens a text that is too long, instead of rejecting it.
    pub fn truncated(mut text: String) -> Self {
        crate::ellipsis::truncate(&mut text, MAX);
        text.parse().unwrap_or_default()
    }

    pub fn unless_blank(self) -> Option<Self> {
        (!self.0.is_empty()).then_some(self)
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl<const MAX: usize> FromStr for Caption<MAX> {
    type Err = InvalidCaption;

    fn from_str(text: &str) -> Result<Self, InvalidCaption> {
        if text.chars().count() > MAX {
            return Err(InvalidCaption(MAX));
        }
        let plain = text.chars().filter_map(|it| match it {
            // Direction controls. Joiners stay, because Persian and emoji need them.
            '\u{61c}'
            | '\u{200e}'
            | '\u{200f}'
            | '\u{202a}'..='\u{202e}'
            | '\u{2066}'..='\u{2069}' => None,
            '\u{2028}' | '\u{2029}' => Some(' '),
            _ if it.is_control() => Some(' '),
            _ => Some(it),
        });
        Ok(Self(plain.collect::<String>().trim().into()))
    }
}

impl<const MAX: usize> TryFrom<String> for Caption<MAX> {
    type Error = InvalidCaption;

    fn try_from(text: String) -> Result<Self, InvalidCaption> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn controls_are_removed_and_length_counts_characters() {
        let name: DeviceName = " <b>a\u{202e}\nb\u{1b}[0m\u{200d}\0".parse().unwrap();
        assert_eq!(name.as_str(), "<b>a b [0m\u{200d}");
        assert!("名".repeat(40).parse::<DeviceName>().is_ok());
        assert_eq!(
            "x".repeat(41).parse::<DeviceName>(),
            Err(InvalidCaption(40))
        );
    }
}

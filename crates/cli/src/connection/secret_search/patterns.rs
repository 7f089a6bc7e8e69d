//! The patterns that all senders share. `docs/dev/SECRETS.md` explains their sections.

use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use regex::bytes::{Regex, RegexBuilder};
use serde::Deserialize;

const JSON: &str = include_str!(
    "../../../../../clients/python/src/cluster_client/_transport/secret_patterns.json"
);

pub(super) static PATTERNS: LazyLock<Patterns> =
    LazyLock::new(|| serde_json::from_str(JSON).expect("the vectors test the patterns"));

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Patterns {
    pub(super) words: Vec<String>,
    pub(super) min_length: usize,
    pub(super) column_values: ColumnValues,
    pub(super) references: AnyOf,
    pub(super) names: Vec<NameClass>,
    pub(super) values: BTreeMap<String, AnyOf>,
    pub(super) placeholders: AnyOf,
    pub(super) identifiers: AnyOf,
    pub(super) code: BTreeMap<String, AnyOf>,
    pub(super) literals: BTreeMap<String, String>,
    pub(super) forms: Vec<Form>,
    pub(super) configuration: Configuration,
    pub(super) shapes: Vec<Shape>,
    pub(super) variables: Variables,
}

#[derive(Deserialize)]
pub(super) struct ColumnValues {
    pub(super) file: usize,
    pub(super) rows: usize,
}

#[derive(Deserialize)]
pub(super) struct NameClass {
    pub(super) name: AnyOf,
    pub(super) value: String,
}

#[derive(Deserialize)]
pub(super) struct Form {
    pub(super) before: String,
    pub(super) separator: String,
    pub(super) literal: String,
    pub(super) code: Vec<String>,
    pub(super) value: String,
}

#[derive(Deserialize)]
pub(super) struct Configuration {
    pub(super) files: AnyOf,
    pub(super) forms: Vec<Form>,
}

#[derive(Deserialize)]
pub(super) struct Shape {
    pub(super) name: String,
    pub(super) description: String,
    pub(super) word: String,
    pub(super) pattern: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Variables {
    pub(super) secret: AnyOf,
    pub(super) ambiguous: AnyOf,
    pub(super) reference: AnyOf,
    pub(super) plain: AnyOf,
    pub(super) url_password: AnyOf,
}

/// Alternative regular expressions. They are compiled at their first use, since most commands need few of them.
#[derive(Deserialize)]
#[serde(from = "Vec<String>")]
pub(super) struct AnyOf(String, OnceLock<Regex>);

impl From<Vec<String>> for AnyOf {
    fn from(alternatives: Vec<String>) -> Self {
        Self(alternatives.join("|"), OnceLock::new())
    }
}

impl AnyOf {
    pub(super) fn matches(&self, text: impl AsRef<[u8]>) -> bool {
        self.regex().is_match(text.as_ref())
    }

    /// Returns the group that has matched, of which each alternative has one.
    pub(super) fn group<'t>(&self, text: &'t [u8]) -> Option<&'t [u8]> {
        let groups = self.regex().captures(text)?;
        Some(groups.iter().skip(1).flatten().next()?.as_bytes())
    }

    fn regex(&self) -> &Regex {
        self.1.get_or_init(|| {
            let regex = RegexBuilder::new(&self.0).unicode(false).build();
            regex.expect("the vectors test the patterns")
        })
    }
}

/// Writes `dbPassword` and `DB-PASSWORD` as `db_password`.
pub(super) fn snake_case(name: &str) -> String {
    let (mut words, mut follows_lower_case) = (String::new(), false);
    for character in name.chars() {
        if follows_lower_case && character.is_ascii_uppercase() {
            words.push('_');
        }
        follows_lower_case = character.is_ascii_lowercase();
        words.push(character.to_ascii_lowercase());
    }
    words.replace('-', "_")
}

//! The draft of a job, which survives a reload.

use std::collections::BTreeMap;
use std::ops::{Index, IndexMut};

use serde::{Deserialize, Serialize};

use super::field::Field;

/// The raw text of every field of a form.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "Changes", into = "Changes")]
pub struct Draft([String; Field::ALL.len()]);

/// The stored form of a draft: the fields that differ from their defaults, by id.
type Changes = BTreeMap<String, String>;

impl Default for Draft {
    fn default() -> Self {
        Self::of(|field| field.first().to_owned())
    }
}

impl Index<Field> for Draft {
    type Output = String;

    fn index(&self, field: Field) -> &String {
        &self.0[field as usize]
    }
}

impl IndexMut<Field> for Draft {
    fn index_mut(&mut self, field: Field) -> &mut String {
        &mut self.0[field as usize]
    }
}

impl Draft {
    /// Creates a draft by calling `typed` for each field.
    pub fn of(typed: impl FnMut(Field) -> String) -> Self {
        Self(Field::ALL.map(typed))
    }

    /// Whether any of the [`Field::RARE`] settings is set.
    pub fn is_special(&self) -> bool {
        let is_chosen = |&field: &Field| !self[field].is_empty();
        Field::RARE.iter().any(is_chosen)
    }
}

impl From<Changes> for Draft {
    fn from(mut changes: Changes) -> Self {
        Self::of(|field| {
            changes
                .remove(field.id())
                .unwrap_or_else(|| field.first().to_owned())
        })
    }
}

impl From<Draft> for Changes {
    fn from(draft: Draft) -> Self {
        let mut changes = Self::new();
        for (field, text) in Field::ALL.into_iter().zip(draft.0) {
            if text != field.first() {
                changes.insert(field.id().to_owned(), text);
            }
        }
        changes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_field_reads_back_its_own_text() {
        let draft = Draft::of(|field| field.id().to_owned());
        for field in Field::ALL {
            assert_eq!(draft[field], field.id());
        }
    }

    #[test]
    fn draft_is_stored_as_its_changes() {
        let mut draft = Draft::default();
        draft[Field::Code] = "return '\u{1f}\u{1f980}'".into();
        draft[Field::UnitsPerShard].clear();
        let stored = serde_json::to_value(&draft).unwrap();
        let changes = serde_json::json!({"code": draft[Field::Code], "units-per-shard": ""});
        assert_eq!(stored, changes);
        assert_eq!(serde_json::from_value::<Draft>(stored).unwrap(), draft);
    }
}

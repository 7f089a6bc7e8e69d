//! The draft of a job, which survives a reload.

use std::ops::{Index, IndexMut};

use super::field::{EXAMPLE, Field};

/// The raw text of every field of the job forms.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Draft([String; Field::ALL.len()]);

/// Terminates each field of a serialized draft. It cannot be typed on a keyboard.
const SEPARATOR: char = '\u{1f}';

/// Field counts of the drafts that earlier versions and this one have stored.
const FIELDS_KEPT: [usize; 10] = [8, 16, 20, 24, 27, 33, 35, 39, 49, Field::ALL.len()];

/// Guesses from its length whether a program is the form's or the gallery's estimate of pi.
pub const fn is_example(code_bytes: usize) -> bool {
    const IN_GALLERY: usize = include_str!("../../../examples/pi-sharded.js").len();
    code_bytes == EXAMPLE.len() || code_bytes == IN_GALLERY
}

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

    /// Serializes the draft for [`Self::from_text`].
    pub fn to_text(&self) -> String {
        let mut text = String::new();
        for field in &self.0 {
            text.push_str(field);
            text.push(SEPARATOR);
        }
        text
    }

    /// Parses a stored draft. Returns `None` if no version has had that number of fields.
    pub fn from_text(text: &str) -> Option<Self> {
        let count = text.split_terminator(SEPARATOR).count();
        if !FIELDS_KEPT.contains(&count) {
            return None;
        }
        let mut draft = Self::default();
        for (field, kept) in draft.0.iter_mut().zip(text.split_terminator(SEPARATOR)) {
            kept.clone_into(field);
        }
        // Earlier versions stored restrictions among the copied fields.
        draft.move_audience_to_fields();
        Some(draft)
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
    fn draft_round_trips_through_text() {
        let mut draft = Draft::default();
        draft[Field::Code] = "return '\"\\n\u{1f980}'".into();
        draft[Field::Args] = "{\n}".into();
        draft[Field::UnitsPerShard].clear();
        draft[Field::Reducer] = "min".into();
        draft[Field::ExtremeField] = "x".into();
        assert_eq!(Draft::from_text(&draft.to_text()), Some(draft));
        for other in ["", "only the code", &SEPARATOR.to_string().repeat(9)] {
            assert_eq!(Draft::from_text(other), None);
        }
    }

    #[test]
    fn older_draft_gets_defaults_for_new_fields() {
        let kept =
            ["return 1", "", "0", "", "", "min", "a", "b"].map(|it| format!("{it}{SEPARATOR}"));
        let draft = Draft::from_text(&kept.concat()).unwrap();
        assert_eq!(draft[Field::ExtremeField], "b");
        assert_eq!(draft[Field::FirstOperand], "2");
    }
}

//! The summary of a job's results: `/api/jobs/<id>/results?summary=1`.

use serde::{Deserialize, Serialize};
use shared::outputs::names_files;

use super::envelope::is_preview;
use super::logs::is_same_note_kind;
use super::results::ItemError;

/// The most kinds of notes that are kept.
const MAX_NOTES: usize = 5;

/// Counts of results, with the first example of each problem. Its size does not grow with the results.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ResultsSummary {
    /// The number of results, including errors.
    pub results: u64,
    pub errors: u64,
    pub nulls: u64,
    /// The first error, after its item's index.
    pub first_error: Option<(u64, ItemError)>,
    /// The first note of each kind, after its item's index.
    pub notes: Vec<(u64, String)>,
    /// The index of the first result of which only a preview exists.
    pub first_preview: Option<u64>,
    /// Whether any result refers to stored bytes.
    pub names_files: bool,
}

impl ResultsSummary {
    /// Counts the JSON text of an item's value, or its error.
    pub fn count(&mut self, index: u64, outcome: Result<&str, &ItemError>, notes: &[String]) {
        self.results += 1;
        match outcome {
            Ok(value) => {
                self.nulls += u64::from(value == "null");
                self.names_files |= names_files(value);
                if is_preview(value, notes) {
                    self.first_preview.get_or_insert(index);
                }
            }
            Err(error) => {
                self.errors += 1;
                self.first_error
                    .get_or_insert_with(|| (index, error.clone()));
            }
        }
        if self.notes.len() < MAX_NOTES
            && let Some(note) = notes.first()
            && !self
                .notes
                .iter()
                .any(|(_, known)| is_same_note_kind(known, note))
        {
            self.notes.push((index, note.clone()));
        }
    }
}

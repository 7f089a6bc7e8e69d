//! The summary printed after the results: failed items and likely mistakes.

use shared::api::{ItemError, Language, ResultLine, ResultsEnd, is_preview, is_same_note_kind};
use shared::outputs::names_files;

use crate::job::job_status;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;

/// The most kinds of notes that are printed.
const MAX_NOTES: usize = 5;

/// Statistics of the results seen so far, with the first example of each problem.
#[derive(Debug, Default)]
pub(super) struct Summary {
    first: Option<(u64, ItemError)>,
    seen: u64,
    /// The index of the result that was counted first.
    first_seen: Option<u64>,
    nulls: u64,
    /// The number of errors, including unreadable lines, which the server counts as results.
    errors: u64,
    /// The first note of each kind, with the index of its item.
    notes: Vec<(u64, String)>,
    /// The index of the first result of which only a preview exists.
    cut: Option<u64>,
    /// The number of results that could not be downloaded, and the first of them with the reason.
    unavailable: Option<(u64, u64, String)>,
    names_files: bool,
}

impl Summary {
    pub(super) fn count(&mut self, result: &ResultLine) {
        self.seen += 1;
        // A `null` value is read as none.
        let is_null = result.value.is_none() && result.rows.is_none() && result.error.is_none();
        self.nulls += u64::from(is_null);
        self.errors += u64::from(result.error.is_some());
        let index = result.index.unwrap_or_default();
        self.first_seen.get_or_insert(index);
        if self.first.is_none()
            && let Some(error) = &result.error
        {
            self.first = Some((index, error.clone()));
        }
        let value = result.value.as_ref();
        let mut values = value.into_iter().chain(&result.rows);
        self.names_files |= values.any(|it| names_files(it.get()));
        if self.cut.is_none() && value.is_some_and(|it| is_preview(it.get(), &result.notes)) {
            self.cut = Some(index);
        }
        if self.notes.len() < MAX_NOTES
            && let Some(note) = result.notes.first()
            && !self
                .notes
                .iter()
                .any(|(_, known)| is_same_note_kind(known, note))
        {
            self.notes.push((index, note.clone()));
        }
    }

    pub(super) fn count_unavailable(&mut self, index: u64, reason: String) {
        self.unavailable.get_or_insert((0, index, reason)).0 += 1;
    }

    /// Returns whether any result refers to a stored file.
    pub(super) fn names_files(&self) -> bool {
        self.names_files
    }

    pub(super) fn first_failed(&self) -> Option<u64> {
        self.first.as_ref().map(|(index, _)| *index)
    }

    pub(super) fn first_seen(&self) -> Option<u64> {
        self.first_seen
    }

    /// Returns whether every result is null, and no note says why.
    pub(super) const fn has_only_nulls(&self) -> bool {
        self.notes.is_empty() && self.nulls > 0 && self.nulls + self.errors == self.seen
    }

    /// Returns the results' notes.
    pub(super) fn warnings(&self, unit: &str) -> Vec<String> {
        let line =
            |(index, note): &(u64, String)| output::one_line(&format!("{unit} {index}: {note}"));
        self.notes.iter().map(line).collect()
    }

    /// Fails if any item failed, could not be saved or is only a preview. `name` is the first failed item's name, and
    /// `server` the `--host` flag for suggested commands.
    pub(super) fn check_status(
        self,
        job: &str,
        name: Option<&str>,
        server: &str,
        end: &ResultsEnd,
    ) -> Result<(), Failure> {
        let failed = end.failed.max(self.errors);
        if let Some((count, index, reason)) = &self.unavailable {
            let text = output::one_line(&format!(
                "{count} of {} results could not be saved; the first is item {index}: {reason}",
                end.items
            ));
            if failed == 0 {
                return Err(Failure::WithReason(Reason::ItemsFailed, text));
            }
            output::err(&text);
        }
        if failed == 0 {
            return self.cut.map_or(Ok(()), |index| {
                let text = format!("Only a preview of result {index} is available");
                Err(Failure::WithReason(Reason::ItemsFailed, text))
            });
        }
        let first = self.first.map_or_else(String::new, |(index, error)| {
            let name =
                name.map_or_else(String::new, |name| format!(" ({})", output::one_line(name)));
            let reason = job_status::reason(&error);
            format!("; the first is item {index}{name}: {reason}")
        });
        Err(Failure::WithReason(
            Reason::ItemsFailed,
            format!(
                "{failed} of {} items failed{first}\n\
                 Note: `cluster results {job}{server}` has a line with \"error\" for each; \
                 `cluster retry {job}{server}` tries them again",
                end.items
            ),
        ))
    }
}

/// Returns the note for a job whose results are all null. Jobs without a language are in JavaScript.
pub(super) fn null_note(language: Option<Language>) -> String {
    let advice = match language.unwrap_or_default() {
        Language::Javascript => "JavaScript wants a `return`, or a function after `export default`",
        Language::Python => "Its function needs a `return`; what it prints or writes is no result",
        Language::Wasm => "Its result is what it writes to standard output",
    };
    format!("every result is null: does the program return something? {advice}")
}

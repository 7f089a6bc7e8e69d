//! The summary printed after the results: failed items and likely mistakes.

use http_api::{ResultLine, ResultsEnd, ResultsSummary};
use serde_json::value::RawValue;
use shared::language::Language;

use crate::job::{advice, job_status};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;

/// The results seen so far, and those of them that could not be saved.
#[derive(Debug, Default)]
pub(super) struct Summary {
    /// The summary's errors include unreadable lines, which the server counts as results.
    pub(super) results: ResultsSummary,
    /// The number of results that could not be downloaded, and the first of them with the reason.
    unavailable: Option<(u64, u64, String)>,
}

impl Summary {
    pub(super) fn count(&mut self, result: &ResultLine) {
        // A `null` value is read as none.
        let value = result.value.as_deref().or(result.rows.as_deref());
        let value = value.map_or("null", RawValue::get);
        let outcome = result.error.as_ref().map_or(Ok(value), Err);
        let index = result.index.unwrap_or_default();
        self.results.count(index, outcome, &result.notes);
    }

    pub(super) fn count_unavailable(&mut self, index: u64, reason: String) {
        self.unavailable.get_or_insert((0, index, reason)).0 += 1;
    }

    pub(super) fn first_failed(&self) -> Option<u64> {
        self.results.first_error.as_ref().map(|(index, _)| *index)
    }

    /// Returns whether every result is null, and no note says why.
    pub(super) const fn has_only_nulls(&self) -> bool {
        let counts = &self.results;
        counts.notes.is_empty()
            && counts.nulls > 0
            && counts.nulls + counts.errors == counts.results
    }

    /// Returns the results' notes.
    pub(super) fn warnings(&self, unit: &str) -> Vec<String> {
        let line =
            |(index, note): &(u64, String)| output::one_line(&format!("{unit} {index}: {note}"));
        self.results.notes.iter().map(line).collect()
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
        let failed = end.failed.max(self.results.errors);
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
            return self.results.first_preview.map_or(Ok(()), |index| {
                let text = format!("Only a preview of result {index} is available");
                Err(Failure::WithReason(Reason::ItemsFailed, text))
            });
        }
        let first_error = self.results.first_error.as_ref();
        let advice = first_error.map_or_default(|(_, error)| advice::note(error.failure_kind));
        let first = self
            .results
            .first_error
            .map_or_else(String::new, |(index, error)| {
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
                 `cluster retry {job}{server}` tries them again{advice}",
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

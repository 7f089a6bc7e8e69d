//! The notes of a job with a reducer. It keeps no results, so the server puts their notes into its log.

use sdk::Client;
use shared::api::{JobState, JobStatus, NOTE_PREFIX, ResultLine};

use crate::terminal::failure::Failure;

/// How the sandbox reports a missing file: the start of a result's note, and of a line in the log.
pub(crate) const MISSING_NOTE: &str = "The job lacks ";
const MISSING_LINE: &str = "[warn] Missing file: ";

/// The notes and missing files in an ended job's log, each as a result with its shard index and no value.
#[derive(Debug, Default)]
pub(crate) struct LoggedNotes {
    pub(crate) notes: Vec<ResultLine>,
    /// Each missing file, if shards have failed: those have no notes.
    missing: Vec<ResultLine>,
}

impl LoggedNotes {
    pub(crate) fn read(client: &Client, state: &JobState) -> Self {
        let mut logged = Self::default();
        if !state.is_sharded() {
            return logged;
        }
        let has_failures = state.status == JobStatus::Failed
            || state.reduced().is_some_and(|it| it.skipped_count.is_some());
        // The aggregate matters more than its notes, and older servers have no log.
        let _ = client.logs(&state.job_id.to_string(), 0, |line| {
            let result = |note: String| ResultLine {
                index: Some(line.shard),
                notes: vec![note],
                ..ResultLine::default()
            };
            if let Some(note) = line.line.strip_prefix(NOTE_PREFIX) {
                logged.notes.push(result(note.to_owned()));
            } else if has_failures && let Some(address) = line.line.strip_prefix(MISSING_LINE) {
                logged
                    .missing
                    .push(result(format!("{MISSING_NOTE}{address}")));
            }
            Ok::<_, Failure>(())
        });
        logged
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &ResultLine> {
        self.notes.iter().chain(&self.missing)
    }
}

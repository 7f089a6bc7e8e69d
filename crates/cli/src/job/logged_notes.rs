//! The notes of a job with a reducer. It keeps no results, so the server puts their notes into its log.

use std::time::Duration;

use http_api::{JobState, JobStatus, NOTE_PREFIX, ResultLine};
use sdk::{CallError, Client, PollOptions};

use crate::terminal::output;

/// How the sandbox reports a missing file: the start of a result's note, and of a line in the log.
pub(crate) const MISSING_NOTE: &str = "The job lacks ";
pub(super) const MISSING_LINE: &str = "[warn] Missing file: ";

/// Retries are limited, because the job's aggregate is already here and matters more than its notes.
const RETRIES: PollOptions = PollOptions {
    limit: Duration::from_secs(30),
    pause: Duration::from_secs(3),
    listens_from: None,
};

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
        let (job, mut after) = (state.job_id.to_string(), 0);
        let read = || {
            client.logs(&job, after, |line| {
                after = line.seq;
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
                Ok::<_, CallError>(())
            })
        };
        match RETRIES.retry(read, |_| Ok::<_, CallError>(())) {
            Ok(()) => {}
            Err(error) => output::err(&output::one_line(&format!(
                "Note: the job's notes could not be read, so a warning may be missing; `cluster logs {job}` shows them. {error}"
            ))),
        }
        logged
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &ResultLine> {
        self.notes.iter().chain(&self.missing)
    }
}

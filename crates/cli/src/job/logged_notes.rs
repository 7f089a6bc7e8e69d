//! The notes of a job with a reducer. It keeps no results, so the server puts their notes into its log.

use std::time::Duration;

use http_api::{JobState, NOTE_PREFIX, ResultLine};
use sdk::{CallError, Client, PollOptions};

use crate::terminal::output;

/// Retries are limited, because the job's aggregate is already here and matters more than its notes.
const RETRIES: PollOptions = PollOptions {
    limit: Duration::from_secs(30),
    pause: Duration::from_secs(3),
    listens_from: None,
};

/// Returns the notes in an ended job's log, each as a result with its shard index and no value.
pub(crate) fn read(client: &Client, state: &JobState) -> Vec<ResultLine> {
    let mut notes = Vec::new();
    if !state.is_sharded() {
        return notes;
    }
    let (job, mut after) = (state.job_id.to_string(), 0);
    let read = || {
        client.logs(&job, after, |line| {
            after = line.seq;
            notes.extend(line.line.strip_prefix(NOTE_PREFIX).map(|note| ResultLine {
                index: Some(line.shard),
                notes: vec![note.to_owned()],
                ..ResultLine::default()
            }));
            Ok::<_, CallError>(())
        })
    };
    if let Err(error) = RETRIES.retry(read, |_| Ok::<_, CallError>(())) {
        output::err(&output::one_line(&format!(
            "Note: the job's notes could not be read, so a warning may be missing; `cluster logs {job}` shows them. {error}"
        )));
    }
    notes
}

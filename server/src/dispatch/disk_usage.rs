//! Estimate of a finished job's size in the database, in bytes.

use scheduler::{Delta, JobEnd};
use shared::job::JobSpec;

/// Size of a job's rows besides code, args and results.
const JOB_BYTES: u64 = 512;

pub(super) fn of_job(spec: &JobSpec) -> u64 {
    JOB_BYTES + spec.text_bytes() as u64
}

/// Estimates the bytes that a delta adds. Each reducer state replaces the previous one, so only the final one counts.
pub(super) fn of_delta(delta: &Delta) -> u64 {
    let rows = delta.rows.iter().map(|(_, result)| result.row_bytes());
    let end = match &delta.end {
        None => 0,
        Some(JobEnd::Single(result)) => result.row_bytes(),
        Some(JobEnd::Reduced | JobEnd::Failed(_) | JobEnd::Cancelled) => {
            delta.reducer_state.as_ref().map_or(0, store::state_bytes)
        }
    };
    rows.sum::<u64>() + end
}

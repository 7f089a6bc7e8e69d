//! The stored form of a job's outcome: a code, plus a result or an error.

use scheduler::{Ending, JobEnd};

use super::jobs::{EndedJobs, Outcome};
use crate::error::{Corrupt, corrupt};
use crate::records::{decode_result, encode_result};

pub(super) const SINGLE: i16 = 1;
pub(super) const REDUCED: i16 = 2;
pub(super) const FAILED: i16 = 3;
/// The outcome code that earlier releases stored for a cancelled job, whose result rows they deleted. The database
/// triggers that track storage usage therefore count no result rows for a job with this code.
const CANCELLED_WITHOUT_ROWS: i16 = 4;
/// The job counts as deleted, and its remaining rows are being swept.
pub(super) const REMOVED: i16 = 5;
pub(super) const CANCELLED: i16 = 6;
const ABANDONED: i16 = 7;
/// The job failed, but keeps its result rows.
const FAILURE_LIMIT: i16 = 8;

/// The column values for a job's end. All are `None` for an unfinished job.
#[derive(Debug, Default)]
pub(super) struct Written<'e> {
    pub(super) outcome: Option<i16>,
    pub(super) result: Option<Vec<u8>>,
    pub(super) error: Option<&'e str>,
}

impl<'e> Written<'e> {
    pub(super) fn of(end: Option<&'e JobEnd>) -> Self {
        let (outcome, result, error) = match end {
            None => return Self::default(),
            Some(JobEnd::Single(result)) => (SINGLE, Some(encode_result(result)), None),
            Some(JobEnd::Reduced) => (REDUCED, None, None),
            Some(JobEnd::Failed(text)) => (FAILED, None, Some(text.as_str())),
            Some(JobEnd::FailureLimit(text)) => (FAILURE_LIMIT, None, Some(text.as_str())),
            Some(JobEnd::Cancelled) => (CANCELLED, None, None),
            Some(JobEnd::Abandoned) => (ABANDONED, None, None),
        };
        Self {
            outcome: Some(outcome),
            result,
            error,
        }
    }
}

/// Decodes the columns of [`Written`].
pub(super) fn read(
    outcome: Option<i16>,
    result: Option<&[u8]>,
    error: Option<String>,
) -> Result<Option<Outcome>, Corrupt> {
    let lacking = || corrupt("a job's outcome lacks its result or error");
    Ok(Some(match outcome {
        None => return Ok(None),
        Some(SINGLE) => Outcome::Single(decode_result(result.ok_or_else(lacking)?)?),
        Some(REDUCED) => Outcome::Reduced,
        Some(FAILED | FAILURE_LIMIT) => Outcome::Failed(error.ok_or_else(lacking)?),
        Some(CANCELLED | CANCELLED_WITHOUT_ROWS) => Outcome::Cancelled,
        Some(ABANDONED) => Outcome::Abandoned,
        Some(_) => return Err(corrupt("unknown outcome of a job")),
    }))
}

/// Maps an outcome code to done, failed or cancelled.
pub(super) fn ending(outcome: i16) -> Result<Ending, Corrupt> {
    match outcome {
        SINGLE | REDUCED => Ok(Ending::Done),
        FAILED | FAILURE_LIMIT => Ok(Ending::Failed),
        CANCELLED | CANCELLED_WITHOUT_ROWS | ABANDONED => Ok(Ending::Cancelled),
        _ => Err(corrupt("unknown outcome of a job")),
    }
}

impl EndedJobs {
    /// Adds `jobs` jobs with the same outcome, which completed `completed` shards in total.
    pub(super) fn count(&mut self, outcome: i16, jobs: u64, completed: u64) -> Result<(), Corrupt> {
        match ending(outcome)? {
            Ending::Done => self.done += jobs,
            Ending::Failed => self.failed += jobs,
            Ending::Cancelled => self.cancelled += jobs,
        }
        // An unsharded job adds no shards: with a result it is `SINGLE`, and without one it has completed nothing.
        if outcome != SINGLE {
            self.shards = self.shards.saturating_add(completed);
        }
        Ok(())
    }
}

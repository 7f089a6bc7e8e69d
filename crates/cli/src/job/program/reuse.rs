//! The part of a request that takes over results of an earlier job.

use serde::Serialize;
use shared::api::{JobState, Reuse, TaskView};

use super::Program;
use crate::job::selection;
use crate::terminal::failure::Failure;

/// The results to take over, as `[EARLIER_INDEX, INDEX, COUNT, JOB]`.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Ranges(Vec<[u64; 4]>);

impl Ranges {
    /// Takes result `earlier` of job number `job` for item `index`, which must be greater than that of the last call.
    pub(crate) fn push(&mut self, job: u64, earlier: u64, index: u64) {
        match self.0.last_mut() {
            Some([from, to, count, of])
                if (*of, *from + *count, *to + *count) == (job, earlier, index) =>
            {
                *count += 1;
            }
            Some(_) | None => self.0.push([earlier, index, 1, job]),
        }
    }

    pub(crate) fn has_moved(&self) -> bool {
        self.0.iter().any(|[from, to, ..]| from != to)
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

impl Program {
    /// Makes the next submission take these results of `jobs`, and compute the others with the seed of the first.
    pub(crate) fn reuse(&mut self, jobs: &[JobState], ranges: &Ranges) -> Result<(), Failure> {
        let [earlier, others @ ..] = jobs else {
            return Ok(());
        };
        if let TaskView::RunJs(task) = &earlier.task {
            self.request.seed = Some(task.seed.to_string());
        }
        let json = serde_json::to_string(ranges).expect("numbers are JSON");
        self.request.reuse = match ranges.is_empty() {
            true => None,
            false => Some(Reuse {
                job: earlier.job_id.to_string(),
                other_jobs: others.iter().map(|it| it.job_id.to_string()).collect(),
                ranges: self.named_text(&json)?,
            }),
        };
        Ok(())
    }

    /// Returns whether a job over items has a result for each, and not only an aggregate.
    pub(crate) fn keeps_results(&self) -> bool {
        let reducer = self.request.reducer.as_ref();
        reducer.is_none_or(|reducer| reducer.name == "collect")
    }

    /// Returns whether the job is a sweep or search, whose aggregate has whole results.
    pub(crate) fn selects(&self) -> bool {
        let reducer = self.request.reducer.as_ref();
        reducer.is_some_and(|reducer| selection::is_selecting(&reducer.name))
    }
}

//! Snapshot of a job's running shards, for display.

use shared::ids::{JobId, ShardIndex};

use super::Scheduler;
use crate::event::RunningShard;

/// Maximum workers examined per query, so that its cost is bounded.
const MAX_LOOKED_AT: usize = 100;

impl Scheduler {
    /// Up to `most` running shards of a job, longest-running first.
    pub fn running(&self, job: JobId, most: usize) -> Vec<RunningShard> {
        let Some(known) = self.jobs.get(&job) else {
            return Vec::new();
        };
        let sessions = known
            .members
            .iter()
            .filter_map(|id| self.sessions.get(id))
            .filter(|it| it.holds(job));
        let mut running: Vec<RunningShard> = sessions
            .take(MAX_LOOKED_AT)
            .flat_map(|session| {
                let runs = session.runs(self.now).into_iter();
                runs.filter(|run| run.job == job).map(|run| RunningShard {
                    shard: ShardIndex(run.slot.shard),
                    attempt: known.pending_shards.attempt_number(run.slot.shard),
                    worker: session.worker.clone(),
                    run_ms: run.run_ms,
                    progress: session.progress(run.attempt).map(|(it, _)| it),
                    is_speculated: known.pending_shards.copies_of(run.slot.shard) > 0,
                })
            })
            .collect();
        running.sort_by_key(|it| (std::cmp::Reverse(it.run_ms), it.shard));
        running.truncate(most);
        running
    }

    /// Returns the index at and above which this process has assigned no shard of the job; `None` once it has ended.
    pub fn handed_out(&self, job: JobId) -> Option<u64> {
        self.jobs.get(&job).map(|job| job.pending_shards.cursor())
    }
}

//! The *hold limit*: the longest time that a worker can keep a shard before an idle worker may run it too.
//!
//! The scheduler's predictions trust what a worker reports about its loading and progress, and allow for its
//! disconnections. A faulty worker could thus stall a job for ever. The hold limit ignores those reports: it counts
//! from the shard's assignment, on the server's clock.

use shared::limits::{BEAT_INTERVAL_MS, LEASE_MS};
use shared::time::Millis;

use super::Scheduler;
use crate::job::Job;
use crate::session::{Run, Session};

/// A worker may keep a shard for `SLACK_MS` plus `FACTOR` times the time that a typical worker needs to load the job
/// and run one shard. After that, another worker may run the shard too.
const SLACK_MS: u64 = 5_000;
const FACTOR: f64 = 4.0;
/// The run time of a shard that is assumed until a job has its first result, in milliseconds. The first value applies
/// while the worker is still loading the job, and the second afterwards.
const ASSUMED_WHILE_LOADING_MS: f64 = 1_000.0;
const ASSUMED_MS: f64 = 6_000.0;

/// How long one worker may keep a shard of one job before another worker may run that shard too.
#[derive(Debug, Clone, Copy)]
pub(super) struct HoldLimit {
    limit_ms: f64,
    /// If the worker has given up or lost shards since its last result, the time at which the first of them was
    /// assigned. The time limit counts from then. Otherwise a worker could reset it by giving a shard back and
    /// receiving it again.
    unproductive_since: Option<Millis>,
}

impl HoldLimit {
    /// Returns how many milliseconds the worker has had the attempt `run`, or `None` if that is within the time limit.
    pub(super) fn exceeded_ms(self, run: Run, now: Millis) -> Option<f64> {
        let since = run.sent.min(self.unproductive_since.unwrap_or(now));
        Some(now.since(since) as f64).filter(|held_ms| *held_ms > self.limit_ms)
    }

    pub(super) fn is_below(self, ms: u64) -> bool {
        self.limit_ms < ms as f64
    }
}

impl Scheduler {
    pub(super) fn hold_limit(&self, session: &Session, job: &Job) -> HoldLimit {
        let workload = self.model.workload(job.environment);
        let state = session.jobs.get(&job.id);
        let held = state.map_or(0, |state| u64::from(state.held));
        let run_ms = if workload.is_measured() {
            self.model.typical_ms(job.environment)
        } else if held < job.pending_shards.in_flight() {
            // Set no time limit yet. Another worker also has shards of this job, and the first result will show how
            // long a shard takes.
            f64::INFINITY
        } else if job.needs_start_on(session) {
            ASSUMED_WHILE_LOADING_MS
        } else {
            ASSUMED_MS
        };
        let limit_ms = SLACK_MS as f64 + FACTOR * (job.start.ms() as f64 + run_ms);
        HoldLimit {
            limit_ms: limit_ms.max(workload.backoff_ms()),
            unproductive_since: state.and_then(|state| state.unproductive_since),
        }
    }

    /// Returns how many milliseconds the worker has had the attempt `run`, if it has exceeded its time limit and the
    /// job allows a shard to run on two workers at once. Returns `None` otherwise.
    pub(super) fn overheld_ms(&self, session: &Session, job: &Job, run: Run) -> Option<f64> {
        let held_ms = self.hold_limit(session, job).exceeded_ms(run, self.now);
        held_ms.filter(|_| job.may_copy())
    }

    /// Whether the worker's next heartbeat for the attempt `run` is overdue. Pings cannot detect this case, because a
    /// browser answers them even for a page that it has suspended.
    pub(super) fn is_unconfirmed(&self, job: &Job, run: Run) -> bool {
        let unconfirmed_ms = self.now.plus(LEASE_MS).since(run.slot.lease);
        unconfirmed_ms > BEAT_INTERVAL_MS + SLACK_MS
            && job.may_copy()
            && !self.is_deferring_timeouts()
    }
}

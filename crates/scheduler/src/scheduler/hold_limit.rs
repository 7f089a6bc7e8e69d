//! The limit on how long a worker can keep a shard from idle workers.
//!
//! Forecasts believe a worker's reports on loading and progress, and excuse its absences. The hold limit is the end of
//! that trust: it counts from the assignment, on the server's clock. An attempt beyond it is overdue, and gets a copy.

use shared::limits::{BEAT_INTERVAL_MS, LEASE_MS};
use shared::time::Millis;

use super::Scheduler;
use crate::job::Job;
use crate::session::{Run, Session};

/// The hold limit is `SLACK_MS` plus `FACTOR` times the time that a typical worker needs to load the job and run a
/// shard.
const SLACK_MS: u64 = 5_000;
const FACTOR: f64 = 4.0;
/// The run times that are assumed before a job's first result, while the worker loads and afterwards, in milliseconds.
const ASSUMED_WHILE_LOADING_MS: f64 = 1_000.0;
const ASSUMED_MS: f64 = 6_000.0;

/// The hold limit of one worker for the attempts of one job.
#[derive(Debug, Clone, Copy)]
pub(super) struct HoldLimit {
    limit_ms: f64,
    /// The assignment time of the worker's first attempt that ended without a result since its last result. The limit
    /// counts from then, or a worker could reset it by returning a shard and being given it again.
    unproductive_since: Option<Millis>,
}

impl HoldLimit {
    /// Returns the time for which the attempt has been held, if that exceeds the limit.
    pub(super) fn exceeded_ms(self, run: Run, now: Millis) -> Option<f64> {
        let since = run.sent.min(self.unproductive_since.unwrap_or(now));
        Some(now.since(since) as f64).filter(|held_ms| *held_ms > self.limit_ms)
    }
}

impl Scheduler {
    pub(super) fn hold_limit(&self, session: &Session, job: &Job) -> HoldLimit {
        let workload = self.model.workload(job.environment);
        let share = session.shares.get(&job.id);
        let held = share.map_or(0, |share| u64::from(share.held));
        let run_ms = if workload.is_measured() {
            self.model.typical_ms(job.environment)
        } else if held < job.pending_shards.in_flight() {
            // No limit yet: another worker has shards too, and its first result will show how long they take.
            f64::INFINITY
        } else if job.needs_start_on(session) {
            ASSUMED_WHILE_LOADING_MS
        } else {
            ASSUMED_MS
        };
        let limit_ms = SLACK_MS as f64 + FACTOR * (job.start.ms() as f64 + run_ms);
        HoldLimit {
            limit_ms: limit_ms.max(workload.backoff_ms()),
            unproductive_since: share.and_then(|share| share.unproductive_since),
        }
    }

    /// Returns how long the worker has held an attempt, if that exceeds the hold limit and the job allows copies.
    pub(super) fn overheld_ms(&self, session: &Session, job: &Job, run: Run) -> Option<f64> {
        let held_ms = self.hold_limit(session, job).exceeded_ms(run, self.now);
        held_ms.filter(|_| job.may_copy())
    }

    /// Whether a heartbeat that should have listed the attempt is missing. A browser answers pings even for a page that
    /// it has suspended, so such a worker is not reported as silent.
    pub(super) fn is_unconfirmed(&self, job: &Job, run: Run) -> bool {
        let unconfirmed_ms = self.now.plus(LEASE_MS).since(run.slot.lease);
        unconfirmed_ms > BEAT_INTERVAL_MS + SLACK_MS
            && job.may_copy()
            && !self.is_deferring_timeouts()
    }
}

//! Observation of jobs and scripts for the estimates of their time left.

use std::collections::HashMap;

use scheduler::Scheduler;
use shared::api::CallCounts;
use shared::ids::{ClientSessionId, JobId};
use shared::time::Millis;

use super::EffectRunner;
use crate::dispatch::job_status;
use crate::dispatch::time_left::TimeLeft;

/// The estimate for a script's client is dropped after this long without a report, in milliseconds.
const FORGOTTEN_MS: u64 = 60_000;

/// The estimate for each client of a script, with the time of its last report.
pub(super) type ScriptEstimates = HashMap<(ClientSessionId, String), (TimeLeft, Millis)>;

impl EffectRunner {
    /// Updates the estimate of every job. Must be called about once a second.
    pub(in crate::dispatch) fn estimate_jobs(&mut self, scheduler: &Scheduler) {
        let (now, has_workers) = (self.parts.clock.mono(), self.has_workers());
        for (id, progress) in scheduler.progress() {
            if let Some(job) = self.jobs.get_mut(id) {
                job.observe(
                    now,
                    &progress,
                    job_status::is_working(&progress, has_workers),
                );
            }
        }
        self.scripts
            .retain(|_, (_, reported_at)| now.since(*reported_at) < FORGOTTEN_MS);
    }

    pub(in crate::dispatch) fn time_left_ms(&self, job: JobId) -> Option<u64> {
        self.jobs.get(job)?.time_left_ms
    }

    /// Records a client's counts, and returns its time left. A script is paused while all of its jobs are.
    pub(in crate::dispatch) fn estimate_script(
        &mut self,
        script: ClientSessionId,
        client: String,
        calls: CallCounts,
    ) -> Option<u64> {
        let now = self.parts.clock.mono();
        let is_working = calls.open() > 0 && !self.jobs.are_all_waiting(script);
        let (estimate, reported_at) = self.scripts.entry((script, client)).or_default();
        *reported_at = now;
        let ended = calls.done as f64 + calls.raised as f64;
        estimate.observe(now, ended, ended + calls.open() as f64, is_working)
    }
}

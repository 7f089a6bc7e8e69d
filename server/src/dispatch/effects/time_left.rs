//! Feeds the progress of jobs, and of users' scripts that submit jobs, into the estimates of their remaining time.

use std::collections::HashMap;
use std::sync::Arc;

use http_api::CallCounts;
use scheduler::Scheduler;
use shared::ids::{ClientSessionId, JobId};
use shared::time::Millis;

use super::EffectRunner;
use crate::dispatch::job_status;
use crate::dispatch::time_left::TimeLeft;

/// The estimate of a client's remaining time is discarded when it has sent no progress report for this many
/// milliseconds.
const FORGOTTEN_MS: u64 = 60_000;

/// Maps a session id and a client id to the estimate of that client's remaining time, and the time of its last progress
/// report.
pub(super) type ScriptEstimates = HashMap<(ClientSessionId, String), (TimeLeft, Millis)>;

impl EffectRunner {
    /// Updates the estimated remaining time of every running job, and announces changes of its condition. Must be
    /// called about once a second.
    pub(in crate::dispatch) fn estimate_jobs(&mut self, scheduler: &Scheduler) {
        let keys = Arc::clone(&self.parts.keys);
        let around = self.surroundings(scheduler, &keys);
        let now = around.now;
        for (id, progress) in scheduler.progress() {
            if let Some(job) = self.jobs.get_mut(id) {
                let can_advance = job_status::can_advance(&progress, around.has_workers);
                job.observe(now, &progress, can_advance);
                job.announce_condition(id, &progress, around);
            }
        }
        self.scripts
            .retain(|_, (_, reported_at)| now.since(*reported_at) < FORGOTTEN_MS);
    }

    pub(in crate::dispatch) fn time_left_ms(&self, job: JobId) -> Option<u64> {
        self.jobs.get(job)?.time_left_ms
    }

    /// Records how many function calls a client has submitted and finished, and returns its estimated remaining time in
    /// milliseconds. Time in which none of the jobs of its session `script` can run does not count towards the
    /// estimate.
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

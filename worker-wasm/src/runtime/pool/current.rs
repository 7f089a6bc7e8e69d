//! Recently active scripts, which the page lists with their source.

use std::rc::Rc;

use shared::ids::JobId;
use shared::time::Millis;
use shared::wire::MAX_BRIEFED_JOBS;

use crate::runtime::work::{JobPayload, Work};

/// A job stays listed this long after its last activity, so that short shards do not make it flicker.
pub(super) const CURRENT_MS: u64 = 2_000;

/// One entry for each script, which any of its jobs addresses.
#[derive(Debug, Default)]
pub(super) struct CurrentJobs(Vec<Current>);

#[derive(Debug)]
pub(crate) struct Current {
    pub(crate) first: JobId,
    /// The payload of the latest job.
    payload: Rc<JobPayload>,
    pub(crate) has_steps: bool,
    /// The time of the last activity.
    at: Millis,
}

impl CurrentJobs {
    /// Returns the scripts that are running or were recently active, in order of arrival.
    pub(super) fn at(
        &self,
        now: Millis,
        is_running: impl Fn(JobId) -> bool,
    ) -> impl Iterator<Item = &Current> {
        self.0
            .iter()
            .filter(move |it| now.since(it.at) < CURRENT_MS || is_running(it.first))
    }

    pub(super) fn payload_of(&self, job: JobId) -> Option<&JobPayload> {
        Some(&self.0[self.position(job)?].payload)
    }

    /// Records that work of a job has arrived.
    pub(super) fn note(&mut self, now: Millis, work: &Work) {
        let payload = Rc::clone(&work.payload);
        // Empty args only load a program in advance, under an id that is no job's.
        if payload.args.is_empty() {
            return;
        }
        if let Some(index) = self.position(work.job) {
            let known = &mut self.0[index];
            (known.payload, known.at) = (payload, now);
            known.has_steps |= known.first != work.job;
            return;
        }
        if self.0.len() == MAX_BRIEFED_JOBS {
            self.0.remove(0);
        }
        self.0.push(Current {
            first: work.job,
            payload,
            has_steps: false,
            at: now,
        });
    }

    /// Updates a script's time of last activity.
    pub(super) fn touch(&mut self, now: Millis, job: JobId) {
        if let Some(index) = self.position(job) {
            self.0[index].at = now;
        }
    }

    /// Returns a job of a script that has been inactive for at least `idle_ms`.
    pub(super) fn idle_since(&self, now: Millis, idle_ms: u64) -> Option<JobId> {
        let idle = self.0.iter().find(|it| now.since(it.at) >= idle_ms);
        idle.map(|it| it.first)
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.0.retain(|it| it.first.script() != job.script());
    }

    fn position(&self, job: JobId) -> Option<usize> {
        self.0
            .iter()
            .position(|it| it.first.script() == job.script())
    }
}

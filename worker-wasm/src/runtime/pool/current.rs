//! Recently active jobs, which the page lists with their source.

use std::rc::Rc;

use indexmap::IndexMap;
use shared::ids::JobId;
use shared::time::Millis;

use crate::runtime::work::{JobPayload, Work};

/// A job stays listed this long after its last activity, so that short shards do not make it flicker.
pub(super) const CURRENT_MS: u64 = 2_000;
const MAX_CURRENT: usize = 4;

#[derive(Debug, Default)]
pub(super) struct CurrentJobs(IndexMap<JobId, Current>);

/// A job's latest payload, and the time of its last activity.
#[derive(Debug)]
struct Current {
    payload: Rc<JobPayload>,
    at: Millis,
}

impl CurrentJobs {
    /// Returns the jobs that are running or were recently active, in order of arrival.
    pub(super) fn at(
        &self,
        now: Millis,
        is_running: impl Fn(JobId) -> bool,
    ) -> impl Iterator<Item = JobId> {
        let jobs = self.0.iter();
        jobs.filter(move |(job, it)| now.since(it.at) < CURRENT_MS || is_running(**job))
            .map(|(job, _)| *job)
    }

    pub(super) fn payload_of(&self, job: JobId) -> Option<&JobPayload> {
        self.0.get(&job).map(|it| &*it.payload)
    }

    /// Records that work of a job has arrived.
    pub(super) fn note(&mut self, now: Millis, work: &Work) {
        let (job, payload) = (work.job, Rc::clone(&work.payload));
        if !self.0.contains_key(&job) && self.0.len() == MAX_CURRENT {
            self.0.shift_remove_index(0);
        }
        self.0.insert(job, Current { payload, at: now });
    }

    /// Updates a job's time of last activity.
    pub(super) fn touch(&mut self, now: Millis, job: JobId) {
        if let Some(current) = self.0.get_mut(&job) {
            current.at = now;
        }
    }

    /// Returns a job that has been inactive for at least `idle_ms`.
    pub(super) fn idle_since(&self, now: Millis, idle_ms: u64) -> Option<JobId> {
        let mut jobs = self.0.iter();
        let idle = jobs.find(|(_, it)| now.since(it.at) >= idle_ms);
        idle.map(|(job, _)| *job)
    }

    pub(super) fn forget(&mut self, job: JobId) {
        self.0.shift_remove(&job);
    }
}

//! Lowers the priority of jobs whose results no client is waiting for. Such a job gets only the worker slots that the
//! other jobs of the same API key leave idle.

use shared::ids::JobId;

use super::Scheduler;
use super::filling::Filling;

impl Scheduler {
    /// Chooses shards from `jobs` to assign to a worker. If no client is waiting for a job, and a client is waiting for
    /// another job of the same API key, the first job is used only if the worker would otherwise stay idle.
    pub(super) fn fill_followed_first(&mut self, jobs: &[JobId], filling: &mut Filling) {
        if self.unfollowed.is_empty() {
            return self.fill(jobs, filling);
        }
        let is_followed = |job: &JobId| !self.unfollowed.contains(job);
        let yields = |job: &JobId| {
            let has_same_owner = |other: &JobId| self.jobs[other].owner == self.jobs[job].owner;
            !is_followed(job)
                && jobs
                    .iter()
                    .filter(|other| is_followed(other))
                    .any(has_same_owner)
        };
        let preferred: Vec<JobId> = jobs.iter().copied().filter(|job| !yields(job)).collect();
        self.fill(&preferred, filling);
        let is_idle = self.sessions[&filling.draft.session].is_idle();
        if filling.draft.jobs.is_empty() && preferred.len() < jobs.len() && is_idle {
            self.fill(jobs, filling);
        }
    }
}

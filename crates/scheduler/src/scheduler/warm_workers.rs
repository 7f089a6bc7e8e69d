//! Preference for idle workers that are warm for a job or have its files.

use shared::ids::{JobId, WorkerSessionId};

use super::Scheduler;

impl Scheduler {
    /// Offers the work that appeared in this step to the best placed idle workers, before the others get it.
    pub(super) fn serve_warm(&mut self) {
        let affinity = &self.queues.affinity;
        let has_none = affinity.idle_warm.is_empty() && affinity.idle_with_files.is_empty();
        if has_none || !self.queues.has_work() {
            return;
        }
        let changed = self.jobs.changed().filter(|job| job.has_work());
        let jobs: Vec<JobId> = changed.map(|job| job.id).take(self.config.looks).collect();
        for job in jobs {
            while self.serve_best_placed(job) {}
        }
    }

    /// Serves some of the job's best placed workers. Returns whether more should be tried.
    fn serve_best_placed(&mut self, id: JobId) -> bool {
        let Some(job) = self.jobs.get(&id) else {
            return false;
        };
        let (affinity, looks) = (&self.queues.affinity, self.config.looks);
        let mut workers: Vec<WorkerSessionId> = affinity
            .idle_warm
            .get(job.environment)
            .take(looks)
            .collect();
        if let Some(files) = job.files {
            workers.sort_by_cached_key(|id| !self.sessions[id].status.files().contains(&files));
            if workers.len() < looks {
                workers.extend(affinity.idle_with_files.get(files).take(looks));
            }
        }
        let idle = self.queues.idle.len();
        for worker in workers {
            if !self.jobs[&id].has_work() {
                return false;
            }
            self.serve_session(worker);
        }
        self.queues.idle.len() < idle
    }
}

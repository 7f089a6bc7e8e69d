//! Status reports of workers, and their effect on eligibility and on run times.

use shared::ids::{JobId, WorkerSessionId};

use super::Scheduler;
use crate::event::WorkerStatus;
use crate::job::Job;
use crate::resources::Resources;
use crate::session::{Run, Session};

/// Maximum time that loading and uploading may add to an attempt, in milliseconds.
const MAX_EXCUSED_MS: u64 = 15 * 60_000;

/// Maximum workers examined to find one that runs a job.
const MAX_LOOKED_AT: usize = 100;

impl Scheduler {
    pub(super) fn on_status(&mut self, id: WorkerSessionId, report: Box<WorkerStatus>) {
        let Some(session) = self.sessions.change(id) else {
            return;
        };
        let old = session.status.limits();
        let is_loading_changed = session.status.loading() != report.loading;
        let held = session.jobs.iter_mut().filter(|(_, it)| it.held > 0);
        for (job, state) in held.filter_map(|(job, it)| Some((self.jobs.get(job)?, it))) {
            if session
                .status
                .is_loading_or_uploading(job.id, job.environment)
            {
                state.excused_until = self.now;
            }
            if is_loading_changed {
                self.outbox.job_changed(job.id);
            }
        }
        if session.status.loading().is_empty() && !report.loading.is_empty() {
            session.note_loading_begins(self.now);
        }
        let previous = session.status.replace(report, self.now);
        let (affinity, idle) = (&mut self.queues.affinity, session.positions.idle);
        affinity.remove_report(id, &previous, idle);
        affinity.add_report(id, &session.status, idle);
        for job in session.jobs.keys() {
            if let Some(job) = self.jobs.get_mut_unmarked(*job)
                && previous.start_ms(job.environment).is_none()
                && let Some(ms) = session.status.start_ms(job.environment)
            {
                job.start.note(ms);
            }
        }
        let new = session.status.limits();
        if !new.resources.cover(old.resources) {
            self.take_back_unsuitable(id, new.resources);
        }
        let has_more_data = new.data_left.unwrap_or(u64::MAX) > old.data_left.unwrap_or(u64::MAX);
        // Counted as a rejection, so that alternating rejections and reports end in a backoff.
        if has_more_data && self.lift_data_limit(id) {
            self.count_rejection(id, false);
        }
        self.take_back_blocked_uploads(id);
    }

    /// Takes back a worker's shards of each job for which the worker cannot upload results because the storage quota is
    /// full. Otherwise those shards would block the worker until space is freed, and would exceed their time limits.
    pub(super) fn take_back_blocked_uploads(&mut self, id: WorkerSessionId) {
        let uploading = self.sessions.get(&id).into_iter();
        let blocked: Vec<JobId> = uploading
            .flat_map(|session| session.status.uploading())
            .copied()
            .filter(|job| self.jobs.get(job).is_some_and(|job| job.is_over_quota))
            .collect();
        if blocked.is_empty() {
            return;
        }
        for holder in self.held_by(id) {
            if self
                .find(holder)
                .is_some_and(|(job, _)| blocked.contains(&job))
            {
                self.take_back(holder);
                self.revoke(holder);
            }
        }
    }

    /// Makes a worker eligible again for the jobs that it refused for lack of data. Returns whether there were
    /// any.
    pub(super) fn lift_data_limit(&mut self, id: WorkerSessionId) -> bool {
        let Some(session) = self.sessions.get(&id) else {
            return false;
        };
        let mut is_lifted = false;
        for job in session.jobs.keys() {
            let is_excluded = |job: &Job| job.exclusions.lacks_data(&session.worker);
            if self.jobs.get(job).is_some_and(is_excluded)
                && let Some(job) = self.jobs.change(*job)
            {
                job.exclusions.set_lacks_data(&session.worker, false);
                self.outbox.job_changed(job.id);
                is_lifted = true;
            }
        }
        is_lifted
    }

    /// Revokes unstarted attempts that need more than the worker has, such as those that were assigned
    /// before its first report.
    fn take_back_unsuitable(&mut self, id: WorkerSessionId, resources: Resources) {
        for holder in self.held_by(id) {
            let is_unsuitable = self.find(holder).is_some_and(|(job, slot)| {
                let job = self.jobs.get(&job);
                slot.running_since().is_none()
                    && job.is_some_and(|job| !resources.cover(job.exclusions.required))
            });
            if is_unsuitable {
                self.take_back(holder);
                self.revoke(holder);
            }
        }
    }

    /// The running attempts of a session. Their run times exclude loading and uploading, up to a limit.
    pub(super) fn timed_runs(&self, session: &Session) -> Vec<Run> {
        let mut runs = session.runs(self.now);
        for run in &mut runs {
            let since_excuse_ms = self.since_excuse_ms(session, run.job);
            let at_least_ms = run.run_ms.saturating_sub(MAX_EXCUSED_MS);
            run.run_ms = run.run_ms.min(since_excuse_ms).max(at_least_ms);
        }
        runs
    }

    fn since_excuse_ms(&self, session: &Session, id: JobId) -> u64 {
        match (self.jobs.get(&id), session.jobs.get(&id)) {
            (Some(job), _) if session.status.is_loading_or_uploading(id, job.environment) => 0,
            (_, Some(state)) => self.now.since(state.excused_until),
            (_, None) => u64::MAX,
        }
    }

    /// The number of workers that load the job's environment, or 0 if any runs the job.
    pub(super) fn loading(&self, job: &Job) -> usize {
        let loading = self.queues.affinity.loading(job.environment);
        if loading == 0 || job.pending_shards.in_flight() == 0 {
            return 0;
        }
        let members = job.members.iter().take(MAX_LOOKED_AT);
        let is_running = members
            .filter_map(|id| self.sessions.get(id))
            .any(|it| it.holds(job.id) && !it.status.is_only_loading(job.environment));
        if is_running { 0 } else { loading }
    }
}

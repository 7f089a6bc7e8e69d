//! Selection of the jobs that a worker is given, so that it rarely starts another executor.
//!
//! A job is *costly* if its executor is slow to start, and *cold* on a worker that would have to begin that start. A
//! worker keeps to one costly environment, its *primary*, and gets cold jobs only to fill idle slots or when `usage`
//! finds that fairness requires a switch. After a switch it is *pinned* to the new environment for a while.

use std::cmp::Reverse;

use shared::ids::{JobId, WorkerSessionId};

use super::Scheduler;
use super::filling::Filling;
use crate::event::Environment;
use crate::job::Job;
use crate::session::Session;
use crate::usage::Move;

/// Time for which a worker is pinned after a switch, in multiples of its start time and on top of the start itself.
/// This limits switching to about a twentieth of the worker's time.
const PINNED_STARTS: u64 = 20;

/// Maximum factor by which a worker's start time is believed to differ from the average.
const MAX_SPEED_RATIO: u64 = 4;

impl Scheduler {
    /// Fills a batch from `jobs`, which are in the fair queue's order. While the worker is ready for a costly job, cold
    /// jobs are skipped, unless a switch is due or slots would stay idle.
    pub(super) fn fill(&mut self, jobs: &[JobId], filling: &mut Filling) {
        let id = filling.draft.session;
        let ready_environments = self.choose_primary(id, jobs);
        let has_primary = !ready_environments.is_empty();
        let is_pinned =
            |(environment, until)| self.now < until && ready_environments.contains(&environment);
        if has_primary && !self.sessions[&id].pinned.is_some_and(is_pinned) {
            self.switch_if_due(jobs, ready_environments.len() > 1, filling);
        }
        let mut skipped = Vec::new();
        for job in jobs {
            if has_primary && is_cold(&self.sessions[&id], &self.jobs[job]) {
                skipped.push(*job);
            } else {
                self.fill_unless_starting(*job, filling);
            }
        }
        for job in skipped {
            if filling.idle_slots(&self.sessions[&id]) > 0 {
                self.fill_unless_starting(job, filling);
            }
        }
    }

    /// Returns the environments of the costly `jobs` that are not cold on this worker, and makes one of them its
    /// primary, preferably the current one. Empty for a worker that has not reported its status.
    fn choose_primary(&mut self, id: WorkerSessionId, jobs: &[JobId]) -> Vec<Environment> {
        let session = &self.sessions[&id];
        let (mut ready_environments, mut primary) = (Vec::new(), None);
        let current = session.primary.map(|primary| primary.environment);
        for job in jobs.iter().map(|job| &self.jobs[job]) {
            let is_ready = session.status.is_reported()
                && job.start.is_costly()
                && !is_cold(session, job)
                && self.is_eligible(session, job);
            if !is_ready || ready_environments.contains(&job.environment) {
                continue;
            }
            if ready_environments.is_empty() || Some(job.environment) == current {
                primary = Some(job);
            }
            ready_environments.push(job.environment);
        }
        if let Some((job, session)) = primary.zip(self.sessions.get_mut_unmarked(id)) {
            session.primary = Some(job.usage_key());
            session.primary_start_ms = job.start.ms();
        }
        ready_environments
    }

    /// Gives the worker shards of the cold job that lags most among those due for a switch, and pins the worker to its
    /// environment. `is_mixed` means that the worker is ready for several costly environments already.
    fn switch_if_due(&mut self, jobs: &[JobId], is_mixed: bool, filling: &mut Filling) {
        let id = filling.draft.session;
        let due = jobs
            .iter()
            .filter_map(|job| Some((*job, self.evaluate_switch(id, *job, is_mixed)?)));
        let mut due: Vec<_> = due.collect();
        due.sort_by_key(|(_, (lag, _))| Reverse(*lag));
        for (job, (_, start_ms)) in due {
            if self.fill_unless_starting(job, filling)
                && let Some(session) = self.sessions.get_mut_unmarked(id)
            {
                // Assigning the shards has made the job's environment the primary.
                let until = self.now.plus((PINNED_STARTS + 1) * start_ms);
                session.pinned = session.primary.map(|primary| (primary.environment, until));
                return;
            }
        }
    }

    /// Returns the job's lag in slot time and the worker's estimated start time in milliseconds, if fairness requires
    /// the worker to switch to the job.
    fn evaluate_switch(
        &mut self,
        id: WorkerSessionId,
        job: JobId,
        is_mixed: bool,
    ) -> Option<(i128, u64)> {
        let (session, job) = (self.sessions.get(&id)?, self.jobs.get(&job)?);
        let from = session.primary?;
        if !is_cold(session, job) || !self.is_eligible(session, job) {
            return None;
        }
        let usage = &mut self.queues.usage;
        let work_ms = job
            .speed
            .shard_us()
            .map(|us| us.saturating_mul(job.pending_shards.remaining()) / 1000);
        let slots = usage.slots(job.usage_key());
        // The slots that already run the job would finish it before a new executor has started.
        if slots > 0 && work_ms.is_some_and(|ms| ms / slots < job.start.ms()) {
            return None;
        }
        let charged = session
            .positions
            .charged
            .filter(|(primary, _)| *primary == from);
        // The worker may have to switch back, so the slower of the two starts is the cost.
        let start_ms = job.start.ms().max(session.primary_start_ms);
        // Scaled by how fast this worker started its primary environment, relative to the average.
        let own_start_ms = session
            .status
            .start_ms(from.environment)
            .map_or(start_ms, |measured| {
                let scaled = start_ms * u64::from(measured) / session.primary_start_ms.max(1);
                scaled.clamp(start_ms / MAX_SPEED_RATIO, start_ms * MAX_SPEED_RATIO)
            });
        let last_loading = session.status.last_loading(self.now).filter(|_| !is_mixed);
        let lag = usage.lag_if_due(Move {
            from,
            to: job.usage_key(),
            slots: session.slots,
            charged_slots: charged.map_or(0, |(_, slots)| slots),
            cluster_slots: self.queues.slots,
            start_ms,
            own_start_ms,
            settled_ms: last_loading.map_or(0, |at| self.now.since(at)),
        })?;
        Some((lag, own_start_ms))
    }

    /// Adds shards of a job to the batch, and returns whether there were any. A costly job is skipped if the worker is
    /// still loading it while other workers are warm, or if all its slots are about to start other costly environments,
    /// which might evict the job's executors.
    fn fill_unless_starting(&mut self, id: JobId, filling: &mut Filling) -> bool {
        let (session, job) = (&self.sessions[&filling.draft.session], &self.jobs[&id]);
        let is_blocked = job.start.is_costly()
            && (self
                .queues
                .affinity
                .defers(&session.status, job.environment)
                || self.attempts_awaiting_other_starts(session, job, filling) >= session.slots);
        !is_blocked && self.fill_from(id, filling)
    }

    /// Counts the attempts, held or in the batch, that wait for the start of an environment other than the job's.
    fn attempts_awaiting_other_starts(
        &self,
        session: &Session,
        job: &Job,
        filling: &Filling,
    ) -> u32 {
        let added = filling.draft.jobs.iter().filter_map(|it| {
            let environment = self.jobs.get(&it.job)?.costly_environment()?;
            let is_starting = session.status.lacks(environment);
            is_starting.then_some((environment, it.shards.len() as u32))
        });
        let starting = session.starting().chain(added);
        let others = starting.filter(|(environment, _)| *environment != job.environment);
        others.map(|(_, attempts)| attempts).sum()
    }
}

/// Whether giving the job to the worker would cause a costly start that is not already under way.
fn is_cold(session: &Session, job: &Job) -> bool {
    job.needs_start_on(session)
        && !session.status.loading().contains(&job.environment)
        && session.starting().all(|(it, _)| it != job.environment)
}

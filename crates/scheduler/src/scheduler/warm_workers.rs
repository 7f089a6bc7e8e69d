//! Preference for idle workers that are warm for a job or have its files.

use std::collections::BTreeSet;

use shared::ids::{JobId, SessionId};

use super::Scheduler;
use super::filling::{capacity, guided};
use crate::assignment_batch::attempt;
use crate::event::Environment;
use crate::job::Job;
use crate::pending_shards::Holder;
use crate::session::Session;

/// Environments, and warm workers for each, that are examined for stealing in one step.
const MAX_LOOKED_AT: usize = 4;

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
        let mut workers: Vec<SessionId> = affinity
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

    /// Moves attempts from workers that are still starting an executor to idle warm ones. The former finish
    /// loading regardless.
    pub(super) fn relieve_starting(&mut self) {
        let affinity = &self.queues.affinity;
        if affinity.starting.is_empty() || affinity.idle_warm.is_empty() {
            return;
        }
        let starting = self.starting_round.look(&affinity.starting, MAX_LOOKED_AT);
        let environments: BTreeSet<Environment> = starting.into_iter().map(|it| it.0).collect();
        for environment in environments {
            let warm = self.queues.affinity.idle_warm.get(environment);
            for taker in warm.take(MAX_LOOKED_AT).collect::<Vec<_>>() {
                let moved = self.waiting_for_start(environment, &self.sessions[&taker]);
                for holder in &moved {
                    self.take_back(*holder);
                    self.revoke(*holder);
                }
                if !moved.is_empty() {
                    self.reposition_changed();
                    self.serve_session(taker);
                }
            }
        }
    }

    /// Attempts of one job that wait for the environment to start, as many as `taker` would be given.
    fn waiting_for_start(&self, environment: Environment, taker: &Session) -> Vec<Holder> {
        let givers = self.queues.affinity.starting(environment);
        let mut movable = givers
            .flat_map(|id| self.held_with_jobs(id))
            .take(self.config.looks)
            .filter(|(_, job, shard)| {
                job.environment == environment
                    && job.is_open()
                    && !job.pending_shards.is_suspect(*shard)
                    && job.pending_shards.copies_of(*shard) == 0
                    && self.may_take(taker, job, *shard)
            })
            .peekable();
        let Some(&(_, job, _)) = movable.peek() else {
            return Vec::new();
        };
        let held = taker.shares.get(&job.id).map_or(0, |share| share.held);
        let most = capacity(taker, job, &self.trust).min(guided(taker, job, 1, self.queues.slots));
        let count = most.saturating_sub(held).min(taker.remaining_credit());
        let of_job = movable.filter(|(_, it, _)| it.id == job.id);
        of_job.map(|it| it.0).take(count as usize).collect()
    }

    /// The attempts that a session holds, with their jobs and shards. Those of this step are left out: their
    /// revocation would be sent before their assignment.
    fn held_with_jobs(&self, session: SessionId) -> impl Iterator<Item = (Holder, &Job, u64)> {
        let batches = self.sessions[&session].batches.iter();
        let sent = batches.filter(|(_, batch)| batch.serial < self.first_serial);
        sent.flat_map(move |(nonce, batch)| {
            let held = batch.slots().filter(|(_, slot)| slot.is_held());
            held.filter_map(move |(index, slot)| {
                let attempt = attempt(*nonce, index);
                let job = self.jobs.get(&batch.segment(index)?.0)?;
                Some((Holder { session, attempt }, job, slot.shard))
            })
        })
    }
}

//! Eligibility: whether a worker may run a job, and which of its shards the worker would get.
//!
//! Filling, work stealing, suspects and preemption all ask here. Whether an eligible worker *should* get shards is up
//! to them: speed, warm executors and fair shares are preferences, and have no place in this module.

use shared::limits::{MAX_ATTEMPTS_PER_LEAF, MAX_JOBS_PER_LEAF};

use super::Scheduler;
use crate::event::JobKind;
use crate::fair_shares::RunningAttempt;
use crate::job::Job;
use crate::pending_shards::Selection;
use crate::refusal::Refusal;
use crate::session::Session;
use crate::speed;

/// `add` jobs that a worker holds: they are instant, so two full batches.
const ADD_DEPTH: u32 = 2 * MAX_JOBS_PER_LEAF as u32;

/// The work that a worker would have besides the shards in question.
#[derive(Debug, Clone, Copy)]
pub(super) enum Placement<'a> {
    /// All that it holds.
    Now,
    /// All that it holds, and the batch that is being filled for it.
    InBatch { added: u32, uses_gpu: bool },
    /// Its running attempts except these, which are preempted.
    Replacing(&'a [RunningAttempt]),
    /// None. Suspect shards run in this way, and only a lasting refusal applies.
    Alone,
}

/// A worker's capacity for a job, in attempts.
#[derive(Debug, Clone, Copy)]
pub(super) struct Capacity {
    /// See [`Scheduler::queue_depth`].
    pub(super) depth: u32,
    /// The most that it may be given, by its credit, the size of a batch and the backlog of verifiers.
    pub(super) allowed: u32,
    /// The part of `allowed` that fits into `depth`, beside those that it holds.
    pub(super) free: u32,
}

impl Scheduler {
    /// Returns the worker's capacity for the job, or the reason why it may not run the job.
    pub(super) fn eligibility(
        &self,
        session: &Session,
        job: &Job,
        placement: Placement<'_>,
    ) -> Result<Capacity, Refusal> {
        let candidates = job.candidates(&self.queues.active);
        if let Some(it) = candidates.refusal(&session.worker, session.status.limits().resources) {
            return Err(it);
        }
        let has_busy_gpu = job.needs_gpu() && session.uses_gpu();
        let credit = session.remaining_credit().min(MAX_ATTEMPTS_PER_LEAF as u32);
        let held = session.held_of(job.id);
        let (held, credit, has_busy_gpu) = match placement {
            Placement::Now => (held, credit, has_busy_gpu),
            Placement::InBatch { added, uses_gpu } => {
                (held, credit.saturating_sub(added), has_busy_gpu || uses_gpu)
            }
            Placement::Replacing(stopped) => {
                let kept = session.busy_slots().saturating_sub(stopped.len() as u32);
                let credit = session
                    .limit
                    .saturating_sub(kept + session.unproved.attempts);
                let frees_gpu = stopped.iter().any(|it| self.jobs[&it.job].needs_gpu());
                (held, credit, has_busy_gpu && !frees_gpu)
            }
            Placement::Alone => (0, session.limit, false),
        };
        if has_busy_gpu && job.needs_gpu() {
            return Err(Refusal::GpuBusy);
        }
        let depth = self.queue_depth(session, job);
        let allowed = credit.min(job.allowance(session, &self.trust));
        Ok(Capacity {
            depth,
            allowed,
            free: allowed.min(depth.saturating_sub(held)),
        })
    }

    /// Whether the worker may run the job, however busy it is now.
    pub(super) fn is_eligible(&self, session: &Session, job: &Job) -> bool {
        self.eligibility(session, job, Placement::Alone).is_ok()
    }

    /// Returns up to `most` shards that the worker would get. [`Scheduler::issue`] assigns them.
    pub(super) fn next_shards(
        &self,
        session: &Session,
        job: &Job,
        placement: Placement<'_>,
        most: u32,
    ) -> Selection {
        let capacity = self.eligibility(session, job, placement);
        let (shards, worker) = (&job.pending_shards, session.identity());
        let candidates = job.candidates(&self.queues.active);
        let most = capacity.map_or(0, |it| match placement {
            // Filling sizes its batches itself, and may exceed the depth for shards that are mostly transfer.
            Placement::InBatch { .. } => most.min(it.allowed),
            Placement::Now | Placement::Replacing(_) | Placement::Alone => most.min(it.free),
        });
        match placement {
            _ if most == 0 || !job.is_open() => Selection::default(),
            Placement::Alone => shards.select_suspect(worker, candidates, self.now),
            Placement::Now | Placement::InBatch { .. } | Placement::Replacing(_) => {
                shards.select(most as usize, worker, candidates)
            }
        }
    }

    /// Whether the worker would get any shard of the job.
    pub(super) fn has_shard(&self, session: &Session, job: &Job, placement: Placement<'_>) -> bool {
        !self.next_shards(session, job, placement, 1).is_empty()
    }

    /// Returns the attempts of the job that the worker should hold if it were its only job; at least 1. A device on
    /// probation gets only one in a cross-checked job, and a device has one GPU slot.
    pub(super) fn queue_depth(&self, session: &Session, job: &Job) -> u32 {
        let profile = session.device.profile;
        if job.needs_gpu() || (job.is_checked() && self.trust.is_on_probation(profile)) {
            return 1;
        }
        match job.kind {
            JobKind::Add => ADD_DEPTH,
            JobKind::RunJs | JobKind::Program => {
                let (own_us, target_us) = (session.shard_us(job.id), session.latency.target_us());
                speed::capacity(session.slots, target_us, own_us, job.speed.shard_us())
                    .min(job.max_held.max(session.slots))
            }
        }
    }
}

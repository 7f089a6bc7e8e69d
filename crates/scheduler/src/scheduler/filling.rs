//! Ordinary filling: the number of a job's shards that an eligible worker gets in its next batch.

use shared::ids::JobId;
use shared::limits::{MAX_ATTEMPTS_PER_LEAF, MAX_JOBS_PER_LEAF};
use shared::time::Millis;

use super::Scheduler;
use super::assignment::Draft;
use super::forecast::review_ms;
use crate::job::Job;
use crate::session::{FULL, Session};
use crate::speed;

/// Even near the end of a job, each slot gets its next shard ahead if the round trip is more than this share of one.
const MIN_HIDDEN_SHARE: f64 = 0.02;

/// The effect of the owners' ceilings (see `preemption`) on a batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Ceilings {
    /// No other owner wants the worker.
    Off,
    Enforced,
    /// A job may exceed its ceiling on slots that would otherwise stay idle.
    IdleSlots,
}

/// A batch that is being filled from the fair queue.
pub(super) struct Filling {
    pub(super) draft: Draft,
    /// Unassigned shards of all jobs that are offered to the worker.
    pub(super) backlog: u64,
    /// The worker has no idle slot, so those that have one were served before it.
    pub(super) is_refill: bool,
    pub(super) ceilings: Ceilings,
    /// Set if the worker was too slow for a job, to the time for another look.
    pub(super) too_slow_until: Option<Millis>,
}

impl Filling {
    /// Returns the slots that the worker still has idle with this batch.
    pub(super) fn idle_slots(&self, session: &Session) -> u32 {
        let taken = session.held() + self.draft.batch.len();
        session.slots.saturating_sub(taken)
    }
}

impl Scheduler {
    /// Adds shards of a job to a batch. Returns whether there were any.
    pub(super) fn fill_from(&mut self, job_id: JobId, filling: &mut Filling) -> bool {
        let (id, placement) = (filling.draft.session, filling.draft.placement());
        let (session, job) = (&self.sessions[&id], &self.jobs[&job_id]);
        let Ok(capacity) = self.eligibility(session, job, placement) else {
            return false;
        };
        let is_streamed = self.model.workload(job.environment).is_transfer_bound()
            && job.sends_items()
            && capacity.depth > session.slots
            && !session.is_idle()
            && filling.is_refill;
        let (wanted, depth) = match is_streamed {
            true => streamed(session, job, capacity.depth, filling),
            false => (self.wanted(job, capacity.depth, filling), capacity.depth),
        };
        let below_ceiling = match (self.room_below_ceiling(job), filling.ceilings) {
            (None, _) | (_, Ceilings::Off) => u32::MAX,
            (Some(room), Ceilings::Enforced) => room,
            (Some(_), Ceilings::IdleSlots) => filling.idle_slots(session),
        };
        let count = wanted.min(capacity.allowed).min(below_ceiling);
        if count == 0 || filling.draft.jobs.len() == MAX_JOBS_PER_LEAF {
            return false;
        }
        let useful = self.useful_shards(id, job_id, filling.backlog);
        let count = count.min(useful.saturating_sub(filling.draft.batch.len()));
        let (session, job) = (&self.sessions[&id], &self.jobs[&job_id]);
        if let Some(horizon) = job.horizon.filter(|_| count == 0) {
            let review = self.now.plus(review_ms(horizon.at.since(self.now)));
            let until = review.max(horizon.valid_until);
            filling.too_slow_until = Some(filling.too_slow_until.map_or(until, |it| it.min(until)));
        }
        let selection = self.next_shards(session, job, placement, count);
        if selection.is_empty() {
            return false;
        }
        self.issue(&mut filling.draft, job_id, selection, depth);
        true
    }

    /// Returns how many attempts of the job to add to the batch, for a queue of `depth`.
    fn wanted(&self, job: &Job, depth: u32, filling: &Filling) -> u32 {
        let session = &self.sessions[&filling.draft.session];
        let (held, all_slots) = (session.held_of(job.id), self.queues.slots_for(job));
        let (remaining, in_flight) = (
            job.pending_shards.remaining(),
            job.pending_shards.in_flight(),
        );
        let has_two_rounds = remaining + in_flight >= 2 * all_slots;
        // In a cross-checked job, each result that arrives after the last assignment costs a check of its own.
        let prefetches = !job.is_checked()
            && (filling.is_refill || has_two_rounds)
            && session.latency.delay_ms() > MIN_HIDDEN_SHARE * self.run_ms(session, job);
        let prefetched = if prefetches { 2 * session.slots } else { 0 };
        let (slots, own_us) = ((session.slots, all_slots), session.shard_us(job.id));
        let guided = speed::guided((remaining, in_flight), slots, own_us, session.latency);
        let most = depth.min(guided.max(prefetched));
        let is_idle = filling.idle_slots(session) > 0;
        if !is_idle && 2 * held > most {
            return 0;
        }
        let unfilled = FULL.saturating_sub(filling.draft.fill) * u64::from(depth) / FULL;
        let unfilled = u32::try_from(unfilled).expect("no more than the depth");
        most.saturating_sub(held).min(unfilled.max(is_idle.into()))
    }
}

/// Like [`Scheduler::wanted`], for shards that are mostly transfer. A slot has one downloading, one running and one
/// uploading, and each result is replaced at once: in batches, the two directions of a link would take turns. Also
/// returns the depth at which the worker is due for that refill.
fn streamed(session: &Session, job: &Job, depth: u32, filling: &Filling) -> (u32, u32) {
    let window = depth
        .max(job.max_held.min(3 * session.slots))
        .min(MAX_ATTEMPTS_PER_LEAF as u32);
    let taken = session.held() + filling.draft.batch.len();
    (window.saturating_sub(taken), 2 * (window - 1))
}

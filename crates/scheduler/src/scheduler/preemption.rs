//! Preemption: an owner that has been below its fair share for `preempt_after_ms` gets slots from owners above theirs.
//!
//! The fair queue shares out the slots that become free, which is enough while shards are short. So while several
//! owners have jobs, a periodic review counts their slots (`slot_counts`), plans transfers (`crate::fair_shares`), and
//! carries out those that are due. It also sets each owner's *ceiling*: the number of shards of its
//! [long jobs](Job::is_long) that workers may hold where another owner wants them too. Without a ceiling, a
//! preempted owner would take back each slot as soon as the other owner's shard has finished.

mod slot_counts;

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::{JobId, WorkerSessionId};
use shared::limits::REVOKED_GRACE_MS;
use shared::time::Millis;

use super::Scheduler;
use super::eligibility::Placement;
use super::filling::Ceilings;
use crate::event::{BlockedReason, Owner};
use crate::fair_shares::{NEVER, RunningAttempt, Transfer, plan};
use crate::job::Job;
use crate::pending_shards::Holder;
use crate::session::Session;
use crate::timers::Timer;

use slot_counts::SlotCounts;

/// The interval between reviews, in milliseconds.
const REVIEW_MS: u64 = 500;
/// A large review is followed by a pause of one millisecond for this many things that it has examined.
const EXAMINED_PER_MS: usize = 64;
/// The budget of a plan for each of `config.looks`.
const BUDGET_PER_LOOK: usize = 4_096;
/// A job without any result reports that it waits for other owners after this many milliseconds. One that has results
/// does so after `preempt_after_ms`, because waiting between two shards is normal.
const FIRST_REPORT_MS: u64 = 2_000;

#[derive(Debug, Default)]
pub(super) struct Preemption {
    /// The owners whose keys exist; `None` until that is known.
    keys: Option<BTreeSet<Owner>>,
    /// The owners that are below their share, and since when.
    below_since: BTreeMap<Owner, Millis>,
    ceilings: BTreeMap<Owner, u64>,
}

impl Preemption {
    pub(super) fn set_keys(&mut self, owners: Vec<Owner>) {
        self.keys = Some(owners.into_iter().collect());
    }

    fn is_removed(&self, owner: Owner) -> bool {
        self.keys.as_ref().is_some_and(|it| !it.contains(&owner))
    }

    fn has_share(&self, job: &Job) -> bool {
        job.is_open() && !self.is_removed(job.owner)
    }
}

impl Scheduler {
    /// Starts the reviews if a job of `owner` is about to join those of another owner. While there are no reviews, all
    /// jobs have the same owner.
    pub(super) fn watch_shares(&mut self, owner: Owner) {
        let other = self.jobs.values().next();
        if other.is_some_and(|it| it.owner != owner) && !self.timers.is_set(Timer::Shares) {
            self.timers.set(Timer::Shares, self.now);
        }
    }

    /// Returns how many more shards of a job its owner's ceiling allows; `None` if it does not apply.
    pub(super) fn room_below_ceiling(&self, job: &Job) -> Option<u32> {
        if !job.is_long && !self.preemption.is_removed(job.owner) {
            return None;
        }
        let ceiling = self.preemption.ceilings.get(&job.owner)?;
        let room = ceiling.saturating_sub(self.queues.jobs.long_shards(job.owner));
        Some(u32::try_from(room).unwrap_or(u32::MAX))
    }

    /// Enforces ceilings on a worker only if several owners run jobs there, or have shards for it among `offered`.
    pub(super) fn ceilings_on(&self, session: &Session, offered: &[JobId]) -> Ceilings {
        let offered = offered.iter().map(|id| &self.jobs[id]);
        let has_ceiling = |job| self.room_below_ceiling(job).is_some();
        let held = session.jobs.keys().filter(|id| session.holds(**id));
        let held = held.map(|id| &self.jobs[id]).filter(|job| job.is_open());
        let wanting = offered
            .clone()
            .filter(|job| self.has_shard(session, job, Placement::Now));
        match offered.clone().any(has_ceiling) && have_several_owners(held.chain(wanting)) {
            true => Ceilings::Enforced,
            false => Ceilings::Off,
        }
    }

    pub(super) fn review_shares(&mut self) {
        let is_shared = have_several_owners(self.jobs.values());
        let is_enforced = is_shared && self.config.preempt_after_ms > 0;
        self.mark_long_jobs(is_enforced);
        self.reposition_changed();
        self.free_blocked_queues(is_enforced);

        let mut counts = self.count_slots();
        let clearing = self.awaited_clearing(&counts);
        let budget = BUDGET_PER_LOOK * self.config.looks;
        let mut budget_left = budget;
        let transfers = plan(
            &mut counts.owners,
            self.patience_ms(),
            &mut budget_left,
            |job, running| self.may_replace(job, running, &counts.queued, clearing),
        );
        self.preemption.ceilings = match is_enforced {
            true => counts.ceilings(),
            false => BTreeMap::new(),
        };
        self.note_waits(&transfers, &counts);
        if !self.uncommitted.is_too_much(self.now) {
            self.carry_out(&transfers, &counts, clearing);
        }
        if is_shared {
            let examined = counts.examined + budget - budget_left;
            let pause_ms = REVIEW_MS.max((examined / EXAMINED_PER_MS) as u64);
            self.timers.set(Timer::Shares, self.now.plus(pause_ms));
        }
    }

    const fn patience_ms(&self) -> u64 {
        match self.config.preempt_after_ms {
            0 => NEVER,
            ms => ms,
        }
    }

    /// Returns the shortest time slice of a job's shards. It allows those that are known to be long to finish.
    fn min_slice_ms(&self, job: &Job) -> u64 {
        let usual_ms = job.shard_ms().unwrap_or(0);
        self.config.preempt_after_ms.max(2 * usual_ms)
    }

    fn mark_long_jobs(&mut self, is_enforced: bool) {
        let is_long = |job: &Job| {
            let is_slow = job.shard_ms() >= Some(self.config.preempt_after_ms);
            is_enforced && (is_slow || job.pending_shards.has_preempted_shards())
        };
        let changed = self.jobs.values().filter(|it| it.is_long != is_long(it));
        let changed: Vec<JobId> = changed.map(|job| job.id).collect();
        for id in changed {
            if let Some(job) = self.jobs.change(id) {
                job.is_long = !job.is_long;
            }
        }
    }

    /// Takes back the shards that are queued behind [long attempts](Session::runs_only_long_attempts), so that any slot can get them.
    fn free_blocked_queues(&mut self, is_enforced: bool) {
        let runs_only_long_attempts = |session: &Session| {
            let runs = session.runs(self.now);
            let mut begun = runs.iter().filter(|it| !self.is_held_up(session, **it));
            let is_old = |run_ms: u64| run_ms >= self.config.preempt_after_ms;
            is_enforced
                && session.is_active()
                && runs.len() >= session.slots as usize
                && begun.next().is_some_and(|run| is_old(run.run_ms))
                && begun.all(|run| is_old(run.run_ms))
        };
        let sessions = self.sessions.iter();
        let changed =
            sessions.filter(|(_, it)| it.runs_only_long_attempts != runs_only_long_attempts(it));
        let changed: Vec<WorkerSessionId> = changed.map(|(id, _)| *id).collect();
        for id in changed {
            let Some(session) = self.sessions.change(id) else {
                continue;
            };
            session.runs_only_long_attempts = !session.runs_only_long_attempts;
            if session.runs_only_long_attempts {
                let queued: Vec<_> = session.waiting().map(|run| run.attempt).collect();
                for attempt in queued {
                    self.revoke_without_penalty(Holder {
                        session: id,
                        attempt,
                    });
                }
            }
        }
        self.reposition_changed();
    }

    /// Whether a job would get the slot of `running` if that were stopped.
    fn may_replace(
        &self,
        id: JobId,
        running: &RunningAttempt,
        queued: &slot_counts::Queued,
        clearing: Option<WorkerSessionId>,
    ) -> bool {
        let session_id = running.holder.session;
        let (session, job) = (&self.sessions[&session_id], &self.jobs[&id]);
        (queued.contains_key(&(session_id, id)) && self.is_eligible(session, job))
            || self.has_shard(session, job, Placement::Replacing(&[*running]))
            || self.may_clear_for(session_id, job, clearing)
    }

    /// Returns the worker that is being cleared, if a job without a slot can use it. Otherwise it must not keep
    /// another worker from being cleared: nothing preempts its shards, and they may be endless.
    fn awaited_clearing(&self, counts: &SlotCounts) -> Option<WorkerSessionId> {
        let mut waiting = counts.without_slot.iter().map(|id| &self.jobs[id]);
        let id = self.queues.clearing?;
        waiting
            .any(|job| self.may_clear_for(id, job, None))
            .then_some(id)
    }

    /// Whether a job has only suspect shards left, for which this worker could be cleared. Only one worker is cleared
    /// at a time, so it must be the [awaited](Self::awaited_clearing) one if there is any.
    fn may_clear_for(
        &self,
        id: WorkerSessionId,
        job: &Job,
        clearing: Option<WorkerSessionId>,
    ) -> bool {
        !job.has_work() && clearing.is_none_or(|it| it == id) && self.may_be_cleared(id, job.id)
    }

    /// Updates since when each owner is below its share, and tells the jobs without a slot when they will get one.
    fn note_waits(&mut self, transfers: &[Transfer], counts: &SlotCounts) {
        let mut waits: BTreeMap<Owner, u64> = BTreeMap::new();
        for transfer in transfers {
            let wait_ms = waits.entry(transfer.owner).or_insert(NEVER);
            *wait_ms = transfer.wait_ms.min(*wait_ms);
        }
        let below_since = &mut self.preemption.below_since;
        below_since.retain(|owner, _| waits.contains_key(owner));
        for owner in waits.keys() {
            below_since.entry(*owner).or_insert(self.now);
        }

        let reason = |job: &Job| {
            let report_ms = match job.shard_ms() {
                Some(_) => self.config.preempt_after_ms.max(FIRST_REPORT_MS),
                None => FIRST_REPORT_MS,
            };
            let is_waiting = counts.without_slot.contains(&job.id)
                && self.now.since(job.advanced_at) >= report_ms;
            let wait_ms = *waits.get(&job.owner).filter(|_| is_waiting)?;
            let seconds = (wait_ms != NEVER).then(|| rounded_up(wait_ms));
            Some(BlockedReason::OtherKeys { seconds })
        };
        let reasons = self.jobs.values().map(|job| (job, reason(job)));
        let changed = reasons.filter(|(job, reason)| job.wait_for_keys != *reason);
        let changed: Vec<_> = changed.map(|(job, reason)| (job.id, reason)).collect();
        for (id, reason) in changed {
            if let Some(job) = self.jobs.get_mut_unmarked(id) {
                job.wait_for_keys = reason;
                self.outbox.job_changed(id);
            }
        }
    }

    fn carry_out(
        &mut self,
        transfers: &[Transfer],
        counts: &SlotCounts,
        mut clearing: Option<WorkerSessionId>,
    ) {
        let mut due: BTreeMap<WorkerSessionId, BTreeMap<JobId, Vec<_>>> = BTreeMap::new();
        for transfer in transfers.iter().filter(|it| it.wait_ms == 0) {
            let of_session = due.entry(transfer.from.holder.session).or_default();
            let of_job = of_session.entry(transfer.job).or_default();
            of_job.push(transfer.from);
        }
        for (id, takers) in due {
            // A worker starts its attempts in order, so any other that waits there would get the slot.
            let session = &self.sessions[&id];
            let held_up = session.runs(self.now).into_iter();
            let held_up = held_up.filter(|run| self.is_held_up(session, *run));
            let ahead = session.waiting().chain(held_up);
            let ahead = ahead.filter(|run| !takers.contains_key(&run.job));
            for attempt in Vec::from_iter(ahead.map(|run| run.attempt)) {
                self.revoke_without_penalty(Holder {
                    session: id,
                    attempt,
                });
            }
            for (job, attempts) in takers {
                let queued = counts.queued.get(&(id, job)).copied().unwrap_or(0);
                let missing = (attempts.len() as u32).saturating_sub(queued);
                let assigned = self.assign_now(id, job, Placement::Replacing(&attempts), missing);
                if let Some(job) = self.jobs.get_mut_unmarked(job).filter(|_| assigned > 0) {
                    job.wait_for_keys = None;
                }
                let filled = (queued + assigned) as usize;
                let is_cleared = filled == 0 && self.may_clear_for(id, &self.jobs[&job], clearing);
                for running in attempts.iter().take(filled.max(is_cleared.into())) {
                    self.preempt(running);
                }
                if is_cleared && self.sessions[&id].is_free() {
                    self.assign_suspect(id, job);
                } else if is_cleared {
                    self.set_clearing(Some(id));
                    clearing = Some(id);
                }
            }
        }
        self.reposition_changed();
    }

    /// Stops a running attempt.
    fn preempt(&mut self, running: &RunningAttempt) {
        let holder = running.holder;
        let Some((_, slot)) = self.find(holder).filter(|(_, slot)| slot.is_held()) else {
            return;
        };
        let least_ms = self.min_slice_ms(&self.jobs[&running.job]);
        let start_ms = self.jobs[&running.job].start.ms();
        if let Some(session) = self.sessions.change(holder.session) {
            session.note_preempted(holder.attempt);
            // The time until now says nothing about the speed of the job that gets the slot.
            session.busy_since = self.now;
            session.block_slot(self.now.plus(REVOKED_GRACE_MS + start_ms));
        }
        // The shard must still be held when it stops being a suspect, since that decides which queue it enters.
        if let Some(job) = self.jobs.change(running.job)
            && job.pending_shards.holders(slot.shard).len() <= 1
        {
            let shards = &mut job.pending_shards;
            shards.track(slot.shard, slot.is_tracked, holder);
            shards.note_preempted(slot.shard, running.run_ms, least_ms);
            job.is_long = true;
        }
        self.revoke_without_penalty(holder);
        if let Some(job) = self.jobs.change(running.job) {
            // The job may first have to enter the queue. Then its owner goes behind those that have not had a turn.
            self.queues.reposition_job(job, false);
            self.queues.reposition_job(job, true);
        }
    }

    /// Revokes an attempt as if it had never been assigned: neither its shard nor its worker is to blame.
    fn revoke_without_penalty(&mut self, holder: Holder) {
        let Some((job_id, slot)) = self.find(holder) else {
            return;
        };
        let state = self.sessions[&holder.session].jobs.get(&job_id);
        let unproductive_since = state.and_then(|it| it.unproductive_since);
        self.take_back(holder);
        self.revoke(holder);
        let session = self.sessions.change(holder.session);
        if let Some(state) = session.and_then(|it| it.jobs.get_mut(&job_id)) {
            state.unproductive_since = unproductive_since;
        }
        if let Some(job) = self.jobs.change(job_id) {
            job.pending_shards.refund_attempt(slot.shard);
        }
    }
}

fn have_several_owners<'a>(mut jobs: impl Iterator<Item = &'a Job>) -> bool {
    let first = jobs.next().map(|job| job.owner);
    jobs.any(|job| Some(job.owner) != first)
}

/// Converts a waiting time to seconds, in steps that are large enough for clients to print each change.
const fn rounded_up(ms: u64) -> u64 {
    let step = if ms <= 60_000 { 10 } else { 60 };
    let steps = ms.div_ceil(1000 * step);
    step * if steps == 0 { 1 } else { steps }
}

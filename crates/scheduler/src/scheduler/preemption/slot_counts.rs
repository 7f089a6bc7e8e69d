//! The count of the slots that each owner holds and needs.

use std::collections::{BTreeMap, BTreeSet};

use shared::browser::Engine;
use shared::ids::{JobId, WorkerSessionId};
use shared::limits::LEASE_MS;
use shared::wire::FULL_PROGRESS;

use super::Scheduler;
use crate::event::Owner;
use crate::fair_shares::{NEVER, OwnerSlots, Request, RunningAttempt};
use crate::job::Job;
use crate::pending_shards::Holder;
use crate::session::{Run, Session};

/// The time that a worker gets to begin an attempt for which it has a slot, in milliseconds.
const BEGIN_MS: u64 = 5_000;

/// An attempt is about to finish if its progress puts its end within this many milliseconds.
const FINISHING_MS: u64 = 10_000;

/// For each worker and job, the number of attempts that are assigned but do not run.
pub(super) type Queued = BTreeMap<(WorkerSessionId, JobId), u32>;

#[derive(Debug, Default)]
pub(super) struct SlotCounts {
    pub(super) owners: Vec<OwnerSlots>,
    pub(super) queued: Queued,
    /// The jobs that need a slot and have none.
    pub(super) without_slot: BTreeSet<JobId>,
    /// The number of jobs, workers and attempts that were examined.
    pub(super) examined: usize,
}

impl SlotCounts {
    /// Returns the owners' ceilings, once a plan has been applied to `owners`. A ceiling is the owner's whole share,
    /// which the fair queue divides among its jobs. Every owner with a share may have one shard queued, or owners with
    /// short shards could keep all slots for ever.
    pub(super) fn ceilings(&self) -> BTreeMap<Owner, u64> {
        let mut ceilings = BTreeMap::new();
        for usage in &self.owners {
            let ceiling = ceilings.entry(usage.owner).or_default();
            if usage.weight > 0 {
                *ceiling = usage.slots.max(1);
            }
        }
        ceilings
    }
}

impl Scheduler {
    pub(super) fn count_slots(&self) -> SlotCounts {
        let mut counts = SlotCounts::default();
        // Keyed by owner, and by whether the attempts have a share.
        let mut owners: BTreeMap<(Owner, bool), OwnerSlots> = BTreeMap::new();
        let mut with_slot: BTreeSet<JobId> = BTreeSet::new();
        let mut queued_of: BTreeMap<JobId, u64> = BTreeMap::new();
        for id in &self.queues.busy {
            let session = &self.sessions[id];
            if !session.is_active() {
                continue;
            }
            let begun = self.running_on(*id, session);
            for (job, state) in &session.jobs {
                let own = begun.iter().filter(|it| it.job == *job).count() as u32;
                if state.held > own {
                    counts.queued.insert((*id, *job), state.held - own);
                    *queued_of.entry(*job).or_default() += u64::from(state.held - own);
                }
            }
            counts.examined += begun.len() + session.jobs.len();
            for attempt in begun {
                let job = &self.jobs[&attempt.job];
                with_slot.insert(job.id);
                let usage = owners.entry((job.owner, self.preemption.has_share(job)));
                let usage = usage.or_insert_with(|| OwnerSlots::new(job.owner));
                usage.slots += 1;
                usage.attempts.push_back(attempt);
            }
        }
        for ((_, has_share), usage) in &mut owners {
            self.order_for_stopping(usage.attempts.make_contiguous(), *has_share);
        }

        let mut jobs: Vec<&Job> = self.jobs.values().collect();
        jobs.sort_by_key(|it| (self.unfollowed.contains(&it.id), it.queue_entry.position));
        counts.examined += jobs.len() + self.sessions.len();
        for job in jobs {
            let has_share = self.preemption.has_share(job);
            let usage = owners.entry((job.owner, has_share));
            let usage = usage.or_insert_with(|| OwnerSlots::new(job.owner));
            if !has_share {
                continue;
            }
            usage.weight = usage.weight.max(job.weight());
            let below_since = self.preemption.below_since.get(&job.owner);
            usage.waited_ms = below_since.map_or(0, |since| self.now.since(*since));
            let queued = queued_of.get(&job.id).copied().unwrap_or(0);
            if let Some(request) = self.request(job, queued, usage.slots) {
                usage.requests.push_back(request);
                if !with_slot.contains(&job.id) {
                    counts.without_slot.insert(job.id);
                }
            }
        }
        counts.owners = owners.into_values().collect();
        counts
    }

    fn running_on(&self, id: WorkerSessionId, session: &Session) -> Vec<RunningAttempt> {
        let runs = session.runs(self.now).into_iter();
        let runs = runs.zip(self.timed_runs(session));
        let begun = runs.filter(|(run, _)| !self.is_held_up(session, *run));
        let running = begun.filter_map(|(run, timed)| {
            let job = self.jobs.get(&run.job)?;
            let holder = Holder {
                session: id,
                attempt: run.attempt,
            };
            let first = job.pending_shards.holders(run.slot.shard).first();
            let is_copy = first.is_some_and(|it| *it != holder);
            let reported = session.updates.get(&run.attempt);
            let checkpoint_at = reported.and_then(|it| it.checkpoint_at);
            let unsaved_ms = checkpoint_at.map_or(run.run_ms, |at| self.now.since(at));
            let loss_ms = if is_copy { 0 } else { unsaved_ms };
            Some(RunningAttempt {
                holder,
                job: job.id,
                shard: run.slot.shard,
                age_ms: run.run_ms,
                run_ms: timed.run_ms,
                loss_ms,
                min_run_ms: self.min_run_ms(session, job),
                slice: None,
                is_unproductive: job.is_unproductive(),
                // Waiting for its end must cost less than stopping it.
                is_finishing: self.ends_within(session, timed, FINISHING_MS.min(loss_ms)),
            })
        });
        running.collect()
    }

    /// Whether the progress of an attempt, at its rate so far, is complete at most `ms` before or after now.
    fn ends_within(&self, session: &Session, run: Run, ms: u64) -> bool {
        let Some((done @ 1.., at)) = session.progress(run.attempt) else {
            return false;
        };
        let taken_ms = run.run_ms.saturating_sub(self.now.since(at));
        let total_ms = taken_ms * u64::from(FULL_PROGRESS) / u64::from(done);
        total_ms.abs_diff(run.run_ms) < ms
    }

    fn min_run_ms(&self, session: &Session, job: &Job) -> u64 {
        let is_webkit = session.device.browser.map(|it| it.engine) == Some(Engine::Safari);
        let patience_ms = self.config.preempt_after_ms;
        if is_webkit && job.exclusions.required.language.needs_runtime() {
            NEVER
        } else if job.shard_ms().is_some_and(|ms| ms < patience_ms) {
            // A short shard frees its slot by itself, and its executor need not be restarted.
            patience_ms
        } else {
            0
        }
    }

    /// Sorts one owner's attempts into the order in which they should be stopped. If it has a share, the longest-running
    /// one gets a time slice, and goes last.
    fn order_for_stopping(&self, attempts: &mut [RunningAttempt], has_share: bool) {
        let longest = attempts.iter_mut().max_by_key(|it| it.age_ms);
        if let Some(it) = longest.filter(|it| has_share && it.min_run_ms != NEVER) {
            let job = &self.jobs[&it.job];
            let min_ms = self.min_slice_ms(job);
            it.slice = Some(job.pending_shards.time_slice(Some(it.shard), min_ms));
            it.min_run_ms = 0;
        }
        attempts.sort_by_key(|it| {
            let is_spared = (it.min_run_ms == NEVER, it.slice.is_some(), it.is_finishing);
            (is_spared, !it.is_unproductive, it.loss_ms)
        });
    }

    /// Whether a heartbeat has listed an attempt as queued although it should have had a slot by then. That happens on
    /// a worker whose memory holds fewer executors than it has slots.
    pub(super) fn is_held_up(&self, session: &Session, run: Run) -> bool {
        let since_beat_ms = self.now.plus(LEASE_MS).since(run.slot.lease);
        let is_loading = |job: &Job| session.status.loading().contains(&job.environment);
        run.slot.running_since().is_none()
            && run.run_ms > since_beat_ms + BEGIN_MS
            && !self.jobs.get(&run.job).is_some_and(is_loading)
    }

    /// Returns what a job needs, if anything. `queued` of its attempts wait on workers, and its owner holds `slots`.
    fn request(&self, job: &Job, queued: u64, slots: u64) -> Option<Request> {
        let unassigned = match job.has_work() {
            true => job.pending_shards.remaining(),
            // A suspect shard costs others a whole worker.
            false => u64::from(job.has_suspects() && slots == 0),
        };
        let has_devices = || job.candidates(&self.queues.active).has_other(&[]);
        (unassigned + queued > 0 && has_devices()).then(|| Request {
            job: job.id,
            slots: unassigned + queued,
            slice: job.pending_shards.time_slice(None, self.min_slice_ms(job)),
        })
    }
}

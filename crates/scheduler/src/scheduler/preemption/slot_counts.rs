//! The count of the slots that each owner holds and needs.

use std::collections::{BTreeMap, BTreeSet};

use shared::browser::Engine;
use shared::ids::{JobId, WorkerSessionId};
use shared::limits::LEASE_MS;

use super::Scheduler;
use crate::event::Owner;
use crate::fair_shares::{NEVER, OwnerSlots, Protection, Request, RunningAttempt};
use crate::job::Job;
use crate::pending_shards::{Holder, TimeSlice};
use crate::session::{Run, Session};

/// The time that a worker gets to begin an attempt for which it has a slot, in milliseconds.
const BEGIN_MS: u64 = 5_000;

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

/// An attempt that runs.
#[derive(Debug, Clone, Copy)]
struct Running<'a> {
    id: WorkerSessionId,
    session: &'a Session,
    job: &'a Job,
    run: Run,
    /// Unlike `run.run_ms`, this leaves out loading and uploading.
    timed_ms: u64,
}

impl Scheduler {
    pub(super) fn count_slots(&self) -> SlotCounts {
        let mut counts = SlotCounts::default();
        // Keyed by owner, and by whether the attempts have a share.
        let mut running: BTreeMap<(Owner, bool), Vec<Running<'_>>> = BTreeMap::new();
        let mut with_slot: BTreeSet<JobId> = BTreeSet::new();
        let mut queued_of: BTreeMap<JobId, u64> = BTreeMap::new();
        for id in &self.queues.busy {
            let session = &self.sessions[id];
            if !session.is_active() {
                continue;
            }
            let begun = self.running_on(*id, session);
            for (job, state) in &session.jobs {
                let own = begun.iter().filter(|it| it.job.id == *job).count() as u32;
                if state.held > own {
                    counts.queued.insert((*id, *job), state.held - own);
                    *queued_of.entry(*job).or_default() += u64::from(state.held - own);
                }
            }
            counts.examined += begun.len() + session.jobs.len();
            for it in begun {
                let has_share = self.preemption.has_share(it.job);
                with_slot.insert(it.job.id);
                let of_owner = running.entry((it.job.owner, has_share));
                of_owner.or_default().push(it);
            }
        }

        let mut owners: BTreeMap<(Owner, bool), OwnerSlots> = BTreeMap::new();
        for ((owner, has_share), attempts) in running {
            let mut usage = OwnerSlots::new(owner);
            usage.slots = attempts.len() as u64;
            usage.attempts = self.attempts(&attempts, has_share).into();
            owners.insert((owner, has_share), usage);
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

    fn running_on<'a>(&'a self, id: WorkerSessionId, session: &'a Session) -> Vec<Running<'a>> {
        let runs = session.runs(self.now).into_iter();
        let runs = runs.zip(self.timed_runs(session));
        let begun = runs.filter(|(run, _)| !self.is_held_up(session, *run));
        let running = begun.filter_map(|(run, timed)| {
            Some(Running {
                id,
                session,
                job: self.jobs.get(&run.job)?,
                run,
                timed_ms: timed.run_ms,
            })
        });
        running.collect()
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

    /// Describes the attempts of one owner, in the order in which they should be stopped.
    fn attempts(&self, attempts: &[Running<'_>], has_share: bool) -> Vec<RunningAttempt> {
        let longest = attempts.iter().enumerate();
        let longest = longest.max_by_key(|(_, it)| it.run.run_ms).map(|it| it.0);
        let attempts = attempts.iter().enumerate().map(|(index, it)| {
            let has_slice = has_share && Some(index) == longest;
            let running = RunningAttempt {
                holder: it.holder(),
                job: it.job.id,
                loss_ms: self.loss_ms(it),
                protection: self.protection(it, has_slice),
            };
            let is_unstoppable = running.protection.delay_ms == NEVER;
            ((is_unstoppable, has_slice, running.loss_ms), running)
        });
        let mut attempts: Vec<_> = attempts.collect();
        attempts.sort_by_key(|(rank, _)| *rank);
        attempts.into_iter().map(|(_, it)| it).collect()
    }

    fn loss_ms(&self, it: &Running<'_>) -> u64 {
        let holders = it.job.pending_shards.holders(it.run.slot.shard);
        if holders.first().is_some_and(|first| *first != it.holder()) {
            return 0;
        }
        let reported = it.session.updates.get(&it.run.attempt);
        let checkpoint_at = reported.and_then(|it| it.checkpoint_at);
        checkpoint_at.map_or(it.run.run_ms, |at| self.now.since(at))
    }

    fn protection(&self, it: &Running<'_>, has_slice: bool) -> Protection {
        let is_webkit = it.session.device.browser.map(|it| it.engine) == Some(Engine::Safari);
        let runs_wasm = it.job.exclusions.required.language.needs_runtime();
        if is_webkit && runs_wasm {
            return Protection::of(NEVER);
        }
        if has_slice {
            return Protection {
                delay_ms: 0,
                slice: self.time_slice(it.job, Some(it.run.slot.shard)),
                run_ms: it.timed_ms,
            };
        }
        // A short shard frees its slot by itself, and its executor need not be restarted.
        let patience_ms = self.config.preempt_after_ms;
        match it.job.shard_ms().is_some_and(|ms| ms < patience_ms) {
            true => Protection::of(patience_ms.saturating_sub(it.timed_ms)),
            false => Protection::of(0),
        }
    }

    fn time_slice(&self, job: &Job, shard: Option<u64>) -> TimeSlice {
        job.pending_shards.time_slice(shard, self.min_slice_ms(job))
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
            slice: self.time_slice(job, None),
        })
    }
}

impl Running<'_> {
    const fn holder(&self) -> Holder {
        Holder {
            session: self.id,
            attempt: self.run.attempt,
        }
    }
}

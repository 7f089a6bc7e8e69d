//! The state machine: one event in, effects out.
//!
//! This module has the state, the order of work within a step, and the read-only views. The event handlers
//! are in the submodules.

mod assignment;
mod balance;
mod changes;
mod checkpoints;
mod commits;
mod copies;
mod dispatch;
mod eligibility;
mod filling;
mod forecast;
mod handover;
mod hold_limit;
#[cfg(test)]
mod invariants;
mod leases;
mod lending;
mod membership;
mod multi_node;
mod preemption;
mod queues;
mod reports;
mod results;
mod reviews;
mod runs;
mod searches;
mod silence;
mod suspects;
mod switching;
mod tickets;
mod warm_workers;
mod yielding;

use std::collections::{BTreeMap, BTreeSet};

use shared::browser::Browser;
use shared::ids::{JobId, ShardIndex, WorkerId, WorkerSessionId};
use shared::job::Capacity;
use shared::limits::{BEAT_INTERVAL_MS, LEASE_MS};
use shared::time::Millis;

use crate::assignment_batch::AssignmentBatch;
use crate::config::SchedulerConfig;
use crate::event::{
    Command, Effect, Environment, Event, HeldShard, JobOutline, JobProgress, JobView,
    QuotaExceeded, WorkerView,
};
use crate::job::Job;
use crate::ledger::Uncommitted;
use crate::nonces::Nonces;
use crate::outbox::Outbox;
use crate::pace::RunModel;
use crate::rounds::Round;
use crate::session::{Session, SlotUse};
use crate::timers::{Timer, Timers};
use crate::trust::{Reputation, Trust};
use crate::watched::Watched;

use membership::SessionEnd;
use preemption::Preemption;
use queues::Queues;

pub use checkpoints::CheckpointAccess;
pub use runs::Demand;

/// A deadline missed by more than this means that the process was stalled, in milliseconds.
const STALL_MS: u64 = 3_000;

/// After a stall, timeouts are deferred for as long as it lasted and at least this long, because the messages
/// that workers sent meanwhile are still unread.
const MIN_DEFERRAL_MS: u64 = 2 * BEAT_INTERVAL_MS;

/// The state machine that assigns shards and accepts results. See the crate documentation.
#[derive(Debug)]
pub struct Scheduler {
    config: SchedulerConfig,
    nonces: Nonces,
    now: Millis,
    /// Serial number of the first batch that this step assigns.
    first_serial: u64,
    /// No worker is declared lost or late before this time.
    timeouts_deferred_until: Millis,
    jobs: Watched<JobId, Job>,
    sessions: Watched<WorkerSessionId, Session>,
    /// The session of each worker.
    workers: BTreeMap<WorkerId, WorkerSessionId>,
    timers: Timers,
    uncommitted: Uncommitted,
    /// Storage quota state. Affected jobs that store results wait.
    quota_exceeded: QuotaExceeded,
    /// The jobs whose results no client is waiting for. Such a job gets lower priority than the other jobs of the same
    /// API key.
    unfollowed: BTreeSet<JobId>,
    queues: Queues,
    preemption: Preemption,
    /// Scan cursors for jobs with suspect shards or requirements, workers to clear, and busy and idle ones.
    suspected_round: Round<JobId>,
    demanding_round: Round<JobId>,
    clearing_round: Round<(u64, WorkerSessionId)>,
    busy_round: Round<WorkerSessionId>,
    idle_round: Round<(u64, WorkerSessionId)>,
    model: RunModel,
    /// No worker has changed since the last scan for shards to take over, and its timer has not fired.
    is_balanced: bool,
    /// The earliest time of the next such scan.
    next_scan: Millis,
    /// Scan cursor for jobs that can claim more shards.
    claiming_round: Round<JobId>,
    /// Jobs with speculative attempts.
    speculating: BTreeSet<JobId>,
    /// Device reputation, for cross-checked jobs.
    trust: Trust,
    /// Draining sessions that may have become empty in this step.
    draining: BTreeSet<WorkerSessionId>,
    outbox: Outbox,
    /// The attempts that have ended in this step.
    slot_uses: Vec<SlotUse>,
}

impl Scheduler {
    /// Creates a scheduler. Nonces derive from `seed`, which must be secret and random, or workers could guess them.
    /// Tests use a fixed one.
    pub fn new(seed: [u8; 32], config: SchedulerConfig) -> Self {
        Self {
            config,
            nonces: Nonces::new(seed),
            now: Millis::default(),
            first_serial: 0,
            timeouts_deferred_until: Millis::default(),
            jobs: Watched::default(),
            sessions: Watched::default(),
            workers: BTreeMap::new(),
            timers: Timers::default(),
            uncommitted: Uncommitted::default(),
            quota_exceeded: QuotaExceeded::NOBODY,
            unfollowed: BTreeSet::new(),
            queues: Queues::default(),
            preemption: Preemption::default(),
            suspected_round: Round::default(),
            demanding_round: Round::default(),
            clearing_round: Round::default(),
            busy_round: Round::default(),
            idle_round: Round::default(),
            model: RunModel::default(),
            is_balanced: false,
            next_scan: Millis::default(),
            claiming_round: Round::default(),
            speculating: BTreeSet::new(),
            trust: Trust::new(seed),
            draining: BTreeSet::new(),
            outbox: Outbox::default(),
            slot_uses: Vec::new(),
        }
    }

    /// Merges reputation from an earlier process or another node.
    pub fn remember(&mut self, known: Reputation) {
        self.trust.remember(known);
    }

    /// Takes the reputation changes since the last call, for persisting. Nothing waits for that commit: lost
    /// trust is simply earned again.
    pub fn take_reputation(&mut self) -> Reputation {
        self.trust.take_changes()
    }

    /// Applies one event. `now` never goes back, and equal inputs give equal effects in equal order.
    ///
    /// Events for unknown sessions and jobs are ignored: they may have raced with the effect that ended them.
    pub fn step(&mut self, now: Millis, event: Event) -> Vec<Effect> {
        self.now = self.now.max(now);
        self.queues.usage.set_time(self.now);
        self.first_serial = self.nonces.peek().1;
        self.slot_uses.clear();
        self.note_stall();
        self.model.set_slots(self.queues.slots);
        let new_job = if let Event::JobReady(outline) = &event {
            Some(outline.job)
        } else {
            None
        };
        self.handle(event);
        while let Some(timer) = self.timers.pop_due(self.now) {
            if timer.is_silence_timeout() && self.is_deferring_timeouts() {
                self.timers.set(timer, self.timeouts_deferred_until);
            } else {
                self.fire(timer);
            }
        }
        self.dispatch(new_job);
        self.look_for_shards();
        self.persist_changes();
        self.emit_drained();
        self.outbox.take()
    }

    /// The time of the next `Event::Tick`; `None` if no timer is set.
    pub fn next_deadline(&self) -> Option<Millis> {
        self.timers.next()
    }

    /// The client-visible state of a running job.
    pub fn job(&self, job: JobId) -> Option<JobView> {
        let job = self.jobs.get(&job)?;
        Some(JobView {
            is_stalled: self.is_stalled(job),
            ..job.view(&self.queues.active, self.loading(job))
        })
    }

    /// Sequence number of a running job's last delta, committed or not; 0 for none.
    pub fn last_seq(&self, job: JobId) -> Option<u64> {
        self.jobs.get(&job).map(Job::last_seq)
    }

    /// Backpressure signal: more than `MAX_UNCOMMITTED_BYTES` are uncommitted, so the caller should hold back
    /// results.
    pub const fn is_congested(&self) -> bool {
        self.uncommitted.is_too_large()
    }

    /// A job for which the store rejects even the end. Other jobs continue.
    pub fn stuck_job(&self) -> Option<JobId> {
        self.uncommitted.stuck_job()
    }

    /// The session of a worker that is connected or in grace.
    pub fn session_of(&self, worker: &WorkerId) -> Option<WorkerSessionId> {
        self.workers.get(worker).copied()
    }

    /// Whether a session was given shards of a job that has not ended.
    pub fn was_given(&self, session: WorkerSessionId, job: JobId) -> bool {
        let job = self.jobs.get(&job);
        job.is_some_and(|job| job.members.contains(&session))
    }

    /// Whether a session holds an attempt of the job.
    pub fn holds(&self, session: WorkerSessionId, job: JobId) -> bool {
        self.sessions.get(&session).is_some_and(|it| it.holds(job))
    }

    /// Whether a worker may spend its time on loading `environment`: it takes work, holds none, and no job of another
    /// environment has shards for it.
    pub fn is_free_for(&self, session: WorkerSessionId, environment: Environment) -> bool {
        self.sessions.get(&session).is_some_and(|session| {
            let mut others = self
                .jobs
                .values()
                .filter(|it| it.environment != environment);
            !session.is_draining
                && session.held() == 0
                && !others.any(|job| job.has_work() && self.is_eligible(session, job))
        })
    }

    /// The number of available workers, including those stopped by their data limit, and the bytes that they
    /// have left today. `None` if there are none, or one has no limit.
    pub fn data_left(&self) -> Option<(usize, u64)> {
        self.queues.active.data_left()
    }

    /// All workers that are connected or in grace.
    pub fn workers(&self) -> Vec<WorkerView> {
        self.sessions
            .iter()
            .map(|(id, session)| WorkerView {
                session: *id,
                worker: session.worker.clone(),
                browser: session.device.browser,
                slots: u16::try_from(session.slots).expect("slots are at most MAX_SLOTS"),
                in_flight: session.held(),
                connected: session.is_connected,
                is_silent: session.silence.is_some(),
                job: session.main_job(),
                strikes: self.trust.strikes(session.device.profile),
                confirmed: self.trust.confirmed(session.device.profile),
                resources: session
                    .status
                    .is_reported()
                    .then(|| session.status.limits().resources),
                is_out_of_data: session.status.limits().data_left == Some(0),
            })
            .collect()
    }

    /// Total capacity of the workers that are connected or in their grace period.
    pub fn capacity(&self) -> Capacity {
        let slots = self.sessions.values().map(|session| session.slots);
        Capacity {
            workers: self.sessions.len() as u64,
            slots: slots.map(u64::from).sum(),
        }
    }

    /// Returns the newest browser among the workers of which results can be expected.
    pub fn newest_browser(&self) -> Option<Browser> {
        self.queues.active.newest_browser()
    }

    /// Returns the estimated memory of all uncommitted deltas, in bytes.
    pub const fn uncommitted_bytes(&self) -> usize {
        self.uncommitted.bytes()
    }

    /// Progress of every running job, in ID order. Cheap, as it omits reducer states.
    pub fn progress(&self) -> impl Iterator<Item = (JobId, JobProgress)> + '_ {
        let jobs = self.jobs.iter();
        jobs.map(|(id, job)| (*id, job.progress(&self.queues.active, self.loading(job))))
    }

    /// Returns a worker that holds an attempt of the job. Meant for jobs of one shard.
    pub fn holder(&self, job: JobId) -> Option<&WorkerId> {
        let holder = self.holders(self.jobs.get(&job)?).next();
        holder.map(|session| &session.worker)
    }

    /// Up to `most` shards that a session holds without a result, oldest assignment first.
    pub fn held_shards(&self, session: WorkerSessionId, most: usize) -> Vec<HeldShard> {
        let Some(session) = self.sessions.get(&session) else {
            return Vec::new();
        };
        let mut batches: Vec<&AssignmentBatch> = session.batches.values().collect();
        batches.retain(|batch| batch.held() > 0);
        batches.sort_unstable_by_key(|batch| batch.serial);
        let held = batches.into_iter().flat_map(|batch| {
            let held = batch.slots().filter(|(_, slot)| slot.is_held());
            held.filter_map(|(index, slot)| Some((batch.segment(index)?.0, slot.shard)))
        });
        held.filter_map(|(job, shard)| {
            let attempt = self.jobs.get(&job)?.pending_shards.attempt_number(shard);
            Some(HeldShard {
                job,
                shard: ShardIndex(shard),
                attempt,
            })
        })
        .take(most)
        .collect()
    }

    fn note_stall(&mut self) {
        let stood_ms = self.timers.next().map_or(0, |due| self.now.since(due));
        if stood_ms > STALL_MS {
            let deferral_ms = stood_ms.clamp(MIN_DEFERRAL_MS, LEASE_MS);
            self.timeouts_deferred_until =
                self.timeouts_deferred_until.max(self.now.plus(deferral_ms));
        }
    }

    fn is_deferring_timeouts(&self) -> bool {
        self.now < self.timeouts_deferred_until
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::JobReady(outline) => self.on_job_ready(*outline),
            Event::WorkerJoined {
                session,
                worker,
                device,
                slots,
                credit,
            } => self.on_joined(session, worker, device, slots, credit),
            Event::WorkerDetached { session } => self.on_detached(session),
            Event::WorkerSilent { session } => self.on_silent(session),
            Event::WorkerResponsive { session } => self.on_responsive(session),
            Event::WorkerSending { session } => self.on_sending(session),
            Event::WorkerResumed {
                session,
                worker,
                device,
                slots,
                credit,
                held,
            } => self.on_resumed(session, worker, device, slots, credit, &held),
            Event::WorkerSuspended {
                session,
                is_suspended,
            } => {
                if let Some(session) = self.sessions.change(session) {
                    session.is_suspended = is_suspended;
                }
            }
            Event::NumericClassReported { session, class } => {
                if let Some(session) = self.sessions.get_mut_unmarked(session) {
                    session.device.class = class;
                }
            }
            Event::WorkerStatus { session, status } => self.on_status(session, status),
            Event::WorkerLeft { session } => self.end_session(session, SessionEnd::Orderly),
            Event::WorkerPaused { session } => self.on_paused(session),
            Event::WorkerDraining { session } => self.on_draining(session),
            Event::TicketProved {
                session,
                nonce,
                jobs,
            } => self.on_ticket(session, nonce, &jobs),
            Event::Results { session, batches } => self.on_results(session, batches),
            Event::Credit { session, limit } => self.on_credit(session, limit),
            Event::Slots { session, slots } => self.on_slots(session, slots),
            Event::Beat { session, held } => self.on_beat(session, &held),
            Event::Update { session, update } => self.on_update(session, &update),
            Event::Rejected {
                session,
                rejections,
            } => self.on_refused(session, &rejections),
            Event::Committed { job, seq } => self.on_committed(job, seq),
            Event::CommitFailed { job, seq } => self.on_commit_failed(job, seq),
            Event::CommitRejected { job, seq, why } => self.on_commit_refused(job, seq, &why),
            Event::Granted { job, seq, granted } => self.on_granted(job, seq, &granted),
            Event::JobChange {
                job,
                elsewhere,
                seen,
            } => self.on_job_change(job, *elsewhere, seen),
            Event::SpareSlots { job, spare } => self.on_spare_slots(job, spare),
            Event::JobOver {
                job,
                ending,
                completed,
                failed,
            } => self.on_job_over(job, ending, (completed, failed)),
            Event::DevicePardoned { profile } => self.trust.pardon(profile),
            Event::Control { job, command } => self.on_control(job, command),
            Event::ResultsFull(quota_exceeded) => self.on_results_full(quota_exceeded),
            Event::Unfollowed(jobs) => self.unfollowed = jobs.into_iter().collect(),
            Event::Keys(owners) => self.preemption.set_keys(owners),
            Event::RemoteBrowser(browser) => self.queues.active.remote_browser = browser,
            Event::Tick => {}
        }
    }

    fn on_results_full(&mut self, quota_exceeded: QuotaExceeded) {
        self.quota_exceeded = quota_exceeded;
        let jobs: Vec<JobId> = self.jobs.keys().copied().collect();
        for id in jobs {
            let is_new = |job: &Job| job.is_over_quota != job.is_held_back_by(&self.quota_exceeded);
            if self.jobs.get(&id).is_some_and(is_new)
                && let Some(job) = self.jobs.change(id)
            {
                job.is_over_quota = !job.is_over_quota;
                self.outbox.job_changed(id);
            }
        }
        for session in self.queues.busy.clone() {
            self.take_back_blocked_uploads(session);
        }
    }

    fn on_control(&mut self, id: JobId, command: Command) {
        if let Some(job) = self.jobs.change(id) {
            job.control(command);
            self.is_balanced = false;
        }
    }

    fn fire(&mut self, timer: Timer) {
        match timer {
            Timer::Retry(job) => self.persist_again(job),
            Timer::Reclaim(job) => {
                if let Some(it) = self.jobs.change(job) {
                    it.pending_shards.stop_withholding();
                }
            }
            Timer::Lent(job) => {
                if let Some(it) = self.jobs.change(job) {
                    it.set_lending(false);
                }
            }
            Timer::Backoff(job) => {
                if let Some(it) = self.jobs.change(job) {
                    it.pending_shards.expire_backoffs(self.now);
                }
            }
            Timer::CompileError(job) => {
                if let Some(it) = self.jobs.change(job) {
                    it.reconsider_compile_error(&self.queues.active);
                }
            }
            Timer::Review(job) => self.review(job),
            Timer::Grace(session) => self.end_session(session, SessionEnd::Vanished),
            Timer::Silence(session) => self.on_silent(session),
            Timer::Lease(session) => self.expire_leases(session),
            Timer::Pause(session) => {
                if let Some(it) = self.sessions.change(session) {
                    it.is_paused = false;
                }
            }
            Timer::Wake => self.wake_resting(),
            Timer::Shares => self.review_shares(),
            Timer::Balance => {
                self.is_balanced = false;
                self.revoke_overdue_copies();
            }
        }
    }

    fn on_job_ready(&mut self, outline: JobOutline) {
        let id = outline.job;
        if self.jobs.contains_key(&id) {
            return;
        }
        let is_reclaimed = outline.reclaim;
        let mut job = Job::new(outline, self.now);
        job.is_over_quota = job.is_held_back_by(&self.quota_exceeded);
        job.end_if_complete();
        if !is_reclaimed || self.config.reclaim_ms == 0 {
            job.pending_shards.stop_withholding();
        } else if job.pending_shards.is_withholding() {
            let at = self.now.plus(self.config.reclaim_ms);
            self.timers.set(Timer::Reclaim(id), at);
        }
        self.queues.usage.add_job(job.usage_key());
        self.model.add_job(job.environment);
        self.watch_shares(job.owner);
        self.jobs.insert(id, job);
        self.stop_after_hit(id);
    }
}

#[cfg(test)]
mod tests;

//! Black-box assertions on every step.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::{AttemptId, JobId, Nonce, WorkerId, WorkerSessionId};
use shared::job::Redundancy;
use shared::limits::{MAX_ATTEMPTS_PER_LEAF, MAX_JOBS_PER_LEAF, MAX_SHARD_ATTEMPTS};
use shared::time::Millis;
use shared::wire::{AttemptRange, Disposed, Disposition, Stage};

use super::jobs::lost_shard;
use super::store::Store;
use crate::{Command, Delta, Effect, Event, JobAssignment, Network, Scheduler, SchedulerConfig};

/// An assignment batch that was sent.
#[derive(Debug)]
struct Sent {
    session: WorkerSessionId,
    shards: Vec<(JobId, u64)>,
}

#[derive(Debug, Default)]
pub(super) struct Checks {
    started_at: Millis,
    /// High-water marks of the jobs that this process loaded at start.
    found_marks: BTreeMap<JobId, u64>,
    /// Completed shard counts of the jobs that this process loaded at start.
    found_completed: BTreeMap<JobId, u64>,
    /// Shards of each job that workers were given credit for by this process.
    credited: BTreeMap<JobId, u64>,
    /// Shards below the marks that a worker brought back.
    brought_back: BTreeSet<(JobId, u64)>,
    /// Assignment batches sent by any process.
    sent: BTreeMap<Nonce, Sent>,
    /// Batches that this process sent or saw a ticket for.
    known: BTreeSet<Nonce>,
    /// Attempts that workers validly hold, judging by events and effects alone.
    live: BTreeMap<(JobId, u64), BTreeSet<AttemptId>>,
    /// Results that wait for their disposition.
    owed: BTreeSet<(WorkerSessionId, AttemptId)>,
    /// Results whose disposition is optional: the connection was lost, so the worker resends them.
    excused: BTreeSet<(WorkerSessionId, AttemptId)>,
    /// Workers of all processes that a shard was given to.
    given_to: BTreeMap<(JobId, u64), BTreeSet<WorkerId>>,
    revoked: BTreeSet<AttemptId>,
    failing: BTreeSet<AttemptId>,
    credits: BTreeMap<WorkerSessionId, u32>,
    workers: BTreeMap<WorkerId, WorkerSessionId>,
    networks: BTreeMap<WorkerId, Network>,
    draining: BTreeSet<WorkerSessionId>,
    /// Jobs that must get no assignments because their owners paused or cancelled them.
    paused: BTreeSet<JobId>,
    cancelled: BTreeSet<JobId>,
}

impl Checks {
    /// Resets the per-process state after a server crash.
    pub(super) fn restart(&mut self, now: Millis, store: &Store) {
        self.started_at = now;
        self.found_marks = store
            .rows
            .values()
            .map(|row| (row.spec.job, row.high_water))
            .collect();
        self.found_completed = store
            .rows
            .values()
            .map(|row| (row.spec.job, row.completed.len() as u64))
            .collect();
        self.credited.clear();
        self.brought_back.clear();
        self.known.clear();
        self.live.clear();
        self.owed.clear();
        self.excused.clear();
        self.credits.clear();
        self.workers.clear();
        self.paused.clear();
        self.cancelled.clear();
    }

    /// Records an event before the scheduler handles it.
    pub(super) fn before(&mut self, event: &Event) {
        match event {
            Event::WorkerJoined {
                session,
                worker,
                device,
                credit,
                ..
            } => {
                self.networks.insert(worker.clone(), device.network);
                self.connected(*session, worker, *credit);
            }
            Event::WorkerResumed {
                session,
                worker,
                credit,
                held,
                ..
            } => {
                let was_known = self.workers.get(worker) == Some(session);
                self.connected(*session, worker, *credit);
                let kept = held
                    .iter()
                    .filter(|entry| was_known && entry.stage != Stage::Finished)
                    .filter(|entry| self.known.contains(&entry.range.nonce));
                for attempt in kept
                    .flat_map(|entry| entry.range.attempts())
                    .collect::<Vec<_>>()
                {
                    self.mark_live(attempt);
                }
            }
            Event::WorkerDetached { session } => {
                self.credits.remove(session);
                let owed = self.owed.extract_if(.., |(to, _)| to == session);
                self.excused.extend(owed);
                self.forget_session(*session);
            }
            Event::WorkerSilent { session } => self.forget_live(*session),
            Event::WorkerLeft { session } => {
                self.credits.remove(session);
                self.forget_session(*session);
            }
            Event::WorkerDraining { session } => drop(self.draining.insert(*session)),
            Event::Results { session, batches } if self.credits.contains_key(session) => {
                for batch in batches {
                    for row in &batch.rows {
                        let attempt = AttemptId {
                            nonce: batch.nonce,
                            index: row.index,
                        };
                        self.owed.insert((*session, attempt));
                        self.unmark_live(*session, attempt);
                        if !row.result.has_returned() {
                            self.failing.insert(attempt);
                        }
                    }
                }
            }
            Event::Rejected {
                session,
                rejections,
            } => {
                for range in rejections.iter().filter_map(|rejection| rejection.range) {
                    for attempt in range.attempts().take(MAX_ATTEMPTS_PER_LEAF) {
                        self.unmark_live(*session, attempt);
                    }
                }
            }
            Event::TicketProved { nonce, jobs, .. } => {
                self.known.insert(*nonce);
                for job in jobs {
                    let shards = job.shards.iter().map(|(shard, _)| (job.job, shard.0));
                    self.brought_back.extend(shards);
                }
            }
            Event::Credit { session, limit } => {
                if let Some(credit) = self.credits.get_mut(session) {
                    *credit = *limit;
                }
            }
            Event::Control { job, command } => match command {
                Command::Pause => drop(self.paused.insert(*job)),
                Command::Resume => drop(self.paused.remove(job)),
                Command::Cancel | Command::Abandon => drop(self.cancelled.insert(*job)),
            },
            Event::JobReady(outline) => {
                if outline.is_paused {
                    self.paused.insert(outline.job);
                }
            }
            Event::Results { .. }
            | Event::WorkerResponsive { .. }
            | Event::WorkerSending { .. }
            | Event::WorkerSuspended { .. }
            | Event::WorkerPaused { .. }
            | Event::NumericClassReported { .. }
            | Event::WorkerStatus { .. }
            | Event::RemoteBrowser(_)
            | Event::Update { .. }
            | Event::Beat { .. }
            | Event::Slots { .. }
            | Event::Committed { .. }
            | Event::CommitFailed { .. }
            | Event::CommitRejected { .. }
            | Event::ResultsFull(_)
            | Event::Unfollowed(_)
            | Event::Keys(_)
            | Event::DevicePardoned { .. }
            | Event::Granted { .. }
            | Event::JobChange { .. }
            | Event::SpareSlots { .. }
            | Event::JobOver { .. }
            | Event::Tick => {}
        }
    }

    /// Checks the effects of a step.
    pub(super) fn after(
        &mut self,
        now: Millis,
        effects: &[Effect],
        store: &Store,
        scheduler: &Scheduler,
        config: &SchedulerConfig,
    ) {
        for effect in effects {
            match effect {
                Effect::Assign {
                    session,
                    nonce,
                    jobs,
                } => {
                    self.check_assignment(now, *session, *nonce, jobs, store, config);
                    self.check_credit(*session, scheduler);
                }
                Effect::Dispose { session, disposed } => {
                    for entry in disposed {
                        self.check_disposition(*session, *entry, store);
                    }
                }
                Effect::Revoke { session, ranges } => self.check_revocation(*session, ranges),
                Effect::JobChanged { job } => {
                    let view = scheduler.job(*job).expect("a changed job is known");
                    let row = &store.rows[job];
                    let stored = row.completed.len();
                    assert!(u128::from(view.progress.completed) <= stored);
                    let is_current = u128::from(view.progress.completed) == stored;
                    assert!(!is_current || view.reducer_state == row.reducer_state);
                    assert!(view.progress.in_flight <= row.spec.shards);
                    self.check_credit_for(*job, view.progress.completed);
                }
                Effect::Contributed {
                    job,
                    contributions,
                    results,
                } => {
                    let shards: u64 = contributions.iter().map(|it| it.completed).sum();
                    let row = &store.rows[job];
                    let is_sharded = row.spec.reducer().is_some();
                    assert!(results.len() as u64 == if is_sharded { shards } else { 0 });
                    for (shard, result) in results.iter() {
                        assert!(row.completed.contains(shard.0), "commit before effect");
                        let expected = row.spec.result(shard.0, row.spec.is_broken(shard.0));
                        assert_eq!(*result, expected);
                    }
                    *self.credited.entry(*job).or_default() += shards;
                }
                Effect::JobEnded { job, completed, .. } => {
                    assert!(store.rows[job].end.is_some(), "commit before effect");
                    self.check_credit_for(*job, *completed);
                    assert_eq!(scheduler.job(*job), None);
                    self.live.retain(|(it, _), _| it != job);
                }
                Effect::SessionEnded { session } => {
                    self.forget_session(*session);
                    let sent = &self.sent;
                    self.known.retain(|nonce| sent[nonce].session != *session);
                }
                Effect::Persist(delta) => self.check_end(delta),
                Effect::Drained { session } => {
                    let mut owed = self.owed.iter().filter(|(owed_to, _)| owed_to == session);
                    assert_eq!(owed.next(), None, "it was told of all its results");
                    assert_eq!(scheduler.held_by_session(*session), 0);
                }
                Effect::Welcome { .. } | Effect::JobSwitched { .. } | Effect::Struck { .. } => {}
            }
        }
    }

    /// Asserts that every received result got a disposition.
    pub(super) fn check_nothing_is_owed(&self) {
        assert!(self.owed.is_empty(), "no disposition for {:?}", self.owed);
    }

    fn check_assignment(
        &mut self,
        now: Millis,
        session: WorkerSessionId,
        nonce: Nonce,
        jobs: &[JobAssignment],
        store: &Store,
        config: &SchedulerConfig,
    ) {
        assert!(self.credits.contains_key(&session), "it is connected");
        assert!(
            !self.draining.contains(&session),
            "a draining session gets no work"
        );
        let mut shards = Vec::new();
        for job in jobs {
            let row = &store.rows[&job.job];
            assert!(row.end.is_none(), "the job runs");
            assert!(
                !self.paused.contains(&job.job),
                "a paused job is not assigned"
            );
            assert!(
                !self.cancelled.contains(&job.job),
                "a cancelled job is not assigned"
            );
            for (shard, number) in &job.shards {
                let key = (job.job, shard.0);
                assert!(*number >= 1);
                assert!(!row.completed.contains(shard.0), "I1: {key:?} is done");
                assert!(shard.0 < row.high_water, "{key:?} is reserved first");
                let is_withheld = self.found_marks.get(&job.job) > Some(&shard.0)
                    && !self.brought_back.contains(&key);
                assert!(
                    !is_withheld || now >= self.started_at.plus(config.reclaim_ms),
                    "{key:?} may be with a worker from before the restart"
                );
                if self.live.get(&key).is_some_and(|live| !live.is_empty()) {
                    self.check_double(key, *number, session, jobs);
                }
                self.note_given(key, session);
                shards.push(key);
            }
        }
        assert!((1..=MAX_ATTEMPTS_PER_LEAF).contains(&shards.len()));
        assert!((1..=MAX_JOBS_PER_LEAF).contains(&jobs.len()));
        for (key, index) in shards.iter().zip(0..) {
            let attempt = AttemptId { nonce, index };
            self.live.entry(*key).or_default().insert(attempt);
        }
        let old = self.sent.insert(nonce, Sent { session, shards });
        assert!(old.is_none(), "nonces are used once");
        self.known.insert(nonce);
    }

    /// Asserts that a held shard is copied to at most one other worker, in a batch of its job alone.
    fn check_double(
        &mut self,
        key: (JobId, u64),
        number: u32,
        session: WorkerSessionId,
        jobs: &[JobAssignment],
    ) {
        let live = &self.live[&key];
        let holder = live
            .first()
            .map(|attempt| self.sent[&attempt.nonce].session);
        assert!(
            live.len() == 1 && holder != Some(session),
            "{key:?}: {live:?}"
        );
        assert!(number >= 2 && jobs.len() == 1);
    }

    fn note_given(&mut self, key: (JobId, u64), session: WorkerSessionId) {
        let owner = self.workers.iter().find(|(_, id)| **id == session);
        let worker = owner.expect("the session has a worker").0.clone();
        self.given_to.entry(key).or_default().insert(worker);
    }

    /// Asserts that a shard fails its job for lost workers only after `MAX_SHARD_ATTEMPTS` networks were given it. The
    /// model has too few workers to reach the limit for a single network.
    fn check_end(&self, delta: &Delta) {
        if let Some(shard) = delta.end.as_ref().and_then(lost_shard) {
            let workers = self.given_to[&(delta.job, shard)].iter();
            let networks: BTreeSet<_> = workers.map(|worker| self.networks[worker]).collect();
            assert!(networks.len() >= MAX_SHARD_ATTEMPTS);
        }
    }

    /// Asserts that every shard that this process completed is credited to exactly one worker.
    fn check_credit_for(&self, job: JobId, completed: u64) {
        let found = self.found_completed.get(&job).copied().unwrap_or(0);
        let credited = self.credited.get(&job).copied().unwrap_or(0);
        assert_eq!(found + credited, completed, "{job:?}: shards and credit");
    }

    fn check_credit(&self, session: WorkerSessionId, scheduler: &Scheduler) {
        let held = scheduler.held_by_session(session);
        assert!(held <= self.credits[&session], "I7: credit");
    }

    fn check_disposition(&mut self, session: WorkerSessionId, entry: Disposed, store: &Store) {
        for attempt in entry.range.attempts() {
            let received = (session, attempt);
            assert!(
                self.owed.remove(&received) || self.excused.remove(&received),
                "{attempt:?}: {:?} for nothing",
                entry.disposition
            );
            let sent = self
                .sent
                .get(&attempt.nonce)
                .filter(|sent| sent.session == session)
                .and_then(|sent| sent.shards.get(attempt.index as usize));
            let is_stored = sent.is_some_and(|(job, shard)| {
                let row = &store.rows[job];
                row.completed.contains(*shard) || row.end.is_some()
            });
            // A cross-checked result may be dropped, because it is recomputed, at worst after a restart.
            let is_refused = sent.is_some_and(|(job, _)| {
                let row = &store.rows[job];
                row.rejection.is_some() || row.spec.redundancy != Redundancy::default()
            });
            match entry.disposition {
                Disposition::Durable | Disposition::Duplicate => {
                    assert!(is_stored, "I2: {attempt:?} is stored");
                }
                Disposition::Stale => {
                    let is_lost =
                        !self.failing.contains(&attempt) && !self.revoked.contains(&attempt);
                    assert!(sent.is_some(), "{attempt:?} was never given");
                    assert!(
                        is_stored || is_refused || !is_lost,
                        "the result of {attempt:?} is lost"
                    );
                }
                Disposition::Rejected => {
                    let is_known = self.known.contains(&attempt.nonce);
                    assert!(sent.is_none() || !is_known, "{attempt:?} was given");
                }
            }
        }
    }

    fn check_revocation(&mut self, session: WorkerSessionId, ranges: &[AttemptRange]) {
        assert!(self.credits.contains_key(&session), "it is connected");
        for attempt in ranges.iter().flat_map(|range| range.attempts()) {
            self.revoked.insert(attempt);
            self.unmark_live(session, attempt);
        }
    }

    fn connected(&mut self, session: WorkerSessionId, worker: &WorkerId, credit: u32) {
        if let Some(old) = self.workers.insert(worker.clone(), session) {
            self.credits.remove(&old);
        }
        self.forget_session(session);
        self.workers.insert(worker.clone(), session);
        self.credits.insert(session, credit);
    }

    fn forget_session(&mut self, session: WorkerSessionId) {
        self.forget_live(session);
        self.owed.retain(|(owed_to, _)| *owed_to != session);
    }

    fn forget_live(&mut self, session: WorkerSessionId) {
        let sent = &self.sent;
        for attempts in self.live.values_mut() {
            attempts.retain(|attempt| sent[&attempt.nonce].session != session);
        }
    }

    fn mark_live(&mut self, attempt: AttemptId) {
        if let Some(key) = self.shard_of(attempt) {
            self.live.entry(key).or_default().insert(attempt);
        }
    }

    fn unmark_live(&mut self, session: WorkerSessionId, attempt: AttemptId) {
        let is_own = self
            .sent
            .get(&attempt.nonce)
            .is_some_and(|sent| sent.session == session);
        if let Some(key) = self.shard_of(attempt).filter(|_| is_own) {
            self.live.entry(key).or_default().remove(&attempt);
        }
    }

    fn shard_of(&self, attempt: AttemptId) -> Option<(JobId, u64)> {
        let sent = self.sent.get(&attempt.nonce)?;
        sent.shards.get(attempt.index as usize).copied()
    }
}

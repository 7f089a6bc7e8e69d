//! Invariants of the scheduler's state, which tests check after every step.

mod offers;

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::{JobId, WorkerSessionId};

use super::Scheduler;
use crate::affinity::Affinity;
use crate::assignment_batch::{Slot, SlotState, attempt};
use crate::event::Owner;
use crate::pending_shards::Holder;
use crate::session::{FULL, Session};
use crate::timers::Timer;

impl Scheduler {
    /// Panics if two parts of the state contradict each other.
    pub(crate) fn check_invariants(&self) {
        for (id, session) in self.sessions.iter() {
            assert_eq!(self.workers.get(&session.worker), Some(id));
            session.check_counts();
            let is_watched = self.timers.is_set(Timer::Lease(*id));
            assert!(is_watched || session.held() == 0, "leases are watched");
            for job in session.jobs.keys() {
                assert!(
                    self.jobs[job].members.contains(id),
                    "a job knows its members"
                );
            }
        }
        assert_eq!(self.workers.len(), self.sessions.len());
        self.check_queues();
        self.check_affinity();
        self.check_selections();
        let (held, taken) = self.attempts_by_job();
        for (id, job) in self.jobs.iter() {
            let none = BTreeMap::new();
            let held = held.get(id).unwrap_or(&none);
            for session in &job.members {
                assert!(self.sessions[session].jobs.contains_key(id));
            }
            if !job.is_ending() {
                job.check(held);
            }
            for (shard, slot) in taken.get(id).into_iter().flatten() {
                assert!(slot.is_tracked, "taken shard {shard} is tracked");
            }
        }
        let bytes: usize = self.jobs.values().map(|job| job.ledger.bytes()).sum();
        assert_eq!(self.uncommitted.bytes(), bytes);
    }

    /// Returns the number of attempts that the session holds.
    pub(crate) fn held_by_session(&self, session: WorkerSessionId) -> u32 {
        self.sessions[&session].held()
    }

    /// Panics if any state of an ended job remains.
    pub(crate) fn check_nothing_is_left(&self) {
        assert!(self.jobs.is_empty());
        assert!(self.queues.usage.is_empty(), "{:?}", self.queues.usage);
        assert_eq!(self.uncommitted.bytes(), 0);
        for session in self.sessions.values() {
            assert!(session.batches.is_empty(), "{:?}", session.batches);
            assert!(session.jobs.is_empty());
            assert_eq!(session.held(), 0);
        }
    }

    #[expect(clippy::type_complexity, reason = "a pair of maps for one caller")]
    fn attempts_by_job(
        &self,
    ) -> (
        BTreeMap<JobId, BTreeMap<u64, Vec<(Holder, Slot)>>>,
        BTreeMap<JobId, Vec<(u64, Slot)>>,
    ) {
        let mut held: BTreeMap<_, BTreeMap<_, Vec<_>>> = BTreeMap::new();
        let mut taken: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (id, session) in self.sessions.iter() {
            for (nonce, batch) in &session.batches {
                for (index, slot) in batch.slots() {
                    let (job, _) = batch.segment(index).unwrap();
                    let holder = Holder {
                        session: *id,
                        attempt: attempt(*nonce, index),
                    };
                    match slot.state {
                        SlotState::Held { .. } => held
                            .entry(job)
                            .or_default()
                            .entry(slot.shard)
                            .or_default()
                            .push((holder, slot)),
                        SlotState::Taken | SlotState::Late => {
                            taken.entry(job).or_default().push((slot.shard, slot));
                        }
                        SlotState::Received | SlotState::Disposed | SlotState::Over => {}
                    }
                }
            }
        }
        (held, taken)
    }

    fn check_affinity(&self) {
        let mut expected = Affinity::default();
        for (id, session) in self.sessions.iter() {
            expected.add_report(*id, &session.status, session.positions.idle);
        }
        assert_eq!(self.queues.affinity, expected);
        let out_of_data = self.sessions.values().filter(|it| it.is_out_of_data());
        assert_eq!(self.queues.active.out_of_data, out_of_data.count());
    }

    fn check_queues(&self) {
        let clearing = self.sessions.iter().filter(|(_, it)| it.is_clearing);
        assert!(clearing.map(|(id, _)| *id).eq(self.queues.clearing));
        let active: Vec<&Session> = self.sessions.values().filter(|it| it.is_active()).collect();
        let slots: u64 = active.iter().map(|it| u64::from(it.slots)).sum();
        assert_eq!(self.queues.counts(), (slots, active.len()));
        let idle: BTreeSet<_> = self.queues.idle.iter().map(|(_, id)| *id).collect();
        for (id, session) in self.sessions.iter() {
            assert_eq!(session.is_idle(), idle.contains(id), "idle ones wait");
        }
        assert!(idle.len() <= self.sessions.len());
        for job in self.jobs.values() {
            assert_eq!(
                job.queue_entry.position.is_some(),
                job.has_work(),
                "jobs with work wait"
            );
        }
        let mut long_shards: BTreeMap<Owner, u64> = BTreeMap::new();
        for job in self.jobs.values() {
            *long_shards.entry(job.owner).or_default() += job.long_shards();
        }
        assert!(
            long_shards.len() < 2 || self.timers.is_set(Timer::Shares),
            "I10: the shares of several owners are reviewed"
        );
        for (owner, shards) in long_shards {
            assert_eq!(self.queues.jobs.long_shards(owner), shards);
        }
    }
}

impl Session {
    fn check_counts(&self) {
        let mut by_job: BTreeMap<JobId, u32> = BTreeMap::new();
        let (mut held, mut taken) = (0, 0);
        for batch in self.batches.values() {
            assert!(!batch.is_over(), "leaves that are over are forgotten");
            for (index, slot) in batch.slots() {
                match slot.state {
                    SlotState::Held { .. } => {
                        held += 1;
                        *by_job.entry(batch.segment(index).unwrap().0).or_default() += 1;
                    }
                    SlotState::Taken | SlotState::Late => taken += 1,
                    SlotState::Received | SlotState::Disposed | SlotState::Over => {}
                }
            }
        }
        assert_eq!((self.held(), self.taken()), (held, taken));
        for (job, state) in &self.jobs {
            assert_eq!(state.held, by_job.remove(job).unwrap_or(0));
        }
        assert!(by_job.is_empty(), "every held attempt has a job state");
        assert!(self.fill() <= 1 << 40 && FULL > 0);
    }
}

//! Handover of shards when their worker moves to another node.
//!
//! The new node claims the shards that the worker holds (`migrated`). The old node sees the claim and returns
//! them to the store, which reserves them for the claimant. The rest works as after a restart.

use range_set_blaze::RangeSetBlaze;
use shared::ids::{JobId, WorkerSessionId};
use shared::wire::{ResultBatch, ResultRow, Stage};

use super::Scheduler;
use super::membership::SessionEnd;
use crate::assignment_batch::SlotState;
use crate::ledger::Verdict;
use crate::migrated::MigratedAttempt;
use crate::pending_shards::Holder;

impl Scheduler {
    /// Parks an attempt if another node may own its shard. Returns whether it is parked.
    pub(super) fn await_shard(&mut self, holder: Holder, stage: Stage, number: u32) -> bool {
        let found = self.find(holder);
        let Some((job, slot)) = found.filter(|(_, slot)| slot.state == SlotState::Taken) else {
            return false;
        };
        let migrated_attempt = MigratedAttempt {
            holder,
            stage,
            number,
            since: self.now,
            result: None,
        };
        let job = self.jobs.change(job);
        job.is_some_and(|job| {
            job.may_be_elsewhere(slot.shard) && job.migrated.admit(slot.shard, migrated_attempt)
        })
    }

    /// Unparks attempts: workers keep those whose shards are now local, and buffered results are processed.
    pub(super) fn unpark_migrated(&mut self, migrated: Vec<MigratedAttempt>) {
        let mut results: Vec<(WorkerSessionId, ResultBatch)> = Vec::new();
        for migrated_attempt in migrated {
            let Holder { session, attempt } = migrated_attempt.holder;
            if migrated_attempt.result.is_some()
                && let Some(session) = self.sessions.change(session)
            {
                session.set_state(attempt, SlotState::Taken);
            }
            let slot = self.find(migrated_attempt.holder);
            if slot.is_none_or(|(_, slot)| slot.state != SlotState::Taken) {
                continue;
            }
            if !self.take_again(
                migrated_attempt.holder,
                migrated_attempt.stage,
                migrated_attempt.number,
            ) {
                self.discard_unneeded(migrated_attempt.holder, migrated_attempt.stage);
            }
            let Some(result) = migrated_attempt.result else {
                continue;
            };
            let (nonce, index) = (attempt.nonce, attempt.index);
            let row = ResultRow { index, result };
            match results.last_mut() {
                Some((last, batch)) if *last == session && batch.nonce == nonce => {
                    batch.rows.push(row)
                }
                Some(_) | None => results.push((
                    session,
                    ResultBatch {
                        nonce,
                        rows: vec![row],
                    },
                )),
            }
        }
        for (session, batch) in results {
            self.on_results(session, vec![batch]);
        }
    }

    /// Dismisses parked attempts whose job has ended.
    pub(super) fn dismiss_migrated(&mut self, migrated: Vec<MigratedAttempt>) {
        for migrated_attempt in migrated {
            match migrated_attempt.result {
                Some(_) => self.send_dispositions(&[Verdict::stale(&migrated_attempt.holder)]),
                None => self.refuse_return(migrated_attempt.holder),
            }
        }
    }

    /// Drops a session's parked attempts. If it `goes_on`, it lists them again, except for buffered results.
    pub(super) fn forget_migrated(&mut self, id: WorkerSessionId, goes_on: bool) {
        let Some(session) = self.sessions.get(&id) else {
            return;
        };
        for job in session.jobs.keys() {
            if let Some(job) = self.jobs.get_mut_unmarked(*job) {
                job.migrated.forget_session(id, goes_on);
            }
        }
    }

    /// Releases shards that workers of other nodes hold, and stops waiting for their disconnected local
    /// holders.
    pub(super) fn hand_over(&mut self, id: JobId, wanted: &RangeSetBlaze<u64>) {
        let Some(job) = self.jobs.get(&id).filter(|_| !wanted.is_empty()) else {
            return;
        };
        let has_moved = |session: &WorkerSessionId| {
            let away = self.sessions.get(session).filter(|it| !it.is_connected);
            let mut batches = away.into_iter().flat_map(|it| it.batches.values());
            batches.any(|batch| {
                let indices = batch.segments_of(id).into_iter().flatten();
                let mut slots = indices.filter_map(|index| batch.slot(index));
                slots.any(|slot| slot.is_held() && wanted.contains(slot.shard))
            })
        };
        let moved: Vec<WorkerSessionId> = job.members.iter().copied().filter(has_moved).collect();
        for session in moved {
            self.end_session(session, SessionEnd::Orderly);
        }
        if let Some(job) = self.jobs.change(id) {
            job.give_away(wanted);
        }
    }
}

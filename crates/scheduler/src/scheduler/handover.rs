//! Shards follow their workers from one server to another.
//!
//! The server to which a worker has come asks for what it holds (`guests`). The one that it has left hears of that, and
//! gives those shards back to the store, which keeps them for who asked. From there on all is as after a restart.

use range_set_blaze::RangeSetBlaze;
use shared::ids::{JobId, SessionId};
use shared::wire::{ResultBatch, ResultRow, Stage};

use super::Scheduler;
use super::membership::Farewell;
use crate::guests::Guest;
use crate::leaf::SlotState;
use crate::ledger::Verdict;
use crate::supply::Holder;

impl Scheduler {
    /// Has an attempt wait for its shard, where another server may have that. Whether it does.
    pub(super) fn await_shard(&mut self, holder: Holder, stage: Stage, number: u32) -> bool {
        let found = self.find(holder);
        let Some((job, slot)) = found.filter(|(_, slot)| slot.state == SlotState::Taken) else {
            return false;
        };
        let guest = Guest {
            holder,
            stage,
            number,
            since: self.now,
            result: None,
        };
        let job = self.jobs.change(job);
        job.is_some_and(|job| {
            job.may_be_elsewhere(slot.shard) && job.guests.admit(slot.shard, guest)
        })
    }

    /// Attempts wait no longer: their workers keep those whose shards are here, and results that have come are taken in.
    pub(super) fn take_up(&mut self, guests: Vec<Guest>) {
        let mut results: Vec<(SessionId, ResultBatch)> = Vec::new();
        for guest in guests {
            let Holder { session, attempt } = guest.holder;
            if guest.result.is_some()
                && let Some(session) = self.sessions.change(session)
            {
                session.set_state(attempt, SlotState::Taken);
            }
            let slot = self.find(guest.holder);
            if slot.is_none_or(|(_, slot)| slot.state != SlotState::Taken) {
                continue;
            }
            if !self.take_again(guest.holder, guest.stage, guest.number) {
                self.do_without(guest.holder, guest.stage);
            }
            let Some(result) = guest.result else {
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

    /// The job for whose shards they waited has ended.
    pub(super) fn send_away(&mut self, guests: Vec<Guest>) {
        for guest in guests {
            match guest.result {
                Some(_) => self.pronounce(&[Verdict::stale(&guest.holder)]),
                None => self.refuse_return(guest.holder),
            }
        }
    }

    /// What waits of a session is forgotten. Where it `goes_on` it lists that anew, but for results that are here.
    pub(super) fn forget_guests(&mut self, id: SessionId, goes_on: bool) {
        let Some(session) = self.sessions.get(&id) else {
            return;
        };
        for job in session.shares.keys() {
            if let Some(job) = self.jobs.unnoted(*job) {
                job.guests.forget_session(id, goes_on);
            }
        }
    }

    /// Workers of other servers hold these shards. Whoever had them here and is away is waited for no longer.
    pub(super) fn hand_over(&mut self, id: JobId, wanted: &RangeSetBlaze<u64>) {
        let Some(job) = self.jobs.get(&id).filter(|_| !wanted.is_empty()) else {
            return;
        };
        let has_moved = |session: &SessionId| {
            let away = self.sessions.get(session).filter(|it| !it.is_connected);
            let mut leaves = away.into_iter().flat_map(|it| it.leaves.values());
            leaves.any(|leaf| {
                let indices = leaf.segments_of(id).into_iter().flatten();
                let mut slots = indices.filter_map(|index| leaf.slot(index));
                slots.any(|slot| slot.is_held() && wanted.contains(slot.shard))
            })
        };
        let moved: Vec<SessionId> = job.members.iter().copied().filter(has_moved).collect();
        for session in moved {
            self.end_session(session, Farewell::Orderly);
        }
        if let Some(job) = self.jobs.change(id) {
            job.give_away(wanted);
        }
    }
}

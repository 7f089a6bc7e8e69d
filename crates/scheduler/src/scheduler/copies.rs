//! Shards with two attempts: adding one, learning from the race, and revoking copies that do not help.

use shared::ids::JobId;
use shared::limits::REVOKED_GRACE_MS;

use super::Scheduler;
use super::forecast::{Outlook, Phase};
use crate::job::Job;
use crate::pending_shards::{Holder, Issued, Takeover};

/// A shard that one of its attempts has just finished.
#[derive(Debug, Clone, Copy)]
pub(super) struct Race {
    pub(super) job: JobId,
    pub(super) winner: Holder,
    pub(super) winner_ms: f64,
    pub(super) loser: Holder,
}

impl Scheduler {
    /// Returns the forecast of an attempt that has a slot.
    fn outlook(&self, job: &Job, holder: Holder) -> Option<Outlook> {
        let session = self.sessions.get(&holder.session)?;
        let mut runs = self.timed_runs(session).into_iter();
        let run = runs.find(|it| it.attempt == holder.attempt)?;
        Some(self.outlook_of_run(session, job, run))
    }

    /// Whether an attempt is the one to beat: the only one of its shard, or the one of two that will finish first. If
    /// both are in trouble, the shard may be the cause. It then gets another copy only if the last one says nothing of that.
    pub(super) fn is_leading(&self, job: &Job, holder: Holder, own: Outlook) -> bool {
        let shard = own.run.slot.shard;
        let (first, copy) = match *job.pending_shards.holders(shard) {
            [] => return !own.run.slot.is_tracked,
            [_] => return true,
            [first, copy] => (first, copy),
            _ => return false,
        };
        let Some(other) = self.outlook(job, if first == holder { copy } else { first }) else {
            return false;
        };
        let is_stuck = |it: Outlook| it.phase == Phase::Overdue || it.finish_ms.is_infinite();
        if is_stuck(own) && is_stuck(other) {
            let is_first_copy = job.pending_shards.copies_of(shard) == 1;
            let is_unproven = !self.sessions[&copy.session].is_proven(job.id);
            let is_only_lost = self.is_silent(copy) && !self.is_silent(first);
            holder == first && (is_only_lost || (is_first_copy && is_unproven))
        } else {
            own.phase != Phase::Overdue && other.finish_ms > own.finish_ms
        }
    }

    /// Gives the shard of `from` to `to` as well. A moved attempt is revoked, and so is an earlier copy.
    pub(super) fn add_attempt(
        &mut self,
        from: Holder,
        to: Holder,
        Outlook { run, .. }: Outlook,
        takeover: Takeover,
    ) -> Issued {
        let shard = run.slot.shard;
        let giver = self.sessions.get_mut_unmarked(from.session);
        if let Some(batch) = giver.and_then(|it| it.batches.get_mut(&from.attempt.nonce)) {
            batch.track(from.attempt.index);
        }
        let job = self.jobs.change(run.job).expect("forecast in this step");
        let replaced = match takeover {
            Takeover::Move => Some(from),
            Takeover::Copy | Takeover::Guess => job.pending_shards.holders(shard).get(1).copied(),
        };
        let [giver, taker] = [from, to].map(|it| &self.sessions[&it.session].worker);
        let shards = &mut job.pending_shards;
        let issued = shards.add_attempt(shard, from, (to, taker), takeover);
        if takeover != Takeover::Move {
            shards.note_late_device(shard, giver);
            self.speculating.insert(run.job);
        }
        if let Some(replaced) = replaced {
            self.take_back(replaced);
            self.revoke(replaced);
        }
        issued
    }

    pub(super) fn note_race(&mut self, race: Race) {
        let job = &self.jobs[&race.job];
        let winner = self.sessions[&race.winner.session].pace;
        if let Some(Outlook { run, finish_ms, .. }) = self.outlook(job, race.loser)
            && let Some(loser) = self.sessions.get_mut_unmarked(race.loser.session)
        {
            // A worker lets the loser run on until a new executor would have been ready.
            let blocked_ms = (finish_ms as u64).min(REVOKED_GRACE_MS + job.start.ms());
            loser.block_slot(self.now.plus(blocked_ms));
            let is_proven = loser.is_proven(race.job);
            let loser = (&mut loser.pace, run.run_ms as f64, is_proven);
            self.model
                .note_race(job.environment, (&winner, race.winner_ms), loser);
        }
    }

    /// Revokes copies that are overdue too: their shard is long, or both workers hang. It is copied again later.
    pub(super) fn revoke_overdue_copies(&mut self) {
        let mut overdue = Vec::new();
        let has_copies = |job: &Job| job.pending_shards.copies().next().is_some();
        self.speculating
            .retain(|id| self.jobs.get(id).is_some_and(has_copies));
        for job in self.speculating.iter().map(|id| &self.jobs[id]) {
            let typical_ms = self.model.typical_ms(job.environment);
            for (shard, first, copy) in job.pending_shards.copies() {
                let Some((first, Outlook { run, .. })) =
                    self.outlook(job, first).zip(self.outlook(job, copy))
                else {
                    continue;
                };
                // A shard's duplicate may run for at least as long as the original attempt had run when the duplicate
                // was sent. Each further duplicate thus gets a longer timeout, until one has enough time to finish.
                let timeout_ms = job.pending_shards.copy_timeout_ms(shard, typical_ms as u64);
                let timeout_ms = timeout_ms.max(run.sent.since(first.run.sent));
                if first.finish_ms.is_finite()
                    && self.sessions[&copy.session].unchanged_ms(run, self.now) > timeout_ms
                {
                    overdue.push((job.environment, copy, run.run_ms, first.run.run_ms));
                }
            }
        }
        for (environment, copy, copy_ms, shard_ms) in overdue {
            self.model
                .note_waste(environment, copy_ms as f64, shard_ms as f64);
            self.take_from_late(copy);
        }
    }

    /// Frees the slots of other keys' copies for a new job that idle slots do not suffice for.
    pub(super) fn preempt_copies(&mut self, id: JobId) {
        let Some(job) = self.jobs.get(&id).filter(|it| it.has_work()) else {
            return;
        };
        let others = self.speculating.iter().filter_map(|it| self.jobs.get(it));
        let copies: Vec<Holder> = others
            .filter(|it| it.owner != job.owner)
            .flat_map(|it| it.pending_shards.copies())
            .filter(|(_, first, copy)| {
                !self.is_silent(*first) && self.is_eligible(&self.sessions[&copy.session], job)
            })
            .map(|(_, _, copy)| copy)
            .take(usize::try_from(job.pending_shards.remaining()).unwrap_or(usize::MAX))
            .collect();
        for copy in &copies {
            self.take_back(*copy);
            self.revoke(*copy);
        }
        if !copies.is_empty() {
            self.reposition_changed();
            self.serve_idle();
        }
    }

    fn is_silent(&self, holder: Holder) -> bool {
        self.sessions[&holder.session].silence.is_some()
    }
}

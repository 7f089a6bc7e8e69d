//! Two-level fair queue: owners share the workers, and each owner's jobs share its part, so submitting more
//! jobs gains nothing.
//!
//! Both levels use stride scheduling (Waldspurger and Weihl, 1995): being served advances an entry's virtual
//! time by the inverse of the job's priority weight, and the entry with the lowest time is next.
//!
//! A shard may occupy a slot for a millisecond or an hour, so an owner that already has its share of all
//! slots goes behind those that do not, whatever its position. Running shards are the concern of
//! `scheduler/preemption`.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::JobId;

use crate::event::Owner;
use crate::job::Job;
use crate::queue_position::QueuePosition;
use crate::rounds::JobsRound;
use crate::session::FULL;

/// Virtual time that serving an entry of weight 1 takes.
const STRIDE: u64 = 1 << 20;

#[derive(Debug)]
struct Queue<T> {
    /// Current virtual time: the position served last.
    now: u64,
    positions: BTreeSet<(u64, T)>,
}

impl<T> Default for Queue<T> {
    fn default() -> Self {
        Self {
            now: 0,
            positions: BTreeSet::new(),
        }
    }
}

/// The reason for repositioning an entry.
#[derive(Debug, Clone, Copy)]
struct Cause {
    weight: u64,
    was_served: bool,
}

impl<T: Copy + Ord> Queue<T> {
    fn reposition(&mut self, id: T, queue_entry: &mut QueuePosition, has_work: bool, cause: Cause) {
        if let Some(position) = queue_entry.position.filter(|_| cause.was_served) {
            self.now = self.now.max(position);
        }
        let stride = STRIDE / cause.weight;
        let position = match queue_entry.position {
            _ if !has_work => None,
            None => {
                // An entry that started before the current time would starve others while it caught up.
                // Advancing the clock by one tick keeps new entries of equal weight in order of arrival.
                self.now += 1;
                let again = queue_entry.earliest.map(|earliest| earliest.max(self.now));
                Some(again.unwrap_or(self.now + stride))
            }
            Some(position) if !cause.was_served => Some(position),
            // An entry that no worker could serve saves up at most one `STRIDE` of virtual time.
            Some(position) => Some(position.max(self.now.saturating_sub(STRIDE)) + stride),
        };
        move_entry(&mut self.positions, id, queue_entry.position, position);
        queue_entry.position = position;
        queue_entry.earliest = position.or(queue_entry.earliest);
    }
}

/// The jobs that have shards to assign.
#[derive(Debug, Default)]
pub(crate) struct FairQueue {
    owners: Queue<Owner>,
    /// One per owner ever seen. This is bounded, as owners are keys that operators create.
    accounts: BTreeMap<Owner, Account>,
}

#[derive(Debug, Default)]
struct Account {
    queue_entry: QueuePosition,
    jobs: Queue<JobId>,
    /// Weight of the owner's last served job, or of the first that had work.
    weight: u64,
    /// Slots that the owner's jobs keep busy, in millionths.
    load: u64,
    /// The sum of [`Job::counted_shards`] over the owner's jobs.
    long_shards: u64,
}

impl FairQueue {
    pub(crate) fn is_empty(&self) -> bool {
        self.owners.positions.is_empty()
    }

    /// Repositions a job. If it `was_served`, it and its owner move back.
    pub(crate) fn reposition(&mut self, job: &mut Job, was_served: bool) {
        self.recount(job);
        let (weight, has_work) = (job.weight(), job.has_work());
        let cause = Cause { weight, was_served };
        let account = self.accounts.entry(job.owner).or_default();
        if was_served || account.jobs.positions.is_empty() {
            account.weight = weight;
        }
        account
            .jobs
            .reposition(job.id, &mut job.queue_entry, has_work, cause);
        let has_work = !account.jobs.positions.is_empty();
        self.owners
            .reposition(job.owner, &mut account.queue_entry, has_work, cause);
    }

    /// Updates the job's part of [`FairQueue::long_shards`].
    fn recount(&mut self, job: &mut Job) {
        let long_shards = job.long_shards();
        if long_shards != job.counted_shards {
            let account = self.accounts.entry(job.owner).or_default();
            account.long_shards += long_shards;
            account.long_shards -= std::mem::replace(&mut job.counted_shards, long_shards);
        }
    }

    pub(crate) fn remove(&mut self, job: &Job) {
        let Some(Account {
            queue_entry,
            jobs,
            long_shards,
            ..
        }) = self.accounts.get_mut(&job.owner)
        else {
            return;
        };
        *long_shards -= job.counted_shards;
        move_entry(&mut jobs.positions, job.id, job.queue_entry.position, None);
        if jobs.positions.is_empty() {
            move_entry(
                &mut self.owners.positions,
                job.owner,
                queue_entry.position.take(),
                None,
            );
        }
    }

    /// Returns the number of shards of the owner's long jobs that workers hold.
    pub(crate) fn long_shards(&self, owner: Owner) -> u64 {
        self.accounts.get(&owner).map_or(0, |it| it.long_shards)
    }

    /// Replaces one worker's contribution to the owners' loads.
    pub(crate) fn replace_loads(&mut self, old: &[(Owner, u64)], new: &[(Owner, u64)]) {
        for (owner, load) in new {
            self.accounts.entry(*owner).or_default().load += load;
        }
        for (owner, load) in old {
            self.accounts.entry(*owner).or_default().load -= load;
        }
    }

    /// About `most` jobs in queue order, continuing from `round`. `slots` is the cluster's total.
    pub(crate) fn look(&self, round: &mut JobsRound, most: usize, slots: u64) -> Vec<JobId> {
        let owners = round.owners.look(&self.owners.positions, most).into_iter();
        let mut owners: Vec<_> = owners.map(|(_, it)| (it, &self.accounts[&it])).collect();
        let weights: u64 = owners.iter().map(|(_, it)| it.weight).sum();
        owners.sort_by_key(|(_, it)| it.load * weights >= slots * FULL * it.weight);
        let each = most.div_ceil(owners.len().max(1));
        let jobs = owners.into_iter().flat_map(|(owner, account)| {
            let round = round.jobs.entry(owner).or_default();
            round.look(&account.jobs.positions, each)
        });
        jobs.map(|(_, job)| job).collect()
    }
}

/// Inserts, moves or removes a queue entry.
pub(crate) fn move_entry<T: Copy + Ord>(
    queue: &mut BTreeSet<(u64, T)>,
    id: T,
    old: Option<u64>,
    new: Option<u64>,
) {
    if old == new {
        return;
    }
    if let Some(old) = old {
        queue.remove(&(old, id));
    }
    if let Some(new) = new {
        queue.insert((new, id));
    }
}

//! Worker and job queues, which set the order of dispatch.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::{JobId, WorkerSessionId};

use crate::affinity::Affinity;
use crate::candidates::Active;
use crate::fair_queue::{FairQueue, move_entry};
use crate::group::Group;
use crate::job::Job;
use crate::resources::Resources;
use crate::session::{QueuePositions, Session};
use crate::usage::Usage;

/// The scheduler's queues. Each entry is a sequence stamp and an ID.
#[derive(Debug, Default)]
pub(crate) struct Queues {
    pub(super) stamps: u64,
    /// Jobs with shards to assign.
    pub(super) jobs: FairQueue,
    /// Sessions with an idle slot.
    pub(super) idle: BTreeSet<(u64, WorkerSessionId)>,
    /// Busy sessions that are due for a refill.
    pub(super) wanting: BTreeSet<(u64, WorkerSessionId)>,
    /// Sessions that hold attempts.
    pub(super) busy: BTreeSet<WorkerSessionId>,
    /// Sessions that are left out of `idle` and `wanting` for being too slow.
    pub(super) resting: BTreeSet<WorkerSessionId>,
    /// Sessions that hold nothing.
    pub(super) free: BTreeSet<(u64, WorkerSessionId)>,
    /// Sessions without a connection.
    pub(super) away: BTreeSet<(u64, WorkerSessionId)>,
    /// Jobs with suspect shards, which must run alone.
    pub(super) suspected: BTreeSet<JobId>,
    /// Jobs with work that only some workers can run.
    pub(super) demanding: BTreeSet<JobId>,
    /// Jobs of which this node may claim more shards.
    pub(super) claimable: BTreeSet<JobId>,
    /// The session that gets no new work until it is free for a suspect shard.
    pub(super) clearing: Option<WorkerSessionId>,
    /// Number of sessions that run a suspect shard, or will next.
    pub(super) reserved: usize,
    /// Slots of all workers that may be given work.
    pub(super) slots: u64,
    /// The part of `slots` that each group has.
    group_slots: BTreeMap<Group, u64>,
    /// The same by memory and group.
    memory_slots: BTreeMap<(u32, Option<Group>), u64>,
    /// The workers that may be given work.
    pub(super) active: Active,
    pub(super) affinity: Affinity,
    pub(super) usage: Usage,
}

impl Queues {
    pub(super) fn has_work(&self) -> bool {
        !self.jobs.is_empty()
    }

    /// Whether a multi-node job must be left to other nodes, because of the limits of this node's workers.
    pub(super) fn cannot_run(&self, job: &Job) -> bool {
        let candidates = job.candidates(&self.active);
        job.is_multi_node()
            && (candidates.lack_group()
                || job.is_left_to_newer_node(&self.active)
                || job.is_verified_elsewhere(&self.active)
                || (!candidates.has_other(&[]) && candidates.unfit().is_some()))
    }

    /// Returns the slots of the workers in the job's group, or of all if it has none.
    pub(super) fn slots_for(&self, job: &Job) -> u64 {
        let of_group = |group| self.group_slots.get(&group).copied().unwrap_or(0);
        job.exclusions.required.group.map_or(self.slots, of_group)
    }

    /// Returns the slots of the workers that are in the required group, but lack the memory.
    pub(super) fn slots_below(&self, required: Resources) -> u64 {
        let small = self.memory_slots.range(..(required.memory_mb, None));
        small
            .filter(|((_, group), _)| required.admits(*group))
            .map(|(_, slots)| slots)
            .sum()
    }

    fn replace_slots(&mut self, old: &QueuePositions, new: &QueuePositions) {
        let [old, new] =
            [old, new].map(|it| Some((it.limits?.resources, i64::from(it.counted_slots))));
        if old == new {
            return;
        }
        for (resources, slots) in new.into_iter().chain(old.map(|(it, slots)| (it, -slots))) {
            self.slots = self.slots.saturating_add_signed(slots);
            add_slots(
                &mut self.memory_slots,
                (resources.memory_mb, resources.group),
                slots,
            );
            if let Some(group) = resources.group {
                add_slots(&mut self.group_slots, group, slots);
            }
        }
    }

    pub(super) fn remove_job(&mut self, job: &Job) {
        self.suspected.remove(&job.id);
        self.demanding.remove(&job.id);
        self.claimable.remove(&job.id);
        self.jobs.remove(job);
        self.usage.remove_job(job.usage_key());
    }

    pub(super) fn remove_session(&mut self, id: WorkerSessionId, session: &Session) {
        let positions = &session.positions;
        move_entry(&mut self.idle, id, positions.idle, None);
        move_entry(&mut self.wanting, id, positions.wanting, None);
        self.busy.remove(&id);
        self.resting.remove(&id);
        move_entry(&mut self.free, id, positions.free, None);
        move_entry(&mut self.away, id, positions.away, None);
        self.note_clearing(id, false);
        self.jobs.replace_loads(&positions.loads, &[]);
        self.reserved -= usize::from(positions.is_reserved);
        self.replace_slots(positions, &QueuePositions::default());
        if positions.limits.is_some() {
            self.active.remove(&session.worker);
        }
        self.active
            .replace_present(&session.worker, positions.present, None);
        self.active.out_of_data -= usize::from(positions.is_out_of_data);
        self.affinity
            .remove_report(id, &session.status, positions.idle);
        self.usage.replace(positions.charged, None);
    }

    /// Repositions a job, moving it back if it `was_served`.
    pub(super) fn reposition_job(&mut self, job: &mut Job, was_served: bool) {
        if job.has_suspects() {
            self.suspected.insert(job.id);
        } else {
            self.suspected.remove(&job.id);
        }
        if job.exclusions.required_for_checks().is_demanding() {
            match job.has_work() {
                true => self.demanding.insert(job.id),
                false => self.demanding.remove(&job.id),
            };
        }
        if job.wants_shards(self.slots_for(job)) {
            self.claimable.insert(job.id);
        } else if job.is_multi_node() {
            self.claimable.remove(&job.id);
        }
        self.jobs.reposition(job, was_served);
    }

    /// Repositions a session, moving it to the back if it `was_served`.
    pub(super) fn reposition_session(
        &mut self,
        id: WorkerSessionId,
        session: &mut Session,
        was_served: bool,
    ) {
        let old = std::mem::take(&mut session.positions);
        // Warm workers are tried newest first, and one that was too slow should be last.
        let is_last = old.is_resting && !session.status.warm().is_empty();
        let stamp = if is_last { 0 } else { self.stamp() };
        let keep = |position: Option<u64>| position.filter(|_| !was_served).unwrap_or(stamp);
        let new = QueuePositions {
            idle: session.is_idle().then(|| keep(old.idle)),
            wanting: session.is_wanting().then(|| keep(old.wanting)),
            is_busy: session.held() > 0,
            is_resting: session.is_resting,
            free: session.is_free().then(|| keep(old.free)),
            away: (!session.is_connected).then(|| old.away.unwrap_or(stamp)),
            is_reserved: session.is_reserved(),
            counted_slots: if session.is_active() {
                session.slots
            } else {
                0
            },
            limits: session.is_active().then(|| session.status.limits()),
            present: session
                .is_present()
                .then(|| (session.device, session.status.limits().resources)),
            is_out_of_data: session.is_out_of_data(),
            charged: session
                .primary
                .filter(|_| session.is_connected && session.held() > 0)
                .map(|primary| (primary, session.busy_slots())),
            loads: session.loads().collect(),
        };
        self.jobs.replace_loads(&old.loads, &new.loads);
        self.usage.replace(old.charged, new.charged);
        self.affinity
            .move_idle(id, &session.status, old.idle, new.idle);
        move_entry(&mut self.idle, id, old.idle, new.idle);
        move_entry(&mut self.wanting, id, old.wanting, new.wanting);
        if new.is_busy != old.is_busy && !self.busy.remove(&id) {
            self.busy.insert(id);
        }
        if new.is_resting != old.is_resting && !self.resting.remove(&id) {
            self.resting.insert(id);
        }
        move_entry(&mut self.free, id, old.free, new.free);
        move_entry(&mut self.away, id, old.away, new.away);
        self.note_clearing(id, session.is_clearing);
        self.reserved += usize::from(new.is_reserved);
        self.reserved -= usize::from(old.is_reserved);
        self.replace_slots(&old, &new);
        match new.limits {
            _ if new.limits == old.limits => {}
            Some(limits) => self
                .active
                .insert(session.worker.clone(), session.device, limits),
            None => self.active.remove(&session.worker),
        }
        self.active
            .replace_present(&session.worker, old.present, new.present);
        self.active.out_of_data += usize::from(new.is_out_of_data);
        self.active.out_of_data -= usize::from(old.is_out_of_data);
        session.positions = new;
    }

    fn note_clearing(&mut self, id: WorkerSessionId, is_clearing: bool) {
        if is_clearing {
            self.clearing = Some(id);
        } else {
            self.clearing.take_if(|clearing| *clearing == id);
        }
    }

    fn stamp(&mut self) -> u64 {
        self.stamps += 1;
        self.stamps
    }
}

fn add_slots<K: Ord>(sums: &mut BTreeMap<K, u64>, key: K, slots: i64) {
    let sum = sums.remove(&key).unwrap_or(0).saturating_add_signed(slots);
    sums.extend((sum > 0).then_some((key, sum)));
}

#[cfg(test)]
impl Queues {
    /// Slots and number of all workers that may be given work.
    pub(super) fn counts(&self) -> (u64, usize) {
        (self.slots, self.active.len())
    }
}

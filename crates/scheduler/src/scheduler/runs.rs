//! Views of a job's attempts and slots, for display.

use http_api::SpanKind;
use shared::ids::{AttemptId, JobId, ShardIndex};
use shared::time::Millis;

use super::Scheduler;
use crate::event::RunningShard;
use crate::job::Job;
use crate::session::{Session, SlotUse};

/// Maximum workers examined per query, so that its cost is bounded.
const MAX_LOOKED_AT: usize = 100;

/// A job is stalled after this many milliseconds without a result or progress, or after `STALLED_RUNS` times the usual
/// run time of its shards if that is longer.
const STALLED_MS: u64 = 120_000;
const STALLED_RUNS: u64 = 4;

/// A job's unfinished shards, beside the slots that this node has for them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Demand {
    pub shards: u64,
    /// The slots of the job's group, or all.
    pub slots: u64,
    /// Slots on workers with too little memory for the job.
    pub small_slots: u64,
    /// An estimate of the slots on workers that load the job.
    pub loading_slots: u64,
    /// The owner or the storage quota holds the job back.
    pub is_paused: bool,
    /// The job has no slot, because other owners hold them.
    pub waits_for_keys: bool,
}

pub(super) fn kind_of_run(job: Option<&Job>, attempt: AttemptId, shard: u64) -> SpanKind {
    let copied = job
        .map(|it| &it.pending_shards)
        .filter(|it| it.copies_of(shard) > 0);
    match copied.map(|it| it.holders(shard)) {
        Some([_, .., copy]) if copy.attempt == attempt => SpanKind::Copy,
        _ => SpanKind::Computing,
    }
}

impl Scheduler {
    /// The attempts that ended in the last step.
    pub fn slot_uses(&self) -> &[SlotUse] {
        &self.slot_uses
    }

    /// The running attempts of a job, as if they ended at `now`.
    pub fn open_slot_uses(&self, id: JobId, now: Millis) -> impl Iterator<Item = SlotUse> {
        let job = self.jobs.get(&id);
        let members = job.into_iter().flat_map(|it| &it.members);
        let kind = move |attempt, shard| kind_of_run(job, attempt, shard);
        members
            .filter_map(|it| self.sessions.get(it))
            .flat_map(move |it| it.open_uses(id, now.max(self.now), kind))
    }

    pub fn demand(&self, job: JobId) -> Option<Demand> {
        let (job, queues) = (self.jobs.get(&job)?, &self.queues);
        let loading = queues.affinity.loading(job.environment) as u64;
        Some(Demand {
            shards: job.pending_shards.remaining() + job.pending_shards.in_flight(),
            slots: queues.slots_for(job),
            small_slots: queues.slots_below(job.exclusions.required),
            loading_slots: loading * queues.slots / queues.active.len().max(1) as u64,
            is_paused: job.is_held_back(),
            waits_for_keys: job.wait_for_keys.is_some(),
        })
    }

    /// Returns [`JobView::is_stalled`](crate::JobView::is_stalled) without the cost of a view.
    pub fn looks_endless(&self, job: JobId) -> bool {
        self.jobs.get(&job).is_some_and(|it| self.is_stalled(it))
    }

    /// Whether the job has a [`JobView::abandoned_load`](crate::JobView::abandoned_load), without the cost of a view.
    pub fn has_abandoned_load(&self, job: JobId) -> bool {
        self.jobs.get(&job).is_some_and(Job::has_abandoned_load)
    }

    /// See [`JobView::is_stalled`](crate::JobView::is_stalled).
    pub(super) fn is_stalled(&self, job: &Job) -> bool {
        let limit_ms = STALLED_MS.max(STALLED_RUNS * job.shard_ms().unwrap_or(0));
        if job.has_time_limit() || self.now.since(job.advanced_at) < limit_ms {
            return false;
        }
        let sessions = self.holders(job).take(MAX_LOOKED_AT);
        let runs = sessions.flat_map(|session| self.timed_runs(session));
        let spent_ms = |shard| job.pending_shards.time_slice(shard, 0).spent_ms;
        let mut own = runs.filter(|run| run.job == job.id);
        spent_ms(None) >= limit_ms
            || own.any(|run| spent_ms(Some(run.slot.shard)) + run.run_ms >= limit_ms)
    }

    /// Returns the number of workers that hold shards of a job, up to `most`.
    pub fn holder_count(&self, job: JobId, most: usize) -> usize {
        let job = self.jobs.get(&job);
        job.map_or(0, |it| self.holders(it).take(most).count())
    }

    pub(super) fn holders<'a>(&'a self, job: &'a Job) -> impl Iterator<Item = &'a Session> {
        let members = job.members.iter().filter_map(|id| self.sessions.get(id));
        members.filter(|session| session.holds(job.id))
    }

    /// Up to `most` running shards of a job, longest-running first.
    pub fn running(&self, job: JobId, most: usize) -> Vec<RunningShard> {
        let Some(known) = self.jobs.get(&job) else {
            return Vec::new();
        };
        let mut running: Vec<RunningShard> = self
            .holders(known)
            .take(MAX_LOOKED_AT)
            .flat_map(|session| {
                let runs = session.runs(self.now).into_iter();
                runs.filter(|run| run.job == job).map(|run| RunningShard {
                    shard: ShardIndex(run.slot.shard),
                    attempt: known.pending_shards.attempt_number(run.slot.shard),
                    worker: session.worker.clone(),
                    run_ms: run.run_ms,
                    progress: session.progress(run.attempt).map(|(it, _)| it),
                    is_speculated: known.pending_shards.copies_of(run.slot.shard) > 0,
                })
            })
            .collect();
        running.sort_by_key(|it| (std::cmp::Reverse(it.run_ms), it.shard));
        running.truncate(most);
        running
    }

    /// Returns the index at and above which this process has assigned no shard of the job; `None` once it has ended.
    pub fn handed_out(&self, job: JobId) -> Option<u64> {
        self.jobs.get(&job).map(|job| job.pending_shards.cursor())
    }
}

//! Cluster statistics: worker and job statistics combined for `/api/metrics/cluster`.
//!
//! A snapshot costs time proportional to the workers and running jobs, so it is cached briefly for all callers.

mod activity;
pub(super) mod jobs;
mod rate;
mod work;
mod workers;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use http_api::{ActiveShard, ClusterMetrics, IsoTime, RuntimeMetrics, ShardContext};
use scheduler::{HeldShard, WorkerView};
use shared::ids::{JobId, WorkerId};
use shared::plan::Plan;
use shared::time::{Millis, UnixMillis};
use store::{EndedJobs, Ownership, SessionAction, Viewer};

use super::moment::Moment;
use super::running::{RunningJobs, Surroundings};
use super::sessions::Sessions;
use crate::auth::admin_actions::AdminActions;
use crate::dispatch::shard_name::shard_name;
use activity::RecentActivity;
use jobs::JobStats;
use workers::WorkerStats;

pub(crate) use workers::contribution_rank;

/// Cache lifetime of a snapshot, in milliseconds.
const SNAPSHOT_TTL_MS: u64 = 250;
/// Maximum active shards shown per worker.
const SHARDS_PER_WORKER: usize = 3;

/// A snapshot of the cluster.
#[derive(Debug)]
pub(crate) struct ClusterSnapshot {
    pub cluster: ClusterMetrics,
    /// Memory of all changes that are not stored yet, in bytes.
    pub uncommitted_bytes: u64,
    /// Decides who sees each of the jobs in `cluster`.
    ownerships: BTreeMap<JobId, Ownership>,
}

impl ClusterSnapshot {
    /// Removes the jobs that `viewer` may not see from a copy of the metrics. The totals still count them.
    pub(crate) fn redact(&self, metrics: &mut ClusterMetrics, viewer: &Viewer) {
        let sees = |job: &JobId| viewer.sees(self.ownerships.get(job));
        metrics.runtime.jobs.retain(|it| sees(&it.job_id));
        metrics
            .runtime
            .active_worker_shard_contexts
            .retain(|_, shards| {
                shards.retain(|it| sees(&it.parent_job_id));
                !shards.is_empty()
            });
        for worker in &mut metrics.workers.workers {
            worker.condition.current_job_id.take_if(|job| !sees(job));
        }
    }
}

/// The live state from which a snapshot is taken.
#[derive(Debug, Clone, Copy)]
pub(super) struct Live<'a> {
    pub(super) around: Surroundings<'a>,
    pub(super) jobs: &'a RunningJobs,
    pub(super) sessions: &'a Sessions,
    pub(super) admin_actions: &'a AdminActions,
}

#[derive(Debug)]
pub(super) struct Stats {
    pub(super) workers: WorkerStats,
    pub(super) jobs: JobStats,
    pub(super) activity: RecentActivity,
    /// Retention of finished jobs, in milliseconds; `None` keeps them forever.
    retention_ms: Option<u64>,
    snapshot: Option<(Millis, Arc<ClusterSnapshot>)>,
}

impl Stats {
    pub(super) fn open(ended: EndedJobs, retention: Option<Duration>) -> Self {
        Self {
            retention_ms: retention.and_then(|it| u64::try_from(it.as_millis()).ok()),
            workers: WorkerStats::default(),
            jobs: JobStats::load(ended),
            activity: RecentActivity::default(),
            snapshot: None,
        }
    }

    /// Returns a snapshot of the cluster, at most a quarter of a second old.
    pub(super) fn snapshot(&mut self, live: Live<'_>, at: Moment) -> Arc<ClusterSnapshot> {
        if let Some((seen, snapshot)) = &self.snapshot
            && at.mono.since(*seen) < SNAPSHOT_TTL_MS
        {
            return Arc::clone(snapshot);
        }
        self.forget_removed(at.running);
        let views = live.around.scheduler.workers();
        let last_seen = |view: &WorkerView| live.sessions.last_seen(view.session);
        let condition = |view: &WorkerView| {
            let action = live.admin_actions.about(view.session);
            live.sessions
                .condition(view, action == Some(SessionAction::Drain))
        };
        let now = IsoTime(at.wall);
        let snapshot = Arc::new(ClusterSnapshot {
            cluster: ClusterMetrics {
                now,
                workers: self.workers.report(&views, last_seen, condition, at),
                runtime: self.runtime(live, &views, now),
                activity: self.activity.view(at.mono),
                storage: None,
            },
            uncommitted_bytes: live.around.scheduler.uncommitted_bytes() as u64,
            ownerships: live
                .jobs
                .ownerships()
                .chain(self.jobs.ownerships())
                .collect(),
        });
        self.snapshot = Some((at.mono, Arc::clone(&snapshot)));
        snapshot
    }

    fn runtime(&self, live: Live<'_>, views: &[WorkerView], now: IsoTime) -> RuntimeMetrics {
        let progress = live.around.scheduler.progress();
        let running =
            progress.filter_map(|(id, progress)| Some((id, live.jobs.get(id)?.brief(), progress)));
        let holder = |job| live.around.scheduler.holder(job);
        let condition =
            |id, progress: &_| Some(live.jobs.get(id)?.condition(id, progress, live.around));
        let is_removed = |owner: &str| live.around.keys.is_removed(owner);
        let report = self.jobs.report(
            running,
            live.around.has_workers,
            live.around.is_disk_full,
            holder,
            condition,
            is_removed,
        );
        RuntimeMetrics {
            now,
            queue_depth: report.queue_depth,
            active_assignments: report.active_assignments,
            counters: report.counters,
            jobs: report.jobs,
            active_worker_shard_contexts: live.active_shards(views),
        }
    }

    /// Drops the jobs whose retention has expired, which the database deletes too.
    fn forget_removed(&mut self, now: UnixMillis) {
        if let Some(kept_ms) = self.retention_ms {
            let before = UnixMillis(now.0.saturating_sub(kept_ms));
            self.jobs.remove_ended_before(before);
        }
    }
}

impl Live<'_> {
    /// Lists a few of the shards that each busy worker holds.
    fn active_shards(self, views: &[WorkerView]) -> BTreeMap<WorkerId, Vec<ActiveShard>> {
        let busy = views.iter().filter(|view| view.in_flight > 0);
        busy.filter_map(|view| {
            let held = self
                .around
                .scheduler
                .held_shards(view.session, SHARDS_PER_WORKER);
            let shards: Vec<_> = held.iter().filter_map(|it| self.active_shard(it)).collect();
            (!shards.is_empty()).then(|| (view.worker.clone(), shards))
        })
        .collect()
    }

    fn active_shard(self, held: &HeldShard) -> Option<ActiveShard> {
        let sharding = match self.jobs.get(held.job)?.spec.plan() {
            Plan::Single => return None,
            Plan::Sharded(sharding) => sharding,
        };
        let context = ShardContext::new(held.job, sharding, held.shard)?;
        Some(ActiveShard {
            job_id: shard_name(held.job, held.shard).to_string(),
            parent_job_id: held.job,
            shard_index: held.shard.0,
            total_shards: context.total_shards,
            attempt: held.attempt,
            context,
        })
    }
}

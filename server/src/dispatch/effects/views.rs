//! Builds the snapshots of jobs' and workers' state that the API returns, and that are sent to workers.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use http_api::JobCondition;
use scheduler::{JobProgress, Scheduler, WorkerView};
use shared::group::GroupName;
use shared::ids::{Digest32, JobId, ScriptId};
use shared::job::{JobSpec, SharedText};

use super::EffectRunner;
use crate::auth::client_keys::ClientKeys;
use crate::dispatch::event_log::{EventNumbers, EventPage};
use crate::dispatch::job_status;
use crate::dispatch::running::Surroundings;
use crate::dispatch::shard_stats::{MAX_WORKERS, ShardsSnapshot};
use crate::dispatch::stats::{ClusterSnapshot, Live};
use crate::dispatch::watchers::Watch;
use crate::dispatch::worker::LiveWorker;

impl EffectRunner {
    pub(in crate::dispatch) fn events(
        &self,
        job: JobId,
        after: u64,
        limit: usize,
    ) -> Option<EventPage> {
        let running = self.jobs.get(job).and_then(|job| job.events.as_ref());
        let next_seq = running.map(EventNumbers::next_seq);
        self.event_log.page(job, next_seq, after, limit)
    }

    /// Returns a job's shard progress and statistics.
    pub(in crate::dispatch) fn shards(&self, job: JobId, scheduler: &Scheduler) -> ShardsSnapshot {
        let running = self.jobs.get(job);
        let shard_stats = running.and_then(|running| running.shard_stats.as_ref());
        match shard_stats
            .and_then(|shard_stats| shard_stats.running(job, scheduler, self.parts.clock.wall()))
        {
            Some(shards) => ShardsSnapshot::Running(Box::new(shards)),
            None => ShardsSnapshot::Ended(self.ended_shard_stats.view(job).map(Box::new)),
        }
    }

    /// Returns how many workers have contributed to a running sharded job, or compute it now if those are more.
    pub(in crate::dispatch) fn contributors(
        &self,
        job: JobId,
        scheduler: &Scheduler,
    ) -> Option<u64> {
        let with_results = self.jobs.get(job)?.shard_stats.as_ref()?.worker_count();
        Some(with_results.max(scheduler.holder_count(job, MAX_WORKERS) as u64))
    }

    /// `keys` are this runner's own. They are passed in, so that the caller can go on changing its other fields.
    pub(super) fn surroundings<'a>(
        &self,
        scheduler: &'a Scheduler,
        keys: &'a ClientKeys,
    ) -> Surroundings<'a> {
        Surroundings {
            scheduler,
            keys,
            has_workers: self.has_workers(),
            is_disk_full: self.is_disk_full,
            now: self.parts.clock.mono(),
        }
    }

    pub(in crate::dispatch) fn condition(
        &self,
        job: JobId,
        progress: &JobProgress,
        scheduler: &Scheduler,
    ) -> Option<JobCondition> {
        let around = self.surroundings(scheduler, &self.parts.keys);
        Some(self.jobs.get(job)?.condition(job, progress, around))
    }

    pub(in crate::dispatch) fn script_conditions(
        &self,
        scripts: &HashSet<ScriptId>,
        scheduler: &Scheduler,
    ) -> HashMap<ScriptId, JobCondition> {
        let mut all = HashMap::new();
        let jobs = scheduler.progress();
        for (job, progress) in jobs.filter(|(job, _)| scripts.contains(&job.script())) {
            if let Some(own) = self.condition(job, &progress, scheduler) {
                all.entry(job.script())
                    .and_modify(|others| *others = job_status::combined(*others, own))
                    .or_insert(own);
            }
        }
        all
    }

    /// Returns a running job's specification, and the name of the key that submitted it.
    pub(in crate::dispatch) fn submitted(&self, job: JobId) -> Option<(Arc<JobSpec>, Arc<str>)> {
        let running = self.jobs.get(job)?;
        Some((Arc::clone(&running.spec), Arc::clone(&running.owner)))
    }

    /// Returns the code or args with this hash, if `may_see` accepts one of the jobs that use them.
    pub(in crate::dispatch) fn content(
        &self,
        hash: Digest32,
        may_see: impl FnMut(JobId) -> bool,
    ) -> Option<SharedText> {
        let is_seen = self.jobs.with_content(hash).any(may_see);
        self.jobs.content(hash).filter(|_| is_seen).cloned()
    }

    pub(in crate::dispatch) fn jobs(&self, owner: Option<&str>) -> Vec<JobId> {
        self.jobs.ids(owner)
    }

    pub(in crate::dispatch) fn watch(&mut self, job: JobId) -> Option<Watch> {
        self.jobs.watch(job)
    }

    pub(in crate::dispatch) fn unfollowed(&mut self, time: Duration) -> Vec<JobId> {
        self.jobs.unfollowed(time)
    }

    pub(in crate::dispatch) fn worker_rows(&self, views: &[WorkerView]) -> Vec<LiveWorker> {
        let is_draining = |session| self.is_draining(session);
        self.sessions
            .rows(views, self.parts.clock.mono(), is_draining, |job| {
                Some(self.jobs.get(job)?.ownership())
            })
    }

    pub(in crate::dispatch) fn groups(&self) -> BTreeMap<GroupName, u64> {
        self.sessions.groups()
    }

    pub(in crate::dispatch) fn snapshot(&mut self, scheduler: &Scheduler) -> Arc<ClusterSnapshot> {
        let now = self.now();
        let keys = Arc::clone(&self.parts.keys);
        let live = Live {
            around: self.surroundings(scheduler, &keys),
            jobs: &self.jobs,
            sessions: &self.sessions,
            admin_actions: &self.parts.admin_actions,
        };
        self.stats.snapshot(live, now)
    }
}

//! Unfinished jobs. All server state for a job is in its [`RunningJob`] and is dropped with it.
//!
//! Progress is in `scheduler`. Finished jobs are in `stats/jobs` and `event_log`.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use http_api::{JobCondition, TaskBrief};
use scheduler::{Environment, JobAssignment, JobOutline, JobProgress, Scheduler};
use shared::envelope::{LeafJob, Task};
use shared::ids::{ClientSessionId, Digest32, JobId, WorkerId};
use shared::job::{
    Access, JobSpec, Runtimes, SharedText, TaskContext, environment_id, file_list_id,
};
use shared::plan::Plan;
use shared::reduce::ReducerState;
use shared::time::{Millis, UnixMillis};
use store::Ownership;
use store::blobs::items::Items;
use store::blobs::slices::Slice;
use tokio::sync::OwnedSemaphorePermit;

use super::contents::Contents;
use super::event_log::EventNumbers;
use super::job_status::{self, Circumstances};
use super::long_shards::ReportedProgress;
use super::ready::ReadyJob;
use super::time_left::TimeLeft;
use super::watchers::{Watch, Watchers};
use crate::auth::client_keys::ClientKeys;
use crate::dispatch::shard_stats::ShardStats;

/// A job counts as running for this many milliseconds after a result, so that its condition does not flicker while it
/// takes turns with other jobs.
const FRESH_RESULT_MS: u64 = 2_000;

/// The state outside a job that its condition depends on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Surroundings<'a> {
    pub(super) scheduler: &'a Scheduler,
    pub(super) keys: &'a ClientKeys,
    /// At least one worker is connected, to any node.
    pub(super) has_workers: bool,
    pub(super) is_disk_full: bool,
    pub(super) now: Millis,
}

#[derive(Debug, Default)]
pub(super) struct RunningJobs {
    jobs: HashMap<JobId, RunningJob>,
    contents: Contents,
    runtimes: Runtimes,
    max_output_bytes: u64,
    /// Change notifications have ended.
    is_closed: bool,
}

#[derive(Debug)]
pub(super) struct RunningJob {
    pub(super) spec: Arc<JobSpec>,
    pub(super) owner: Arc<str>,
    /// The signed description of the job.
    pub(super) task: Task,
    /// The job's input items, if it has any.
    pub(super) items: Option<Arc<Items>>,
    pub(super) created_at: UnixMillis,
    /// Time of the last stored change.
    updated_at: UnixMillis,
    /// The worker whose result was stored last.
    pub(super) last_worker: Option<WorkerId>,
    /// The time at which a result was stored last.
    result_at: Option<Millis>,
    /// Attempts that were stopped for other keys.
    pub(super) preempted: u64,
    /// Whether a search is known to have a hit; `None` for any other job.
    pub(super) has_hit: Option<bool>,
    /// The condition of which its watchers were last told.
    announced: JobCondition,
    /// `None` for a job that is not sharded, and so has no events.
    pub(super) events: Option<EventNumbers>,
    /// Shard statistics; `None` if the job is not sharded, or too many jobs have statistics.
    pub(super) shard_stats: Option<Box<ShardStats>>,
    pub(super) progress: ReportedProgress,
    estimate: TimeLeft,
    /// The last estimate of the time left that was published to clients, in milliseconds.
    pub(super) time_left_ms: Option<u64>,
    /// Whether the job was unable to run when its remaining time was last estimated, because it was paused or blocked,
    /// or workers were still loading it.
    is_waiting: bool,
    watchers: Watchers,
    /// The last time that the job was seen to have a watcher.
    followed_at: Instant,
    _permit: Option<OwnedSemaphorePermit>,
}

impl RunningJobs {
    /// Creates an empty set. `runtimes` has the bundles for languages other than JavaScript.
    pub(super) fn with(runtimes: Runtimes, max_output_bytes: u64) -> Self {
        Self {
            runtimes,
            max_output_bytes,
            ..Self::default()
        }
    }

    /// Adds a job with its dataset's items, and returns what the scheduler needs.
    pub(super) fn add(&mut self, mut job: ReadyJob, items: Option<Arc<Items>>) -> JobOutline {
        let id = job.outline.job;
        let keep = |text: &mut SharedText| self.contents.keep(text, id);
        let context = TaskContext {
            runtimes: &self.runtimes,
            owner: &job.owner,
            max_output_bytes: self.max_output_bytes,
        };
        let task = job.spec.task(context, keep);
        job.outline.environment = Environment(environment_id(id, task.environment_digest()));
        job.outline.files = task.file_list().map(|it| Environment(file_list_id(it)));
        let completed = &job.outline.completed;
        let shard_stats =
            ShardStats::of(job.outline.plan, completed, job.created_at, self.jobs.len());
        let mut running = RunningJob {
            spec: Arc::new(job.spec),
            owner: job.owner.into(),
            task,
            items,
            created_at: job.created_at,
            updated_at: job.updated_at,
            last_worker: None,
            result_at: None,
            preempted: 0,
            has_hit: None,
            announced: JobCondition::default(),
            events: EventNumbers::of(&job.outline),
            shard_stats: shard_stats.map(Box::new),
            progress: ReportedProgress::default(),
            estimate: TimeLeft::default(),
            time_left_ms: None,
            is_waiting: false,
            watchers: Watchers::default(),
            followed_at: Instant::now(),
            _permit: job.permit,
        };
        running.note_state(&job.outline.reducer_state);
        self.jobs.insert(job.outline.job, running);
        job.outline
    }

    pub(super) fn remove(&mut self, job: JobId) -> Option<RunningJob> {
        let removed = self.jobs.remove(&job)?;
        for hash in removed.task.content_hashes() {
            self.contents.release(hash, job);
        }
        Some(removed)
    }

    pub(super) fn get(&self, job: JobId) -> Option<&RunningJob> {
        self.jobs.get(&job)
    }

    pub(super) fn get_mut(&mut self, job: JobId) -> Option<&mut RunningJob> {
        self.jobs.get_mut(&job)
    }

    /// Lists the jobs that the key `owner` submitted, or all jobs for `None`.
    pub(super) fn ids(&self, owner: Option<&str>) -> Vec<JobId> {
        let is_wanted = |job: &RunningJob| owner.is_none_or(|owner| *job.owner == *owner);
        let jobs = self.jobs.iter().filter(|(_, job)| is_wanted(job));
        jobs.map(|(id, _)| *id).collect()
    }

    pub(super) fn ownerships(&self) -> impl Iterator<Item = (JobId, Ownership)> {
        self.jobs.iter().map(|(id, job)| (*id, job.ownership()))
    }

    /// Returns the code or args with this hash.
    pub(super) fn content(&self, hash: Digest32) -> Option<&SharedText> {
        self.contents.get(hash)
    }

    /// Lists the jobs whose code or args have this hash.
    pub(super) fn with_content(&self, hash: Digest32) -> impl Iterator<Item = JobId> {
        self.contents.jobs(hash)
    }

    /// Converts an assignment's jobs to their signed form, in the same order. Returns `None` if one is unknown, because
    /// omitting it would shift the attempt numbers.
    pub(super) fn leaf_jobs(&self, jobs: Vec<JobAssignment>) -> Option<Vec<LeafJob>> {
        jobs.into_iter()
            .map(|assignment| {
                Some(LeafJob {
                    job: assignment.job,
                    task: self.get(assignment.job)?.task,
                    shards: assignment.shards,
                })
            })
            .collect()
    }

    /// Returns the items of each job in a leaf that has any, with the job's index in the leaf.
    pub(super) fn slices(&self, jobs: &[LeafJob]) -> Vec<(usize, Slice)> {
        let slice = |(index, job): (usize, &LeafJob)| {
            let items = Arc::clone(self.get(job.job)?.items.as_ref()?);
            let shards = job.shards.iter().map(|(shard, _)| *shard);
            Some((index, Slice::new(items, shards.collect())))
        };
        jobs.iter().enumerate().filter_map(slice).collect()
    }

    /// Subscribes to a job's changes; `None` if it has ended.
    pub(super) fn watch(&mut self, job: JobId) -> Option<Watch> {
        let running = self.jobs.get_mut(&job)?;
        running.followed_at = Instant::now();
        let watchers = &mut running.watchers;
        let watch = watchers.watch();
        if self.is_closed {
            watchers.close();
        }
        Some(watch)
    }

    /// Lists the call jobs that have had no watcher for `time`.
    pub(super) fn unfollowed(&mut self, time: Duration) -> Vec<JobId> {
        let calls = self.jobs.iter_mut().filter(|(_, job)| job.spec.is_calls());
        let unfollowed = calls.filter_map(|(id, job)| {
            if job.watchers.has_any() {
                job.followed_at = Instant::now();
            }
            (job.followed_at.elapsed() >= time).then_some(*id)
        });
        unfollowed.collect()
    }

    /// Whether the client session `script` has at least one unfinished job, and all such jobs are currently unable to
    /// run.
    pub(super) fn are_all_waiting(&self, script: ClientSessionId) -> bool {
        let jobs = self
            .jobs
            .iter()
            .filter(|(id, _)| id.script() == script.script());
        jobs.map(|(_, job)| job.is_waiting)
            .reduce(|all, one| all && one)
            == Some(true)
    }

    /// Updates the reported progress of each job. `refresh` returns whether it has changed.
    pub(super) fn refresh_progress(
        &mut self,
        mut refresh: impl FnMut(JobId, &mut ReportedProgress) -> bool,
    ) {
        for (id, job) in &mut self.jobs {
            if refresh(*id, &mut job.progress) {
                job.watchers.changed();
            }
        }
    }

    /// Wakes the watchers of all jobs, after a change that affects every job's state.
    pub(super) fn all_changed(&mut self) {
        self.jobs
            .values_mut()
            .for_each(|job| job.watchers.changed());
    }

    /// Closes all current and future watches.
    pub(super) fn close_watches(&mut self) {
        self.is_closed = true;
        self.jobs.values_mut().for_each(|job| job.watchers.close());
    }
}

impl RunningJob {
    /// Records that the job changed, and wakes its watchers.
    pub(super) fn changed(&mut self, at: UnixMillis) {
        self.updated_at = at;
        self.watchers.changed();
    }

    pub(super) fn condition(
        &self,
        id: JobId,
        progress: &JobProgress,
        around: Surroundings<'_>,
    ) -> JobCondition {
        let Surroundings { scheduler, now, .. } = around;
        // Shards in flight that no worker of this node holds belong to other nodes.
        let has_slot = progress.in_flight > 0
            && (scheduler.holder_count(id, 1) == 0
                || scheduler.open_slot_uses(id, now).next().is_some());
        let facts = Circumstances {
            has_workers: around.has_workers,
            has_slot,
            has_fresh_result: self
                .result_at
                .is_some_and(|at| now.since(at) < FRESH_RESULT_MS),
            is_stalled: scheduler.looks_endless(id),
            is_load_abandoned: scheduler.has_abandoned_load(id),
            preempted: self.preempted,
            is_key_removed: around.keys.is_removed(&self.owner),
        };
        job_status::condition(progress, facts)
    }

    /// Wakes the job's watchers if its condition has changed, which the mere passing of time can do.
    pub(super) fn announce_condition(
        &mut self,
        id: JobId,
        progress: &JobProgress,
        around: Surroundings<'_>,
    ) {
        if self.watchers.has_any() {
            let condition = self.condition(id, progress, around);
            if std::mem::replace(&mut self.announced, condition) != condition {
                self.watchers.changed();
            }
        }
    }

    /// Notes whether a new state of a search has a hit.
    pub(super) fn note_state(&mut self, state: &ReducerState) {
        let search = self.spec.reducer().filter(|it| it.is_search());
        self.has_hit = search.map(|it| self.has_hit == Some(true) || it.hit(state).is_some());
    }

    /// Updates the estimate of the job's remaining time. Clients that watch the job are not notified of changes below
    /// 2 %.
    pub(super) fn observe(&mut self, now: Millis, progress: &JobProgress, can_advance: bool) {
        let done = self
            .progress
            .done
            .unwrap_or(0.0)
            .max(progress.completed as f64);
        let left_ms = self
            .estimate
            .observe(now, done, progress.total as f64, can_advance);
        self.is_waiting = !can_advance;
        let has_changed = match (self.time_left_ms, left_ms) {
            (Some(old), Some(new)) => old.abs_diff(new) > old / 50,
            (old, new) => old != new,
        };
        if has_changed {
            self.time_left_ms = left_ms;
            self.watchers.changed();
        }
    }

    /// Records the worker whose result was stored last.
    pub(super) fn contributed(&mut self, worker: &WorkerId, now: Millis) {
        self.result_at = Some(now);
        if self.last_worker.as_ref() != Some(worker) {
            self.last_worker = Some(worker.clone());
        }
    }

    pub(super) fn ownership(&self) -> Ownership {
        Ownership {
            owner: Arc::clone(&self.owner),
            is_private: self.spec.access().is_private,
        }
    }

    pub(super) fn brief(&self) -> Brief {
        Brief {
            name: self.spec.program().map(|program| program.name.clone()),
            owner: Arc::clone(&self.owner),
            access: self.spec.access().clone(),
            task: (&*self.spec).into(),
            plan: self.spec.plan(),
            created_at: self.created_at,
            updated_at: self.updated_at,
            time_left_ms: self.time_left_ms,
        }
    }
}

/// A running job's summary, without its progress.
#[derive(Debug, Clone)]
pub(super) struct Brief {
    pub(super) name: Option<String>,
    pub(super) owner: Arc<str>,
    pub(super) access: Access,
    pub(super) task: TaskBrief,
    pub(super) plan: Plan,
    pub(super) created_at: UnixMillis,
    /// Time of the last stored change.
    pub(super) updated_at: UnixMillis,
    pub(super) time_left_ms: Option<u64>,
}

#[cfg(test)]
mod tests {
    use http_api::validation::{JobLimits, parse_run_js};
    use store::NewJob;

    use super::*;

    fn ready(number: u8, code: &str) -> ReadyJob {
        let limits = JobLimits {
            max_code_bytes: 1024,
            max_args_bytes: 1024,
            default_timeout_ms: 0,
            max_collect_bytes: 1 << 20,
        };
        let body = serde_json::json!({"code": code});
        ReadyJob::submitted(
            NewJob {
                job: id(number),
                owner: String::new(),
                idempotency: None,
                is_acknowledged: false,
                created_at: UnixMillis(0),
                spec: parse_run_js(&body, &limits, 7).unwrap(),
                high_water: 1,
            },
            false,
        )
    }

    fn id(number: u8) -> JobId {
        JobId::from_random([number; 16])
    }

    fn running(numbers: impl IntoIterator<Item = u8>) -> RunningJobs {
        let mut jobs = RunningJobs::default();
        for number in numbers {
            jobs.add(ready(number, "return 1"), None);
        }
        jobs
    }

    #[test]
    fn code_is_released_with_its_last_job() {
        let mut jobs = running([1, 2]);
        let code = Digest32::of(b"return 1");
        jobs.remove(id(1));
        let text = jobs.content(code).unwrap().as_str();
        assert_eq!(text, "return 1");
        jobs.remove(id(2));
        assert!(jobs.remove(id(2)).is_none());
        assert_eq!(jobs.content(code), None);
        assert!(jobs.contents.is_empty());
    }

    #[test]
    fn jobs_with_the_same_code_share_it() {
        let jobs = running([1, 2]);
        let code_at = |number| match &*jobs.get(id(number)).unwrap().spec {
            JobSpec::RunJs(run) => run.code.as_ptr(),
            JobSpec::Add(_) | JobSpec::Program(_) => panic!("a script"),
        };
        assert_eq!(code_at(1), code_at(2));
    }

    #[test]
    fn an_assignment_of_an_unknown_job_is_not_signed_in_part() {
        let jobs = running([1]);
        let assignment = |job| JobAssignment {
            job,
            shards: vec![(shared::ids::ShardIndex(0), 1)],
        };
        let known = vec![assignment(id(1))];
        assert_eq!(jobs.leaf_jobs(known).unwrap().len(), 1);
        let unknown = vec![assignment(id(9)), assignment(id(1))];
        assert_eq!(jobs.leaf_jobs(unknown), None);
    }

    #[tokio::test]
    async fn a_watch_wakes_for_its_own_job_and_ends_with_it() {
        let mut jobs = running([1, 2]);
        let mut watch = jobs.watch(id(1)).unwrap();
        jobs.get_mut(id(2)).unwrap().changed(UnixMillis(1));
        assert!(!watch.has_changed().unwrap());
        jobs.get_mut(id(1)).unwrap().changed(UnixMillis(1));
        watch.changed().await.unwrap();
        jobs.all_changed();
        watch.changed().await.unwrap();
        jobs.remove(id(1));
        assert!(watch.changed().await.is_err());
        assert!(jobs.watch(id(1)).is_none());
    }

    #[test]
    fn watch_channel_is_freed_without_receivers() {
        let mut jobs = running([1, 2]);
        drop(jobs.watch(id(1)));
        drop(jobs.watch(id(2)));
        jobs.get_mut(id(1)).unwrap().changed(UnixMillis(1));
        jobs.all_changed();
        assert!(jobs.jobs.values().all(|job| job.watchers.is_empty()));
    }

    #[tokio::test]
    async fn close_watches_ends_current_and_future_watches() {
        let mut jobs = running([1]);
        let mut before = jobs.watch(id(1)).unwrap();
        jobs.close_watches();
        assert!(before.changed().await.is_err());
        assert!(jobs.watch(id(1)).unwrap().changed().await.is_err());
    }
}

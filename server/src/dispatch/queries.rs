//! Requests to the dispatcher task that do not change the scheduler's state. Each is a closure that is sent through the
//! task's message queue, and run there.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use http_api::{CallCounts, JobCondition};
use scheduler::{CheckpointAccess, Reputation};
use shared::browser::Browser;
use shared::group::GroupName;
use shared::ids::{ClientSessionId, Digest32, JobId, ScriptId, WorkerId, WorkerSessionId};
use shared::job::{Capacity, SharedText};
use store::{ListedCheckpoint, NewLines, TimelineKey};

use super::dispatcher::{Dispatcher, Message};
use super::{
    CheckpointRequest, ClusterSnapshot, Dispatch, Due, EventPage, LiveJob, LiveWorker, Overloaded,
    Refreshed, ShardsSnapshot, Watch,
};
use crate::timeline::Part;

impl Dispatch {
    async fn query<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut Dispatcher) -> T + Send + 'static,
    ) -> Result<T, Overloaded> {
        self.ask(|reply| {
            Message::Query(Box::new(move |dispatcher| {
                let _ = reply.send(read(dispatcher));
            }))
        })
        .await
    }

    /// Returns an unfinished job, or `None` for any other.
    pub(crate) async fn job(&self, job: JobId) -> Result<Option<LiveJob>, Overloaded> {
        self.query(move |dispatcher| dispatcher.live_job(job)).await
    }

    /// Returns the combined condition of the unfinished jobs of each of these scripts, if it has any.
    pub(crate) async fn script_conditions(
        &self,
        scripts: HashSet<ScriptId>,
    ) -> Result<HashMap<ScriptId, JobCondition>, Overloaded> {
        self.query(move |dispatcher| {
            dispatcher
                .effects
                .script_conditions(&scripts, &dispatcher.scheduler)
        })
        .await
    }

    /// Subscribes to the changes of an unfinished job; `None` for any other.
    pub(crate) async fn watch(&self, job: JobId) -> Result<Option<Watch>, Overloaded> {
        self.query(move |dispatcher| dispatcher.effects.watch(job))
            .await
    }

    /// Returns about `limit` retained events of a sharded job after `after`, or `None` if none are retained.
    pub(crate) async fn events(
        &self,
        job: JobId,
        after: u64,
        limit: usize,
    ) -> Result<Option<EventPage>, Overloaded> {
        self.query(move |dispatcher| dispatcher.effects.events(job, after, limit))
            .await
    }

    /// Returns a job's shard progress and statistics.
    pub(crate) async fn shards(&self, job: JobId) -> Result<ShardsSnapshot, Overloaded> {
        self.query(move |dispatcher| dispatcher.effects.shards(job, &dispatcher.scheduler))
            .await
    }

    /// Returns the capacity of the workers, including those in their grace period.
    pub(crate) async fn capacity(&self) -> Result<Capacity, Overloaded> {
        self.query(|dispatcher| dispatcher.scheduler.capacity())
            .await
    }

    pub(crate) async fn newest_browser(&self) -> Result<Option<Browser>, Overloaded> {
        self.query(|dispatcher| dispatcher.scheduler.newest_browser())
            .await
    }

    /// Counts this node's connected workers of each group.
    pub(crate) async fn groups(&self) -> Result<BTreeMap<GroupName, u64>, Overloaded> {
        self.query(|dispatcher| dispatcher.effects.groups()).await
    }

    /// Counts the slots of this node's workers in which each key's shards run, by the key's owner.
    pub(crate) async fn held_slots(&self) -> Result<BTreeMap<String, u64>, Overloaded> {
        self.query(|dispatcher| {
            let (scheduler, now) = (&dispatcher.scheduler, dispatcher.clock.mono());
            let mut held = BTreeMap::new();
            for (job, _) in scheduler.progress() {
                let slots = scheduler.open_slot_uses(job, now).count() as u64;
                if slots > 0
                    && let Some((_, owner)) = dispatcher.effects.submitted(job)
                {
                    *held.entry(owner.to_string()).or_default() += slots;
                }
            }
            held
        })
        .await
    }

    /// Lists the connected workers, sorted by id.
    pub(crate) async fn workers(&self) -> Result<Vec<LiveWorker>, Overloaded> {
        self.query(|dispatcher| {
            dispatcher
                .effects
                .worker_rows(&dispatcher.scheduler.workers())
        })
        .await
    }

    /// Returns the session of a worker that is connected or in its grace period.
    pub(crate) async fn session_of(
        &self,
        worker: WorkerId,
    ) -> Result<Option<WorkerSessionId>, Overloaded> {
        self.query(move |dispatcher| dispatcher.scheduler.session_of(&worker))
            .await
    }

    /// Takes the reputation changes since the last call; the caller must store them.
    pub(crate) async fn take_reputation(&self) -> Result<Reputation, Overloaded> {
        self.query(|dispatcher| dispatcher.scheduler.take_reputation())
            .await
    }

    /// Returns a snapshot of the cluster, at most a quarter of a second old.
    pub(crate) async fn snapshot(&self) -> Result<Arc<ClusterSnapshot>, Overloaded> {
        self.query(|dispatcher| dispatcher.effects.snapshot(&dispatcher.scheduler))
            .await
    }

    /// Returns the code or args with this hash, if the session was given shards of an unfinished job that uses them.
    pub(crate) async fn content(
        &self,
        hash: Digest32,
        session: WorkerSessionId,
    ) -> Result<Option<SharedText>, Overloaded> {
        self.query(move |dispatcher| {
            let may_see = |job| dispatcher.scheduler.was_given(session, job);
            dispatcher.effects.content(hash, may_see)
        })
        .await
    }

    /// Returns whether the session was given shards of any of these jobs that is still unfinished.
    pub(crate) async fn works_on(
        &self,
        session: WorkerSessionId,
        jobs: Vec<JobId>,
    ) -> Result<bool, Overloaded> {
        self.query(move |dispatcher| {
            let was_given = |job: &JobId| dispatcher.scheduler.was_given(session, *job);
            jobs.iter().any(was_given)
        })
        .await
    }

    /// Whether the session is being prepared with a program that has this file.
    pub(crate) async fn prepares_with(
        &self,
        session: WorkerSessionId,
        file: Digest32,
    ) -> Result<bool, Overloaded> {
        self.query(move |dispatcher| dispatcher.effects.prepares_with(session, file))
            .await
    }

    /// Whether the session holds an attempt of the job.
    pub(crate) async fn holds(
        &self,
        session: WorkerSessionId,
        job: JobId,
    ) -> Result<bool, Overloaded> {
        self.query(move |dispatcher| dispatcher.scheduler.holds(session, job))
            .await
    }

    /// Returns the session's rights to a shard's checkpoint, or `None` if it does not hold the shard or uploads too
    /// often.
    pub(crate) async fn checkpoint_access(
        &self,
        request: CheckpointRequest,
    ) -> Result<Option<CheckpointAccess>, Overloaded> {
        self.query(move |dispatcher| {
            dispatcher
                .effects
                .checkpoint_access(request, &dispatcher.scheduler)
        })
        .await
    }

    /// Passes on the stored checkpoints, and updates the reported progress of all jobs.
    pub(crate) async fn refresh_long_shards(
        &self,
        stored: Vec<ListedCheckpoint>,
    ) -> Result<Refreshed, Overloaded> {
        self.query(move |dispatcher| {
            let Dispatcher {
                effects, scheduler, ..
            } = dispatcher;
            let refreshed = effects.refresh_long_shards(&stored, scheduler);
            effects.estimate_jobs(scheduler);
            refreshed
        })
        .await
    }

    /// Takes the lines that shards have printed since the last call; the caller must store them.
    pub(crate) async fn take_logs(&self) -> Result<BTreeMap<JobId, NewLines>, Overloaded> {
        self.query(|dispatcher| {
            let is_running = |job| dispatcher.effects.submitted(job).is_some();
            dispatcher.logs.take(is_running)
        })
        .await
    }

    /// Takes the timelines that are due; the caller must store them.
    pub(crate) async fn take_timelines(
        &self,
        due: Due,
    ) -> Result<Vec<(TimelineKey, Part)>, Overloaded> {
        self.query(move |dispatcher| {
            let (scheduler, now) = (&dispatcher.scheduler, dispatcher.clock.mono());
            dispatcher
                .recorder
                .take(due, scheduler, &*dispatcher.devices, now)
        })
        .await
    }

    /// Returns the number of workers and the bytes left of their daily limits; `None` if a worker has no limit, or
    /// there are no workers.
    pub(crate) async fn data_left(&self) -> Result<Option<(usize, u64)>, Overloaded> {
        self.query(|dispatcher| dispatcher.scheduler.data_left())
            .await
    }

    /// Lists the unfinished call jobs that no client has followed on this node for `time`.
    pub(crate) async fn unfollowed(&self, time: Duration) -> Result<Vec<JobId>, Overloaded> {
        self.query(move |dispatcher| dispatcher.effects.unfollowed(time))
            .await
    }

    /// Records how many function calls a client in the session `script` has submitted and finished. Returns that
    /// client's estimated remaining time in milliseconds.
    pub(crate) async fn estimate_script(
        &self,
        script: ClientSessionId,
        client: String,
        calls: CallCounts,
    ) -> Result<Option<u64>, Overloaded> {
        self.query(move |dispatcher| dispatcher.effects.estimate_script(script, client, calls))
            .await
    }
}

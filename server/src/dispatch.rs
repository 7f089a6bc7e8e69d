//! The dispatcher: the single task that owns the scheduler, turning mailbox messages into effects.
//!
//! Everything else uses a [`Dispatch`] handle, so there is no lock to hold across `.await`. See `dispatch/capacity` for
//! backpressure, `dispatch/dispatcher` for the loop, `dispatch/effects` for executing effects, and `scheduler` for the
//! scheduling decisions.

mod backlog;
mod capacity;
mod contents;
mod dispatcher;
mod effects;
mod event_log;
pub(crate) mod job_status;
mod long_shards;
mod mailbox;
mod moment;
pub(crate) mod outbox;
mod preparation;
mod ready;
mod recorder;
mod running;
mod sessions;
pub(crate) mod settings;
pub(crate) mod shard_name;
mod shard_stats;
pub(crate) mod signer;
mod silence;
mod stats;
#[cfg(test)]
mod tests;
mod time_left;
mod watchers;
mod worker;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use store::nodes::NodeId;
use store::{ListedCheckpoint, NewLines, TimelineKey};

use scheduler::{CheckpointAccess, Command, JobView, Reputation, Scheduler, SchedulerConfig};
use shared::api::CallCounts;
use shared::group::GroupName;
use shared::ids::{ClientSessionId, Digest32, JobId, WorkerId, WorkerSessionId};
use shared::job::{Capacity, JobSpec, SharedText};
use shared::time::Millis;
use shared::wire::DeviceRecord;
use store::nodes::{ChangeFeed, SharedJobEnd};
use store::{EndedJobs, StoredJob, UnfinishedJob, random};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::dispatch::capacity::{FrameBudget, JobQuota, in_time};
use crate::dispatch::effects::EffectRunner;
use crate::dispatch::mailbox::Message;
use crate::limits::sockets::MAX_MAILBOX_MESSAGES;
use crate::timeline::Part;
use backlog::Backlog;
use dispatcher::Dispatcher;
use worker::device_of;

use crate::auth::admin_actions::Dismissed;
pub(crate) use crate::dispatch::capacity::Overloaded;
pub(crate) use crate::dispatch::effects::DispatchParts;
pub(crate) use crate::dispatch::mailbox::{CheckpointRequest, LiveJob, Unsettled};
pub(crate) use crate::dispatch::shard_stats::{
    MAX_RUNNING, MAX_WORKERS as MAX_LISTED_WORKERS, ShardsSnapshot, done_cells, same_reason,
};
pub(crate) use event_log::{
    CompletedShards, EventPage, JobEvent, LoggedEvents, first_seq_after_restart,
};
pub(crate) use long_shards::Refreshed;
pub(crate) use ready::ReadyJob;
pub(crate) use recorder::Due;
pub(crate) use stats::ClusterSnapshot;
pub(crate) use stats::contribution_rank;
pub(crate) use stats::jobs::MAX_LISTED;
pub(crate) use watchers::Watch;
pub(crate) use worker::{Join, LiveWorker, Report};

/// A handle to the dispatcher task.
#[derive(Debug, Clone)]
pub(crate) struct Dispatch {
    mailbox: mpsc::Sender<Message>,
    frame_budget: FrameBudget,
    job_quota: JobQuota,
    backlog: watch::Receiver<Backlog>,
}

/// Capacity reserved for a job.
#[derive(Debug)]
pub(crate) struct JobPermit {
    message: mpsc::OwnedPermit<Message>,
    permit: OwnedSemaphorePermit,
}

impl JobPermit {
    /// Passes a stored job to the dispatcher and returns its status.
    pub(crate) async fn submit(self, job: ReadyJob) -> Option<JobView> {
        let (reply, response) = oneshot::channel();
        let job = Box::new(job.with_permit(self.permit));
        self.message.send(Message::Submit(job, reply));
        response.await.ok()
    }
}

impl Dispatch {
    /// Starts the task with the unfinished jobs and the statistics of the finished ones. It ends when the last handle
    /// is dropped.
    pub(crate) fn start(
        config: SchedulerConfig,
        mut parts: DispatchParts,
        (unfinished, ended): (Vec<UnfinishedJob>, EndedJobs),
    ) -> (Self, JoinHandle<()>) {
        let mut scheduler = Scheduler::new(random::bytes(), config);
        scheduler.remember(std::mem::take(&mut parts.reputation));
        let (sender, mailbox) = mpsc::channel(MAX_MAILBOX_MESSAGES);
        let (commits, committed) = mpsc::unbounded_channel();
        let (sent_backlog, backlog) = watch::channel(Backlog::default());
        let clock = parts.clock;
        let dispatcher = Dispatcher {
            scheduler,
            recorder: Default::default(),
            remote_slots: 0,
            devices: Arc::clone(&parts.devices),
            effects: EffectRunner::new(parts, commits, ended),
            clock,
            backlog: sent_backlog,
            logs: Default::default(),
            silence: Default::default(),
        };
        let dispatch = Self::new(sender, backlog);
        let resumed = unfinished
            .into_iter()
            .map(|job| dispatch.charge_quota(ReadyJob::resumed(job)))
            .collect();
        let running = tokio::spawn(dispatcher.run(resumed, mailbox, committed));
        (dispatch, running)
    }

    fn new(mailbox: mpsc::Sender<Message>, backlog: watch::Receiver<Backlog>) -> Self {
        Self {
            mailbox,
            frame_budget: FrameBudget::default(),
            job_quota: JobQuota::default(),
            backlog,
        }
    }

    /// Reserves capacity for a job before it is stored, so that it is not stored in vain. Like every request, it waits
    /// for space in the mailbox, which many workers keep full.
    pub(crate) async fn reserve(&self, spec: &JobSpec) -> Result<JobPermit, Overloaded> {
        let permit = self.job_quota.take(spec)?;
        let message = in_time(async {
            let reserved = self.mailbox.clone().reserve_owned().await;
            reserved.map_err(|_| Overloaded::Mailbox)
        });
        let message = message.await?;
        Ok(JobPermit { message, permit })
    }

    /// Charges a resumed job to the quota as far as possible. It was accepted earlier, so it runs in any case.
    fn charge_quota(&self, job: ReadyJob) -> ReadyJob {
        match self.job_quota.take_again(&job.spec, &job.owner) {
            Ok(permit) => job.with_permit(permit),
            Err(_) => job,
        }
    }

    /// Returns an unfinished job, or `None` for any other.
    pub(crate) async fn job(&self, job: JobId) -> Result<Option<LiveJob>, Overloaded> {
        self.ask(|reply| Message::Job(job, reply)).await
    }

    /// Subscribes to the changes of an unfinished job; `None` for any other.
    pub(crate) async fn watch(&self, job: JobId) -> Result<Option<Watch>, Overloaded> {
        self.ask(|reply| Message::Watch(job, reply)).await
    }

    /// Returns about `limit` retained events of a sharded job after `after`, or `None` if none are retained.
    pub(crate) async fn events(
        &self,
        job: JobId,
        after: u64,
        limit: usize,
    ) -> Result<Option<EventPage>, Overloaded> {
        self.ask(|reply| Message::Events(job, after, limit, reply))
            .await
    }

    /// Returns a job's shard progress and statistics.
    pub(crate) async fn shards(&self, job: JobId) -> Result<ShardsSnapshot, Overloaded> {
        self.ask(|reply| Message::Shards(job, reply)).await
    }

    /// Pauses, resumes or cancels a job. The change is durable once the delta with the returned seq is stored
    /// ([`JobView::stored_seq`]); `None` for a finished job, which is unaffected. Pausing and resuming can be repeated
    /// without limit, so they are rejected while the write queue is full.
    pub(crate) async fn control(
        &self,
        job: JobId,
        command: Command,
    ) -> Result<Option<u64>, Overloaded> {
        if command != Command::Cancel && self.backlog.borrow().is_too_large {
            return Err(Overloaded::Store);
        }
        self.ask(|reply| Message::Control(job, command, reply))
            .await
    }

    /// Removes a finished job from the statistics, because it was deleted or reopened.
    pub(crate) async fn forget(&self, ended: &StoredJob) -> Result<(), Overloaded> {
        let ended = Box::new(ended.clone());
        self.ask(|reply| Message::Forget(ended, reply)).await
    }

    /// Frees a job's events, which hold copies of its results.
    pub(crate) async fn drop_events(&self, job: JobId) {
        let _ = self.mailbox.send(Message::DropEvents(job)).await;
    }

    /// Reports that the storage quota for results is reached, or no longer is.
    pub(crate) async fn set_quota_exceeded(&self, exceeded: scheduler::QuotaExceeded) {
        let _ = self.mailbox.send(Message::ResultsFull(exceeded)).await;
    }

    /// Whether the database rejects all writes for some job, including its failure.
    pub(crate) fn is_stuck(&self) -> bool {
        self.backlog.borrow().stuck.is_some()
    }

    /// Cancels all unfinished jobs, or those of one key or session, and returns them.
    pub(crate) async fn cancel_all(
        &self,
        owner: Option<String>,
        session: Option<ClientSessionId>,
    ) -> Result<Vec<JobId>, Overloaded> {
        self.ask(|reply| Message::CancelAll(owner, session, reply))
            .await
    }

    /// Returns the capacity of the workers, including those in their grace period.
    pub(crate) async fn capacity(&self) -> Result<Capacity, Overloaded> {
        self.ask(Message::Capacity).await
    }

    /// Counts this node's connected workers of each group.
    pub(crate) async fn groups(&self) -> Result<BTreeMap<GroupName, u64>, Overloaded> {
        self.ask(Message::Groups).await
    }

    /// Lists the connected workers, sorted by id.
    pub(crate) async fn workers(&self) -> Result<Vec<LiveWorker>, Overloaded> {
        self.ask(Message::Workers).await
    }

    /// Returns the session of a worker that is connected or in its grace period.
    pub(crate) async fn session_of(
        &self,
        worker: WorkerId,
    ) -> Result<Option<WorkerSessionId>, Overloaded> {
        self.ask(|reply| Message::SessionOf(worker, reply)).await
    }

    /// Ends sessions immediately, and returns how many were connected. The admin action must already be recorded, so
    /// that it applies to workers that join meanwhile.
    pub(crate) async fn dismiss(&self, target: Dismissed) -> Result<u64, Overloaded> {
        self.ask(|reply| Message::Dismiss(target, reply)).await
    }

    /// Assigns no more shards to a session, and ends it once it is idle. The admin action must already be recorded.
    pub(crate) async fn drain(&self, session: WorkerSessionId) -> Result<(), Overloaded> {
        self.ask(|reply| Message::Drain(session, reply)).await
    }

    /// Takes the reputation changes since the last call; the caller must store them.
    pub(crate) async fn take_reputation(&self) -> Result<Reputation, Overloaded> {
        self.ask(Message::Reputation).await
    }

    /// Reports that a session resumed at another node this long ago. It ends here if it has no connection; a connection
    /// that has been silent since is closed.
    pub(crate) async fn release_session(&self, session: WorkerSessionId, since: Duration) {
        let _ = self
            .mailbox
            .send(Message::ReleaseSession(session, since))
            .await;
    }

    /// Applies another node's reputation changes.
    pub(crate) async fn learn(&self, reputation: Reputation) {
        let _ = self
            .mailbox
            .send(Message::Learn(Box::new(reputation)))
            .await;
    }

    /// Offers a job another node's idle slots.
    pub(crate) async fn offer_slots(&self, job: JobId, spare: scheduler::SpareSlots) {
        let _ = self.mailbox.send(Message::SpareSlots(job, spare)).await;
    }

    /// Clears the strikes of the device with this secret digest.
    pub(crate) async fn pardon(&self, secret: Digest32) -> Result<(), Overloaded> {
        self.ask(|reply| Message::Pardon(device_of(secret), reply))
            .await
    }

    /// Returns a snapshot of the cluster, at most a quarter of a second old.
    pub(crate) async fn snapshot(&self) -> Result<Arc<ClusterSnapshot>, Overloaded> {
        self.ask(Message::ClusterSnapshot).await
    }

    /// Returns the code or args with this hash, if the session was given shards of an unfinished job that uses them.
    pub(crate) async fn content(
        &self,
        hash: Digest32,
        session: WorkerSessionId,
    ) -> Result<Option<SharedText>, Overloaded> {
        self.ask(|reply| Message::Content(hash, session, reply))
            .await
    }

    /// Returns whether the session was given shards of any of these jobs that is still unfinished.
    pub(crate) async fn works_on(
        &self,
        session: WorkerSessionId,
        jobs: Vec<JobId>,
    ) -> Result<bool, Overloaded> {
        self.ask(|reply| Message::WorksOn(session, jobs, reply))
            .await
    }

    /// Whether the session is being prepared with a program that has this file.
    pub(crate) async fn prepares_with(
        &self,
        session: WorkerSessionId,
        file: Digest32,
    ) -> Result<bool, Overloaded> {
        self.ask(|reply| Message::PreparesWith(session, file, reply))
            .await
    }

    /// Whether the session holds an attempt of the job.
    pub(crate) async fn holds(
        &self,
        session: WorkerSessionId,
        job: JobId,
    ) -> Result<bool, Overloaded> {
        self.ask(|reply| Message::Holds(session, job, reply)).await
    }

    /// Returns the session's rights to a shard's checkpoint, or `None` if it does not hold the shard or uploads too
    /// often.
    pub(crate) async fn checkpoint_access(
        &self,
        request: CheckpointRequest,
    ) -> Result<Option<CheckpointAccess>, Overloaded> {
        self.ask(|reply| Message::CheckpointAccess(request, reply))
            .await
    }

    /// Passes on the stored checkpoints, and updates the reported progress of all jobs.
    pub(crate) async fn refresh_long_shards(
        &self,
        stored: Vec<ListedCheckpoint>,
    ) -> Result<Refreshed, Overloaded> {
        self.ask(|reply| Message::RefreshLongShards(stored, reply))
            .await
    }

    /// Applies the progress that another node's workers have reported.
    pub(crate) async fn note_progress(&self, node: NodeId, jobs: Vec<(JobId, f64)>) {
        let _ = self.mailbox.send(Message::RemoteProgress(node, jobs)).await;
    }

    /// Takes the lines that shards have printed since the last call; the caller must store them.
    pub(crate) async fn take_logs(&self) -> Result<BTreeMap<JobId, NewLines>, Overloaded> {
        self.ask(Message::TakeLogs).await
    }

    /// Takes the timelines that are due; the caller must store them.
    pub(crate) async fn take_timelines(
        &self,
        due: Due,
    ) -> Result<Vec<(TimelineKey, Part)>, Overloaded> {
        self.ask(|reply| Message::TakeTimelines(due, reply)).await
    }

    /// Returns the number of workers and the bytes left of their daily limits; `None` if a worker has no limit, or
    /// there are no workers.
    pub(crate) async fn data_left(&self) -> Result<Option<(usize, u64)>, Overloaded> {
        self.ask(Message::DataLeft).await
    }

    /// Lists the unfinished call jobs that no client has followed on this node for `time`.
    pub(crate) async fn unfollowed(&self, time: Duration) -> Result<Vec<JobId>, Overloaded> {
        self.ask(|reply| Message::Unfollowed(time, reply)).await
    }

    /// Replaces the set of jobs that yield to their keys' other jobs.
    pub(crate) async fn set_yielding(&self, jobs: Vec<JobId>) {
        let _ = self.mailbox.send(Message::SetYielding(jobs)).await;
    }

    /// Records the counts that a script's client has reported, and returns its time left in milliseconds.
    pub(crate) async fn estimate_script(
        &self,
        script: ClientSessionId,
        client: String,
        calls: CallCounts,
    ) -> Result<Option<u64>, Overloaded> {
        self.ask(|reply| Message::EstimateScript(script, client, calls, reply))
            .await
    }

    async fn ask<T>(
        &self,
        message: impl FnOnce(oneshot::Sender<T>) -> Message,
    ) -> Result<T, Overloaded> {
        let (reply, response) = oneshot::channel();
        in_time(self.send(message(reply))).await?;
        response.await.map_err(|_| Overloaded::Mailbox)
    }

    /// Applies other nodes' changes, polled at time `seen`. Returns the jobs that need further lookups.
    pub(crate) async fn apply_changes(
        &self,
        changes: ChangeFeed,
        seen: Millis,
    ) -> Result<Unsettled, Overloaded> {
        self.ask(|reply| Message::Changes(Box::new(changes), seen, reply))
            .await
    }

    /// Starts working on a job that was submitted to another node.
    pub(crate) async fn adopt(&self, job: UnfinishedJob) -> Result<(), Overloaded> {
        let job = Box::new(self.charge_quota(ReadyJob::adopted(job)));
        self.send(Message::Adopt(job)).await
    }

    /// Reports that another node has stored a job's end.
    pub(crate) async fn end(&self, job: JobId, over: SharedJobEnd) -> Result<(), Overloaded> {
        self.send(Message::End(job, over)).await
    }

    /// Adds an admitted worker, whose hello frame had `bytes`. Waits up to 10 s for mailbox capacity.
    pub(crate) async fn join(&self, join: Join, bytes: usize) -> Result<(), Overloaded> {
        let joined = async {
            let permit = self.frame_budget.take(bytes).await?;
            self.send(Message::Join(Box::new(join), permit)).await
        };
        in_time(joined).await
    }

    /// Reports that a worker's connection closed, perhaps after a heartbeat timeout.
    pub(crate) async fn closed(&self, session: WorkerSessionId, connection: u64, is_silent: bool) {
        let message = Message::Closed {
            session,
            connection,
            is_silent,
        };
        let _ = self.mailbox.send(message).await;
    }

    /// Records a ping's round-trip time in milliseconds. It is dropped if the task is busy; the next one will do.
    pub(crate) fn note_round_trip(&self, session: WorkerSessionId, connection: u64, ms: u32) {
        let message = Message::RoundTrip {
            session,
            connection,
            ms,
        };
        let _ = self.mailbox.try_send(message);
    }

    /// Sends a worker its briefing, unless the mailbox is full. A busy worker asks again.
    pub(crate) fn brief(&self, session: WorkerSessionId, device: DeviceRecord, jobs: Vec<JobId>) {
        let _ = self.mailbox.try_send(Message::Brief(session, device, jobs));
    }

    /// Forwards a worker's report, whose frame had `bytes`. Waits up to 10 s for mailbox capacity. Results also wait
    /// for the database, or an outage would fill memory with the workers' results.
    pub(crate) async fn report(
        &self,
        session: WorkerSessionId,
        connection: u64,
        report: Report,
        bytes: usize,
    ) -> Result<(), Overloaded> {
        let mut backlog = self.backlog.clone();
        let passed = async {
            if matches!(report, Report::Results(_)) {
                let relieved = backlog.wait_for(|backlog| !backlog.is_too_large).await;
                relieved.map_err(|_| Overloaded::Mailbox)?;
            }
            let permit = self.frame_budget.take(bytes).await?;
            let message = Message::Report {
                session,
                connection,
                report,
                _permit: permit,
            };
            self.send(message).await
        };
        in_time(passed).await
    }

    async fn send(&self, message: Message) -> Result<(), Overloaded> {
        let sent = self.mailbox.send(message).await;
        sent.map_err(|_| Overloaded::Mailbox)
    }

    /// Drains this node: assigns nothing more, and sends each worker to another node once it is idle.
    pub(crate) async fn leave(&self) {
        let _ = self.mailbox.send(Message::Leave).await;
    }

    /// Closes all current and future worker connections.
    pub(crate) async fn dismiss_all(&self) {
        let _ = self.mailbox.send(Message::DismissAll).await;
    }
}

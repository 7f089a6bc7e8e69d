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
mod queries;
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

use std::sync::Arc;
use std::time::Duration;

use scheduler::{Command, JobView, Reputation, Scheduler, SchedulerConfig};
use shared::ids::{ClientSessionId, Digest32, JobId, ScriptId, WorkerSessionId};
use shared::job::JobSpec;
use shared::time::Millis;
use shared::wire::DeviceRecord;
use store::nodes::{ChangeFeed, NodeId, SharedJobEnd};
use store::{EndedJobs, StoredJob, UnfinishedJob, random};
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};
use tokio::task::JoinHandle;

use crate::dispatch::capacity::{FrameBudget, JobQuota, in_time};
use crate::dispatch::effects::EffectRunner;
use crate::limits::sockets::MAX_MAILBOX_MESSAGES;
use backlog::Backlog;
use dispatcher::{Dispatcher, Message};
use worker::device_of;

use crate::auth::admin_actions::Dismissed;
pub(crate) use crate::dispatch::capacity::Overloaded;
pub(crate) use crate::dispatch::effects::DispatchParts;
pub(crate) use crate::dispatch::mailbox::{CheckpointRequest, LiveJob, Unsettled};
pub(crate) use crate::dispatch::shard_stats::{
    MAX_RUNNING, MAX_WORKERS as MAX_LISTED_WORKERS, ShardsSnapshot, done_cells, no_statistics,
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
            remote_browser: None,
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

    /// Pauses, resumes or cancels a job. The change is durable once the delta with the returned seq is stored
    /// ([`JobView::stored_seq`]); `None` for a finished job, which is unaffected. Pausing and resuming can be repeated
    /// without limit, so they are rejected while the write queue is full.
    pub(crate) async fn control(
        &self,
        job: JobId,
        command: Command,
    ) -> Result<Option<u64>, Overloaded> {
        if matches!(command, Command::Pause | Command::Resume) && self.backlog.borrow().is_too_large
        {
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

    /// Replaces the counts of finished jobs. Returns whether that changed them.
    pub(crate) async fn recount(&self, ended: store::EndedJobs) -> Result<bool, Overloaded> {
        self.ask(|reply| Message::Recount(Box::new(ended), reply))
            .await
    }

    /// Frees a job's events, which hold copies of its results.
    pub(crate) async fn drop_events(&self, job: JobId) {
        let _ = self.mailbox.send(Message::DropEvents(job)).await;
    }

    /// Reports that the storage quota for results is reached, or no longer is, and whether the disk is the cause.
    pub(crate) async fn set_quota_exceeded(
        &self,
        exceeded: scheduler::QuotaExceeded,
        is_disk_full: bool,
    ) {
        let _ = self
            .mailbox
            .send(Message::ResultsFull {
                exceeded,
                is_disk_full,
            })
            .await;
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

    /// Ends sessions immediately, and returns how many were connected. The admin action must already be recorded, so
    /// that it applies to workers that join meanwhile.
    pub(crate) async fn dismiss(&self, target: Dismissed) -> Result<u64, Overloaded> {
        self.ask(|reply| Message::Dismiss(target, reply)).await
    }

    /// Assigns no more shards to a session, and ends it once it is idle. The admin action must already be recorded.
    pub(crate) async fn drain(&self, session: WorkerSessionId) -> Result<(), Overloaded> {
        self.ask(|reply| Message::Drain(session, reply)).await
    }

    /// Pauses and resumes sessions to match the admin actions. Later calls see the effect.
    pub(crate) async fn apply_pauses(&self) {
        let _ = self.mailbox.send(Message::ApplyPauses).await;
    }

    /// Lets this node's workers drop the interpreters of a script that has ended, and prepares no others for it.
    pub(crate) async fn end_script(&self, script: ScriptId) {
        let _ = self.mailbox.send(Message::EndScript(script)).await;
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

    /// Applies the progress that another node's workers have reported.
    pub(crate) async fn note_progress(&self, node: NodeId, jobs: Vec<(JobId, f64)>) {
        let _ = self.mailbox.send(Message::RemoteProgress(node, jobs)).await;
    }

    /// Replaces the set of jobs that get lower priority than the other jobs of the same API key.
    pub(crate) async fn set_yielding(&self, jobs: Vec<JobId>) {
        let _ = self.mailbox.send(Message::SetYielding(jobs)).await;
    }

    /// Replaces the list of owners whose API keys exist.
    pub(crate) async fn set_keys(&self, owners: Vec<scheduler::Owner>) {
        let _ = self.mailbox.send(Message::SetKeys(owners)).await;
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

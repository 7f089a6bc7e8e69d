//! Messages to the dispatcher, and its replies.

use std::sync::Arc;
use std::time::Duration;

use scheduler::{Command, JobView, Profile, Reputation, SpareSlots};
use serde::{Deserialize, Serialize};
use shared::ids::{ClientSessionId, JobId, ScriptId, WorkerSessionId};
use shared::job::JobSpec;
use shared::time::Millis;
use shared::wire::DeviceRecord;
use store::StoredJob;
use store::nodes::{ChangeFeed, NodeId, SharedJobEnd};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::job_status;
use super::ready::ReadyJob;
use super::worker::{Join, Report};
use crate::auth::admin_actions::Dismissed;

/// A message to the dispatcher task. The type parameter `D` is the type of the dispatcher's state.
pub(super) enum Message<D> {
    /// A closure that is run on the dispatcher's state, and sends its own reply.
    Query(Box<dyn FnOnce(&mut D) + Send>),
    Submit(Box<ReadyJob>, oneshot::Sender<JobView>),
    Control(JobId, Command, oneshot::Sender<Option<u64>>),
    CancelAll(
        Option<String>,
        Option<ClientSessionId>,
        oneshot::Sender<Vec<JobId>>,
    ),
    Forget(Box<StoredJob>, oneshot::Sender<()>),
    /// The database's counts of finished jobs. The reply says whether they differed.
    Recount(Box<store::EndedJobs>, oneshot::Sender<bool>),
    DropEvents(JobId),
    Brief(WorkerSessionId, DeviceRecord, Vec<JobId>),
    RemoteProgress(NodeId, Vec<(JobId, f64)>),
    SetYielding(Vec<JobId>),
    SetKeys(Vec<scheduler::Owner>),
    Dismiss(Dismissed, oneshot::Sender<u64>),
    Drain(WorkerSessionId, oneshot::Sender<()>),
    ApplyPauses,
    EndScript(ScriptId),
    ReleaseSession(WorkerSessionId, Duration),
    Learn(Box<Reputation>),
    Pardon(Profile, oneshot::Sender<()>),
    Join(Box<Join>, OwnedSemaphorePermit),
    Report {
        session: WorkerSessionId,
        connection: u64,
        report: Report,
        _permit: OwnedSemaphorePermit,
    },
    Closed {
        session: WorkerSessionId,
        connection: u64,
        /// The device had stopped responding.
        is_silent: bool,
    },
    SpareSlots(JobId, SpareSlots),
    /// Other nodes' changes, and the time of the poll.
    Changes(Box<ChangeFeed>, Millis, oneshot::Sender<Unsettled>),
    /// A job that was submitted to another node.
    Adopt(Box<ReadyJob>),
    /// A job whose end another node has stored.
    End(JobId, SharedJobEnd),
    RoundTrip {
        session: WorkerSessionId,
        connection: u64,
        ms: u32,
    },
    Leave,
    DismissAll,
    ResultsFull {
        exceeded: scheduler::QuotaExceeded,
        is_disk_full: bool,
    },
}

/// An unfinished job in the scheduler.
#[derive(Debug, Clone)]
pub(crate) struct LiveJob {
    pub spec: Arc<JobSpec>,
    /// The name of the key that submitted the job.
    pub owner: Arc<str>,
    pub view: JobView,
    pub condition: http_api::JobCondition,
    /// At least one worker is connected, to any node.
    pub has_workers: bool,
    pub(super) is_disk_full: bool,
    /// Number of contributing workers; `None` if not counted.
    pub workers: Option<u64>,
    /// Completed shards plus the fractions of running ones, once any has reported progress.
    pub done_shards: Option<f64>,
    pub(super) time_left_ms: Option<u64>,
}

impl LiveJob {
    /// Returns the finished fraction of the job, from 0 to 1, once a shard has reported progress.
    pub(crate) fn progress(&self) -> Option<f64> {
        let progress = &self.view.progress;
        let done = self.done_shards?.max(progress.completed as f64);
        Some((done / progress.total as f64).min(1.0))
    }

    /// Returns the job's estimated remaining time in milliseconds, or `None` while the job is paused or cannot run.
    pub(crate) fn time_left_ms(&self) -> Option<u64> {
        self.time_left_ms
            .filter(|_| job_status::can_advance(&self.view.progress, self.has_workers))
    }

    /// Returns the reason why the job is blocked, in words.
    pub(crate) fn waiting(&self) -> Option<String> {
        let (view, access) = (&self.view, self.spec.access());
        job_status::waiting_for(
            &view.progress,
            Some(view),
            access,
            self.has_workers,
            self.is_disk_full,
        )
    }

    /// Returns the number of devices that are loading the job, if that is all it waits for.
    pub(crate) fn loading(&self) -> Option<u64> {
        job_status::loading(&self.view.progress, self.has_workers).map(|it| it as u64)
    }
}

/// A worker's request to read or replace a checkpoint.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub(crate) struct CheckpointRequest {
    pub session: WorkerSessionId,
    pub job: JobId,
    pub shard: u64,
    pub is_upload: bool,
}

/// Jobs that need further lookups or messages.
#[derive(Debug, Default)]
pub(crate) struct Unsettled {
    /// Unfinished jobs of other nodes that this node has not loaded.
    pub unknown: Vec<JobId>,
    /// Jobs loaded here that the database no longer lists as unfinished.
    pub gone: Vec<JobId>,
    /// Jobs for which this node has idle slots, but no shards.
    pub spare: Vec<(JobId, SpareSlots)>,
}

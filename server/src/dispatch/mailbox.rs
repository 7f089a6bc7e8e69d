//! Messages to the dispatcher, and its replies.

use std::sync::Arc;
use std::time::Duration;

use scheduler::{Command, JobView, Profile, Reputation};
use shared::ids::{Digest32, JobId, SessionId, WorkerId};
use shared::job::{Capacity, JobSpec, SharedText};
use shared::time::Millis;
use store::StoredJob;
use store::nodes::{ChangeFeed, SharedJobEnd};
use tokio::sync::{OwnedSemaphorePermit, oneshot};

use super::event_log::EventPage;
use super::ready::ReadyJob;
use super::stats::ClusterSnapshot;
use super::watchers::Watch;
use super::worker::{Join, LiveWorker, Report};
use crate::auth::admin_actions::Dismissed;
use crate::dispatch::shard_stats::ShardsSnapshot;

/// A message to the dispatcher.
pub(super) enum Message {
    Submit(Box<ReadyJob>, oneshot::Sender<JobView>),
    Job(JobId, oneshot::Sender<Option<LiveJob>>),
    Watch(JobId, oneshot::Sender<Option<Watch>>),
    Events(JobId, u64, usize, oneshot::Sender<Option<EventPage>>),
    Shards(JobId, oneshot::Sender<ShardsSnapshot>),
    Control(JobId, Command, oneshot::Sender<Option<u64>>),
    CancelAll(Option<String>, oneshot::Sender<Vec<JobId>>),
    Forget(Box<StoredJob>, oneshot::Sender<()>),
    Workers(oneshot::Sender<Vec<LiveWorker>>),
    ClusterSnapshot(oneshot::Sender<Arc<ClusterSnapshot>>),
    Capacity(oneshot::Sender<Capacity>),
    Content(Digest32, SessionId, oneshot::Sender<Option<SharedText>>),
    WorksOn(SessionId, Vec<JobId>, oneshot::Sender<bool>),
    Holds(SessionId, JobId, oneshot::Sender<bool>),
    DataLeft(oneshot::Sender<Option<(usize, u64)>>),
    Unfollowed(Duration, oneshot::Sender<Vec<JobId>>),
    SessionOf(WorkerId, oneshot::Sender<Option<SessionId>>),
    Dismiss(Dismissed, oneshot::Sender<u64>),
    Drain(SessionId, oneshot::Sender<()>),
    Reputation(oneshot::Sender<Reputation>),
    LetGo(SessionId, Duration),
    Learn(Box<Reputation>),
    Pardon(Profile, oneshot::Sender<()>),
    Join(Box<Join>, OwnedSemaphorePermit),
    Report {
        session: SessionId,
        connection: u64,
        report: Report,
        _room: OwnedSemaphorePermit,
    },
    Closed {
        session: SessionId,
        connection: u64,
        /// Its device had stopped answering.
        is_silent: bool,
    },
    /// Other nodes' changes, and the time of the poll.
    Hear(Box<ChangeFeed>, Millis, oneshot::Sender<Unsettled>),
    /// A job that another server was given.
    Adopt(Box<ReadyJob>),
    /// The end of a job that others have ended.
    End(JobId, SharedJobEnd),
    RoundTrip {
        session: SessionId,
        connection: u64,
        ms: u32,
    },
    Leave,
    DismissAll,
    ResultsFull(scheduler::QuotaExceeded),
}

/// A job that the scheduler has.
#[derive(Debug, Clone)]
pub(crate) struct LiveJob {
    /// The job's specification.
    pub spec: Arc<JobSpec>,
    /// The name of the key that submitted it.
    pub owner: Arc<str>,
    /// Its progress.
    pub view: JobView,
    /// A worker is connected.
    pub has_workers: bool,
    /// Number of contributing workers; `None` if not counted.
    pub workers: Option<u64>,
}

/// Jobs that need further lookups.
#[derive(Debug, Default)]
pub(crate) struct Unsettled {
    /// Others were given them.
    pub unknown: Vec<JobId>,
    /// They run here and have ended.
    pub gone: Vec<JobId>,
}

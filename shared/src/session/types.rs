//! Inputs and outputs of a session.

use crate::envelope::TimeError;
use crate::ids::{AttemptId, Digest32, JobId, ScriptId, WorkerId, WorkerSecret};
use crate::time::Millis;
use crate::wire::{
    AdminPause, Briefing, BriefingRequest, ByeReason, Credential, DeviceFacts, RejectionReason,
    SelfTest, ShardResult, ShardUpdate, Totals, WireError, WorkerStatus,
};

/// A session's source of random bytes. Must be unpredictable outside tests.
pub trait Entropy {
    fn bytes16(&mut self) -> [u8; 16];
}

impl<F: FnMut() -> [u8; 16]> Entropy for F {
    fn bytes16(&mut self) -> [u8; 16] {
        self()
    }
}

/// The identity and credentials with which a worker joins.
#[derive(Debug, Clone)]
pub struct SessionConfig {
    /// The requested worker ID; the server may assign another.
    pub worker: WorkerId,
    /// Proves ownership of the worker ID.
    pub secret: WorkerSecret,
    /// The credential to try first.
    pub credential: Credential,
    /// A second credential, to be tried if the server rejects `credential`. It is an invite if `credential` is a
    /// session token, and the earlier session token if `credential` is a new invite.
    pub fallback: Option<Credential>,
    /// Shards that can run concurrently, at least 1.
    pub slots: u16,
    /// Self-reported device properties.
    pub device: DeviceFacts,
    /// See [`ToServer::Arithmetic`](crate::wire::ToServer); 0 if unknown.
    pub arithmetic: u64,
    /// The result of the sandbox self-test.
    pub self_test: SelfTest,
}

/// An input to a session.
#[derive(Debug, Clone)]
pub enum Input {
    /// The socket of [`Action::Connect`] is open.
    Opened,
    /// The socket closed, or could not be opened.
    Closed,
    /// A binary message arrived.
    Frame(Vec<u8>),
    /// Results of attempts that were running.
    Finished(Vec<(AttemptId, ShardResult)>),
    /// Attempts that lost their executor, through no fault of their own.
    Interrupted(Vec<AttemptId>),
    /// Attempts that were not started, because they waited behind a slow shard.
    Skipped(Vec<AttemptId>),
    /// The outcome of [`Action::Fetch`]; `None` if it failed.
    Fetched {
        hash: Digest32,
        text: Option<String>,
    },
    /// The outcome of [`Action::FetchFile`].
    FetchedFile {
        hash: Digest32,
        /// The file's size; `None` if the fetch failed or the hash did not match.
        bytes: Option<u64>,
    },
    /// [`Action::Fetch`] or [`Action::FetchFile`] was given up, because of the daily data limit.
    FetchOverLimit(Digest32),
    /// Attempts whose results were not uploaded, because of the daily data limit.
    RunOverLimit(Vec<AttemptId>),
    /// The state of the executors and limits has changed.
    Status(WorkerStatus),
    /// Progress and output of a running attempt. The update is dropped while there is no connection.
    Update(ShardUpdate),
    /// Dropped unless the worker has joined.
    Brief(Box<BriefingRequest>),
    /// The sandbox responded to a ping, so its attempts count as running.
    SandboxAlive,
    /// The number of slots has changed.
    Slots(u16),
    /// The device properties changed. The server is told when the tab becomes visible or hidden.
    Device(DeviceFacts),
    /// Start nothing more. Queued attempts are returned, as are any that arrive before `Resume`. Running ones
    /// may finish.
    Pause,
    /// End a pause.
    Resume,
    /// Stop and return the running attempts.
    StopRunning,
    /// Block this job for the rest of the session, and stop its running attempts.
    RefuseJob(JobId),
    /// Return all attempts and do not reconnect.
    Leave,
    /// The time of `Session::next_deadline` has come.
    Tick,
}

/// An action that the driver must perform.
#[derive(Debug, Clone, PartialEq)]
pub enum Action {
    /// Open a socket, then report `Opened`, or `Closed` on failure.
    Connect,
    /// Close the socket, then report `Closed`.
    Disconnect,
    /// Send a binary message.
    Send(Vec<u8>),
    /// Fetch the content with this hash, using the session token, then report `Fetched`.
    Fetch(Digest32),
    /// Fetch, verify and cache the stored file with this hash, then report `FetchedFile`.
    FetchFile(Digest32),
    /// Drop this file from the cache.
    ForgetFile(Digest32),
    /// Stop these attempts without reporting them.
    Stop(Vec<AttemptId>),
    /// Show a notice.
    Notice(Notice),
}

/// An event to show to the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Notice {
    /// The server admitted the worker.
    Joined,
    /// The server replaced the session token.
    Renewed,
    Briefing(Box<Briefing>),
    Pause(Option<AdminPause>),
    /// An admin ends the session once its running attempts are done.
    Draining,
    /// No job of this script will follow, so its idle executors are of no use.
    ScriptEnded(ScriptId),
    /// An envelope was rejected, or fetched content did not match its signed hash.
    Rejected {
        reason: RejectionReason,
        detail: String,
    },
    /// Attempts were returned, because their transfers do not fit into the daily data limit.
    OverDataLimit,
    /// The server's time could not be used.
    TimeRejected(TimeError),
    /// The server sent an invalid frame.
    BadFrame(WireError),
    /// The server closed the connection.
    Dismissed(ByeReason),
}

/// The reason why a session stopped reconnecting.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum StopReason {
    /// The volunteer left.
    Left,
    /// The server closed the connection and allows no retry.
    Dismissed(ByeReason),
}

/// The connection state.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum LinkStatus {
    /// A socket is being opened, or the server has not responded yet.
    Connecting,
    /// Connected and admitted.
    Joined,
    /// Waiting to reconnect at `until`.
    Waiting { until: Millis },
    /// Disconnected for good.
    Stopped(StopReason),
}

/// A session's status, for display.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Status {
    pub link: LinkStatus,
    /// The worker ID, as assigned by the server once joined.
    pub worker: WorkerId,
    /// Whether the server's time is known; nothing starts until then.
    pub is_time_known: bool,
    pub is_paused: bool,
    /// Attempts that wait to start.
    pub queued: usize,
    pub running: usize,
    /// Results that the server has not disposed of.
    pub undisposed: usize,
    /// Results that the server has disposed of.
    pub disposed: u64,
    /// The results in `disposed` that have completed their shards, as the server counts them for the device.
    pub counted: Totals,
    /// Envelopes and fetched contents that were rejected.
    pub refused: u64,
}

//! Messages from server to worker.

use serde::{Deserialize, Serialize};

use super::AttemptRange;
use super::briefing::Briefing;
use crate::caption::KeyName;
use crate::ids::{Nonce, ScriptId, WorkerId, WorkerSessionId};
use crate::merkle;

/// A message from the server.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ToWorker {
    /// The response to `Hello`.
    Welcome(Box<Welcome>),
    /// A signed `Time` leaf, in response to `Hello` and `Sync`. Nothing starts until it is verified.
    Time(Box<SignedLeaf>),
    /// Work. The worker verifies it before anything else.
    Assign(Box<Assign>),
    /// The worker may forget these results.
    Disposed(Vec<Disposed>),
    /// Stop and forget these attempts, without reporting them.
    Revoke(Vec<AttemptRange>),
    /// The last frame, with the reason for closing.
    Bye {
        reason: ByeReason,
        /// Delay before reconnecting, in milliseconds; `None` for never.
        retry_after_ms: Option<u32>,
    },
    /// Replaces the session token before it expires.
    Renewed(Renewed),
    /// Precedes the welcome during key rotation: the old key's endorsement of the key that signs here.
    Key(String),
    /// The response to `Brief`, also sent when an admin renames the device. It is not signed, and only displayed.
    Briefing(Box<Briefing>),
    /// A change of [`Welcome::pause`].
    Pause(Option<AdminPause>),
    /// A script submits no more jobs, so its idle executors can go.
    ScriptEnded(ScriptId),
    /// The response to `Probe`.
    Echo(u64),
    /// An admin ends this session once its running attempts are done. The page only displays that.
    Draining,
}

impl ToWorker {
    /// A message without effect. A page sees no pings, and reconnects if it gets no message for long.
    pub const KEEP_ALIVE: Self = Self::Disposed(Vec::new());
}

/// An admin's pause of a device, which stays a member but gets no work. It is independent of the volunteer's own pause.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminPause {
    /// The name of the admin's key; `None` for `CLIENT_API_KEY`.
    pub by: Option<KeyName>,
}

/// A replacement session token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renewed {
    /// The token that resumes this socket's session, or starts a new one after a page reload.
    pub token: String,
}

impl std::fmt::Debug for Renewed {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Renewed { token: [redacted] }")
    }
}

/// The response to `Hello`.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Welcome {
    /// The session to which leaves are addressed.
    pub session: WorkerSessionId,
    /// The effective worker ID. It differs from the one in `Hello` if that belongs to another secret or to a
    /// connected tab.
    pub worker: WorkerId,
    /// The token that resumes this session, or starts a new one after a page reload.
    pub token: String,
    /// Leaves listed in `Hello` that the server does not know. The worker sends their tickets; its other
    /// attempts continue.
    pub unknown: Vec<Nonce>,
    pub limits: WorkerLimits,
    /// The page only displays this pause. The server itself withholds work from a paused device.
    pub pause: Option<AdminPause>,
}

impl std::fmt::Debug for Welcome {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Welcome")
            .field("session", &self.session)
            .field("worker", &self.worker)
            .field("token", &"[redacted]")
            .field("unknown", &self.unknown)
            .field("limits", &self.limits)
            .field("pause", &self.pause)
            .finish()
    }
}

/// Limits that the server has set for its workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerLimits {
    /// `CUSTOM_JOB_MAX_RESULT_BYTES`.
    pub max_result_bytes: u32,
    /// Maximum size of a frame in either direction.
    pub max_frame_bytes: u32,
    /// `WORKER_MAX_CONCURRENT_JOBS`.
    pub max_slots: u16,
}

/// A leaf with the proof that it was signed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedLeaf {
    /// The leaf's bytes as they were signed.
    #[serde(with = "serde_bytes")]
    pub leaf: Vec<u8>,
    /// The leaf's index in the Merkle tree.
    pub index: u32,
    /// The inclusion path: sibling hashes from the leaf up to the root.
    pub path: Vec<merkle::Hash>,
    /// The signed root: a compact JWS.
    pub root: String,
}

/// An assignment.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Assign {
    pub signed: SignedLeaf,
    /// Code and args that are short enough to inline, in any order and identified by hash. Longer ones are
    /// fetched.
    pub contents: Vec<String>,
}

/// The disposition of a range of results.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disposed {
    pub range: AttemptRange,
    pub disposition: Disposition,
}

/// The server's final decision on a result. Every received result gets exactly one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Disposition {
    /// Folded and durably committed.
    Durable,
    /// Another attempt has completed the shard. This result came too late, or was a vote on it.
    Duplicate,
    /// The job has ended, or the attempt was revoked.
    Stale,
    /// Not an attempt of this worker, or not a valid result for this job.
    Rejected,
}

/// The reason why the server closes a connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ByeReason {
    /// The invite is invalid. The string is a reason from `docs/API.md`, `revoked_token` or `used_up_token`;
    /// or `ended_session` if an operator ended the session, in which case an invite may still be valid.
    Unauthorized(String),
    /// The session token is invalid; the invite may still be valid.
    SessionUnknown,
    /// The worker id belongs to another secret.
    ForeignWorkerId,
    /// The frame was malformed, too long or out of order.
    ProtocolViolation,
    /// No version in common.
    UnsupportedVersion,
    /// The same session connected again.
    Replaced,
    /// The worker did not read its messages fast enough.
    TooSlow,
    /// The server has reached its worker limit.
    Full,
    /// The server is shutting down, and may come back.
    ShuttingDown,
    /// An operator banned this worker, and every other with its secret.
    Banned,
}

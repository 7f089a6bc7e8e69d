//! Messages from worker to server.

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::briefing::BriefingRequest;
use super::failure_kind::FailureKind;
use super::misses::Misses;
use super::{AttemptRange, Held, ProtocolVersion};
use crate::features::FeatureSet;
use crate::ids::{AttemptId, JobId, Nonce, WorkerId, WorkerSecret};
use crate::pause::PauseCause;
use crate::wire::SignedLeaf;

/// A message from a worker.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum ToServer {
    /// The first frame, sent once. The server responds with `Welcome` and then `Time`, or with `Bye`.
    Hello(Box<Hello>),
    /// Requests the time. The server responds with a `Time` leaf that contains this challenge.
    Sync {
        /// Random, and new for each request.
        challenge: Nonce,
    },
    /// The signed leaves that `Welcome` listed as unknown, without their contents. The server verifies its
    /// own signature, the worker and the session, and restores the attempts.
    Tickets(Vec<SignedLeaf>),
    /// Results. Each is kept by the worker until the server disposes of it.
    Results(Vec<ResultBatch>),
    /// Maximum attempts that the worker will hold, queued and running together. Valid until the next
    /// `Credit`; 0 stops assignments.
    Credit { limit: u32 },
    /// Heartbeat that renews the leases of the listed attempts. Sent every 15 s, and when long attempts
    /// start, but not while the worker is dormant.
    Beat {
        /// All attempts held; running ones only if their executor's frame is alive.
        held: Vec<Held>,
    },
    /// Attempts that will not be run, or a frame that was rejected.
    Rejected(Vec<Rejected>),
    /// The volunteer leaves. All held attempts are requeued without blame.
    Leave,
    /// The number of slots changed. The worker keeps the attempts that it holds.
    Slots {
        /// As in [`Hello::slots`].
        slots: u16,
    },
    /// The tab became visible or hidden. Losing a hidden tab is not blamed on the shards that it was running.
    Device(Box<DeviceFacts>),
    /// The device's numeric class. Devices differ in rounding, locale data, time zone and more, so
    /// only devices of one class are expected to return identical results.
    Arithmetic(u64),
    /// The state of the worker's executors and limits. Sent after `Hello` and on every change.
    Status(Box<WorkerStatus>),
    /// Progress and output of a running attempt, at most once a second.
    Update(ShardUpdate),
    /// Sent after the welcome, after a change, and every few seconds while jobs run.
    Brief(Box<BriefingRequest>),
    /// The server responds with an `Echo` of this number, which tells the worker that its earlier frames have arrived.
    Probe(u64),
}

/// The value of [`ShardUpdate::progress`] for a shard that is done.
pub const FULL_PROGRESS: u16 = 10_000;

/// The progress and output of a running attempt. It is not sent again if it gets lost.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShardUpdate {
    pub attempt: AttemptId,
    /// The last reported progress, up to [`FULL_PROGRESS`].
    pub progress: Option<u16>,
    /// Whether the server has stored a new checkpoint of the attempt since the last update.
    pub has_checkpoint: bool,
    /// The number of lines printed so far.
    pub printed: u32,
    /// The last of these lines, since the previous update.
    pub lines: Vec<String>,
}

/// The state of a worker's executors and limits. The numbers are from
/// [`environment_id`](crate::job::environment_id) and [`file_list_id`](crate::job::file_list_id).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct WorkerStatus {
    /// Environments with a loaded executor, and how long that took to load, in milliseconds.
    pub warm: Vec<(u128, u32)>,
    /// Environments that are being downloaded or loaded.
    pub loading: Vec<u128>,
    /// File lists whose files the worker has cached.
    pub files: Vec<u128>,
    /// Jobs whose result files are being uploaded.
    pub uploading: Vec<JobId>,
    /// The most memory that one shard may require, in MB.
    pub memory_mb: u32,
    /// The supported WebAssembly features, and the GPU if the volunteer offers it.
    pub features: FeatureSet,
    /// Bytes left of the daily data limit; `None` if there is no limit.
    pub data_left: Option<u64>,
    /// The reason why the device has paused itself, if it has.
    pub pause: Option<PauseCause>,
    /// The worker is paused, by anyone, and holds no attempt. Both sides then send as little as they can.
    pub is_dormant: bool,
}

/// First frame of a connection.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Hello {
    pub version: ProtocolVersion,
    pub credential: Credential,
    /// The requested worker ID.
    pub worker: WorkerId,
    /// Proof of ownership of the worker ID.
    pub secret: WorkerSecret,
    /// Shards that the worker can run concurrently, 1 to [`crate::limits::MAX_SLOTS`].
    pub slots: u16,
    /// First credit, as in [`ToServer::Credit`].
    pub credit: u32,
    /// Self-reported device properties.
    pub device: DeviceFacts,
    pub self_test: SelfTest,
    /// The challenge for the `Time` that follows the welcome.
    pub challenge: Nonce,
    /// The attempts that the worker still holds from its previous connection.
    pub held: Vec<Held>,
}

/// A credential that admits a worker.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Credential {
    /// An invite token: a new session.
    Invite(String),
    /// The session token of an earlier welcome.
    Session {
        token: String,
        /// True if the same runtime continues the same session. After a page reload the worker starts a new
        /// session instead, and the old one's attempts are requeued at once.
        resume: bool,
    },
}

impl std::fmt::Debug for Credential {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(match self {
            Self::Invite(_) => "Invite([redacted])",
            Self::Session { .. } => "Session([redacted])",
        })
    }
}

/// Device properties reported by the browser. Any of them may be missing or false.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct DeviceFacts {
    /// Logical CPU cores.
    pub hardware_concurrency: Option<u32>,
    /// GiB, as browsers round it.
    pub device_memory_gb: Option<f64>,
    /// `4g`, `3g`, …
    pub effective_type: Option<String>,
    /// Mbit/s.
    pub downlink_mbps: Option<f64>,
    /// Milliseconds.
    pub rtt_ms: Option<f64>,
    /// The user asked for less data.
    pub save_data: Option<bool>,
    /// The platform name that the browser reports.
    pub platform: Option<String>,
    /// `visible` or `hidden`.
    pub visibility: Option<String>,
    /// 0 to 1.
    pub battery_level: Option<f64>,
    pub charging: Option<bool>,
    /// A phone or tablet.
    pub mobile: bool,
    /// Whether `crypto.subtle` and the like exist there.
    pub secure_context: bool,
}

impl DeviceFacts {
    /// Returns whether the tab is hidden. The OS may suspend or kill a hidden tab at any time.
    pub fn is_hidden(&self) -> bool {
        self.visibility.as_deref() == Some("hidden")
    }
}

/// The result of the sandbox self-test on this device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SelfTest {
    /// Every probe was blocked.
    Passed { probes: u16 },
    /// A native worker of a benchmark or test, without a sandbox. Runs nothing but its own code.
    Native,
}

/// Results of attempts of one leaf.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ResultBatch {
    /// The leaf's nonce.
    pub nonce: Nonce,
    pub rows: Vec<ResultRow>,
}

/// The result of one attempt.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ResultRow {
    /// Position of the attempt in its leaf.
    pub index: u32,
    pub result: ShardResult,
}

/// Fixed size of a result, excluding its strings.
const ROW_BYTES: u64 = 64;
/// Overhead per line of text, in bytes.
const LINE_BYTES: usize = size_of::<String>();

/// The result of one run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ShardResult {
    pub status: ResultStatus,
    /// Run time on the device in microseconds.
    pub duration_us: u64,
    /// The return value as JSON text, verbatim; `None` for undefined and for failures.
    pub value: Option<String>,
    /// Fields that most results lack.
    pub details: Option<Box<ResultDetails>>,
}

impl ShardResult {
    /// Creates the result of a failed run.
    pub fn failed(status: ResultStatus, duration_us: u64, message: String) -> Self {
        Self {
            status,
            duration_us,
            value: None,
            details: Some(Box::new(ResultDetails {
                error: Some(ErrorText {
                    message,
                    stack: None,
                }),
                ..ResultDetails::default()
            })),
        }
    }

    /// Creates the result of a shard whose job did not load within `limit_ms`.
    pub fn load_timeout(limit_ms: u64) -> Self {
        let message = format!(
            "Loading the program and its packages took more than {} seconds",
            limit_ms / 1000
        );
        let duration_us = limit_ms.saturating_mul(1000);
        Self::failed(ResultStatus::TimedOut, duration_us, message).of_kind(FailureKind::LoadTimeout)
    }

    /// Sets the kind of a failure.
    #[must_use]
    pub fn of_kind(mut self, kind: FailureKind) -> Self {
        self.details.get_or_insert_default().kind = kind;
        self
    }

    pub fn is_load_timeout(&self) -> bool {
        self.status == ResultStatus::TimedOut
            && (self.details.as_ref()).is_some_and(|it| it.kind == FailureKind::LoadTimeout)
    }

    /// Returns what the program lacked, if anything.
    pub fn misses(&self) -> Option<&Misses> {
        self.details.as_ref()?.misses.as_deref()
    }

    pub fn has_returned(&self) -> bool {
        self.status == ResultStatus::Returned
    }

    /// Returns the error message, if the executor reported one.
    pub fn error_message(&self) -> Option<&str> {
        let error = self.details.as_ref()?.error.as_ref()?;
        Some(&error.message)
    }

    /// Returns a short summary for the job's author: the start of the return value, and the device's notes.
    pub fn summary(&self) -> String {
        const MOST: usize = 100;
        let value = self.value.as_deref().unwrap_or("nothing");
        let mut words: String = value.chars().take(MOST).collect();
        if words.len() < value.len() {
            words.push('…');
        }
        let notes = self.details.iter().flat_map(|details| &details.notes);
        for note in notes {
            words.push_str("; ");
            words.push_str(note);
        }
        words
    }

    /// Returns the size of the result in memory or as a row: its strings plus a fixed overhead.
    pub fn row_bytes(&self) -> u64 {
        let details = self
            .details
            .as_ref()
            .map_or(0, |details| details.text_bytes());
        let texts = self.value.as_ref().map_or(0, String::len) + details;
        ROW_BYTES + texts as u64
    }

    /// Returns the run time rounded to whole milliseconds, as the run envelope shows it.
    pub const fn duration_ms(&self) -> u64 {
        self.duration_us.saturating_add(500) / 1000
    }
}

/// How a run ended. The exit codes are those of the run envelope.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum ResultStatus {
    /// Returned (exit code 0).
    Returned,
    /// Threw (exit code 1).
    Threw,
    /// Took longer than its time limit (exit code 124).
    TimedOut,
    /// The executor broke, or the result would not fit (exit code 70).
    ExecutorFailed,
}

impl ResultStatus {
    /// Returns the exit code of the run envelope.
    pub const fn exit_code(self) -> u8 {
        match self {
            Self::Returned => 0,
            Self::Threw => 1,
            Self::TimedOut => 124,
            Self::ExecutorFailed => 70,
        }
    }
}

/// Rare parts of a result.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResultDetails {
    /// The JavaScript type, if `value` does not imply it: `undefined`, `bigint`, `function`, …
    pub return_type: Option<String>,
    pub error: Option<ErrorText>,
    /// Notes on how the device truncated or changed the result.
    pub notes: Vec<String>,
    /// Console lines, `[level] text`.
    pub logs: Vec<String>,
    /// Console lines that were dropped.
    pub dropped_logs: u32,
    /// The kind of `error`, if the runtime knows more than the status says.
    pub kind: FailureKind,
    /// What the program lacked, if anything.
    pub misses: Option<Box<Misses>>,
    /// The bytes that the value refers to by index. The gateway inlines them ([`super::buffers`]).
    pub buffers: Vec<ByteBuf>,
    /// Attempts made on a permanently failed shard; 0 if not counted. Set by the server, and not part of the
    /// protocol.
    #[serde(skip)]
    pub attempts: u32,
}

impl ResultDetails {
    fn text_bytes(&self) -> usize {
        let error = self.error.iter().flat_map(|error| {
            [Some(&error.message), error.stack.as_ref()]
                .into_iter()
                .flatten()
        });
        let lines = self.notes.iter().chain(&self.logs);
        let texts = lines.chain(&self.return_type).chain(error);
        let misses = self.misses.as_ref().map_or(0, |it| it.bytes());
        misses + texts.map(|text| text.len() + LINE_BYTES).sum::<usize>()
    }
}

/// A human-readable error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorText {
    pub message: String,
    /// The stack trace, if the engine provides one.
    pub stack: Option<String>,
}

/// Attempts that a worker will not run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejected {
    /// The attempts; `None` if not even the frame's nonce could be read. The server acts only on attempts
    /// that it assigned to this worker.
    pub range: Option<AttemptRange>,
    pub reason: RejectionReason,
}

/// The reason why attempts are not run. The first group rejects an envelope; the second returns attempts
/// without blame.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum RejectionReason {
    /// The envelope could not be parsed.
    Malformed,
    /// Signed with an algorithm other than RS256.
    WrongAlgorithm,
    /// A token of the wrong type.
    WrongType,
    /// Signed by a key that the worker does not know.
    UnknownKey,
    /// The signature is invalid.
    BadSignature,
    /// The leaf is not in the signed tree.
    NotInTree,
    /// A protocol version that the worker does not speak.
    WrongVersion,
    /// Meant for another worker.
    ForeignWorker,
    /// Meant for another session.
    ForeignSession,
    /// The nonce was seen before.
    Replayed,
    /// The nonce cache is full.
    NonceCacheFull,
    /// Signed in the future.
    FromTheFuture,
    /// Valid longer than allowed.
    LifetimeTooLong,
    /// Too old on receipt.
    Expired,
    /// Code or args are not those that were signed.
    WrongContent,
    /// Code or args could not be fetched.
    ContentUnavailable,
    /// Waited too long behind other shards.
    ExpiredInQueue,
    /// The volunteer paused or stopped the worker.
    Stopped,
    /// The time was not known yet.
    TimeUnknown,
    /// The attempt's executor was stopped by another shard in it.
    Interrupted,
    /// This device has blocked the job, which should not be sent there again.
    JobRefused,
    /// The job needs more data than the device's daily limit leaves. It may be sent again once that rises.
    DataLimit,
}

//! The calls of a client's script. Only the client can count them: a shard may hold many calls, and a Python exception
//! travels inside a result.

use serde::{Deserialize, Serialize};
use shared::caption::Caption;
use shared::ids::{ClientSessionId, JobId};

use super::IsoTime;

/// Maximum functions, and maximum distinct exceptions, of a session.
pub const MAX_SESSION_ENTRIES: usize = 50;
/// The maximum number of job ids that a client's progress report lists for each exception.
pub const MAX_EXCEPTION_JOBS: usize = 8;

/// Numbers of calls. A submitted call waits, or is in exactly one of the other counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default)]
pub struct CallCounts {
    /// All calls.
    pub submitted: u64,
    /// Calls that a device has.
    pub running: u64,
    /// Calls that returned a value.
    pub done: u64,
    /// Calls that ended with an exception.
    pub raised: u64,
    /// Calls that were given up.
    pub cancelled: u64,
}

impl CallCounts {
    /// Returns the number of calls that wait or run.
    pub const fn open(&self) -> u64 {
        let unfinished = self.submitted.saturating_sub(self.done);
        unfinished.saturating_sub(self.raised.saturating_add(self.cancelled))
    }

    pub const fn add(&mut self, other: Self) {
        self.submitted = self.submitted.saturating_add(other.submitted);
        self.running = self.running.saturating_add(other.running);
        self.done = self.done.saturating_add(other.done);
        self.raised = self.raised.saturating_add(other.raised);
        self.cancelled = self.cancelled.saturating_add(other.cancelled);
    }
}

/// The calls of one function.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FunctionCalls {
    /// The function's name.
    pub name: Caption<120>,
    /// The function's calls, counted by state.
    pub calls: CallCounts,
}

/// The exceptions of one type that a function raised at one line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct CallException {
    /// The function that was called.
    pub function: Caption<120>,
    /// The exception's class.
    #[serde(rename = "type")]
    pub kind: Caption<120>,
    /// The message of the first one.
    pub message: Caption<300>,
    /// The name of the source file, if known.
    pub file: Option<Caption<120>>,
    /// The line in that file, or else in the function, from 1.
    pub line: Option<u32>,
    /// The code at that line, if known.
    pub source: Option<Caption<200>>,
    /// Number of calls.
    pub count: u64,
    /// The ids of the first jobs in which it was raised. The first 8 of each report are kept.
    #[serde(default)]
    pub jobs: Vec<Caption<36>>,
}

/// The body of `POST /api/sessions`. It replaces the client's previous report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SessionReport {
    /// The `session` of the client's jobs.
    pub session: Caption<64>,
    /// A random id. The counts of clients that share a session are added.
    pub client: Caption<64>,
    /// The name of the script.
    pub name: Caption<120>,
    /// Hides the session from `read` keys too, for good. A private job does so too.
    #[serde(default)]
    pub private: bool,
    /// Whether the client has shut down.
    #[serde(default)]
    pub closed: bool,
    /// Whether no job will use the session again, so that devices can drop its interpreters.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ended: bool,
    /// Whether Ctrl-C ended the script, which then counts as cancelled.
    #[serde(default)]
    pub interrupted: bool,
    /// All calls so far, for at most 50 functions.
    pub functions: Vec<FunctionCalls>,
    /// The first 50 distinct exceptions.
    #[serde(default)]
    pub exceptions: Vec<CallException>,
    /// The server's estimate at the time of the report. It is stored with the report, so that every node can show it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schema", schemars(skip))]
    pub time_left_ms: Option<u64>,
}

impl SessionReport {
    /// Returns a shortened copy of this progress report, without exceptions and with the functions' call counts summed.
    /// The copy has all that is needed to compute a list entry ([`ScriptReport`]).
    pub fn summary(&self) -> Self {
        // Keep two sums, for the functions with and without unfinished calls. In a single sum, a function that reports
        // more calls done than submitted could hide another function's unfinished calls.
        let mut sums = [CallCounts::default(); 2];
        for function in &self.functions {
            sums[usize::from(function.calls.open() > 0)].add(function.calls);
        }
        let unnamed = |calls| FunctionCalls {
            name: Caption::default(),
            calls,
        };
        Self {
            functions: sums.map(unnamed).into(),
            exceptions: Vec::new(),
            ..self.clone()
        }
    }
}

/// Response to `POST /api/sessions`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SessionReported {
    /// The session.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub id: ClientSessionId,
    /// Whether the script was cancelled, so that the client must make no more calls.
    pub cancelled: bool,
}

/// The state of a script.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum SessionStatus {
    /// Calls wait or run, or the script has an unfinished job.
    Running,
    /// No call is open, but the script may make more.
    Idle,
    /// The script has ended, whether or not calls raised.
    Done,
    /// Somebody cancelled the script.
    Cancelled,
    /// The client stopped reporting while calls were open.
    Lost,
}

/// A script.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schema", schemars(rename = "SessionRow"))]
#[serde(rename_all = "camelCase")]
pub struct ScriptReport {
    /// The session.
    #[serde(with = "super::text")]
    #[cfg_attr(feature = "schema", schemars(with = "String"))]
    pub id: ClientSessionId,
    /// The name of the script.
    pub name: String,
    /// Whether the script still runs, or how it ended.
    pub status: SessionStatus,
    /// What its unfinished jobs are doing, or how it ended.
    #[serde(default)]
    pub condition: super::JobCondition,
    /// The calls of all its functions.
    pub calls: CallCounts,
    /// The estimated time until the submitted calls have ended, in milliseconds; omitted while that is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub time_left_ms: Option<u64>,
    /// Name of the key that runs it; omitted for `CLIENT_API_KEY`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key: Option<String>,
    /// Time of the first report.
    pub created_at: IsoTime,
    /// Time of the last report.
    pub updated_at: IsoTime,
}

impl ScriptReport {
    pub fn has_job(&self, job: JobId) -> bool {
        job.script() == self.id.script()
    }
}

/// Response to `GET /api/sessions`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SessionList {
    /// Newest first.
    pub sessions: Vec<ScriptReport>,
    /// Cursor for the next page (`after`); null on the last page.
    pub next: Option<String>,
}

/// Response to `GET /api/sessions/:id`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SessionView {
    /// The script's entry in the list.
    #[serde(flatten)]
    pub row: ScriptReport,
    /// In the order of their first calls.
    pub functions: Vec<FunctionCalls>,
    /// In the order of their first occurrences.
    pub exceptions: Vec<CallException>,
}

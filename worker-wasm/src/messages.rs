//! Control messages between the page and the runtime of one tab.
//!
//! They are posted as JavaScript values. A port that belongs to a message is transferred beside it.

use serde::{Deserialize, Serialize};
use shared::caption::{DeviceName, JobPurpose};
use shared::cores::CoreUse;
use shared::ids::{JobId, WorkerId, WorkerSecret};
use shared::pause::PauseCause;
use shared::wire::{AdminPause, ByeReason, Credential, DeviceFacts, DeviceRecord, RejectionReason};

use crate::memory::MemoryBudget;
use crate::settings::Settings;

/// Page -> runtime.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum ToRuntime {
    /// A sandbox frame has loaded. Its control port is transferred with the message.
    Frame,
    /// The volunteer has pressed Start.
    Join(Box<JoinRequest>),
    /// The device's facts have changed.
    Device(DeviceFacts),
    /// The browser is freezing the page (`true`), or has resumed it.
    Frozen(bool),
    /// Hand back all shards and disconnect.
    Leave,
    Settings(Settings),
    Memory(MemoryBudget),
    /// The volunteer's name for the device.
    Name(Option<DeviceName>),
    /// Start no new shards.
    Pause {
        /// Milliseconds since 1970; `None` pauses until `Resume`.
        until: Option<u64>,
    },
    /// End a manual pause, or override the current pause rule until its condition ends.
    Resume,
    /// Hand back the running shards. Only applies during a pause.
    StopRunning,
    /// Start no new shards, and leave once the server has confirmed every result.
    Finish,
    /// Request this job's code and arguments, which come back as [`FromRuntime::Source`].
    ShowJob(JobId),
    /// Offer the GPU to jobs, or withdraw it and stop the jobs that use it.
    Gpu(bool),
    /// Run no shards of this job's script.
    RefuseJob(JobId),
}

/// The identity, credentials and server addresses with which the runtime joins.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct JoinRequest {
    pub(crate) worker: WorkerId,
    /// Proves ownership of the worker id.
    pub(crate) secret: WorkerSecret,
    pub(crate) credential: Credential,
    /// A second credential (an invite or a session token), to be tried if the server rejects `credential`.
    pub(crate) fallback: Option<Credential>,
    /// The signing key: SPKI DER in standard base64.
    pub(crate) signing_key: String,
    pub(crate) socket_url: String,
    /// The base URL for downloading content by hash; ends with a slash.
    pub(crate) contents_url: String,
    pub(crate) device: DeviceFacts,
    /// WebKit cannot terminate running WebAssembly, and does not let executors read blobs.
    pub(crate) is_webkit: bool,
    /// The default data limit does not apply: the server is on the local network, or this is `cluster join`.
    pub(crate) is_unmetered: bool,
}

/// Runtime -> page.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum FromRuntime {
    /// The runtime has started and accepts messages.
    Booted,
    SelfTested(SelfTestOutcome),
    /// The browser only interprets.
    NoJit,
    /// Asks the page to replace the sandbox frame.
    NeedFrame,
    /// The server admitted this worker. The page persists these fields.
    Joined {
        /// The id that the server confirmed or assigned.
        worker: WorkerId,
        /// The token that resumes the session.
        token: String,
        /// The current key for verifying assignments: SPKI DER in base64.
        signing_key: String,
    },
    /// The runtime rejected an assignment.
    Rejected {
        reason: RejectionReason,
        detail: String,
    },
    Status(RuntimeStatus),
    /// The server's record, without the work of this visit.
    Record(DeviceRecord),
    AdminPause(Option<AdminPause>),
    /// An admin ends the session once its running shards are done.
    Draining,
    /// The verified source of a job, in response to [`ToRuntime::ShowJob`].
    Source {
        job: JobId,
        /// The code, and the args as JSON; `None` if the job no longer runs here.
        texts: Option<(String, String)>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SelfTestOutcome {
    /// The sandbox blocked every probe.
    Passed { probes: u16 },
    /// The probes that got through or did not respond, or the reason why the test could not run.
    Failed(Vec<String>),
}

/// The status that the page shows while the worker is active.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct RuntimeStatus {
    pub(crate) link: LinkView,
    /// Whether the server's time is known. No shard starts until then.
    pub(crate) is_time_known: bool,
    pub(crate) slots: u16,
    /// The number of running shards.
    pub(crate) running: u32,
    /// The number of queued shards.
    pub(crate) queued: u32,
    /// The number of running shards whose results are being uploaded.
    pub(crate) uploading: u32,
    /// Results that the server has not confirmed.
    pub(crate) unconfirmed: u32,
    /// Results that have completed their shards, without failures.
    pub(crate) done: u64,
    /// The run time of the results that have completed their shards.
    pub(crate) run_ms: u64,
    /// Time since the runtime was told to join.
    pub(crate) uptime_s: u32,
    pub(crate) pause: Option<PauseView>,
    /// The worker leaves as soon as all results are confirmed.
    pub(crate) is_finishing: bool,
    /// `None` if all cores can be used.
    pub(crate) cores: Option<CoreUse>,
    /// The memory that the executors take, in MB.
    pub(crate) memory_mb: u32,
    /// Terminated programs may still use CPU cores (WebKit only).
    pub(crate) has_runaway_code: bool,
    /// A job has kept the GPU busy for too long, so the GPU is no longer offered.
    pub(crate) has_gpu_overrun: bool,
    /// A language runtime, packages or files are being downloaded or loaded.
    pub(crate) is_loading: bool,
    /// The time limit in seconds of a load that was given up, until another one succeeds.
    pub(crate) abandoned_load_s: Option<u64>,
    /// The daily data limit in kB, if it is reached.
    pub(crate) reached_limit_kb: Option<u32>,
    /// Days since 1970, in local time.
    pub(crate) day: u32,
    /// Bytes transferred on that day.
    pub(crate) day_bytes: u64,
    /// The scripts that are running, or ran a moment ago.
    pub(crate) jobs: Vec<JobView>,
    /// The most recently ended job that this device has worked on.
    pub(crate) ended: Option<JobView>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PauseView {
    pub(crate) cause: PauseCause,
    /// Seconds until the pause ends by itself, if known.
    pub(crate) ends_in_s: Option<u32>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JobView {
    /// The first job of its script that ran here, or the last one if it has ended.
    pub(crate) job: JobId,
    pub(crate) purpose: Option<JobPurpose>,
    /// The script has had further jobs, and `progress` is that of a recent one.
    pub(crate) has_steps: bool,
    /// The progress on all devices, in percent.
    pub(crate) progress: Option<u8>,
}

/// The state of the connection to the server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LinkView {
    Connecting,
    Joined,
    /// Waiting to reconnect.
    Waiting {
        retry_in_ms: u32,
        /// Why the server closed the connection; `None` if it was lost.
        reason: Option<ByeReason>,
    },
    /// The volunteer left.
    Left,
    /// The server ended the session, and the worker does not reconnect.
    Dismissed(ByeReason),
}

/// Converts a control message for `postMessage`.
#[cfg(target_family = "wasm")]
pub(crate) fn to_js(message: &impl Serialize) -> wasm_bindgen::JsValue {
    use wasm_bindgen::UnwrapThrowExt;

    // A counter may exceed 2^53, which would be an error as a JavaScript number.
    let serializer =
        serde_wasm_bindgen::Serializer::new().serialize_large_number_types_as_bigints(true);
    message
        .serialize(&serializer)
        .expect_throw("control messages are plain data")
}

//! Control messages between the page and the runtime of one tab.
//!
//! They are posted as JavaScript values. A port that belongs to a message is transferred beside it.

use serde::{Deserialize, Serialize};
use shared::ids::{JobId, WorkerId, WorkerSecret};
use shared::wire::{ByeReason, Credential, DeviceFacts, RefusalReason};

use crate::rules::PauseCause;
use crate::settings::Settings;

/// Page -> runtime.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum ToRuntime {
    /// A sandbox frame has loaded; its control port comes along.
    Frame,
    /// The volunteer agreed: join.
    Join(Box<JoinRequest>),
    /// What is known of the device has changed.
    Device(DeviceFacts),
    /// The browser puts the page to sleep, or has woken it up.
    Frozen(bool),
    /// Give everything back and stop.
    Leave,
    /// The volunteer's settings.
    Settings(Settings),
    /// What all tabs of this device have carried on a day.
    Traffic {
        /// Number of the day, counted from 1970, local time.
        day: u32,
        bytes: u64,
    },
    /// Start nothing more.
    Pause {
        /// Milliseconds since 1970; `None` for until it is resumed.
        until: Option<u64>,
    },
    /// Go on; whatever pauses it is passed over until it has ended.
    Resume,
    /// In a pause: hand back what runs.
    StopRunning,
    /// Start nothing more, and leave once the server has every result.
    Finish,
    /// Tell what runs of this job.
    ShowJob(JobId),
    /// Offer the GPU to jobs, or stop them.
    Gpu(bool),
    /// Run nothing of this job.
    RefuseJob(JobId),
}

/// Whom to join, as whom, and where.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct JoinRequest {
    /// The name to go by.
    pub(crate) worker: WorkerId,
    /// Proves that the name is its own.
    pub(crate) secret: WorkerSecret,
    /// What to join with.
    pub(crate) credential: Credential,
    /// What to fall back to.
    pub(crate) invite: Option<String>,
    /// The signing key: SPKI DER in standard base64.
    pub(crate) signing_key: String,
    /// Where the socket is.
    pub(crate) socket_url: String,
    /// Where contents are, by hash; ends with a slash.
    pub(crate) contents_url: String,
    /// What is known of the device.
    pub(crate) device: DeviceFacts,
    /// The browser lets go of no WebAssembly that does not end by itself, and lets no executor read a blob.
    pub(crate) is_webkit: bool,
    /// The default data limit does not apply: the server is on the local network, or this is `cluster join`.
    pub(crate) is_unmetered: bool,
}

/// Runtime -> page.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum FromRuntime {
    /// It runs and takes messages.
    Booted,
    /// The sandbox was tried out.
    SelfTested(SelfTestOutcome),
    /// The frame is to be replaced by a new one.
    NeedFrame,
    /// The server let us in; to be remembered.
    Joined {
        /// The name that holds.
        worker: WorkerId,
        /// Opens the session again.
        token: String,
        /// What assignments are signed with from here on: SPKI DER in base64.
        signing_key: String,
    },
    /// An assignment was refused.
    Refused {
        /// Which check failed.
        reason: RefusalReason,
        /// In words.
        detail: String,
    },
    /// How things stand.
    Status(RuntimeStatus),
    /// What runs of a job, as it was verified.
    Source {
        job: JobId,
        /// Code, and args as JSON; `None` where nothing of it runs any more.
        texts: Option<(String, String)>,
    },
}

/// What the sandbox proved on this device.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum SelfTestOutcome {
    /// Everything was blocked.
    Passed {
        /// Number of probes.
        probes: u16,
    },
    /// These things were not, or gave no answer.
    Failed(Vec<String>),
}

/// What the page shows while it works.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct RuntimeStatus {
    pub(crate) link: LinkView,
    /// Whether the server's time is known; nothing starts until then.
    pub(crate) is_time_known: bool,
    /// Shards at the same time.
    pub(crate) slots: u16,
    /// Shards that run.
    pub(crate) running: u32,
    /// Shards that wait.
    pub(crate) queued: u32,
    /// Results that the server has not confirmed.
    pub(crate) unconfirmed: u32,
    /// Results that it has.
    pub(crate) done: u64,
    /// Run time of all results, in milliseconds.
    pub(crate) run_ms: u64,
    /// Units of all shards that returned.
    pub(crate) units: u64,
    /// Since it was told to join, in seconds.
    pub(crate) uptime_s: u32,
    /// Why nothing starts.
    pub(crate) pause: Option<PauseView>,
    /// It leaves as soon as nothing can be lost.
    pub(crate) is_finishing: bool,
    /// Fewer slots are used, for the device is busy with something else.
    pub(crate) is_slowed: bool,
    /// Programs that were given up go on using processors.
    pub(crate) has_runaway_code: bool,
    /// A job has kept the GPU busy for too long, so it is not offered again.
    pub(crate) has_gpu_overrun: bool,
    /// It is downloading or loading a runtime, packages or files.
    pub(crate) is_loading: bool,
    /// The daily data limit in MB, if it is reached.
    pub(crate) reached_limit_mb: Option<u32>,
    /// Number of the day, counted from 1970, local time.
    pub(crate) day: u32,
    /// Bytes that were carried on that day.
    pub(crate) day_bytes: u64,
    /// What is at work.
    pub(crate) jobs: Vec<JobView>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PauseView {
    pub(crate) cause: PauseCause,
    /// Seconds until it ends by itself, where that is known.
    pub(crate) ends_in_s: Option<u32>,
}

/// A job at work.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct JobView {
    pub(crate) job: JobId,
    /// The shards that run at this moment.
    pub(crate) shards: Vec<u64>,
    /// The mean of the progress that they have reported, in percent.
    pub(crate) progress: Option<u8>,
}

/// The connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LinkView {
    /// A connection is being made.
    Connecting,
    /// Connected.
    Joined,
    /// It is tried again.
    Waiting {
        /// After this time, in milliseconds.
        retry_in_ms: u32,
        /// Why the server closed the connection; `None` where it was lost.
        reason: Option<ByeReason>,
    },
    /// The volunteer left.
    Left,
    /// The server does not want us back.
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

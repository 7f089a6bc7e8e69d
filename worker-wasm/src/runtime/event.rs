//! Events of the runtime.

use std::rc::Rc;

use js_sys::ArrayBuffer;
use shared::ids::{AttemptId, Digest32};
use shared::language::Language;
use wasm_bindgen::JsValue;
use web_sys::MessagePort;

use super::pool::ExecutorId;
use super::turns::SnapshotKey;
use crate::messages::ToRuntime;

/// The function through which browser callbacks pass events to the event loop.
pub(super) type Emit = Rc<dyn Fn(Event)>;

#[derive(Debug)]
pub(super) enum Event {
    /// A message from the page, and the port transferred with it, if any.
    Page(ToRuntime, Option<MessagePort>),
    Socket(SocketEvent),
    Sandbox(SandboxEvent),
    Fetched {
        hash: Digest32,
        text: Option<String>,
    },
    /// A file download has ended. `file` is `None` if it failed or the hash differs.
    FetchedFile {
        hash: Digest32,
        file: Option<File>,
    },
    /// The daily data limit forbids the download of a text, or of a file that is not cached.
    FetchOverLimit(Digest32),
    /// The daily data limit forbids the upload of an attempt's result, or the download of its checkpoint.
    AttemptOverLimit(AttemptId),
    /// The JSON that refers to the stored parts of a result, or an error message.
    Uploaded {
        attempt: AttemptId,
        json: Result<String, String>,
    },
    /// The end of a checkpoint's upload: whether it has changed what is stored; `None` if it failed.
    CheckpointSent {
        attempt: AttemptId,
        is_new: Option<bool>,
    },
    /// The checkpoint from which an attempt starts, if there is one.
    CheckpointFetched {
        attempt: AttemptId,
        data: Option<ArrayBuffer>,
    },
    /// The snapshot for an executor's turn, if the device has one: its key, and its content in the form of a file's.
    SnapshotFound {
        id: ExecutorId,
        found: Option<(SnapshotKey, JsValue)>,
    },
    /// An earlier visit found that this language cannot run here.
    Unsupported(Language),
    /// The browser only interprets.
    NoJit,
    Timer,
}

#[derive(Debug)]
pub(super) enum SocketEvent {
    Opened,
    Frame(Vec<u8>),
    Closed,
}

#[derive(Debug)]
pub(super) enum SandboxEvent {
    /// The frame accepts commands. `leaks` are its probes that were not blocked.
    Opened {
        leaks: Vec<String>,
    },
    /// The frame responded to a ping.
    Pong,
    /// The frame's process has ended, or the page has removed it. Not every browser reports this.
    Closed,
    Died {
        id: ExecutorId,
        reason: String,
    },
    /// An executor sent bytes, which its next report refers to.
    Buffer {
        id: ExecutorId,
        buffer: ArrayBuffer,
    },
    /// An executor's message; `text` is `None` if it was not a string.
    Message {
        id: ExecutorId,
        text: Option<String>,
    },
}

/// A stored file as executors get it.
#[derive(Debug)]
pub(super) struct File {
    /// A `Blob` or an `ArrayBuffer`.
    pub(super) content: JsValue,
    /// The bytes that the file counts towards the cache's size.
    pub(super) bytes: u64,
    /// Data that a language runtime has derived from the file on this device, such as bytecode, in the same form.
    pub(super) derived: Option<JsValue>,
}

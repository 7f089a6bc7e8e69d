//! Events of the runtime.

use std::rc::Rc;

use js_sys::ArrayBuffer;
use shared::ids::{AttemptId, Digest32};
use wasm_bindgen::JsValue;
use web_sys::MessagePort;

use super::pool::ExecutorId;
use crate::messages::ToRuntime;

/// Takes an event from a callback.
pub(super) type Emit = Rc<dyn Fn(Event)>;

/// What happens.
#[derive(Debug)]
pub(super) enum Event {
    /// The page said something; a port may have come along.
    Page(ToRuntime, Option<MessagePort>),
    Socket(SocketEvent),
    Sandbox(SandboxEvent),
    Fetched {
        hash: Digest32,
        text: Option<String>,
    },
    /// `None` where it could not be had, or its bytes have another hash.
    FetchedFile {
        hash: Digest32,
        file: Option<File>,
        /// What the line has carried.
        bytes: usize,
    },
    /// The file is not cached, and the daily data limit forbids the download.
    FileOverLimit(Digest32),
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
    Timer,
}

/// What a socket says.
#[derive(Debug)]
pub(super) enum SocketEvent {
    Opened,
    Frame(Vec<u8>),
    Closed,
}

/// What comes out of the sandbox.
#[derive(Debug)]
pub(super) enum SandboxEvent {
    /// The frame takes commands; it could open these doors, which it should not.
    Opened { leaks: Vec<String> },
    /// It answered a ping.
    Pong,
    /// Its process has ended, or the page has removed it. Not every browser tells.
    Closed,
    /// An executor broke.
    Died { id: ExecutorId, reason: String },
    /// An executor sent bytes, which its next report refers to.
    Buffer { id: ExecutorId, buffer: ArrayBuffer },
    /// An executor said something; `None` where it was no text.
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
    /// Its share of the cache, in bytes.
    pub(super) bytes: u64,
    /// What a runtime has derived from it on this device, such as bytecode, in the same form.
    pub(super) derived: Option<JsValue>,
}

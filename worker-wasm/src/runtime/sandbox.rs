//! The runtime's message ports: one to the broker in the frame, and one to each executor.
//!
//! Only strings and buffers are accepted from an executor; `report` parses the strings.

use std::rc::Rc;

use indexmap::IndexMap;
use js_sys::{Array, ArrayBuffer, Float64Array, Object, Reflect};
use serde::{Deserialize, Serialize};
use shared::ids::Digest32;
use shared::job::{JobFile, files_of_items, read_file_list};
use wasm_bindgen::prelude::*;
use web_sys::{MessageChannel, MessageEvent, MessagePort};

use super::event::{Emit, Event, File, SandboxEvent};
use super::pool::ExecutorId;
use super::self_test::ExecutorKind;
use super::work::{COLUMNS, JobPayload, Message};
use crate::messages::to_js;

/// Unclaimed buffers of one executor: those of one result, and its JSON.
const MAX_BUFFERS: usize = 1001;

/// A message to `sandbox/broker.js`.
#[derive(Serialize)]
#[serde(
    tag = "type",
    rename_all = "camelCase",
    rename_all_fields = "camelCase"
)]
enum BrokerCommand {
    Spawn {
        id: u32,
        is_probe: bool,
        guards_imports: bool,
        #[serde(with = "serde_wasm_bindgen::preserve")]
        port: MessagePort,
    },
    Kill {
        id: u32,
    },
    Ping {
        id: u32,
    },
}

/// A message from `sandbox/broker.js`.
#[derive(Deserialize)]
#[serde(tag = "type", rename_all = "camelCase")]
enum BrokerMessage {
    Open {
        #[serde(rename = "doors")]
        leaks: Vec<String>,
    },
    Pong,
    Died {
        id: u32,
        reason: String,
    },
}

/// A port with its message listener. Dropping it closes the port.
#[derive(Debug)]
struct PortListener {
    port: MessagePort,
    _listener: Closure<dyn FnMut(MessageEvent)>,
}

impl PortListener {
    fn on(port: MessagePort, listener: impl FnMut(MessageEvent) + 'static) -> Self {
        let listener = Closure::new(listener);
        port.set_onmessage(Some(Closure::as_ref(&listener).unchecked_ref()));
        Self {
            port,
            _listener: listener,
        }
    }
}

impl Drop for PortListener {
    fn drop(&mut self) {
        self.port.set_onmessage(None);
        self.port.close();
    }
}

/// A listener for a port's `close` event.
struct CloseListener {
    port: MessagePort,
    _listener: Closure<dyn FnMut()>,
}

impl CloseListener {
    fn of(port: MessagePort, emit: &Emit) -> Self {
        let emit = Rc::clone(emit);
        let listener = Closure::new(move || emit(Event::Sandbox(SandboxEvent::Closed)));
        set_onclose(&port, Closure::as_ref(&listener));
        Self {
            port,
            _listener: listener,
        }
    }
}

impl Drop for CloseListener {
    fn drop(&mut self) {
        set_onclose(&self.port, &JsValue::NULL);
    }
}

fn set_onclose(port: &MessagePort, listener: &JsValue) {
    Reflect::set(port, &"onclose".into(), listener).expect_throw("ports accept any property");
}

struct ExecutorPort {
    listener: PortListener,
    /// The file list whose contents the executor has. Posting blobs again would take as long as a short call.
    file_list: Option<String>,
}

/// The ports of the frame that is in use.
pub(super) struct Sandbox {
    emit: Emit,
    control: Option<(PortListener, CloseListener)>,
    executors: IndexMap<ExecutorId, ExecutorPort>,
    /// Buffers that no report has claimed yet.
    buffers: IndexMap<ExecutorId, Vec<ArrayBuffer>>,
    files: IndexMap<Digest32, File>,
}

impl Sandbox {
    pub(super) fn new(emit: &Emit) -> Self {
        Self {
            emit: Rc::clone(emit),
            control: None,
            executors: IndexMap::default(),
            buffers: IndexMap::default(),
            files: IndexMap::default(),
        }
    }

    /// Attaches the control port of a new frame. Messages from the previous frame are no longer received.
    pub(super) fn attach(&mut self, control: MessagePort) {
        self.detach();
        let emit = Rc::clone(&self.emit);
        let end = CloseListener::of(control.clone(), &self.emit);
        let port_listener = PortListener::on(control, move |event| {
            // The broker runs next to untrusted code, so malformed messages are dropped.
            let Ok(message) = serde_wasm_bindgen::from_value(event.data()) else {
                return;
            };
            emit(Event::Sandbox(match message {
                BrokerMessage::Open { leaks } => SandboxEvent::Opened { leaks },
                BrokerMessage::Pong => SandboxEvent::Pong,
                BrokerMessage::Died { id, reason } => SandboxEvent::Died {
                    id: ExecutorId(id),
                    reason,
                },
            }));
        });
        self.control = Some((port_listener, end));
    }

    /// Forgets the frame and its executors.
    pub(super) fn detach(&mut self) {
        self.control = None;
        self.executors.clear();
        self.buffers.clear();
    }

    /// Asks the frame to start an executor.
    pub(super) fn spawn(&mut self, id: ExecutorId, kind: ExecutorKind) {
        let channel = MessageChannel::new().expect_throw("workers have message channels");
        let emit = Rc::clone(&self.emit);
        let listener = PortListener::on(channel.port1(), move |event| {
            emit(Event::Sandbox(match event.data().dyn_into() {
                Ok(buffer) => SandboxEvent::Buffer { id, buffer },
                Err(data) => SandboxEvent::Message {
                    id,
                    text: data.as_string(),
                },
            }));
        });
        let executor = ExecutorPort {
            listener,
            file_list: None,
        };
        self.executors.insert(id, executor);
        let port = channel.port2();
        let command = BrokerCommand::Spawn {
            id: id.0,
            is_probe: kind == ExecutorKind::Probe,
            guards_imports: kind == ExecutorKind::ImportGuarded,
            port: port.clone(),
        };
        self.command(&command, &[port]);
    }

    /// Asks the frame to terminate an executor, and stops receiving its messages.
    pub(super) fn kill(&mut self, id: ExecutorId) {
        self.executors.swap_remove(&id);
        self.buffers.swap_remove(&id);
        self.command(&BrokerCommand::Kill { id: id.0 }, &[]);
    }

    pub(super) fn ping(&self) {
        self.command(&BrokerCommand::Ping { id: 0 }, &[]);
    }

    pub(super) fn ping_executor(&self, id: ExecutorId) {
        if let Some(executor) = self.executors.get(&id) {
            executor
                .listener
                .port
                .post_message(&JsValue::NULL)
                .expect_throw("null can be cloned");
        }
    }

    /// Keeps a buffer until a report claims it. Returns whether the executor is within [`MAX_BUFFERS`].
    pub(super) fn keep_buffer(&mut self, id: ExecutorId, buffer: ArrayBuffer) -> bool {
        let buffers = self.buffers.entry(id).or_default();
        buffers.push(buffer);
        buffers.len() <= MAX_BUFFERS
    }

    /// The oldest `count` buffers of an executor; `None` if it has sent fewer.
    pub(super) fn take_buffers(
        &mut self,
        id: ExecutorId,
        count: usize,
    ) -> Option<Vec<ArrayBuffer>> {
        let buffers = self.buffers.get_mut(&id).filter(|it| it.len() >= count)?;
        Some(buffers.drain(..count).collect())
    }

    /// The buffer that an executor has sent last. Earlier ones may belong to a result that is being produced.
    pub(super) fn take_last_buffer(&mut self, id: ExecutorId) -> Option<ArrayBuffer> {
        self.buffers.get_mut(&id)?.pop()
    }

    /// Replaces the data derived from a file, such as bytecode, that later executors get.
    pub(super) fn keep_derived(&mut self, hash: Digest32, derived: JsValue) {
        if let Some(file) = self.files.get_mut(&hash) {
            file.derived = Some(derived);
        }
    }

    /// Tells an executor that its turn has come, and what the device has derived from the files in `list`.
    pub(super) fn post_turn(&self, id: ExecutorId, list: &str, snapshot: JsValue, room: u64) {
        let Some(executor) = self.executors.get(&id) else {
            return;
        };
        let caches = Array::new();
        for (name, JobFile { hash, .. }) in read_file_list(list) {
            if let Some(derived) = self.files.get(&hash).and_then(|it| it.derived.as_ref()) {
                caches.push(&name.into());
                caches.push(derived);
            }
        }
        let message = record([
            ("isTurn", true.into()),
            ("caches", caches.into()),
            ("snapshot", snapshot),
            ("maxSnapshotBytes", (room as f64).into()),
        ]);
        let port = &executor.listener.port;
        port.post_message(&message)
            .expect_throw("blobs and buffers can be cloned");
    }

    /// Sends rows to an executor, with their items, a single row's checkpoint, and the job's payload if it is new to
    /// the executor.
    pub(super) fn post(
        &mut self,
        id: ExecutorId,
        message: &Message,
        checkpoint: Option<ArrayBuffer>,
    ) {
        let (rows, items) = (&message.rows[..], message.items.as_deref());
        let Some(executor) = self.executors.get_mut(&id) else {
            return;
        };
        let port = executor.listener.port.clone();
        let mut load = JsValue::NULL;
        if let Some(payload) = &message.payload {
            let list = payload.files.as_deref().unwrap_or_default();
            let has_files = executor.file_list.as_deref() == Some(list);
            if !has_files {
                let is_whole = read_file_list(list).all(|it| self.files.contains_key(&it.1.hash));
                executor.file_list = is_whole.then(|| list.to_owned());
            }
            load = self.load_record(payload, has_files);
        }
        let message = record([
            ("load", load),
            ("isQueued", message.is_queued.into()),
            ("count", ((rows.len() / COLUMNS) as u32).into()),
            ("table", Float64Array::from(rows).into()),
            ("items", items.map_or(JsValue::NULL, Into::into)),
            ("checkpoint", checkpoint.map_or(JsValue::NULL, Into::into)),
            ("files", self.files_of(items.unwrap_or_default())),
        ]);
        port.post_message(&message)
            .expect_throw("strings and numbers can be cloned");
    }

    /// Keeps a file that job code may read.
    pub(super) fn keep_file(&mut self, hash: Digest32, file: File) {
        self.files.insert(hash, file);
    }

    pub(super) fn file(&self, hash: Digest32) -> Option<&JsValue> {
        Some(&self.files.get(&hash)?.content)
    }

    pub(super) fn forget_file(&mut self, hash: Digest32) {
        self.files.swap_remove(&hash);
    }

    /// Returns the files that `items` refer to, as a flat array of alternating hashes and contents.
    fn files_of(&self, items: &str) -> JsValue {
        let named = files_of_items(items).map(|hash| (hash.to_string(), hash));
        self.named_files(named)
    }

    fn named_files<N: Into<JsValue>>(&self, names: impl Iterator<Item = (N, Digest32)>) -> JsValue {
        let list = Array::new();
        for (name, hash) in names {
            if let Some(file) = self.files.get(&hash) {
                list.push(&name.into());
                list.push(&file.content);
            }
        }
        list.into()
    }

    fn load_record(&self, payload: &JobPayload, has_files: bool) -> JsValue {
        let parent_job_id = payload.parent_job_id.as_deref();
        let list = payload.files.as_deref().unwrap_or_default();
        let unsent = if has_files { "" } else { list };
        let files = read_file_list(unsent);
        let hashes = Array::new();
        for (_, JobFile { hash, .. }) in read_file_list(unsent) {
            if self.files.contains_key(&hash) {
                hashes.push(&hash.to_string().into());
            }
        }
        record([
            ("code", (*payload.code).into()),
            ("args", (*payload.args).into()),
            (
                "parentJobId",
                parent_job_id.map_or(JsValue::NULL, Into::into),
            ),
            ("totalShards", (payload.total_shards as f64).into()),
            ("totalUnits", (payload.total_units as f64).into()),
            ("seed", (payload.seed as f64).into()),
            ("isSeeded", payload.is_seeded.into()),
            ("isSeededByItem", payload.is_seeded_by_item.into()),
            ("hidesTime", payload.hides_time.into()),
            ("budget", payload.budget.into()),
            ("isProgram", payload.is_program.into()),
            ("reportsReady", payload.is_program.into()),
            ("isLive", true.into()),
            ("needsGpu", payload.needs_gpu.into()),
            ("hasItems", payload.has_items.into()),
            ("maxOutput", (payload.max_output_bytes as f64).into()),
            ("fileList", list.into()),
            ("keepsFiles", has_files.into()),
            ("hashes", hashes.into()),
            (
                "files",
                self.named_files(files.map(|(name, file)| (name, file.hash))),
            ),
        ])
    }

    fn command(&self, command: &BrokerCommand, ports: &[MessagePort]) {
        let Some((control, _)) = &self.control else {
            return;
        };
        let transfer: Array = ports.iter().collect();
        control
            .port
            .post_message_with_transferable(&to_js(command), &transfer)
            .expect_throw("commands can be cloned, and their ports are fresh");
    }
}

/// Builds an object directly: messages to executors are on the per-shard path.
pub(super) fn record<const N: usize>(fields: [(&str, JsValue); N]) -> JsValue {
    let record = Object::new();
    for (name, value) in fields {
        Reflect::set(&record, &name.into(), &value)
            .expect_throw("a new object accepts any property");
    }
    record.into()
}

//! The runtime's event loop: passes events to the session, the pool and the self-test, and executes their commands.
//!
//! Each [`Event`] is handled to completion before the next. Decisions belong in those parts, not here.

mod buffers;
mod control;
mod derived;
mod executors;
mod limits;
mod link;
mod long_shards;
mod scripts;
mod status;

use std::cell::RefCell;
use std::rc::Rc;

use indexmap::IndexMap;
use js_sys::ArrayBuffer;
use shared::caption::DeviceName;
use shared::cores::CoreUse;
use shared::features::FeatureSet;
use shared::ids::{AttemptId, ScriptId};
use shared::session::{Input, Session};
use shared::time::{Millis, Reading};
use shared::wire::{ByeReason, DeviceFacts, WorkerStatus};
use wasm_bindgen::prelude::*;
use web_sys::{Blob, MessageEvent};

use super::briefings::Briefings;
use super::event::{Emit, Event};
use super::features;
use super::governor::Governor;
use super::gpu::Gpu;
use super::heartbeat::{Beat, Heartbeat};
use super::platform::{Platform, Timer};
use super::pool::Pool;
use super::sandbox::Sandbox;
use super::self_test::SelfTest;
use super::socket::Socket;
use super::turns::Turns;
use super::uploads::{Parts, Uploads};
use crate::memory::MemoryBudget;
use crate::messages::{FromRuntime, JoinRequest, RuntimeStatus, SelfTestOutcome, to_js};
use crate::runtime::contention::Contention;
use long_shards::{LiveShard, Resuming};

/// Minimum time between status messages to the page.
const STATUS_MS: u64 = 1_000;
/// The interval at which pause rules, GPU limits and live updates are handled.
const SECOND_MS: u64 = 1_000;

/// Starts the runtime in the current Web Worker.
pub(crate) fn start() {
    let runtime: Rc<RefCell<Option<Runtime>>> = Rc::default();
    let target = Rc::clone(&runtime);
    let emit: Emit = Rc::new(move |event| {
        if let Some(runtime) = target.borrow_mut().as_mut() {
            runtime.handle(event);
        }
    });
    let platform = Platform::new();
    listen_to_page(&platform, &emit);
    features::recall_unsupported(&emit);
    features::probe_jit(&emit);
    let booted = Runtime::new(platform, emit);
    booted.notify(&FromRuntime::Booted);
    *runtime.borrow_mut() = Some(booted);
}

fn listen_to_page(platform: &Platform, emit: &Emit) {
    let emit = Rc::clone(emit);
    let listener = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
        let port = event.ports().get(0).dyn_into().ok();
        if let Ok(message) = serde_wasm_bindgen::from_value(event.data()) {
            emit(Event::Page(message, port));
        }
    });
    platform
        .scope()
        .set_onmessage(Some(listener.as_ref().unchecked_ref()));
    // The listener lives as long as the Web Worker.
    listener.forget();
}

struct Runtime {
    platform: Platform,
    timer: Timer,
    emit: Emit,
    sandbox: Sandbox,
    heartbeat: Option<Heartbeat>,
    self_test: SelfTest,
    tested: Option<SelfTestOutcome>,
    pool: Pool,
    turns: Turns<Blob>,
    device: DeviceFacts,
    governor: Governor,
    is_paused_by_admin: bool,
    contention: Contention,
    /// Days since 1970, in local time.
    day: u32,
    /// Buffers of the results that the pool is about to pass on.
    to_upload: IndexMap<AttemptId, Parts>,
    uploads: Uploads,
    live: Vec<LiveShard>,
    resuming: Option<Resuming>,
    /// The checkpoints of attempts whose executors are still loading.
    restored: Vec<(AttemptId, ArrayBuffer)>,
    features: FeatureSet,
    gpu: Gpu,
    /// The day and the limit in kB that last prevented a transfer.
    binding_limit: Option<(u32, u32)>,
    /// Recent file lists.
    file_lists: Vec<u128>,
    /// The last status given to the session.
    worker_status: Option<WorkerStatus>,
    /// Minute of the day, local time.
    minute: u16,
    next_second: Option<Millis>,
    join_request: Option<Box<JoinRequest>>,
    joined_at: Millis,
    /// Why the server closed the last connection.
    bye: Option<ByeReason>,
    session: Option<Session>,
    socket: Option<Socket>,
    /// The last connection attempt used a WebSocket that never opened, so the next one uses the HTTP fallback.
    uses_fallback: bool,
    memory: MemoryBudget,
    /// The executors that fit into memory, kept through the gaps between the shards of current scripts.
    fitting: Option<u16>,
    /// `None` if all cores can be used.
    cores: Option<CoreUse>,
    name: Option<DeviceName>,
    briefings: Briefings,
    refused_scripts: Vec<ScriptId>,
    shown: Option<RuntimeStatus>,
    last_status: Millis,
    status_due: Option<Millis>,
}

impl Runtime {
    fn new(platform: Platform, emit: Emit) -> Self {
        let now = platform.now().mono;
        let on_timer = Rc::clone(&emit);
        Self {
            timer: Timer::new(&platform, move || on_timer(Event::Timer)),
            sandbox: Sandbox::new(&emit),
            heartbeat: None,
            self_test: SelfTest::new(now),
            tested: None,
            pool: Pool::new(1),
            turns: Turns::new(),
            device: DeviceFacts::default(),
            governor: Governor::new(),
            is_paused_by_admin: false,
            contention: Contention::default(),
            day: 0,
            to_upload: IndexMap::new(),
            uploads: Uploads::default(),
            live: Vec::new(),
            resuming: None,
            restored: Vec::new(),
            features: features::detect(),
            gpu: Gpu::default(),
            binding_limit: None,
            file_lists: Vec::new(),
            worker_status: None,
            minute: 0,
            next_second: None,
            join_request: None,
            joined_at: now,
            bye: None,
            session: None,
            socket: None,
            uses_fallback: false,
            memory: MemoryBudget::default(),
            fitting: None,
            cores: None,
            name: None,
            briefings: Briefings::default(),
            refused_scripts: Vec::new(),
            shown: None,
            last_status: now,
            status_due: None,
            platform,
            emit,
        }
    }

    fn handle(&mut self, event: Event) {
        let now = self.platform.now();
        self.note_change(now, &event);
        match event {
            Event::Page(message, port) => self.on_page_message(now, message, port),
            Event::Socket(event) => self.on_socket_event(now, event),
            Event::Sandbox(event) => self.on_sandbox_event(now, event),
            Event::Fetched { hash, text } => self.input(now, Input::Fetched { hash, text }),
            Event::FetchedFile { hash, file } => {
                let bytes = file.as_ref().map(|file| file.bytes);
                if let Some(file) = file {
                    self.sandbox.keep_file(hash, file);
                }
                self.input(now, Input::FetchedFile { hash, bytes });
            }
            Event::FetchOverLimit(hash) => self.input(now, Input::FetchOverLimit(hash)),
            Event::AttemptOverLimit(attempt) => {
                self.uploads.cancel(&[attempt]);
                self.forget_live(&|it| it == attempt);
                self.input(now, Input::RunOverLimit(vec![attempt]));
            }
            Event::Uploaded { attempt, json } => {
                if let Some(result) = self.uploads.finish(attempt, json) {
                    self.input(now, Input::Finished(vec![(attempt, result)]));
                }
            }
            Event::CheckpointSent { attempt, is_new } => self.checkpoint_sent(attempt, is_new),
            Event::CheckpointFetched { attempt, data } => self.checkpoint_fetched(attempt, data),
            Event::SnapshotFound { id, found } => self.announce_turn(id, found),
            Event::Unsupported(language) => {
                self.features = self.features.without_language(language)
            }
            Event::NoJit => {
                self.features = self.features.with(FeatureSet::NO_JIT, true);
                self.notify(&FromRuntime::NoJit);
            }
            Event::Timer => self.tick(now),
        }
        self.run_commands(now);
        self.show_status(now);
        self.set_timer(now);
    }

    /// Schedules a status message: at once after a message from the page, otherwise within [`STATUS_MS`]. The timer
    /// event that sends one schedules no other.
    fn note_change(&mut self, now: Reading, event: &Event) {
        if matches!(event, Event::Page(..)) {
            self.status_due = Some(now.mono);
        }
        let is_status = self.status_due.is_some_and(|due| due <= now.mono);
        if !(matches!(event, Event::Timer) && is_status) {
            let earliest = self.last_status.plus(STATUS_MS);
            self.status_due.get_or_insert(earliest.max(now.mono));
        }
    }

    fn tick(&mut self, now: Reading) {
        self.timer.fired();
        let step = self.self_test.tick(now.mono);
        self.run_self_test_step(now, step);
        match self.heartbeat.as_mut().map(|it| it.tick(now.mono)) {
            Some(Beat::Ping) => self.sandbox.ping(),
            Some(Beat::Dead) => {
                self.heartbeat = None;
                self.pool.frame_lost(now.mono);
            }
            Some(Beat::Rest) | None => {}
        }
        self.pool.tick(now.mono);
        self.input(now, Input::Tick);
        self.on_clock_tick(now);
    }

    /// Executes the commands of the session and the pool, and fills free slots, until nothing is left to do.
    fn run_commands(&mut self, now: Reading) {
        loop {
            while let Some(action) = self.session.as_mut().and_then(Session::next_action) {
                self.act(now, action);
            }
            self.begin_turns(now.mono);
            if let Some(command) = self.pool.next_command() {
                self.execute(now, command);
            } else if !self.refuse_queued(now)
                && !self.start_next(now)
                && !self.update_worker_status(now)
            {
                self.to_upload.clear();
                return;
            }
        }
    }

    fn set_timer(&mut self, now: Reading) {
        let due = [
            self.session.as_ref().and_then(Session::next_deadline),
            self.pool.next_deadline(),
            self.self_test.next_deadline(),
            self.heartbeat.map(|it| it.next_deadline()),
            self.status_due,
            self.next_second,
        ];
        self.timer.set(now.mono, due.into_iter().flatten().min());
    }

    fn notify(&self, message: &FromRuntime) {
        self.platform
            .scope()
            .post_message(&to_js(message))
            .expect_throw("our messages can be cloned");
    }
}

//! The page's event loop, for events from the browser, the volunteer and the runtime.
//!
//! Each [`HostEvent`] is handled to completion before the next. `state` decides what the page shows.

mod controls;
mod entry;
mod offer;
mod runtime;
mod unattended;

use std::cell::RefCell;
use std::rc::Rc;

use shared::ids::{JobId, Nonce};
use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::spawn_local;
use web_sys::{Document, EventTarget, MessagePort, PageTransitionEvent, Window, Worker};

use super::dom::{self, Dom};
use super::frame::SandboxFrame;
use super::state::{Event, State};
use super::{address, device, form};
use crate::memory::MemoryBudget;
use crate::messages::{FromRuntime, ToRuntime};
use crate::page::persisted::{DEVICE_NAME, MEMORY_CEILING, PersistedState, SETTINGS, WORKING_PAGE};
use crate::page::storage::BrowserStorage;
use crate::page::web_lock::WebLock;
use crate::settings::Settings;

type Emit = Rc<dyn Fn(HostEvent)>;

enum HostEvent {
    /// A sandbox frame has loaded. Carries its control port.
    Frame(MessagePort),
    Runtime(FromRuntime),
    RuntimeBroke,
    /// The body of `api/public-config`; `None` if the request failed.
    Config(Option<String>),
    RetryConfig,
    Battery(Option<JsValue>),
    DeviceChanged,
    /// Another tab has changed the cap on this device's memory use, which is lowered after a crash.
    CeilingChanged,
    /// Another tab has changed the settings or the name.
    SettingsStored,
    /// Another tab has started, or the working one has been closed.
    WorkingPageChanged,
    AutoStartChanged,
    BackoffOver,
    /// The server has other pages than this one.
    Upgraded,
    StartPressed,
    LeavePressed,
    /// Pause for this many minutes; 0 pauses until resumed.
    PausePressed(u8),
    ResumePressed,
    MoreDataPressed,
    StopPressed,
    FinishPressed,
    /// One of a job's buttons was pressed. Carries the button's `name`.
    JobPressed(String, JobId),
    SourceWanted,
    SourceClosed,
    SettingsMoved,
    SettingsChanged,
    NameChanged,
    LanguageChanged,
    /// Whether this tab offers the GPU.
    GpuOffered(bool),
    InviteTyped,
    /// The body of `api/worker/entry`, which says whether the server would admit this device; `None` if the request
    /// failed.
    Entry(Option<String>),
    /// The page is closed, reloaded, or left for another.
    Closing,
    /// The browser is freezing the page (`true`), or has resumed it.
    Frozen(bool),
}

#[wasm_bindgen]
extern "C" {
    /// Informs the GPU switch (`pages/worker-gpu.js`), which responds later with an event.
    #[wasm_bindgen(js_name = setGpuState)]
    fn set_gpu_state(is_working: bool, has_overrun: bool);
}

/// The attribute of `<body>` in which the server says why the followed invite link is invalid.
const DEAD_LINK: &str = "data-refusal";
pub(crate) fn start() {
    let window = web_sys::window().expect("pages have a window");
    let document = window.document().expect("pages have a document");
    let invite = address::take_invite(&window);
    let host: Rc<RefCell<Option<Host>>> = Rc::default();
    let target = Rc::clone(&host);
    let emit: Emit = Rc::new(move |host_event| {
        if let Some(host) = target.borrow_mut().as_mut() {
            host.handle(host_event);
        }
    });
    let mut page = Host::new(window, document, emit);
    page.open(invite.as_deref());
    *host.borrow_mut() = Some(page);
}

struct Host {
    window: Window,
    document: Document,
    emit: Emit,
    dom: Dom,
    state: State,
    frame: SandboxFrame,
    persisted: PersistedState<BrowserStorage>,
    runtime: Option<Worker>,
    has_booted: bool,
    signing_key: Option<String>,
    /// Why the followed invite link is invalid. It does not block a device that has a session.
    dead_link: Option<String>,
    battery: Option<JsValue>,
    settings: Settings,
    memory: MemoryBudget,
    /// The cap in MB to put on this device's memory use if the page or its sandbox crashes now.
    crash_ceiling_mb: Option<u32>,
    /// A random id of this page load. It differs after a reload, and in a duplicated tab.
    page_id: Nonce,
    /// The slots that this device allowed when the page opened, before the battery level was known.
    slots: u16,
    web_lock: WebLock,
    is_working: bool,
    /// The last arguments of `set_gpu_state`.
    gpu_state: (bool, bool),
    /// The day in the latest status.
    day: u32,
    /// The time until the next reconnect in the latest status; 0 if none is pending.
    wait_ms: u32,
}

impl Host {
    fn new(window: Window, document: Document, emit: Emit) -> Self {
        let tab = BrowserStorage::new(window.session_storage());
        let device = BrowserStorage::new(window.local_storage());
        Self {
            dom: Dom::new(document.clone()),
            state: State::default(),
            frame: SandboxFrame::new(document.clone()),
            persisted: PersistedState::new(tab, device),
            settings: Settings::default(),
            memory: MemoryBudget::default(),
            crash_ceiling_mb: None,
            page_id: Nonce::from_bytes(random16(&window)),
            slots: 1,
            web_lock: WebLock::default(),
            is_working: false,
            gpu_state: (false, false),
            day: 0,
            wait_ms: 0,
            runtime: None,
            has_booted: false,
            signing_key: None,
            dead_link: None,
            battery: None,
            window,
            document,
            emit,
        }
    }

    fn open(&mut self, invite: Option<&str>) {
        if let Some(invite) = invite {
            self.persisted.save_invite(invite);
        }
        let credential = self.credential();
        let is_returning = self
            .persisted
            .token(&self.persisted.worker(&self.random16()))
            .is_some();
        let body = self.document.body();
        let dead_link = body.and_then(|body| body.get_attribute(DEAD_LINK));
        self.dead_link = dead_link.filter(|reason| !reason.is_empty());
        self.explain_link(invite, is_returning);
        self.state.apply(Event::Opened {
            has_credential: credential.is_some(),
            is_returning,
        });
        if device::works_only_in_front(&self.window) {
            self.state.apply(Event::WorksOnlyInFront);
        }
        self.plan_auto_start();
        self.show_origin();
        self.dom
            .set_hidden("outdated", !device::is_outdated(&self.window));
        self.show_settings();
        self.show_name();
        self.learn_from_page_crash();
        self.watch_storage();
        self.listen_to_buttons();
        self.listen_to_lifecycle();
        self.fetch_config();
        self.check_entry();
        self.ask_battery();
        if self.start_runtime().is_err() {
            self.refuse_old_browser("module workers");
        }
        self.show();
    }

    fn handle(&mut self, host_event: HostEvent) {
        // A suspended page misses `storage` events, so any event may be the first after another tab has started.
        self.yield_to_other_tab();
        match host_event {
            HostEvent::Frame(port) => self.post_with_ports(&ToRuntime::Frame, &[port]),
            HostEvent::Runtime(message) => self.on_runtime_message(message),
            HostEvent::RuntimeBroke => self.runtime_broke(),
            HostEvent::Config(body) => self.on_config_response(body.as_deref()),
            HostEvent::RetryConfig => self.fetch_config(),
            HostEvent::Battery(battery) => {
                self.dom.set_hidden("battery", battery.is_none());
                self.battery = battery;
                self.watch_device();
            }
            HostEvent::CeilingChanged => {
                self.persisted.retract_crash(self.page_id);
                self.update_offer();
            }
            HostEvent::WorkingPageChanged => {
                if self.persisted.working_page().is_none() {
                    self.state.apply(Event::OtherTabClosed);
                }
            }
            HostEvent::SettingsStored => self.reload_settings(),
            HostEvent::DeviceChanged => {
                self.prepare_for_crash(self.crash_ceiling_mb);
                self.state.apply(Event::Hidden(self.facts().is_hidden()));
                self.notify(&ToRuntime::Device(self.facts()));
            }
            HostEvent::AutoStartChanged => self.require_consent(),
            HostEvent::BackoffOver => self.end_backoff(),
            HostEvent::Upgraded => self.finish_for_upgrade(),
            HostEvent::StartPressed => self.join(self.join_request()),
            HostEvent::LeavePressed => self.leave(),
            HostEvent::PausePressed(minutes) => self.pause(minutes),
            HostEvent::ResumePressed => self.resume(),
            HostEvent::MoreDataPressed => self.allow_more_data(),
            HostEvent::StopPressed => self.send_from_button(&ToRuntime::StopRunning),
            HostEvent::FinishPressed => {
                self.clear_auto_start();
                self.persisted.save_pause(None);
                self.send_from_button(&ToRuntime::Finish);
            }
            HostEvent::JobPressed(name, job) if name == dom::REFUSE => {
                self.state.apply(Event::SourceClosed);
                self.send_from_button(&ToRuntime::RefuseJob(job));
            }
            HostEvent::JobPressed(_, job) => self.notify(&ToRuntime::ShowJob(job)),
            HostEvent::SourceWanted => self.state.apply(Event::SourceWanted),
            HostEvent::SourceClosed => {
                self.state.apply(Event::SourceClosed);
                self.dom.focus("headline");
            }
            HostEvent::SettingsMoved => form::show_slider_values(&self.dom),
            HostEvent::SettingsChanged => self.settings_changed(),
            HostEvent::NameChanged => self.name_changed(),
            HostEvent::LanguageChanged => {
                self.dom.clear_jobs();
                self.update_offer();
            }
            HostEvent::GpuOffered(is_offered) => self.notify(&ToRuntime::Gpu(is_offered)),
            HostEvent::InviteTyped => self.follow_typed(),
            HostEvent::Entry(body) => self.on_entry_response(body.as_deref()),
            HostEvent::Closing => {
                self.is_working = false;
                self.persisted.release_work(self.page_id);
                self.prepare_for_crash(None);
                self.notify(&ToRuntime::Leave);
            }
            HostEvent::Frozen(is_frozen) => {
                self.prepare_for_crash(None);
                self.notify(&ToRuntime::Frozen(is_frozen));
                self.state.apply(Event::Frozen(is_frozen));
                // A page in the back/forward cache gets no `storage` events.
                if self.persisted.has_other_settings(&self.settings) {
                    self.reload_settings();
                }
            }
        }
        self.continue_unattended();
        self.show();
    }

    fn emit_after(&self, delay_ms: i32, host_event: HostEvent) {
        let emit = Rc::clone(&self.emit);
        let callback = Closure::once_into_js(move || emit(host_event));
        self.window
            .set_timeout_with_callback_and_timeout_and_arguments_0(
                callback.unchecked_ref(),
                delay_ms,
            )
            .expect_throw("setTimeout accepts a function");
    }

    fn show(&mut self) {
        let view = self.state.view();
        let gpu_state = (self.is_working, view.has_gpu_overrun);
        if std::mem::replace(&mut self.gpu_state, gpu_state) != gpu_state {
            set_gpu_state(gpu_state.0, gpu_state.1);
        }
        self.keep_awake();
        self.dom.show(view);
    }

    fn facts(&self) -> shared::wire::DeviceFacts {
        device::facts(&self.window, self.battery.as_ref())
    }

    fn random16(&self) -> [u8; 16] {
        random16(&self.window)
    }

    /// Shows the page's origin, the one thing about the server that a page cannot fake.
    fn show_origin(&self) {
        let origin = self.window.location().origin().unwrap_or_default();
        if let Some(element) = self.dom.element("origin") {
            element.set_text_content(Some(&origin));
        }
    }

    /// Handles closing and freezing. On close, the runtime often lives long enough to say goodbye, so the server need
    /// not wait for its leases to expire. A page that is frozen or in the back/forward cache hands back its shards, and
    /// resumes when it returns.
    fn listen_to_lifecycle(&self) {
        let emit = Rc::clone(&self.emit);
        let changed =
            Closure::<dyn FnMut(PageTransitionEvent)>::new(move |event: PageTransitionEvent| {
                emit(match event.type_().as_str() {
                    "pagehide" if !event.persisted() => HostEvent::Closing,
                    "pagehide" | "freeze" => HostEvent::Frozen(true),
                    _ => HostEvent::Frozen(false),
                });
            });
        let listener = changed.as_ref().unchecked_ref();
        let (window, document): (&EventTarget, &EventTarget) = (&self.window, &self.document);
        for (target, event) in [
            (window, "pagehide"),
            (window, "pageshow"),
            (document, "freeze"),
            (document, "resume"),
        ] {
            target
                .add_event_listener_with_callback(event, listener)
                .expect_throw("pages can be listened to");
        }
        // The listener lives as long as the page.
        changed.forget();
    }

    fn watch_storage(&self) {
        let emit = Rc::clone(&self.emit);
        let changed = Closure::<dyn FnMut(JsValue)>::new(move |event: JsValue| {
            let key = device::property(&event, "key").and_then(|it| it.as_string());
            match key.as_deref() {
                Some(MEMORY_CEILING) => emit(HostEvent::CeilingChanged),
                Some(SETTINGS | DEVICE_NAME) => emit(HostEvent::SettingsStored),
                Some(WORKING_PAGE) => emit(HostEvent::WorkingPageChanged),
                _ => {}
            }
        });
        self.window
            .add_event_listener_with_callback("storage", changed.as_ref().unchecked_ref())
            .expect_throw("pages can be listened to");
        // The listener lives as long as the page.
        changed.forget();
    }

    fn ask_battery(&self) {
        let window = self.window.clone();
        let emit = Rc::clone(&self.emit);
        spawn_local(async move {
            let battery = device::battery(&window).await;
            emit(HostEvent::Battery(battery));
        });
    }

    fn watch_device(&self) {
        let emit = Rc::clone(&self.emit);
        let changed = Closure::<dyn FnMut()>::new(move || emit(HostEvent::DeviceChanged));
        let listener = changed.as_ref().unchecked_ref();
        device::watch(&self.window, self.battery.as_ref(), listener);
        // The listener lives as long as the page.
        changed.forget();
    }
}

fn random16(window: &Window) -> [u8; 16] {
    let mut bytes = [0; 16];
    let crypto = window.crypto().expect_throw("pages have random numbers");
    crypto
        .get_random_values_with_u8_array(&mut bytes)
        .expect_throw("sixteen bytes are within the browser's limit");
    bytes
}

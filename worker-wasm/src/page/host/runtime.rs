//! The page's side of the runtime: starting it and exchanging messages with it.

use std::rc::Rc;

use js_sys::Array;
use shared::browser::Browser;
use shared::handicap::Handicap;
use wasm_bindgen::prelude::*;
use web_sys::{MessageEvent, MessagePort, Worker};

use super::{Host, HostEvent};
use crate::messages::{FromRuntime, JoinRequest, LinkView, SelfTestOutcome, ToRuntime, to_js};
use crate::page::blocked::BlockedReason;
use crate::page::state::Event;
use crate::page::{address, device};

const CONTENTS_PATH: &str = "api/content/";

#[wasm_bindgen]
extern "C" {
    /// Defined in the page's bootstrap script, which alone may create the URL of the runtime's script.
    #[wasm_bindgen(catch, js_name = startWorker)]
    fn start_worker() -> Result<Worker, JsValue>;
}

impl Host {
    pub(super) fn start_runtime(&mut self) -> Result<(), JsValue> {
        let worker = start_worker()?;
        let emit = Rc::clone(&self.emit);
        let on_message = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
            if let Ok(message) = serde_wasm_bindgen::from_value(event.data()) {
                emit(HostEvent::Runtime(message));
            }
        });
        let emit = Rc::clone(&self.emit);
        let on_error = Closure::<dyn FnMut()>::new(move || emit(HostEvent::RuntimeBroke));
        worker.set_onmessage(Some(on_message.as_ref().unchecked_ref()));
        worker.set_onerror(Some(on_error.as_ref().unchecked_ref()));
        // The listeners live as long as the page.
        on_message.forget();
        on_error.forget();
        self.runtime = Some(worker);
        Ok(())
    }

    pub(super) fn on_runtime_message(&mut self, message: FromRuntime) {
        match &message {
            FromRuntime::Booted => {
                self.has_booted = true;
                self.notify(&ToRuntime::Settings(self.settings));
                self.replace_frame();
            }
            FromRuntime::SelfTested(SelfTestOutcome::Failed(open)) => {
                self.report_open_sandbox(open)
            }
            FromRuntime::NoJit => {
                let browser = device::browser(&self.window);
                let handicap = Handicap::without_jit(self.window.is_secure_context(), browser);
                self.state.apply(Event::NoJit(handicap));
            }
            FromRuntime::NeedFrame => {
                self.learn_from_sandbox_crash();
                self.replace_frame();
            }
            FromRuntime::Joined {
                worker,
                token,
                signing_key,
            } => {
                self.persisted.joined(worker, token);
                self.show_group(shared::group::of_token(token));
                self.persisted.save_signing_key(signing_key);
                self.signing_key = Some(signing_key.clone());
                self.check_for_upgrade();
            }
            FromRuntime::Status(status) => {
                // A lowered memory expires by the day.
                if std::mem::replace(&mut self.day, status.day) != status.day {
                    self.update_offer();
                }
                let ceiling_mb = self.memory.ceiling_after_crash(status.memory_mb);
                self.prepare_for_crash(
                    ceiling_mb.filter(|_| self.is_working && status.running > 0),
                );
                self.note_wait(&status.link);
                let is_online = device::property(&self.window.navigator(), "onLine");
                self.state
                    .apply(Event::Online(is_online != Some(JsValue::FALSE)));
                if matches!(status.link, LinkView::Dismissed(_)) {
                    self.show_group(None);
                }
                if matches!(status.link, LinkView::Left | LinkView::Dismissed(_)) {
                    self.end_work();
                }
            }
            FromRuntime::SelfTested(_)
            | FromRuntime::Record(_)
            | FromRuntime::AdminPause(_)
            | FromRuntime::Draining
            | FromRuntime::Rejected { .. }
            | FromRuntime::Source { .. } => {}
        }
        let is_source = matches!(message, FromRuntime::Source { .. });
        self.state.apply(Event::Runtime(message));
        if self.state.is_blocked() {
            self.end_work();
        }
        if is_source {
            self.show();
            self.dom.focus("source-title");
        }
    }

    pub(super) fn replace_frame(&mut self) {
        let emit = Rc::clone(&self.emit);
        let replaced = self.frame.replace(move |port| emit(HostEvent::Frame(port)));
        if replaced.is_err() {
            self.state
                .apply(Event::Blocked(BlockedReason::RuntimeBroke));
        }
    }

    /// Blocks the page after a runtime error. An error before `Booted` comes from a failed download, or from a browser
    /// that is too old.
    pub(super) fn runtime_broke(&mut self) {
        let is_supported = device::browser(&self.window).is_some_and(Browser::is_supported);
        self.end_work();
        if self.has_booted || is_supported {
            self.state
                .apply(Event::Blocked(BlockedReason::RuntimeBroke));
        } else {
            self.refuse_old_browser("module workers or WebAssembly");
        }
    }

    /// Removes the sandbox frame and terminates the runtime.
    pub(super) fn end_work(&mut self) {
        self.prepare_for_crash(None);
        self.is_working = false;
        self.frame.remove();
        if let Some(runtime) = self.runtime.take() {
            runtime.terminate();
        }
    }

    pub(super) fn join(&mut self, join_request: Option<JoinRequest>) {
        let Some(join_request) = join_request.filter(|_| self.state.can_start()) else {
            return;
        };
        self.state.apply(Event::Started);
        self.dom.move_into("auto-start-choice", "settings");
        self.dom.move_into("awake-choice", "settings");
        self.update_offer();
        self.is_working = true;
        self.persisted.claim_work(self.page_id);
        if let Some(until) = self.persisted.pause() {
            self.notify(&ToRuntime::Pause { until });
        }
        self.notify(&ToRuntime::Join(Box::new(join_request)));
        self.show();
        self.dom.focus("headline");
    }

    pub(super) fn join_request(&self) -> Option<JoinRequest> {
        let worker = self.persisted.worker(&self.random16());
        Some(JoinRequest {
            secret: self.persisted.secret(self.random16()),
            credential: self.persisted.credential(&worker)?,
            fallback: self.persisted.fallback(&worker),
            worker,
            signing_key: self.signing_key.clone()?,
            socket_url: address::socket_url(&self.document)?,
            contents_url: address::below_base(&self.document, CONTENTS_PATH)?.href(),
            device: self.facts(),
            is_webkit: device::is_webkit(&self.window),
            is_unmetered: self.is_unmetered(),
        })
    }

    pub(super) fn leave(&mut self) {
        self.clear_auto_start();
        self.persisted.save_pause(None);
        self.disconnect(Event::LeaveAsked);
        self.show();
        self.dom.focus("headline");
    }

    /// Leaves if another tab has started since this one did. So a device has one worker, with one set of cores, one pause and
    /// one account of its data.
    pub(super) fn yield_to_other_tab(&mut self) {
        if self.is_working
            && self
                .persisted
                .working_page()
                .is_some_and(|it| it != self.page_id)
        {
            self.disconnect(Event::Displaced);
        }
    }

    /// Removes the sandbox, which frees the CPU at once, and tells the runtime to disconnect.
    fn disconnect(&mut self, cause: Event) {
        self.frame.remove();
        self.notify(&ToRuntime::Leave);
        self.is_working = false;
        self.state.apply(cause);
    }

    pub(super) fn notify(&self, message: &ToRuntime) {
        self.post_with_ports(message, &[]);
    }

    pub(super) fn post_with_ports(&self, message: &ToRuntime, ports: &[MessagePort]) {
        let Some(runtime) = &self.runtime else {
            return;
        };
        let transfer: Array = ports.iter().collect();
        runtime
            .post_message_with_transfer(&to_js(message), &transfer)
            .expect_throw("our messages can be cloned");
    }
}

//! Staying awake, starting and reloading without a touch. `pages/auto-start.js` keeps the volunteer's choice.

use std::rc::Rc;

use wasm_bindgen::prelude::*;
use wasm_bindgen_futures::spawn_local;

use super::{Host, HostEvent};
use crate::messages::{JoinRequest, ToRuntime};
use crate::page::state::{AutoStart, Event};

#[wasm_bindgen(js_namespace = autoStart)]
extern "C" {
    #[wasm_bindgen(js_name = isOn)]
    fn is_on() -> bool;
    fn clear();
    #[wasm_bindgen(js_name = backoffMs)]
    fn backoff_ms() -> i32;
    #[wasm_bindgen(js_name = isUpgraded)]
    async fn is_upgraded() -> JsValue;
    fn reload();
}

#[wasm_bindgen]
extern "C" {
    #[wasm_bindgen(js_name = keepScreenOn)]
    fn keep_screen_on(is_wanted: bool);
    #[wasm_bindgen(js_name = allowDarkView)]
    fn allow_dark_view(is_allowed: bool);
}

impl Host {
    /// Keeps the tab and the screen awake while the device works, or will do so again by itself. A locked phone could not.
    pub(super) fn keep_awake(&self) {
        let continues = match self.is_working {
            true => !self.state.is_paused() || (is_on() && self.state.resumes_by_the_clock()),
            false => self.state.awaits_auto_start() || (self.state.needs_reload() && is_on()),
        };
        keep_screen_on(self.settings.is_kept_awake && continues);
        allow_dark_view(self.is_working);
        self.web_lock.hold_while(&self.window, self.is_working);
    }

    /// Plans an automatic start if the volunteer has chosen it on an earlier visit.
    pub(super) fn plan_auto_start(&mut self) {
        if !is_on() {
            return;
        }
        self.state.apply(Event::AutoStart(AutoStart::BackingOff));
        self.emit_after(backoff_ms(), HostEvent::BackoffOver);
    }

    pub(super) fn end_backoff(&mut self) {
        if self.state.is_backing_off() {
            let auto_start = if is_on() {
                AutoStart::Due
            } else {
                AutoStart::Off
            };
            self.state.apply(Event::AutoStart(auto_start));
        }
    }

    /// Makes this page load wait for Start, because the volunteer's earlier consent does not cover it.
    pub(super) fn require_consent(&mut self) {
        self.state.apply(Event::AutoStart(AutoStart::Off));
    }

    pub(super) fn clear_auto_start(&mut self) {
        clear();
        self.require_consent();
    }

    /// Starts or reloads the page if that is due.
    pub(super) fn continue_unattended(&mut self) {
        if self.state.starts_automatically() {
            // A stored invite would readmit a device that an admin has disconnected.
            self.join(self.join_request().map(|it| JoinRequest {
                fallback: None,
                ..it
            }));
        } else if self.state.needs_reload() {
            reload();
        }
    }

    pub(super) fn check_for_upgrade(&self) {
        let emit = Rc::clone(&self.emit);
        spawn_local(async move {
            if is_on() && is_upgraded().await.is_truthy() {
                emit(HostEvent::Upgraded);
            }
        });
    }

    /// Lets the running shards finish. The page reloads once it has left.
    pub(super) fn finish_for_upgrade(&mut self) {
        self.state.apply(Event::Upgraded);
        self.notify(&ToRuntime::Finish);
    }
}

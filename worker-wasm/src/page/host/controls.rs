//! What the volunteer presses, types and sets.

use std::rc::Rc;

use js_sys::{Date, Reflect};
use wasm_bindgen::prelude::*;
use web_sys::Element;

use super::{Happening, Host};
use crate::messages::ToRuntime;
use crate::page::{address, awake, form, typed};
use crate::slots::slots_of;

/// An element, an event of it, and what that means.
type Control = (&'static str, &'static str, fn() -> Happening);

impl Host {
    pub(super) fn listen_to_buttons(&self) {
        let plain: [Control; 14] = [
            ("start", "click", || Happening::StartPressed),
            ("leave", "click", || Happening::LeavePressed),
            ("pause-10", "click", || Happening::PausePressed(10)),
            ("pause-60", "click", || Happening::PausePressed(60)),
            ("pause-0", "click", || Happening::PausePressed(0)),
            ("resume", "click", || Happening::ResumePressed),
            ("stop", "click", || Happening::StopPressed),
            ("finish", "click", || Happening::FinishPressed),
            ("source-all", "click", || Happening::SourceWanted),
            ("source-close", "click", || Happening::SourceClosed),
            ("settings", "input", || Happening::SettingsMoved),
            ("settings", "change", || Happening::SettingsChanged),
            ("settings", "submit", || Happening::SettingsChanged),
            ("invite", "submit", || Happening::InviteTyped),
        ];
        for (id, event, happening) in plain {
            self.on(id, event, move |_| Some(happening()));
        }
        self.on("jobs", "click", |event| {
            // What was pressed may lie within: translators of browsers wrap texts.
            let pressed: Element = event.target()?.dyn_into().ok()?;
            let button = pressed.closest("button").ok()??;
            let said = |name: &str| Reflect::get(&button, &name.into()).ok()?.as_string();
            let job = said("value")?.parse().ok()?;
            Some(Happening::JobPressed(said("name")?, job))
        });
    }

    pub(super) fn on(
        &self,
        id: &str,
        event: &str,
        happening: impl Fn(&web_sys::Event) -> Option<Happening> + 'static,
    ) {
        let Some(element) = self.dom.element(id) else {
            return;
        };
        let emit = Rc::clone(&self.emit);
        let happened = Closure::<dyn FnMut(web_sys::Event)>::new(move |event: web_sys::Event| {
            // A form is not sent anywhere.
            event.prevent_default();
            if let Some(happening) = happening(&event) {
                emit(happening);
            }
        });
        let listener = happened.as_ref().unchecked_ref();
        element
            .add_event_listener_with_callback(event, listener)
            .expect_throw("elements can be listened to");
        // It lives as long as the page.
        happened.forget();
    }

    pub(super) fn show_settings(&mut self) {
        self.settings = self.keepsakes.settings();
        self.slots = slots_of(&self.facts());
        form::show(&self.dom, &self.settings, self.slots);
        let is_possible = awake::is_possible(&self.window);
        self.dom.set_hidden("awake-choice", !is_possible);
    }

    /// What was half typed is shown as it is meant.
    pub(super) fn settings_changed(&mut self) {
        self.settings = form::read(&self.dom, &self.settings, self.slots);
        self.keepsakes.keep_settings(&self.settings);
        form::show(&self.dom, &self.settings, self.slots);
        self.tell(&ToRuntime::Settings(self.settings));
        self.keep_awake();
    }

    pub(super) fn keep_awake(&self) {
        let is_wanted = self.settings.is_kept_awake && self.is_working && !self.state.is_paused();
        self.awake.keep(&self.window, is_wanted);
        self.wakeful.stay(&self.window, self.is_working);
    }

    pub(super) fn pause(&self, minutes: u8) {
        let until = Date::now() + f64::from(minutes) * form::MINUTE_MS;
        let until = (minutes > 0).then_some(until as u64);
        self.keepsakes.keep_pause(Some(until));
        self.answer(&ToRuntime::Pause { until });
    }

    pub(super) fn resume(&self) {
        self.keepsakes.keep_pause(None);
        self.answer(&ToRuntime::Resume);
    }

    /// Does what a button asks for that may be gone when it is done.
    pub(super) fn answer(&self, message: &ToRuntime) {
        self.tell(message);
        self.dom.focus("headline");
    }

    pub(super) fn follow_typed(&self) {
        let typed = self.dom.element("invite-words");
        let typed = typed.and_then(|it| Reflect::get(&it, &"value".into()).ok()?.as_string());
        let path = typed.and_then(|typed| typed::path(&typed));
        let url = path.and_then(|path| address::below_base(&self.document, &path));
        match url {
            Some(url) => {
                // A page that cannot be left stays as it is.
                let _ = self.window.location().assign(&url.href());
            }
            None => self.dom.focus("invite-words"),
        }
    }
}

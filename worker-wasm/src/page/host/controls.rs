//! Handlers for buttons and form inputs.

use std::rc::Rc;

use js_sys::{Date, Reflect};
use wasm_bindgen::prelude::*;
use web_sys::Element;

use super::{Host, HostEvent};
use crate::messages::ToRuntime;
use crate::page::{address, form, invite_input};
use crate::settings::KB_PER_MB;
use crate::slots::slots_of;

/// The amount that the "more data" button adds. It must match the button's label.
const MORE_DATA_MB: u32 = 1000;

/// An element's id, a DOM event, and the host event that it causes.
type Control = (&'static str, &'static str, fn() -> HostEvent);

impl Host {
    pub(super) fn listen_to_buttons(&self) {
        let plain: [Control; 21] = [
            ("start", "click", || HostEvent::StartPressed),
            ("auto-start", "change", || HostEvent::AutoStartChanged),
            ("leave", "click", || HostEvent::LeavePressed),
            ("pause-10", "click", || HostEvent::PausePressed(10)),
            ("pause-60", "click", || HostEvent::PausePressed(60)),
            ("pause-0", "click", || HostEvent::PausePressed(0)),
            ("resume", "click", || HostEvent::ResumePressed),
            ("more-data", "click", || HostEvent::MoreDataPressed),
            ("stop", "click", || HostEvent::StopPressed),
            ("finish", "click", || HostEvent::FinishPressed),
            ("source-all", "click", || HostEvent::SourceWanted),
            ("source-close", "click", || HostEvent::SourceClosed),
            ("settings", "input", || HostEvent::SettingsMoved),
            ("settings", "change", || HostEvent::SettingsChanged),
            ("settings", "submit", || HostEvent::SettingsChanged),
            ("start-bar", "change", || HostEvent::SettingsChanged),
            ("device-name", "change", || HostEvent::NameChanged),
            ("language", "translated", || HostEvent::LanguageChanged),
            ("gpu", "offer", || HostEvent::GpuOffered(true)),
            ("gpu", "withdraw", || HostEvent::GpuOffered(false)),
            ("invite", "submit", || HostEvent::InviteTyped),
        ];
        for (id, event, host_event) in plain {
            self.on(id, event, move |_| Some(host_event()));
        }
        self.on("jobs", "click", |event| {
            // The target may be inside the button, because browser translation wraps text in elements.
            let pressed: Element = event.target()?.dyn_into().ok()?;
            let button = pressed.closest("button").ok()??;
            let property = |name: &str| Reflect::get(&button, &name.into()).ok()?.as_string();
            let job = property("value")?.parse().ok()?;
            Some(HostEvent::JobPressed(property("name")?, job))
        });
    }

    pub(super) fn on(
        &self,
        id: &str,
        event: &str,
        host_event: impl Fn(&web_sys::Event) -> Option<HostEvent> + 'static,
    ) {
        let Some(element) = self.dom.element(id) else {
            return;
        };
        let emit = Rc::clone(&self.emit);
        let happened = Closure::<dyn FnMut(web_sys::Event)>::new(move |event: web_sys::Event| {
            // Keeps forms from being submitted.
            event.prevent_default();
            if let Some(host_event) = host_event(&event) {
                emit(host_event);
            }
        });
        let listener = happened.as_ref().unchecked_ref();
        element
            .add_event_listener_with_callback(event, listener)
            .expect_throw("elements can be listened to");
        // The listener lives as long as the page.
        happened.forget();
    }

    pub(super) fn show_settings(&mut self) {
        self.settings = self.persisted.settings();
        self.slots = slots_of(&self.facts());
        form::show(&self.dom, &self.settings, self.slots);
        if self.facts().mobile {
            self.dom.move_into("awake-choice", "start-bar");
        }
    }

    /// Applies and stores the form's settings, and writes the normalised values back to the form.
    pub(super) fn settings_changed(&mut self) {
        let before = self.settings;
        self.settings = form::read(&self.dom, &before, self.slots);
        if self.settings.memory_mb != before.memory_mb {
            self.persisted.lift_memory_ceiling();
        }
        self.update_offer();
        self.persisted.save_settings(&self.settings);
        form::show(&self.dom, &self.settings, self.slots);
        self.notify(&ToRuntime::Settings(self.settings));
    }

    /// Takes over the settings and the name that another tab has stored.
    pub(super) fn reload_settings(&mut self) {
        self.settings = self.persisted.settings();
        form::show(&self.dom, &self.settings, self.slots);
        self.show_name();
        self.update_offer();
        self.notify(&ToRuntime::Settings(self.settings));
    }

    /// Sets the volunteer's own limit [`MORE_DATA_MB`] above today's data and the old limit.
    pub(super) fn allow_more_data(&mut self) {
        let used_mb = u32::try_from(self.state.day_bytes().div_ceil(1_000_000)).unwrap_or(u32::MAX);
        let before_kb = used_mb
            .saturating_mul(KB_PER_MB)
            .max(self.settings.data_cap_kb.unwrap_or(0));
        self.settings.data_cap_kb = Some(before_kb.saturating_add(MORE_DATA_MB * KB_PER_MB));
        self.persisted.save_settings(&self.settings);
        form::show(&self.dom, &self.settings, self.slots);
        self.send_from_button(&ToRuntime::Settings(self.settings));
    }

    pub(super) fn pause(&self, minutes: u8) {
        let until = Date::now() + f64::from(minutes) * form::MINUTE_MS;
        let until = (minutes > 0).then_some(until as u64);
        self.persisted.save_pause(Some(until));
        self.send_from_button(&ToRuntime::Pause { until });
    }

    pub(super) fn resume(&self) {
        self.persisted.save_pause(None);
        self.send_from_button(&ToRuntime::Resume);
    }

    /// Sends a button's message to the runtime. Moves the focus to the headline, because the button may disappear.
    pub(super) fn send_from_button(&self, message: &ToRuntime) {
        self.notify(message);
        self.dom.focus("headline");
    }

    pub(super) fn follow_typed(&self) {
        let typed = self.dom.element("invite-words");
        let typed = typed.and_then(|it| Reflect::get(&it, &"value".into()).ok()?.as_string());
        let path = typed.and_then(|typed| invite_input::path(&typed));
        let url = path.and_then(|path| address::below_base(&self.document, &path));
        match url {
            Some(url) => {
                // If navigation fails, the page just stays.
                let _ = self.window.location().assign(&url.href());
            }
            None => self.dom.focus("invite-words"),
        }
    }
}

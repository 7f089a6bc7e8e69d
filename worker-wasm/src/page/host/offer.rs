//! The memory, data and name that the device offers, on the page and in the runtime.

use js_sys::Date;
use shared::caption::DeviceName;
use wasm_bindgen::JsValue;

use super::Host;
use crate::memory::MemoryBudget;
use crate::messages::ToRuntime;
use crate::page::language::{fill, tr};
use crate::page::{device, form, strings};
use crate::runtime::{daily_limit_kb, is_local_host};

const NAME_INPUT: &str = "device-name";

impl Host {
    pub(super) fn update_offer(&mut self) {
        let facts = self.facts();
        let automatic = MemoryBudget::automatic(&facts, device::is_light(&self.window))
            .noting_plain_http(&facts, device::browser(&self.window));
        let ceiling_mb = self.persisted.memory_ceiling(today());
        let is_32_bit = device::is_32_bit(&self.window);
        let budget = |own_mb| {
            automatic
                .adjusted(own_mb, ceiling_mb)
                .addressable(is_32_bit)
        };
        self.memory = budget(self.settings.memory_mb);
        self.notify(&ToRuntime::Memory(self.memory));
        let default_mb = budget(0).executors_mb;
        self.dom.set_text(
            "memory-label",
            &fill(tr("Memory for jobs, in MB (empty: {})"), &[&default_mb]),
        );
        let limit_kb = daily_limit_kb(
            self.settings.data_cap_kb,
            facts.save_data == Some(true),
            self.is_unmetered(),
        );
        self.dom.set_text("data-use", &strings::data_use(limit_kb));
        self.notify(&ToRuntime::Name(self.persisted.device_name()));
    }

    pub(super) fn is_unmetered(&self) -> bool {
        self.window
            .location()
            .hostname()
            .is_ok_and(|it| is_local_host(&it))
            || self
                .document
                .body()
                .is_some_and(|it| it.has_attribute("data-unattended"))
    }

    /// Records the cap to put on this device's memory use if the page or its sandbox crashes now.
    ///
    /// A visible page also saves the cap in session storage, where the tab's next page finds it after a crash. A hidden
    /// page does not, because browsers discard hidden pages without notice, which would be mistaken for a crash.
    pub(super) fn prepare_for_crash(&mut self, ceiling_mb: Option<u32>) {
        self.crash_ceiling_mb = ceiling_mb;
        let stored_mb = ceiling_mb.filter(|_| !self.document.hidden());
        self.persisted.prepare_for_crash(self.page_id, stored_mb);
    }

    /// Lowers the cap on this device's memory use if this tab's previous page crashed while it used much memory.
    pub(super) fn learn_from_page_crash(&mut self) {
        if device::property(&self.document, "wasDiscarded") == Some(JsValue::TRUE) {
            self.prepare_for_crash(None);
        }
        self.persisted.note_page_crash(today());
        self.update_offer();
    }

    /// Lowers the cap on this device's memory use if the sandbox that runs job code crashed while it used much memory.
    pub(super) fn learn_from_sandbox_crash(&mut self) {
        if let Some(ceiling_mb) = self.crash_ceiling_mb {
            self.persisted.lower_memory_ceiling(today(), ceiling_mb);
        }
        self.prepare_for_crash(None);
        self.update_offer();
    }

    pub(super) fn show_name(&self) {
        if let Some(input) = self.dom.element(NAME_INPUT) {
            form::put(
                &input,
                "value",
                self.persisted.device_name().unwrap_or_default().as_str(),
            );
        }
    }

    pub(super) fn name_changed(&mut self) {
        let input = self.dom.element(NAME_INPUT);
        let typed = input.and_then(|it| device::property(&it, "value")?.as_string());
        if let Some(Ok(name)) = typed.map(DeviceName::try_from) {
            self.persisted.save_device_name(&name);
        }
        self.show_name();
        self.update_offer();
    }
}

/// Days since 1970.
fn today() -> u32 {
    (Date::now() / 86_400_000.0) as u32
}

//! The memory, data and name that the device offers, on the page and in the runtime.

use js_sys::Date;
use shared::caption::DeviceName;

use super::Host;
use crate::memory::MemoryBudget;
use crate::messages::ToRuntime;
use crate::page::language::{fill, tr};
use crate::page::{device, form, strings};
use crate::runtime::{daily_limit_mb, is_local_host};

const NAME_INPUT: &str = "device-name";

impl Host {
    pub(super) fn update_offer(&mut self) {
        let facts = self.facts();
        let automatic = MemoryBudget::automatic(&facts, device::is_light(&self.window));
        let ceiling_mb = self.persisted.memory_ceiling(today());
        self.memory = automatic.adjusted(self.settings.memory_mb, ceiling_mb);
        self.notify(&ToRuntime::Memory(self.memory));
        let default_mb = automatic.adjusted(0, ceiling_mb).executors_mb;
        self.dom.set_text(
            "memory-label",
            &fill(tr("Memory for jobs, in MB (empty: {})"), &[&default_mb]),
        );
        let limit_mb = daily_limit_mb(
            self.settings.data_cap_mb,
            facts.save_data == Some(true),
            self.is_unmetered(),
        );
        self.dom.set_text("data-use", &strings::data_use(limit_mb));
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

    /// Lowers the memory if the tab or its sandbox has died while it used much.
    pub(super) fn learn_from_crash(&mut self) {
        self.persisted.note_crash(today());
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

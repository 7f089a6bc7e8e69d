//! The memory that a device lends to jobs.

use serde::{Deserialize, Serialize};
use shared::browser::{Browser, Engine};
use shared::wire::DeviceFacts;

/// The least that a volunteer or a crash can leave, in MB: one Python executor.
pub(crate) const MIN_MB: u32 = 200;
/// Below this many GiB, the system and the browser need most of the memory.
const SMALL_GIB: f64 = 3.0;
/// The most that a 32-bit browser lends to all executors, and to a job that runs alone, in MB. They share 2 to 4 GB of
/// address space with the browser's own code, and Chromium reserves up to 1 GB of that for each WebAssembly memory. Two
/// executors with scikit-learn, which are planned with under 500 MB each, fill 3.5 GB.
const EXECUTORS_32_BIT_MB: u32 = 768;
const JOB_32_BIT_MB: u32 = 1_024;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemoryBudget {
    /// For all executors together, in MB.
    pub(crate) executors_mb: u32,
    /// The most that a job may require, in MB. A job that needs more than `executors_mb` gets one slot.
    pub(crate) job_mb: u32,
    /// A crash has lowered `executors_mb`.
    pub(crate) is_lowered: bool,
    /// The budget is a guess, although the browser would report its memory over HTTPS.
    pub(crate) is_hidden: bool,
}

impl MemoryBudget {
    /// `is_light` marks tablets and Chromebooks, which often have many cores but little memory.
    pub(crate) fn automatic(device: &DeviceFacts, is_light: bool) -> Self {
        let guess = match (device.mobile, is_light) {
            (true, _) => 2,
            (false, true) => 4,
            (false, false) => device.hardware_concurrency.unwrap_or(0).clamp(4, 16),
        };
        let gib = device.device_memory_gb.unwrap_or(guess.into());
        let is_tight = device.mobile || is_light || gib < SMALL_GIB;
        let share = if is_tight { 0.25 } else { 0.4 };
        Self {
            executors_mb: (gib * 1024.0 * share) as u32,
            job_mb: (gib * 512.0) as u32,
            is_lowered: false,
            is_hidden: false,
        }
    }

    /// Notes whether plain HTTP is the reason for a guess. Only Chromium reports the memory at all.
    pub(crate) fn noting_plain_http(
        mut self,
        device: &DeviceFacts,
        browser: Option<Browser>,
    ) -> Self {
        self.is_hidden = device.device_memory_gb.is_none()
            && !device.secure_context
            && browser.is_some_and(|it| it.engine == Engine::Chromium);
        self
    }

    /// Applies the volunteer's setting, or 0, and the ceiling from [`Self::ceiling_after_crash`].
    pub(crate) fn adjusted(mut self, own_mb: u32, ceiling_mb: Option<u32>) -> Self {
        if own_mb > 0 {
            (self.executors_mb, self.job_mb, self.is_hidden) = (own_mb, own_mb, false);
        }
        if let Some(ceiling_mb) = ceiling_mb.filter(|it| *it < self.executors_mb) {
            (self.executors_mb, self.is_lowered) = (ceiling_mb, true);
        }
        self
    }

    /// Limits the budget to the address space of a browser that `is_32_bit`, which no setting can enlarge.
    pub(crate) fn addressable(mut self, is_32_bit: bool) -> Self {
        if is_32_bit {
            self.executors_mb = self.executors_mb.min(EXECUTORS_32_BIT_MB);
            self.job_mb = self.job_mb.min(JOB_32_BIT_MB);
        }
        self
    }

    /// The budget to keep if the tab or its sandbox dies while executors take `used_mb`. Browsers give no cause, so
    /// memory is blamed only if half of the budget was in use.
    pub(crate) fn ceiling_after_crash(self, used_mb: u32) -> Option<u32> {
        (used_mb >= self.executors_mb / 2)
            .then(|| (used_mb.min(self.executors_mb) / 3 * 2).max(MIN_MB))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn budget(
        cores: u32,
        device_memory_gb: Option<f64>,
        mobile: bool,
        is_light: bool,
    ) -> MemoryBudget {
        let device = DeviceFacts {
            hardware_concurrency: Some(cores),
            device_memory_gb,
            mobile,
            ..DeviceFacts::default()
        };
        MemoryBudget::automatic(&device, is_light)
    }

    #[test]
    fn unknown_memory_follows_the_cores_except_on_small_devices() {
        for (budget, expected) in [
            (budget(8, None, false, false), (3276, 4096)),
            (budget(2, None, false, false), (1638, 2048)),
            (budget(64, None, false, false), (6553, 8192)),
            (budget(64, Some(100.0), false, false), (40_960, 51_200)),
            (budget(8, Some(2.0), false, false), (512, 1024)),
            (budget(8, None, false, true), (1024, 2048)),
            (budget(8, None, true, true), (512, 1024)),
            (budget(8, Some(8.0), true, true), (2048, 4096)),
        ] {
            assert_eq!((budget.executors_mb, budget.job_mb), expected);
        }
    }

    #[test]
    fn plain_http_is_blamed_only_if_https_would_replace_the_guess() {
        let is_hidden = |secure_context, browser: &str, own_mb| {
            let device = DeviceFacts {
                secure_context,
                ..DeviceFacts::default()
            };
            let budget = MemoryBudget::automatic(&device, false);
            let budget = budget.noting_plain_http(&device, browser.parse().ok());
            budget.adjusted(own_mb, None).is_hidden
        };
        assert!(is_hidden(false, "Chromium 156", 0));
        assert!(!is_hidden(true, "Chromium 156", 0));
        assert!(!is_hidden(false, "Safari 27", 0));
        assert!(!is_hidden(false, "Chromium 156", 900));
    }

    #[test]
    fn a_32_bit_browser_lends_no_more_than_it_can_address() {
        let limited = |budget: MemoryBudget, is_32_bit| {
            let budget = budget.addressable(is_32_bit);
            (budget.executors_mb, budget.job_mb)
        };
        let laptop = budget(4, Some(8.0), false, false);
        assert_eq!(limited(laptop, false), (3276, 4096));
        assert_eq!(limited(laptop, true), (768, 1024));
        assert_eq!(limited(laptop.adjusted(3000, None), true), (768, 1024));
        assert_eq!(limited(budget(8, None, true, true), true), (512, 1024));
    }

    #[test]
    fn only_a_crash_under_memory_load_lowers_the_budget() {
        let own = budget(8, None, false, false).adjusted(3000, None);
        assert_eq!(own.ceiling_after_crash(160), None);
        assert_eq!(own.ceiling_after_crash(9000), Some(2000));
        let lowered = own.adjusted(3000, own.ceiling_after_crash(2400));
        assert_eq!((lowered.executors_mb, lowered.is_lowered), (1600, true));
        assert!(!own.adjusted(1000, Some(1600)).is_lowered);
    }
}

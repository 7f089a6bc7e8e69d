//! The volunteer's settings, stored as a line of numbers. `rules` and `runtime::pool` apply them.

use serde::{Deserialize, Serialize};

/// The number of settings. The stored line has them in order, and then the kB by which the data limit exceeds its whole MB.
pub(crate) const COUNT: usize = 10;

/// The number that stands for a data limit below 1 MB, since 0 stands for an empty field.
const NO_DATA: u32 = u32::MAX;

pub(crate) const KB_PER_MB: u32 = 1000;

const LAST_MINUTE: u32 = 24 * 60 - 1;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Settings {
    /// The maximum number of slots; 0 for as many as the device allows.
    pub(crate) threads: u16,
    /// Share of its time that a slot may work, 10 to 100 percent.
    pub(crate) duty: u8,
    /// Work only on mains power.
    pub(crate) is_plugged_only: bool,
    /// Pause below this battery charge, 0 to 95 percent.
    pub(crate) least_battery: u8,
    /// Work only while the page is visible.
    pub(crate) is_visible_only: bool,
    /// The start of the allowed hours, in minutes after local midnight.
    pub(crate) from: u16,
    /// The end of the allowed hours. A value below `from` means the next day; an equal one means all day.
    pub(crate) to: u16,
    /// The daily data limit, in units of 1000 bytes, if the volunteer has set one.
    pub(crate) data_cap_kb: Option<u32>,
    /// Keep the screen on while the page is visible.
    pub(crate) is_kept_awake: bool,
    /// The memory for all executors, in MB; 0 if the volunteer has set none.
    pub(crate) memory_mb: u32,
}

impl Default for Settings {
    fn default() -> Self {
        Self::of([0, 100, 0, 20, 0, 0, 0, 0, 0, 0])
    }
}

impl Settings {
    /// Converts the slider position `shown` to a thread limit. The slider's end, `most`, means no limit (0), unless the
    /// stored limit is at or beyond that end: then it is kept.
    pub(crate) fn threads_meant(&self, shown: u32, most: u16) -> u32 {
        if shown < most.into() {
            shown
        } else if self.threads < most {
            0
        } else {
            self.threads.into()
        }
    }

    /// Creates settings from numbers in field order, clamping each to its range.
    pub(crate) fn of(numbers: [u32; COUNT]) -> Self {
        let [
            threads,
            duty,
            plugged,
            battery,
            visible,
            from,
            to,
            cap,
            awake,
            memory,
        ] = numbers;
        let narrow = |number: u32, most: u32| number.min(most) as u16;
        Self {
            threads: narrow(threads, u32::from(shared::limits::MAX_SLOTS)),
            duty: narrow(duty.max(10), 100) as u8,
            is_plugged_only: plugged > 0,
            least_battery: narrow(battery, 95) as u8,
            is_visible_only: visible > 0,
            from: narrow(from, LAST_MINUTE),
            to: narrow(to, LAST_MINUTE),
            data_cap_kb: match cap {
                0 => None,
                NO_DATA => Some(0),
                _ => Some(cap.saturating_mul(KB_PER_MB)),
            },
            is_kept_awake: awake > 0,
            memory_mb: if memory == 0 {
                0
            } else {
                memory.max(crate::memory::MIN_MB)
            },
        }
    }

    /// Returns the numbers in the order that [`Settings::of`] takes.
    pub(crate) fn numbers(&self) -> [u32; COUNT] {
        [
            self.threads.into(),
            self.duty.into(),
            self.is_plugged_only.into(),
            self.least_battery.into(),
            self.is_visible_only.into(),
            self.from.into(),
            self.to.into(),
            match self.data_cap_kb {
                None => 0,
                Some(0..KB_PER_MB) => NO_DATA,
                Some(cap) => cap / KB_PER_MB,
            },
            self.is_kept_awake.into(),
            self.memory_mb,
        ]
    }

    /// Parses a stored line. Missing or invalid numbers keep their defaults.
    pub(crate) fn parse(line: &str) -> Self {
        let mut numbers = Self::default().numbers();
        for (number, word) in numbers.iter_mut().zip(line.split(' ')) {
            if let Ok(read) = word.parse() {
                *number = read;
            }
        }
        let rest_kb = line.split(' ').nth(COUNT).and_then(|it| it.parse().ok());
        let mut settings = Self::of(numbers);
        if let Some(cap) = &mut settings.data_cap_kb {
            *cap = cap.saturating_add(rest_kb.unwrap_or(0));
        }
        settings
    }

    pub(crate) fn line(&self) -> String {
        let mut line = String::new();
        let rest_kb = self.data_cap_kb.unwrap_or(0) % KB_PER_MB;
        for number in self.numbers().into_iter().chain([rest_kb]) {
            line += &number.to_string();
            line.push(' ');
        }
        line
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_round_trip_through_their_stored_line() {
        let settings = Settings::of([3, 50, 1, 30, 1, 1_320, 360, 250, 1, 900]);
        assert_eq!(Settings::parse(&settings.line()), settings);
    }

    #[test]
    fn data_limit_keeps_its_fraction_and_zero_differs_from_none() {
        assert_eq!(Settings::parse("0 100 0 20 0 0 0 0 0 0 ").data_cap_kb, None);
        assert_eq!(
            Settings::parse("0 100 0 20 0 0 0 25 0 0 ").data_cap_kb,
            Some(25_000)
        );
        for kb in [0, 500, 1000, 2500, u32::MAX] {
            let settings = Settings {
                data_cap_kb: Some(kb),
                ..Settings::default()
            };
            assert_eq!(Settings::parse(&settings.line()), settings);
        }
    }

    #[test]
    fn invalid_settings_fall_back_to_defaults() {
        assert_eq!(Settings::parse(""), Settings::default());
        let settings = Settings::parse("2 x");
        assert_eq!((settings.threads, settings.duty), (2, 100));
    }

    #[test]
    fn thread_limit_survives_a_temporarily_lower_device_maximum() {
        let kept = |threads| Settings {
            threads,
            ..Settings::default()
        };
        for (before, shown, most, meant) in [
            (5, 2, 2, 5),
            (2, 2, 2, 2),
            (1, 2, 2, 0),
            (0, 2, 2, 0),
            (5, 1, 2, 1),
            (5, 12, 12, 0),
        ] {
            let threads = kept(before).threads_meant(shown, most);
            assert_eq!(threads, meant, "{before}, {shown} of {most}");
        }
    }

    #[test]
    fn settings_are_clamped_to_their_ranges() {
        let settings = Settings::of([70_000, 0, 9, 400, 0, 9_999, 9_999, 1, 0, 0]);
        assert_eq!(settings.threads, shared::limits::MAX_SLOTS);
        assert_eq!((settings.duty, settings.least_battery), (10, 95));
        assert_eq!(settings.from, 1_439);
        assert_eq!(Settings::of([0, 101, 0, 0, 0, 0, 0, 0, 0, 0]).duty, 100);
    }
}

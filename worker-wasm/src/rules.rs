//! Pause rules that follow from the volunteer's settings, and their one-time override.
//!
//! Pure: the conditions are an argument. Manual pauses are in `runtime::governor`.

use shared::pause::PauseCause;

use crate::settings::Settings;

/// Hysteresis: a low battery must rise this many percentage points above the threshold to end the pause.
const RECOVERY_PERCENT: u8 = 5;

const RULES: [PauseCause; 5] = [
    PauseCause::Unplugged,
    PauseCause::LowBattery,
    PauseCause::Hidden,
    PauseCause::Hours,
    PauseCause::DataCap,
];

/// The inputs of the pause rules. An unknown value never causes a pause.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Conditions {
    pub(crate) is_charging: Option<bool>,
    /// Charge of the battery, 0 to 100 percent.
    pub(crate) battery: Option<u8>,
    pub(crate) is_hidden: bool,
    /// Minute of the day, local time.
    pub(crate) minute: u16,
    /// Whether the daily data limit is used up.
    pub(crate) is_data_spent: bool,
}

#[derive(Debug, Default)]
pub(crate) struct Rules {
    /// The threshold that the battery was below at the last check; 0 if it was not low.
    low_below: u8,
    overridden: Vec<PauseCause>,
}

impl Rules {
    /// Returns the first rule that applies and is not overridden.
    pub(crate) fn check(&mut self, settings: &Settings, now: &Conditions) -> Option<PauseCause> {
        let is_battery_low = self.is_battery_low(settings, now);
        self.low_below = if is_battery_low {
            settings.least_battery
        } else {
            0
        };
        let holds = |cause: &PauseCause| match cause {
            PauseCause::Hand => false,
            PauseCause::Unplugged => settings.is_plugged_only && now.is_charging == Some(false),
            PauseCause::LowBattery => is_battery_low,
            PauseCause::Hidden => settings.is_visible_only && now.is_hidden,
            PauseCause::Hours => !is_within(settings.from, settings.to, now.minute),
            PauseCause::DataCap => now.is_data_spent,
        };
        self.overridden.retain(holds);
        RULES
            .into_iter()
            .find(|cause| holds(cause) && !self.is_overridden(*cause))
    }

    /// Ignores `cause` until its condition has ended.
    pub(crate) fn override_once(&mut self, cause: PauseCause) {
        self.overridden.push(cause);
    }

    pub(crate) fn is_overridden(&self, cause: PauseCause) -> bool {
        self.overridden.contains(&cause)
    }

    /// Applies hysteresis only if the threshold is unchanged since the battery fell below it.
    fn is_battery_low(&self, settings: &Settings, now: &Conditions) -> bool {
        let least = settings.least_battery;
        let recovery = if self.low_below == least {
            RECOVERY_PERCENT
        } else {
            0
        };
        least > 0
            && now.is_charging != Some(true)
            && now.battery.is_some_and(|level| level < least + recovery)
    }
}

const fn is_within(from: u16, to: u16, minute: u16) -> bool {
    if from == to {
        true
    } else if from < to {
        from <= minute && minute < to
    } else {
        from <= minute || minute < to
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings(change: impl Fn(&mut Settings)) -> Settings {
        let mut settings = Settings {
            least_battery: 0,
            ..Settings::default()
        };
        change(&mut settings);
        settings
    }

    fn on_battery(battery: u8) -> Conditions {
        Conditions {
            is_charging: Some(false),
            battery: Some(battery),
            ..Conditions::default()
        }
    }

    #[test]
    fn plugged_only_pauses_only_if_known_to_be_unplugged() {
        let settings = settings(|it| it.is_plugged_only = true);
        let mut rules = Rules::default();
        let cause = rules.check(&settings, &on_battery(99));
        assert_eq!(cause, Some(PauseCause::Unplugged));
        assert_eq!(rules.check(&settings, &Conditions::default()), None);
        let mut plugged = on_battery(5);
        plugged.is_charging = Some(true);
        assert_eq!(rules.check(&settings, &plugged), None);
    }

    #[test]
    fn a_low_battery_pauses_until_it_has_clearly_recovered() {
        let settings = settings(|it| it.least_battery = 30);
        let mut rules = Rules::default();
        let mut paused = |level| rules.check(&settings, &on_battery(level)).is_some();
        let levels = [30, 29, 30, 34, 35, 30, 29];
        let expected = [false, true, true, true, false, false, true];
        assert_eq!(levels.map(&mut paused), expected);
    }

    #[test]
    fn a_threshold_that_is_lowered_to_the_charge_ends_the_pause() {
        let mut rules = Rules::default();
        let mut paused = |least| {
            let settings = settings(|it| it.least_battery = least);
            rules.check(&settings, &on_battery(29)).is_some()
        };
        let expected = [true, false, true];
        assert_eq!([30, 29, 30].map(&mut paused), expected);
    }

    #[test]
    fn low_battery_does_not_pause_while_charging() {
        let settings = settings(|it| it.least_battery = 30);
        let mut rules = Rules::default();
        assert!(rules.check(&settings, &on_battery(10)).is_some());
        let mut plugged = on_battery(10);
        plugged.is_charging = Some(true);
        assert_eq!(rules.check(&settings, &plugged), None);
    }

    #[test]
    fn hidden_page_pauses_only_with_visible_only_setting() {
        let hidden = Conditions {
            is_hidden: true,
            ..Conditions::default()
        };
        let mut rules = Rules::default();
        assert_eq!(rules.check(&settings(|_| {}), &hidden), None);
        let wanted = settings(|it| it.is_visible_only = true);
        assert_eq!(rules.check(&wanted, &hidden), Some(PauseCause::Hidden));
        assert_eq!(rules.check(&wanted, &Conditions::default()), None);
    }

    #[test]
    fn hours_of_the_day_may_wrap_midnight() {
        for (from, to, allowed, denied) in [
            (480, 1_080, [480, 1_079], [479, 1_080]),
            (1_320, 360, [1_320, 359], [1_319, 360]),
            (0, 1, [0, 0], [1, 1_439]),
        ] {
            assert!(
                allowed.iter().all(|minute| is_within(from, to, *minute)),
                "{from}"
            );
            assert!(
                !denied.iter().any(|minute| is_within(from, to, *minute)),
                "{from}"
            );
        }
        assert!(is_within(600, 600, 3));
    }

    #[test]
    fn spent_data_limit_pauses() {
        let spent = Conditions {
            is_data_spent: true,
            ..Conditions::default()
        };
        let cause = Rules::default().check(&settings(|_| {}), &spent);
        assert_eq!(cause, Some(PauseCause::DataCap));
    }

    #[test]
    fn override_covers_one_cause_until_it_ends() {
        let settings = settings(|it| {
            it.is_plugged_only = true;
            it.is_visible_only = true;
        });
        let mut rules = Rules::default();
        rules.override_once(PauseCause::Unplugged);
        assert_eq!(rules.check(&settings, &on_battery(50)), None);
        let mut hidden = on_battery(50);
        hidden.is_hidden = true;
        assert_eq!(rules.check(&settings, &hidden), Some(PauseCause::Hidden));
        assert_eq!(rules.check(&settings, &Conditions::default()), None);
        let again = rules.check(&settings, &on_battery(50));
        assert_eq!(again, Some(PauseCause::Unplugged));
    }
}

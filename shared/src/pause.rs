//! The reasons why a device has paused itself. An admin's pause is [`AdminPause`](crate::wire::AdminPause).

use serde::{Deserialize, Serialize};

/// The volunteer's action or setting that has paused a device.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "kebab-case")]
pub enum PauseCause {
    /// The volunteer paused manually.
    #[serde(rename = "manual")]
    Hand,
    /// The device is on battery, and work is allowed only on mains power.
    Unplugged,
    /// The battery is below the volunteer's threshold.
    LowBattery,
    /// The page is hidden, and work is allowed only while it is visible.
    Hidden,
    /// The time is outside the allowed hours.
    Hours,
    /// The daily data limit is used up.
    #[serde(rename = "data-limit")]
    DataCap,
}

impl PauseCause {
    /// Completes "paused …", for operators.
    pub const fn description(self) -> &'static str {
        match self {
            Self::Hand => "by its volunteer",
            Self::Unplugged => "while it is unplugged",
            Self::LowBattery => "while its battery is low",
            Self::Hidden => "while its tab is hidden",
            Self::Hours => "outside its volunteer's hours",
            Self::DataCap => "until midnight",
        }
    }
}

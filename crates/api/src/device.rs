//! A device's name, lasting totals, unused cores and handicaps.

use serde::{Deserialize, Serialize};
use shared::caption::DeviceName;
use shared::cores::{CoreLimit, CoreUse};
use shared::handicap::Handicap;
use shared::wire::Totals;

use super::JsNumber;

/// The device of a worker.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DeviceSummary {
    /// The same for all workers of one device, which also share their `contribution`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub device_id: Option<String>,
    /// An admin's name for the device, or else the volunteer's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub device_name: Option<DeviceName>,
    /// The device's work over all its visits.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub contribution: Option<DeviceContribution>,
    /// Omitted if the worker can use all cores.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unused_cores: Option<UnusedCores>,
    /// The circumstances that keep the device far below its power; omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub handicaps: Vec<DeviceHandicap>,
}

/// A device's work over all its visits.
#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DeviceContribution {
    /// Shards whose results counted, without those that failed.
    pub shards: u64,
    /// Total run time of the counted shards, as the device reported it.
    pub compute_seconds: JsNumber,
}

impl From<Totals> for DeviceContribution {
    fn from(totals: Totals) -> Self {
        Self {
            shards: totals.shards,
            compute_seconds: JsNumber(totals.compute_us as f64 / 1e6),
        }
    }
}

/// The cores that a worker cannot use.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct UnusedCores {
    pub count: u16,
    /// The tightest limit.
    pub reason: CoreLimit,
    /// The reason and its remedy, in English.
    pub advice: String,
}

impl From<CoreUse> for UnusedCores {
    fn from(cores: CoreUse) -> Self {
        Self {
            count: cores.total.saturating_sub(cores.used),
            reason: cores.limit,
            advice: cores.limit.advice().into(),
        }
    }
}

/// A circumstance that keeps a device far below its power.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DeviceHandicap {
    pub kind: Handicap,
    /// The cause and its effect, in English. It completes "The device …".
    pub problem: String,
    /// The remedy, in English.
    pub remedy: String,
}

impl From<Handicap> for DeviceHandicap {
    fn from(kind: Handicap) -> Self {
        Self {
            kind,
            problem: kind.problem().into(),
            remedy: kind.remedy().into(),
        }
    }
}

/// The body and the response of `POST /api/workers/{worker}/name`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DeviceNaming {
    /// Up to 40 characters. `null` or an empty string leaves the choice to the volunteer again.
    pub device_name: Option<DeviceName>,
}

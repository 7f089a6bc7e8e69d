//! Members: the devices that are connected, or may come back without a new invite.

use serde::{Deserialize, Serialize};
use shared::browser::Browser;
use shared::caption::{DeviceName, KeyName};
use shared::group::GroupName;
use shared::ids::WorkerId;

use super::{DeviceContribution, IsoTime};

/// A device without a connected worker.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct AwayDevice {
    /// The device's last worker id.
    pub worker_id: WorkerId,
    /// The same as while it is connected.
    pub device_id: String,
    /// An admin's name for the device, or else the volunteer's.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub device_name: Option<DeviceName>,
    /// The end of its last visit.
    pub last_seen_at: IsoTime,
    /// The browser of its last visit, if known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub browser: Option<Browser>,
    /// The group of its invite.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
    /// The device's work over all its visits.
    pub contribution: DeviceContribution,
    /// Whether an admin has paused it; omitted if not.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub paused: bool,
    /// The name of that admin's key; omitted for `CLIENT_API_KEY`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paused_by: Option<KeyName>,
}

/// The body of `POST /api/workers/pause` and `resume`, which has exactly one field.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub enum DeviceSelection {
    /// The devices of these workers.
    Workers(Vec<WorkerId>),
    /// The present members of this group, also those that are away.
    Group(GroupName),
    /// All present members, also those that are away. It must be `true`.
    All(bool),
}

/// The response to `POST /api/workers/pause` and `resume`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct DevicesPaused {
    /// Always true.
    pub ok: bool,
    /// Whether the devices are now paused.
    pub paused: bool,
    /// The selected workers, sorted.
    pub workers: Vec<WorkerId>,
}

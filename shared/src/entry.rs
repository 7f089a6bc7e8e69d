//! The server's response to a page that asks whether it may join.

use serde::{Deserialize, Serialize};

use crate::group::GroupName;
use crate::wire::DeviceRecord;

/// `GET /api/worker/entry`: the reasons why a worker cannot join. Browsers do not tell a page why a WebSocket was
/// rejected.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct WorkerEntry {
    /// The reason why the invite or session token is rejected; `None` if it is valid or none was sent.
    pub refusal: Option<String>,
    /// Why a genuine session token is rejected: `banned`, `revoked_token`, `ended_session` or `expired_session`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
    /// The record of the device that has this session token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub device: Option<DeviceRecord>,
    /// This client has reached the connection limit.
    pub is_full: bool,
    /// The group that a valid invite or session token grants.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub group: Option<GroupName>,
}

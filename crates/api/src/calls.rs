//! The request and the response lines of `POST /api/calls`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

/// Media type of the response: JSON lines, some of them followed by raw bytes.
pub const CALLS_CONTENT_TYPE: &str = "application/vnd.cluster.calls";

/// The body of `POST /api/calls`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(default, deny_unknown_fields)]
pub struct CallsRequest {
    /// A job to submit and follow: the body of `POST /api/jobs/run`, with `items` as a list of values.
    #[cfg_attr(feature = "schema", schemars(with = "Option<serde_json::Value>"))]
    pub job: Option<Box<RawValue>>,
    /// Further jobs to follow, each with the last `seq` received, or 0.
    pub follow: BTreeMap<String, u64>,
    /// Jobs from this route that are no longer needed. They are cancelled and deleted.
    pub release: Vec<String>,
    /// Jobs submitted with `acknowledge=1`, each with the `seq` up to which its results and their files may be deleted.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub received: BTreeMap<String, u64>,
}

/// The state of a followed job.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct CallsProgress {
    /// Items that are finished or assigned to a device.
    pub started: u64,
    pub completed: u64,
    /// What the job is doing.
    #[serde(default)]
    pub condition: super::JobCondition,
    /// The reason why the job is blocked, in words for people.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub waiting: Option<String>,
    /// Devices that are loading the job, while none runs it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loading: Option<u64>,
    /// As in [`JobState`](super::JobState).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub progress: Option<f64>,
}

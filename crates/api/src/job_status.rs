//! The status of a job, and the state that its owner has requested.

use serde::{Deserialize, Serialize};
use shared::plan::Plan;

/// Status of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum JobStatus {
    /// Not assigned to a worker.
    Queued,
    /// Assigned to a worker; a sharded job is running from the start.
    Running,
    /// Ended with a result.
    Done,
    /// Ended without a result.
    Failed,
}

impl JobStatus {
    /// Returns the status of a job that has not ended. `is_running` is true if it is assigned to a worker.
    pub const fn unfinished(plan: Plan, is_running: bool) -> Self {
        match plan {
            Plan::Single if !is_running => Self::Queued,
            Plan::Single | Plan::Sharded(_) => Self::Running,
        }
    }

    /// Returns the status and the control state as one word, such as `paused`.
    pub const fn word(self, control_state: ControlState) -> &'static str {
        match (self, control_state) {
            (_, ControlState::Cancelled) => "cancelled",
            (Self::Queued | Self::Running, ControlState::Paused) => "paused",
            (Self::Queued, _) => "queued",
            (Self::Running, _) => "running",
            (Self::Done, _) => "done",
            (Self::Failed, _) => "failed",
        }
    }

    pub const fn is_final(self) -> bool {
        match self {
            Self::Queued | Self::Running => false,
            Self::Done | Self::Failed => true,
        }
    }
}

/// The state that the job's owner has requested.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum ControlState {
    /// Keep running; a job that ended by itself keeps this state.
    #[default]
    Running,
    /// Assign no shards.
    Paused,
    /// Cancelled; the job's status is failed.
    Cancelled,
}

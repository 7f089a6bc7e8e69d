//! The exchange that informs people, not the scheduler: names, totals, and what jobs are for.

use serde::{Deserialize, Serialize};

use crate::caption::{DeviceName, JobPurpose};
use crate::cores::CoreUse;
use crate::ids::JobId;

/// The most jobs that a page lists.
pub const MAX_BRIEFED_JOBS: usize = 4;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BriefingRequest {
    /// The volunteer's name for the device.
    pub name: Option<DeviceName>,
    /// `None` if the worker can use all cores.
    pub cores: Option<CoreUse>,
    pub jobs: Vec<JobId>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Briefing {
    pub device: DeviceRecord,
    /// The requested jobs that are unfinished, and of which the worker was given shards.
    pub jobs: Vec<JobNote>,
}

/// The server's lasting record of a device.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DeviceRecord {
    /// An admin's name for the device, which overrides the volunteer's.
    pub name: Option<DeviceName>,
    pub totals: Totals,
}

/// The shards whose results counted and were no failures, and their run time.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct Totals {
    pub shards: u64,
    pub compute_us: u64,
}

impl Totals {
    pub const fn add(&mut self, more: Self) {
        self.shards = self.shards.saturating_add(more.shards);
        self.compute_us = self.compute_us.saturating_add(more.compute_us);
    }

    /// Totals only grow, so the larger of two readings is the newer.
    pub fn catch_up(&mut self, other: Self) {
        self.shards = self.shards.max(other.shards);
        self.compute_us = self.compute_us.max(other.compute_us);
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct JobNote {
    pub job: JobId,
    pub purpose: Option<JobPurpose>,
    /// The progress on all devices; `None` for a single shard that reports none.
    pub percent: Option<u8>,
}

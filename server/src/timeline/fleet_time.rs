//! The slot time that the fleet had, and how much of it each circumstance can have left idle.

use scheduler::Demand;
use serde::{Deserialize, Serialize};

/// The circumstances of a job or session during some period.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Load {
    /// For a session, `shards` is the sum over its jobs, and the rest is that of the job that changed last.
    pub demand: Demand,
    /// The highest `demand.shards` since there was last no job.
    pub peak_shards: u64,
    pub jobs: usize,
    pub has_other_jobs: bool,
    pub has_remote_workers: bool,
}

/// All times are in slot microseconds, except for the two durations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FleetTime {
    pub(super) capacity: u64,
    /// Slots without a shard: between jobs, beyond the most shards that there were, and while the last ones ran.
    pub(super) caller: u64,
    pub(super) surplus: u64,
    pub(super) tail: u64,
    /// Upper bounds for the slots that were idle although there was a shard for them.
    pub(super) paused: u64,
    pub(super) memory: u64,
    pub(super) loading: u64,
    pub(super) other_jobs: u64,
    /// The durations with and without any device.
    pub(super) with_devices: u64,
    pub(super) without_devices: u64,
}

impl FleetTime {
    pub(super) fn pass(&mut self, us: u64, load: &Load) {
        let Demand { slots, shards, .. } = load.demand;
        self.capacity += slots * us;
        if slots > 0 {
            self.with_devices += us;
        } else if load.jobs > 0 && !load.has_remote_workers {
            self.without_devices += us;
        }
        if load.jobs == 0 {
            self.caller += slots * us;
            return;
        }
        if load.demand.waits_for_keys {
            self.other_jobs += slots * us;
            return;
        }
        let (wanted, peak) = (slots.min(shards), slots.min(load.peak_shards));
        self.surplus += (slots - peak) * us;
        self.tail += peak.saturating_sub(wanted) * us;
        self.paused += u64::from(load.demand.is_paused) * wanted * us;
        self.memory += load.demand.small_slots * us;
        self.loading += load.demand.loading_slots * us;
        self.other_jobs += u64::from(load.has_other_jobs) * wanted * us;
    }

    /// Adds the time of another node, or of a later period.
    pub(super) fn add(&mut self, other: &Self, is_concurrent: bool) {
        self.capacity += other.capacity;
        self.caller += other.caller;
        self.surplus += other.surplus;
        self.tail += other.tail;
        self.paused += other.paused;
        self.memory += other.memory;
        self.loading += other.loading;
        self.other_jobs += other.other_jobs;
        let both = |a: u64, b| if is_concurrent { a.max(b) } else { a + b };
        self.with_devices = both(self.with_devices, other.with_devices);
        self.without_devices = both(self.without_devices, other.without_devices);
    }

    pub(super) fn mean_slots(&self) -> f64 {
        (self.capacity as f64 / self.with_devices.max(1) as f64).max(1.0)
    }
}

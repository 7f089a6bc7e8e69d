//! Scheduler settings for operators and tests. Fixed limits are in `shared::limits`.

/// Shards reserved ahead at a time: two thirds of a second at 400,000 shards/s, so that assignment never
/// waits for a commit and the gap after a crash stays small.
const RESERVE_BLOCK: u64 = 1 << 18;

/// Candidates examined per step, far more than usually precede a suitable one.
const LOOKS: usize = 64;

/// Maximum disconnected sessions in their grace period, far more than an ordinary network outage produces.
/// Workers beyond it reconnect as after a restart.
const MAX_AWAY: usize = 32_768;

/// Settings of a scheduler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SchedulerConfig {
    /// How long after a restart shards that may still be with a worker are withheld, in
    /// milliseconds (`RECLAIM_SEC`).
    pub reclaim_ms: u64,
    /// How long an owner waits below its fair share before other owners' attempts are stopped for it, in milliseconds
    /// (`PREEMPT_AFTER_SEC`); 0 for never.
    pub preempt_after_ms: u64,
    /// Shards by which a job's high-water mark is raised at a time, at least 2.
    pub reserve_block: u64,
    /// Jobs examined per assignment, and workers per job; at least 1. The rest are examined in later steps.
    pub looks: usize,
    /// Maximum disconnected sessions in their grace period, at least 1.
    pub max_away: usize,
}

impl Default for SchedulerConfig {
    fn default() -> Self {
        Self {
            reclaim_ms: 15_000,
            preempt_after_ms: 30_000,
            reserve_block: RESERVE_BLOCK,
            looks: LOOKS,
            max_away: MAX_AWAY,
        }
    }
}

impl SchedulerConfig {
    /// Returns the high-water mark to store with a new job, so that its first shards can be assigned without waiting
    /// for a commit.
    pub fn first_high_water(&self, total_shards: u64) -> u64 {
        total_shards.min(self.reserve_block)
    }
}

/// Maximum workers remembered as refusing a job. Any others are offered it again.
pub(crate) const MAX_REFUSERS: usize = 4096;

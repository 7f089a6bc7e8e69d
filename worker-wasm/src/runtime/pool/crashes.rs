//! Executor crashes of one job: when its shards run alone, and when this device refuses it.

/// Consecutive crashes that no shard is blamed for. Their shards come back without using up an attempt, so only a
/// refusal ends the loop.
pub(super) const MAX_UNBLAMED: u32 = 3;
/// Consecutive crashes with a culprit: three attempts each for 20 adjacent bad items. The server fails such shards, so
/// this limit only spares the volunteer a job that does nothing else.
pub(super) const MAX_BLAMED: u32 = 60;
/// Results that end the isolation after a first crash. Each further crash doubles the number.
pub(super) const FIRST_ISOLATION: u64 = 8;

#[derive(Debug, Default)]
pub(super) struct Crashes {
    total: u32,
    /// Consecutive crashes since the job's last result, with and without a blamed shard.
    blamed: u32,
    unblamed: u32,
    /// Results that are still needed to end the isolation.
    isolated_for: u64,
}

impl Crashes {
    /// Returns whether the job is to be refused.
    pub(super) fn record_crash(&mut self, is_blamed: bool) -> bool {
        self.isolated_for = FIRST_ISOLATION << self.total.min(32);
        self.total = self.total.saturating_add(1);
        let (count, limit) = match is_blamed {
            true => (&mut self.blamed, MAX_BLAMED),
            false => (&mut self.unblamed, MAX_UNBLAMED),
        };
        *count += 1;
        *count == limit
    }

    pub(super) fn record_results(&mut self, count: usize) {
        (self.blamed, self.unblamed) = (0, 0);
        self.isolated_for = self.isolated_for.saturating_sub(count as u64);
    }

    pub(super) const fn is_isolated(&self) -> bool {
        self.isolated_for > 0
    }
}

//! The number of shards per message, from a job's measured speed.
//!
//! Short shards are batched, because a round trip to an executor takes a millisecond. Long ones go alone, so that slots
//! share them evenly and a timeout identifies its shard.

use shared::limits::MAX_BATCHED_SHARD_MS;

/// The target run time of one message, in microseconds: with a short queue, and with a long one.
const MESSAGE_US: (f64, f64) = (10_000.0, 50_000.0);
/// Maximum number of shards per message.
const MAX_CHUNK: usize = 100;
/// The weight of the newest observation in the moving average.
const NEWEST: f64 = 0.3;

/// A moving average of the time that one shard takes a slot.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct BatchSizer {
    shard_us: Option<f64>,
}

impl BatchSizer {
    pub(super) fn observe(&mut self, shard_us: f64) {
        let average = |old: f64| (1.0 - NEWEST) * old + NEWEST * shard_us;
        self.shard_us = Some(self.shard_us.map_or(shard_us, average));
    }

    /// Returns the number of shards for one message, given the shards waiting per slot; 1 until a speed is known.
    pub(super) fn chunk(self, waiting: usize) -> usize {
        (waiting / 2).clamp(self.shards_in(MESSAGE_US.0), self.shards_in(MESSAGE_US.1))
    }

    /// An executor with at most this many unreported shards gets another message.
    pub(super) fn rows_ahead(self) -> usize {
        match self.shard_us {
            Some(us) if us < 1000.0 * MAX_BATCHED_SHARD_MS as f64 => self.shards_in(MESSAGE_US.1),
            Some(_) | None => 0,
        }
    }

    fn shards_in(self, message_us: f64) -> usize {
        let shards = self.shard_us.map_or(1.0, |us| message_us / us.max(1.0));
        (shards as usize).clamp(1, MAX_CHUNK)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(shard_us: f64) -> BatchSizer {
        let mut batch_sizer = BatchSizer::default();
        batch_sizer.observe(shard_us);
        batch_sizer
    }

    #[test]
    fn an_unknown_job_starts_with_one_shard() {
        assert_eq!(BatchSizer::default().chunk(0), 1);
        assert_eq!(BatchSizer::default().rows_ahead(), 0);
    }

    #[test]
    fn batches_hold_10_to_50_ms_depending_on_queue_length() {
        assert_eq!(at(5.0).chunk(0), 100);
        assert_eq!(at(500.0).chunk(0), 20);
        assert_eq!(at(4_000.0).chunk(0), 2);
        assert_eq!([1, 6, 99].map(|it| at(10_000.0).chunk(it)), [1, 3, 5]);
        assert_eq!(at(0.0).chunk(0), 100);
    }

    #[test]
    fn long_shards_are_not_batched() {
        assert_eq!((at(30_000.0).chunk(99), at(30_000.0).rows_ahead()), (1, 1));
        assert_eq!((at(1e6).chunk(0), at(1e6).rows_ahead()), (1, 0));
    }

    #[test]
    fn batch_size_adapts_to_slower_shards() {
        let mut batch_sizer = at(5.0);
        for _ in 0..20 {
            batch_sizer.observe(100_000.0);
        }
        assert_eq!(batch_sizer.chunk(0), 1);
    }
}

//! The time that an executor needs before it can run a job's shards.

/// Estimated start time from which a start is costly, in milliseconds.
const COSTLY_ESTIMATE_MS: u64 = 100;

/// Measured start time from which a start is costly. Higher, because a busy device is slow to start anything.
const COSTLY_MEASURED_MS: u64 = 500;

/// Upper limits on estimates and on workers' measurements, in milliseconds.
const MAX_ESTIMATE_MS: u64 = 300_000;
const MAX_MEASURED_MS: u64 = 30_000;

#[derive(Debug, Clone, Copy)]
pub(crate) struct StartCost {
    /// Moving average, beginning with the estimate.
    ms: u64,
    is_costly: bool,
    /// The longest start that a worker did not report as loading.
    unreported_ms: u64,
}

impl StartCost {
    pub(crate) fn estimated(ms: u64) -> Self {
        Self {
            ms: ms.min(MAX_ESTIMATE_MS),
            is_costly: ms >= COSTLY_ESTIMATE_MS,
            unreported_ms: 0,
        }
    }

    pub(crate) fn note(&mut self, measured_ms: u32) {
        let sample = u64::from(measured_ms).min(MAX_MEASURED_MS.max(self.ms));
        self.ms = self.ms.midpoint(sample);
        self.is_costly |= sample >= COSTLY_MEASURED_MS;
    }

    /// Records how much longer a worker's first shard took than it computed. Returns the part that counts as a start.
    pub(crate) fn note_unreported(&mut self, excess_ms: u64) -> u64 {
        let start_ms = if self.is_costly {
            0
        } else {
            excess_ms.min(COSTLY_MEASURED_MS)
        };
        self.unreported_ms = self.unreported_ms.max(start_ms);
        start_ms
    }

    pub(crate) const fn unreported_ms(self) -> u64 {
        self.unreported_ms
    }

    pub(crate) const fn ms(self) -> u64 {
        self.ms
    }

    /// Whether workers should avoid starting executors for the job needlessly.
    pub(crate) const fn is_costly(self) -> bool {
        self.is_costly
    }
}

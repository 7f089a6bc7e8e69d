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
}

impl StartCost {
    pub(crate) fn estimated(ms: u64) -> Self {
        Self {
            ms: ms.min(MAX_ESTIMATE_MS),
            is_costly: ms >= COSTLY_ESTIMATE_MS,
        }
    }

    pub(crate) fn note(&mut self, measured_ms: u32) {
        let sample = u64::from(measured_ms).min(MAX_MEASURED_MS.max(self.ms));
        self.ms = self.ms.midpoint(sample);
        self.is_costly |= sample >= COSTLY_MEASURED_MS;
    }

    pub(crate) const fn ms(self) -> u64 {
        self.ms
    }

    /// Whether workers should avoid starting executors for the job needlessly.
    pub(crate) const fn is_costly(self) -> bool {
        self.is_costly
    }
}

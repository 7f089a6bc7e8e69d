//! Result batching policy.
//!
//! Whatever its size, a frame costs browser and server a millisecond together and wakes a phone's radio.
//! Results are therefore buffered, but only while no slot would go idle: the server refills a worker as its
//! results arrive.

use crate::time::Millis;

/// Results of shards shorter than this are buffered for this long, in milliseconds.
const BUFFER_MS: u64 = 10;
/// Interval between result frames of a busy worker, in milliseconds.
const MAX_GAP_MS: u64 = 100;
/// The interval is at most the queued work divided by this.
const QUEUE_PARTS: u64 = 4;

/// The schedule for sending buffered results.
#[derive(Debug, Default)]
pub(super) struct Flush {
    due: Option<Millis>,
    /// Time of the last frame; `None` if the worker has been idle since, because the server measures latency
    /// by the first frame.
    last: Option<Millis>,
}

impl Flush {
    pub(super) const fn due(&self) -> Option<Millis> {
        self.due
    }

    /// Makes the buffered results due now, because no more are coming.
    pub(super) const fn hurry(&mut self, now: Millis) {
        self.due = Some(now);
    }

    /// Schedules the next frame after new results. `longest_us` is their longest run time, and `queued_us` the queued
    /// work per slot.
    pub(super) fn plan(&mut self, now: Millis, longest_us: u64, queued_us: u64) {
        let is_short = longest_us < 1000 * BUFFER_MS;
        let earliest = now.plus(if is_short { BUFFER_MS } else { 0 });
        let gap_ms = MAX_GAP_MS.min(queued_us / 1000 / QUEUE_PARTS);
        let after_last = self.last.map(|last| last.plus(gap_ms));
        let at = after_last.map_or(earliest, |it| it.max(earliest));
        self.due = Some(self.due.map_or(at, |old| old.min(at)));
    }

    /// Records that the buffered results were sent.
    pub(super) fn done(&mut self, now: Millis, is_busy: bool) {
        self.due = None;
        self.last = is_busy.then_some(now);
    }
}

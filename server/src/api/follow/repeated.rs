//! Polling source for state without change notifications. Larger snapshots are polled less often.

use std::time::Duration;

use tokio::time::Instant;

use super::{Snapshot, Source};
use crate::http::problem::ApiError;
use crate::limits::Streams;

/// Minimum polling interval.
const PACE: Duration = Duration::from_millis(250);
/// Slows the polling of large snapshots to about this many bytes per millisecond for a client.
const BYTES_PER_MS: u64 = 100;

/// A source that polls on a timer until the server stops.
#[derive(Debug)]
pub(crate) struct Repeated<L> {
    poll: L,
    streams: Streams,
    due: Instant,
}

impl<L> Repeated<L> {
    pub(crate) fn new(streams: &Streams, poll: L) -> Self {
        Self {
            poll,
            streams: streams.clone(),
            due: Instant::now(),
        }
    }
}

impl<L, F> Source for Repeated<L>
where
    L: Fn() -> F + Send + 'static,
    F: Future<Output = Result<Snapshot, ApiError>> + Send,
{
    async fn poll(&mut self) -> Result<Snapshot, ApiError> {
        let polled = (self.poll)();
        let seen = polled.await?;
        let long = Duration::from_millis(seen.bytes() as u64 / BYTES_PER_MS);
        self.due = Instant::now() + PACE + long;
        Ok(seen)
    }

    async fn wait(&mut self) -> bool {
        tokio::time::sleep_until(self.due).await;
        !self.streams.are_closed()
    }
}

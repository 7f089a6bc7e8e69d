//! Polling with backoff and a timeout.

use std::thread;
use std::time::{Duration, Instant};

use crate::error::CallError;

/// The initial backoff. Short, so that quick jobs are noticed soon.
const FIRST_PAUSE: Duration = Duration::from_millis(50);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PollOptions {
    /// The total timeout.
    pub limit: Duration,
    /// The maximum pause between two polls.
    pub pause: Duration,
    /// The pause from which the server's event stream, where available, replaces polling.
    pub listens_from: Option<Duration>,
}

impl PollOptions {
    /// Starts the timeout, and returns the pauses between polls. The last pause ends at the deadline.
    pub fn pauses(self) -> Pauses {
        Pauses {
            deadline: Instant::now() + self.limit,
            next: FIRST_PAUSE.min(self.pause),
            longest: self.pause,
        }
    }

    /// Retries `call` with backoff after temporary errors, until the timeout. `on_error` gets each of them, and stops
    /// the retries by failing.
    pub fn retry<T, E: From<CallError>>(
        self,
        mut call: impl FnMut() -> Result<T, CallError>,
        mut on_error: impl FnMut(&CallError) -> Result<(), E>,
    ) -> Result<T, E> {
        let mut pauses = self.pauses();
        loop {
            let error = match call() {
                Err(error) if error.is_transient() => error,
                response => return Ok(response?),
            };
            on_error(&error)?;
            match pauses.next() {
                Some(pause) => {
                    let requested = error.pause().unwrap_or_default();
                    thread::sleep(pause.max(requested.min(pauses.left())));
                }
                None => return Err(error.into()),
            }
        }
    }
}

/// An iterator over growing pauses, which ends at a deadline.
#[derive(Debug, Clone)]
pub struct Pauses {
    deadline: Instant,
    next: Duration,
    longest: Duration,
}

impl Pauses {
    /// Returns the time until the deadline.
    pub(crate) fn left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }
}

impl Iterator for Pauses {
    type Item = Duration;

    fn next(&mut self) -> Option<Duration> {
        let left = self.left();
        let pause = self.next.min(left);
        self.next = (self.next * 3 / 2).min(self.longest);
        (!left.is_zero()).then_some(pause)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn polling_backs_off_and_ends_at_the_deadline() {
        let poll = |limit, pause| PollOptions {
            limit: Duration::from_millis(limit),
            pause: Duration::from_millis(pause),
            listens_from: None,
        };
        let first: Vec<_> = poll(60_000, 700).pauses().take(9).collect();
        let first: Vec<_> = first.iter().map(Duration::as_millis).collect();
        assert_eq!(first, [50, 75, 112, 168, 253, 379, 569, 700, 700]);
        let mut often = poll(60_000, 10).pauses();
        assert_eq!(often.next(), Some(Duration::from_millis(10)));
        let mut brief = poll(20, 700).pauses();
        assert!(brief.next().unwrap() <= Duration::from_millis(20));
        assert_eq!(poll(0, 700).pauses().next(), None);
    }
}

//! Failure detector for busy workers: pings those that have gone quiet, and reports those that do not respond.
//!
//! Any received byte is a sign of life, so a large frame is not silence. Browsers answer WebSocket pings outside the
//! page, so neither is a hidden tab or a full CPU. Time is counted in sweeps, which stop while the server itself lags.

use std::collections::BTreeMap;

use scheduler::Event;
use shared::ids::WorkerSessionId;
use shared::time::Millis;

const SWEEP_MS: u64 = 500;
/// Beyond this many busy workers, sweeps become rarer, which limits the rate of pings.
const MAX_WORKERS_PER_SWEEP: u64 = 2_000;
/// The timeout for a pong is this many round trips, up to `MAX_TIMEOUT_MS`. A transfer gets all of that.
const ROUND_TRIPS: u64 = 4;
const MAX_TIMEOUT_MS: u64 = 10_000;

/// The state of a worker's connection at a sweep.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Signs {
    /// Bytes have arrived since the last sweep.
    pub(super) has_received: bool,
    pub(super) round_trip_ms: u64,
    pub(super) is_transferring: bool,
    pub(super) min_timeout_ms: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum State {
    Unknown,
    Pinged { waited_ms: u64 },
    Silent,
}

#[derive(Debug, Default)]
pub(super) struct SilenceDetector {
    /// Workers that were busy and have sent nothing since, even if their shards have gone to others.
    quiet: BTreeMap<WorkerSessionId, State>,
    next_sweep: Millis,
}

impl SilenceDetector {
    pub(super) fn next_sweep(&self, has_busy: bool) -> Option<Millis> {
        (has_busy || !self.quiet.is_empty()).then_some(self.next_sweep)
    }

    /// Records a message from a worker, and returns whether it was silent.
    pub(super) fn note_message(&mut self, session: WorkerSessionId) -> bool {
        self.quiet.remove(&session) == Some(State::Silent)
    }

    /// Returns the workers to ping, and the events for the scheduler. `signs` gives `None` without a connection.
    pub(super) fn sweep(
        &mut self,
        now: Millis,
        busy: impl Iterator<Item = WorkerSessionId>,
        signs: impl Fn(WorkerSessionId) -> Option<Signs>,
    ) -> (Vec<WorkerSessionId>, Vec<Event>) {
        for session in busy {
            self.quiet.entry(session).or_insert(State::Unknown);
        }
        let pause_ms = SWEEP_MS.max(SWEEP_MS * self.quiet.len() as u64 / MAX_WORKERS_PER_SWEEP);
        self.next_sweep = now.plus(pause_ms);
        let (mut pings, mut events) = (Vec::new(), Vec::new());
        self.quiet.retain(|&session, state| {
            let Some(signs) = signs(session) else {
                return false;
            };
            match state {
                State::Silent if signs.has_received => {
                    events.push(Event::WorkerResponsive { session })
                }
                State::Silent => {}
                _ if signs.has_received => {}
                State::Unknown => {
                    pings.push(session);
                    *state = State::Pinged {
                        waited_ms: pause_ms,
                    };
                }
                State::Pinged { waited_ms } if *waited_ms < signs.timeout_ms() => {
                    *waited_ms += pause_ms
                }
                State::Pinged { .. } => {
                    events.push(Event::WorkerSilent { session });
                    *state = State::Silent;
                }
            }
            !signs.has_received
        });
        (pings, events)
    }
}

impl Signs {
    fn timeout_ms(self) -> u64 {
        let by_link = match self.round_trip_ms {
            _ if self.is_transferring => MAX_TIMEOUT_MS,
            // That was an absence, and says nothing about the link.
            ms if ms > MAX_TIMEOUT_MS => 0,
            ms => (ROUND_TRIPS * ms).min(MAX_TIMEOUT_MS),
        };
        by_link.max(self.min_timeout_ms)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const WORKER: WorkerSessionId = WorkerSessionId::from_bytes([1; 16]);

    /// Returns the time until a worker that is busy only at first is reported, and the number of its pings.
    fn until_silent(signs: Signs) -> Option<(u64, usize)> {
        let mut detector = SilenceDetector::default();
        let (mut busy, mut pinged) = (Some(WORKER), 0);
        while let Some(now) = detector.next_sweep(busy.is_some()) {
            let (pings, events) = detector.sweep(now, busy.take().into_iter(), |_| Some(signs));
            pinged += pings.len();
            if let [Event::WorkerSilent { .. }] = events[..] {
                assert!(detector.note_message(WORKER));
                return Some((now.0, pinged));
            }
        }
        None
    }

    #[test]
    fn timeout_follows_the_round_trip_and_transfers() {
        for (round_trip_ms, is_transferring, expected_ms) in [
            (40, false, 1_500),
            (1_000, false, 4_000),
            (60_000, false, 1_500),
            (40, true, 10_000),
        ] {
            let signs = Signs {
                has_received: false,
                round_trip_ms,
                is_transferring,
                min_timeout_ms: 1_500,
            };
            assert_eq!(until_silent(signs), Some((expected_ms, 1)));
        }
    }

    #[test]
    fn worker_that_sends_bytes_is_not_silent() {
        assert_eq!(
            until_silent(Signs {
                has_received: true,
                ..Signs::default()
            }),
            None
        );
    }
}

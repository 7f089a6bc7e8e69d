//! Authenticated time: the server's clock, advanced by the device's monotonic clock.
//!
//! A device's wall clock may be years off, and its monotonic clock may stop during sleep. The wall clock is
//! therefore used only as a cross-check: if the two disagree about elapsed time, the time is unknown until
//! the server responds again.

use super::{Envelope, EnvelopeError, Verified};
use crate::ids::Nonce;
use crate::limits::{MAX_CLOCK_DRIFT_MS, MAX_TIME_ROUND_TRIP_MS};
use crate::time::{Reading, UnixMillis};

/// The reason for rejecting a time response.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TimeError {
    #[error(transparent)]
    Envelope(#[from] EnvelopeError),
    #[error("does not match a pending time request")]
    Unsolicited,
    #[error("took {0} ms, longer than {MAX_TIME_ROUND_TRIP_MS}")]
    TooSlow(u64),
}

#[derive(Debug, Clone, Copy)]
struct Anchor {
    server: UnixMillis,
    /// The time of the request. The response cannot be older, so time advanced from here never lags the
    /// server's and nothing expired passes as fresh.
    requested_at: Reading,
}

/// The server's time on a device.
#[derive(Debug, Clone, Default)]
pub struct TrustedClock {
    anchor: Option<Anchor>,
    pending_request: Option<(Nonce, Reading)>,
}

impl TrustedClock {
    /// Records that `challenge` was sent. The time is unknown until the response arrives.
    pub const fn ask(&mut self, challenge: Nonce, reading: Reading) {
        self.pending_request = Some((challenge, reading));
    }

    /// Accepts the server's response.
    ///
    /// On an error, the clock is unchanged.
    pub fn accept_response(
        &mut self,
        envelope: &Envelope<Verified>,
        reading: Reading,
    ) -> Result<(), TimeError> {
        let time = envelope.time()?;
        let (challenge, requested_at) = self.pending_request.ok_or(TimeError::Unsolicited)?;
        if challenge != time.challenge {
            return Err(TimeError::Unsolicited);
        }
        let took = reading.since(requested_at);
        if took > MAX_TIME_ROUND_TRIP_MS {
            return Err(TimeError::TooSlow(took));
        }
        self.pending_request = None;
        self.anchor = Some(Anchor {
            server: time.now,
            requested_at,
        });
        Ok(())
    }

    /// Returns the server's time; `None` while it is unknown.
    pub fn now(&self, reading: Reading) -> Option<UnixMillis> {
        let anchor = self.anchor.filter(|_| self.pending_request.is_none())?;
        let steady = drift(anchor.requested_at, reading) <= MAX_CLOCK_DRIFT_MS;
        steady.then(|| {
            anchor
                .server
                .plus(reading.mono.since(anchor.requested_at.mono))
        })
    }

    /// Returns whether to request the time: it is unknown or older than `max_age_ms`, and no request is pending within
    /// its timeout.
    pub fn needs_sync(&self, reading: Reading, max_age_ms: u64) -> bool {
        match (self.pending_request, self.anchor) {
            (Some((_, requested_at)), _) => reading.since(requested_at) > MAX_TIME_ROUND_TRIP_MS,
            (None, None) => true,
            (None, Some(anchor)) => {
                self.now(reading).is_none()
                    || reading.mono.since(anchor.requested_at.mono) >= max_age_ms
            }
        }
    }
}

fn drift(from: Reading, to: Reading) -> u64 {
    let mono = i128::from(to.mono.0) - i128::from(from.mono.0);
    let wall = i128::from(to.wall.0) - i128::from(from.wall.0);
    u64::try_from((wall - mono).unsigned_abs()).unwrap_or(u64::MAX)
}

//! The server's clocks.
//!
//! Wall time is shown to people and programs; it can be wrong and can jump. Three clocks never go back: [`Clock::mono`]
//! for timeouts and leases, [`Clock::running`] for retention, and [`Clock::signing`] for timestamps signed for workers.
//! The last two are saved in the database and survive a restart.

use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use shared::time::{Millis, UnixMillis};

/// The most that the signing clock can have advanced since it was saved. The store saves it more often than this.
const MAX_UNSAVED_MS: u64 = 3600 * 1000;
/// A wall clock that is behind by at most this much counts as corrected, not set back. Every assignment is valid for
/// longer.
const CORRECTION_MS: u64 = 5_000;
/// The interval between checks for jumps of the wall clock.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A deviation of the wall clock by more than this counts as a jump.
const JUMP_MS: u64 = 60_000;
const TICK_MS: u64 = 500;

/// The readings of the two clocks that are saved in the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnTimes {
    /// [`Clock::running`].
    pub running: UnixMillis,
    /// [`Clock::signing`].
    pub signing: UnixMillis,
}

/// All clocks of the server.
#[derive(Debug, Clone, Copy)]
pub struct Clock {
    origin: Instant,
    /// The reading of [`since_boot`] at `origin`.
    boot: Duration,
    /// The readings of the persistent clocks at `origin`.
    own: OwnTimes,
}

impl Clock {
    /// Starts all clocks from wall time, for when none were saved.
    pub fn start() -> Self {
        let wall = read_wall();
        Self::at(OwnTimes {
            running: wall,
            signing: wall,
        })
    }

    /// Resumes the clocks from their saved readings. Downtime does not count as running time. The signing clock starts
    /// from wall time, unless that is behind its saved reading.
    pub fn resume(saved: OwnTimes) -> Self {
        let wall = read_wall();
        let behind_ms = saved.signing.since(wall);
        let signing = if behind_ms <= CORRECTION_MS {
            wall
        } else {
            tracing::warn!(
                seconds = behind_ms / 1000,
                "the system clock was set back since the server last ran; timestamps signed for workers continue from the later time"
            );
            saved.signing.plus(MAX_UNSAVED_MS)
        };
        Self::at(OwnTimes {
            running: saved.running,
            signing,
        })
    }

    fn at(own: OwnTimes) -> Self {
        Self {
            origin: Instant::now(),
            boot: since_boot(),
            own,
        }
    }

    /// Returns wall time, or 0 if the system clock is set before 1970.
    pub fn wall(&self) -> UnixMillis {
        read_wall()
    }

    /// Returns monotonic time since the clock was started.
    pub fn mono(&self) -> Millis {
        Millis(millis(self.origin.elapsed()))
    }

    /// Returns a clock that advances only while a server runs on this database, including while its machine sleeps. It
    /// started from wall time once, and never goes back or jumps ahead.
    pub fn running(&self) -> UnixMillis {
        self.own.running.plus(self.elapsed_ms())
    }

    /// Returns the time for timestamps sent to workers, which never compare it with another clock. It advances like
    /// [`Self::running`], but starts from wall time in each process.
    pub fn signing(&self) -> UnixMillis {
        self.own.signing.plus(self.elapsed_ms())
    }

    /// Returns the readings to save in the database.
    pub fn own_times(&self) -> OwnTimes {
        OwnTimes {
            running: self.running(),
            signing: self.signing(),
        }
    }

    /// Returns the instant at which [`Self::mono`] reads `at`.
    pub fn instant(&self, at: Millis) -> tokio::time::Instant {
        (self.origin + Duration::from_millis(at.0)).into()
    }

    /// Waits for the next multiple of half a second. Writes that wait for it share one commit, and rarely delay others.
    pub async fn next_tick(self) {
        let wait_ms = TICK_MS - self.mono().0 % TICK_MS;
        tokio::time::sleep(Duration::from_millis(wait_ms)).await;
    }

    /// Logs each jump of the wall clock. Never returns.
    pub async fn log_jumps(self) {
        let mut jumps = Jumps::new(self.wall(), self.running());
        loop {
            tokio::time::sleep(POLL_INTERVAL).await;
            if let Some(Jump { seconds }) = jumps.check(self.wall(), self.running()) {
                tracing::warn!(
                    seconds,
                    "the system clock has jumped; this affects invite expiry and displayed times, but not timeouts, leases or retention"
                );
            }
        }
    }

    fn elapsed_ms(&self) -> u64 {
        millis(since_boot().saturating_sub(self.boot))
    }
}

/// Compares a clock that may jump with one that does not.
#[derive(Debug)]
struct Jumps {
    wall: UnixMillis,
    steady: UnixMillis,
}

/// The size of a clock jump; negative if it went back.
#[derive(Debug, PartialEq, Eq)]
struct Jump {
    seconds: i64,
}

impl Jumps {
    const fn new(wall: UnixMillis, steady: UnixMillis) -> Self {
        Self { wall, steady }
    }

    /// Returns a jump if the wall clock has deviated by more than `JUMP_MS` since the previous one.
    fn check(&mut self, wall: UnixMillis, steady: UnixMillis) -> Option<Jump> {
        let expected = self.wall.plus(steady.since(self.steady));
        if wall.since(expected).max(expected.since(wall)) <= JUMP_MS {
            return None;
        }
        *self = Self::new(wall, steady);
        let seconds = |ms: u64| i64::try_from(ms / 1000).unwrap_or(i64::MAX);
        Some(Jump {
            seconds: seconds(wall.since(expected)) - seconds(expected.since(wall)),
        })
    }
}

fn read_wall() -> UnixMillis {
    let since_epoch = SystemTime::now().duration_since(UNIX_EPOCH);
    UnixMillis(since_epoch.map_or(0, millis))
}

/// Returns the time since an arbitrary origin, including system sleep.
#[cfg(unix)]
fn since_boot() -> Duration {
    #[cfg(target_os = "linux")]
    let clock = rustix::time::ClockId::Boottime;
    // On macOS this clock counts sleep, and the one of `Instant` does not.
    #[cfg(not(target_os = "linux"))]
    let clock = rustix::time::ClockId::Monotonic;
    let time = rustix::time::clock_gettime(clock);
    Duration::try_from(time).unwrap_or_default()
}

/// Returns the time since an arbitrary origin. The performance counter behind `Instant` includes sleep.
#[cfg(windows)]
fn since_boot() -> Duration {
    static ORIGIN: std::sync::LazyLock<Instant> = std::sync::LazyLock::new(Instant::now);
    ORIGIN.elapsed()
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    const YEAR_MS: u64 = 365 * 24 * 3600 * 1000;

    #[test]
    fn running_clock_excludes_downtime() {
        let wall = read_wall();
        let saved = OwnTimes {
            running: UnixMillis(wall.0 - YEAR_MS),
            signing: UnixMillis(wall.0 - YEAR_MS),
        };
        let clock = Clock::resume(saved);
        assert!(clock.running().since(saved.running) < 60_000);
        assert!(
            clock.signing() >= wall,
            "the signing clock follows the wall clock"
        );
    }

    #[test]
    fn signing_clock_follows_only_small_backward_corrections() {
        let wall = read_wall();
        for (behind_ms, is_followed) in [(1_000, true), (60_000, false), (YEAR_MS, false)] {
            let saved = OwnTimes {
                running: wall,
                signing: wall.plus(behind_ms),
            };
            let signing = Clock::resume(saved).signing();
            assert_eq!(signing < saved.signing, is_followed, "{behind_ms}");
            let ahead_ms = signing.since(saved.signing);
            assert!(is_followed || ahead_ms >= MAX_UNSAVED_MS, "{ahead_ms}");
        }
    }

    #[test]
    fn clock_jump_is_reported_once_and_drift_is_ignored() {
        let at = |s: u64| UnixMillis(YEAR_MS * 50 + s * 1000);
        let mut jumps = Jumps::new(at(0), at(0));
        assert_eq!(jumps.check(at(10), at(10)), None);
        assert_eq!(jumps.check(at(70), at(11)), None, "it was corrected");
        assert_eq!(
            jumps.check(at(1_012), at(12)),
            Some(Jump { seconds: 1_000 })
        );
        assert_eq!(jumps.check(at(1_013), at(13)), None);
        assert_eq!(jumps.check(at(14), at(14)), Some(Jump { seconds: -1_000 }));
        assert_eq!(jumps.check(at(15), at(15)), None);
    }
}

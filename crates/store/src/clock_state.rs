//! Saves the readings of the server's two persistent monotonic clocks ([`OwnTimes`]) in the database, and restores them
//! at start-up.
//!
//! The readings are usually saved in a transaction that writes other data anyway.

use shared::time::{Millis, UnixMillis};

use crate::clock::{Clock, OwnTimes};
use crate::sql::{Sql, SqlResult};

/// The minimum time since the last save before the clocks are saved again, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub(super) enum SaveInterval {
    /// Along with other writes. The saved time lets `watermarks` detect an older copy of the database.
    Beside = 1_000,
    /// In a write of their own. This must be less than `clock::MAX_UNSAVED_MS`.
    Alone = 30 * 60_000,
    /// Unconditionally, as at shutdown.
    Now = 0,
}

/// A store's clocks, and the time at which they were last saved.
#[derive(Debug, Clone, Copy)]
pub(super) struct ClockSaver {
    pub(super) clock: Clock,
    saved: Option<Millis>,
}

impl ClockSaver {
    pub(super) const fn new(clock: Clock) -> Self {
        Self { clock, saved: None }
    }

    /// Saves the clocks if `interval` has passed since the last save.
    pub(super) fn save(&mut self, interval: SaveInterval, db: &mut dyn Sql) -> SqlResult<()> {
        let now = self.clock.mono();
        let is_new = |saved| now.since(saved) < interval as u64;
        if self.saved.is_some_and(is_new) {
            return Ok(());
        }
        // In a shared database, keep the later clock readings, because another node may have saved them.
        let readings = match db.is_shared() {
            true => {
                "running_ms = greatest(own_times.running_ms, $1), signing_ms = greatest(own_times.signing_ms, $2)"
            }
            false => "running_ms = $1, signing_ms = $2",
        };
        let sql = format!(
            "INSERT INTO own_times (id, running_ms, signing_ms) VALUES (1, $1, $2) \
             ON CONFLICT (id) DO UPDATE SET {readings}"
        );
        let OwnTimes { running, signing } = self.clock.own_times();
        db.execute(&sql, &[&running.0, &signing.0])?;
        self.saved = Some(now);
        Ok(())
    }
}

/// Restores the server's monotonic clocks from their saved readings.
///
/// If none are saved, the clocks start from wall time. The clock for data retention then starts no later than the end
/// of the latest job, so that a wall clock that is set ahead cannot make jobs expire.
pub(super) fn resume(db: &mut dyn Sql) -> SqlResult<Clock> {
    let sql = "SELECT running_ms, signing_ms FROM own_times WHERE id = 1";
    let saved = db.first(sql, &[], |row| {
        Ok(OwnTimes {
            running: row.time("running_ms")?,
            signing: row.time("signing_ms")?,
        })
    })?;
    if let Some(saved) = saved {
        return Ok(Clock::resume(saved));
    }
    let sql = "SELECT max(ended_ms) AS last_end FROM job_states WHERE outcome IS NOT NULL";
    let last_end = db.first(sql, &[], |row| row.get::<Option<u64>>("last_end"))?;
    let wall = Clock::start().wall();
    Ok(Clock::resume(OwnTimes {
        running: last_end
            .flatten()
            .map_or(wall, |end| wall.min(UnixMillis(end))),
        signing: wall,
    }))
}

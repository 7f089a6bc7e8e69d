//! The row of the persistent clocks in SQLite.

use rusqlite::{Connection, OptionalExtension, params};
use shared::time::UnixMillis;

use crate::clock::{Clock, OwnTimes};
use crate::clock_state;
use crate::clock_state::{ClockSaver, SaveInterval};

/// Saves the clocks if `interval` has passed since the last save.
pub(super) fn save(
    times: &mut ClockSaver,
    interval: SaveInterval,
    connection: &Connection,
) -> rusqlite::Result<()> {
    times.save(interval, |OwnTimes { running, signing }| {
        let sql = "INSERT INTO own_times (id, running_ms, signing_ms) VALUES (1, ?1, ?2) \
                   ON CONFLICT (id) DO UPDATE SET running_ms = ?1, signing_ms = ?2";
        connection
            .prepare_cached(sql)?
            .execute(params![running.0, signing.0])?;
        Ok(())
    })
}

/// Resumes the clocks from their saved readings.
pub(super) fn resume(connection: &Connection) -> rusqlite::Result<Clock> {
    let sql = "SELECT running_ms, signing_ms FROM own_times WHERE id = 1";
    let saved = connection
        .query_row(sql, (), |row| {
            Ok(OwnTimes {
                running: UnixMillis(row.get(0)?),
                signing: UnixMillis(row.get(1)?),
            })
        })
        .optional()?;
    clock_state::resume(saved, || {
        let sql = "SELECT max(ended_ms) FROM job_states WHERE outcome IS NOT NULL";
        let last_end: Option<u64> = connection.query_row(sql, (), |row| row.get(0))?;
        Ok(last_end.map(UnixMillis))
    })
}

//! The row of the persistent clocks in PostgreSQL.

use super::connection::{Columns, PgConnection};
use super::errors::PostgresError;
use crate::clock::{Clock, OwnTimes};
use crate::clock_state;
use crate::clock_state::{ClockSaver, SaveInterval};
use crate::sql::number;

/// Saves the clocks if `interval` has passed since the last save.
pub(super) fn save(
    times: &mut ClockSaver,
    interval: SaveInterval,
    connection: &mut PgConnection,
) -> Result<(), PostgresError> {
    times.save(interval, |OwnTimes { running, signing }| {
        let sql = "INSERT INTO own_times (id, running_ms, signing_ms) VALUES (1, $1, $2) \
                   ON CONFLICT (id) DO UPDATE SET \
                   running_ms = greatest(own_times.running_ms, $1), \
                   signing_ms = greatest(own_times.signing_ms, $2)";
        connection.execute(sql, &[&number(running.0), &number(signing.0)])?;
        Ok(())
    })
}

/// Resumes the clocks from their saved readings.
pub(super) fn resume(connection: &mut PgConnection) -> Result<Clock, PostgresError> {
    let sql = "SELECT running_ms, signing_ms FROM own_times WHERE id = 1";
    let saved = connection.first(sql, &[], |row| {
        Ok(OwnTimes {
            running: row.time("running_ms")?,
            signing: row.time("signing_ms")?,
        })
    })?;
    clock_state::resume(saved, || {
        let sql = "SELECT ended_ms FROM job_states WHERE outcome IS NOT NULL \
                   ORDER BY ended_ms DESC LIMIT 1";
        connection.first(sql, &[], |row| row.time("ended_ms"))
    })
}

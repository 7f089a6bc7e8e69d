//! The PostgreSQL operations that `migration` needs.

use range_set_blaze::RangeSetBlaze;
use shared::ids::JobId;

use super::connect::Database;
use super::connection::{Columns, PgConnection};
use super::errors::{OpenError, PostgresError};
use super::jobs::{job, unfinished_job};
use super::node::APPLICATION;
use super::{ranges, rows, schema};
use crate::error::corrupt;
use crate::jobs::{Arrival, StoredJob};
use crate::nodes::NodeId;

/// A job with all columns of its state row.
#[derive(Debug)]
pub(crate) struct WholeJob {
    pub(crate) stored: StoredJob,
    /// Empty once the job has ended.
    pub(crate) completed: RangeSetBlaze<u64>,
    pub(crate) outcome: Option<i16>,
    pub(crate) result: Option<Vec<u8>>,
    pub(crate) error: Option<String>,
    pub(crate) ended_ms: Option<i64>,
    pub(crate) is_swept: bool,
    /// The highest arrival position that a result has taken.
    pub(crate) arrived: u64,
}

/// Connects to a database, and creates or migrates its tables.
pub(crate) fn connect(url: &str) -> Result<PgConnection, OpenError> {
    let mut connection = Database::new(url, APPLICATION)?.connect_checked()?;
    schema::check_version(&mut connection)?;
    schema::migrate(&mut connection)?;
    Ok(connection)
}

pub(crate) fn set_to_text(shards: &RangeSetBlaze<u64>) -> String {
    ranges::to_text(shards)
}

pub(crate) fn arrivals(
    connection: &mut PgConnection,
    job: JobId,
    after: u64,
) -> Result<Option<Vec<Arrival>>, PostgresError> {
    rows::by_position(connection, job, after)
}

pub(crate) fn whole_job(
    connection: &mut PgConnection,
    id: JobId,
) -> Result<WholeJob, PostgresError> {
    let gone = || corrupt("a job without its row");
    let completed = unfinished_job(connection, NodeId([0; 16]), id)?.map(|job| job.completed);
    let stored = job(connection, id)?.ok_or_else(gone)?;
    let sql =
        "SELECT outcome, result, error, ended_ms, sweep, arrived FROM job_states WHERE job = $1";
    let whole = connection.first(sql, &[&id.as_bytes().as_slice()], |row| {
        let error: Option<Vec<u8>> = row.value("error")?;
        Ok(WholeJob {
            stored: stored.clone(),
            completed: completed.clone().unwrap_or_default(),
            outcome: row.value("outcome")?,
            result: row.value("result")?,
            error: error.map(String::from_utf8).transpose().map_err(corrupt)?,
            ended_ms: row.value("ended_ms")?,
            is_swept: row.value("sweep")?,
            arrived: row.count("arrived")?,
        })
    })?;
    Ok(whole.ok_or_else(gone)?)
}

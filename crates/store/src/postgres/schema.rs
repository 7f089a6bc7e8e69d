//! The tables and their versions, in a schema of their own. A migration is never changed once it was released.
//!
//! A *version* is one that earlier programs cannot work with. An *addition* is a change that they need not know of: with
//! these, servers of two releases share a database, and the earlier one still starts.
//!
//! Texts are ordered by their bytes, as the program compares them. Those that people make up may hold any character,
//! zeros included, and are kept as bytes.

use super::errors::{OpenError, PostgresError};
use super::ranges;
use super::session::{Columns, Session};
use crate::codec::decode_spec;
use crate::ranges::between;

/// The first that has sets of ranges.
const MIN_SERVER: i32 = 140_000;

/// Version `n` is reached by the first `n` of these.
const MIGRATIONS: &[Migration] = &[
    Migration::of(include_str!("schema/1.sql")),
    Migration {
        sql: include_str!("schema/2.sql"),
        fill: Some(free_what_is_open),
        after: include_str!("schema/2-after.sql"),
    },
];

/// Made after the last version, in this order.
const ADDITIONS: &[&str] = &[include_str!("schema/2-addition-1.sql")];

/// "clus" in ASCII, and which of its locks. Servers of the first version hold it as long as they run.
const FIRST_LOCK: &str = "SELECT pg_try_advisory_xact_lock(1668052339, 1) AS taken";
/// Of who makes the tables: one server at a time.
const MAKING_LOCK: &str = "SELECT pg_advisory_xact_lock(1668052339, 2)";

type Fill = fn(&mut Session) -> Result<(), PostgresError>;

/// A step from one version to the next.
struct Migration {
    sql: &'static str,
    /// What SQL cannot tell.
    fill: Option<Fill>,
    after: &'static str,
}

impl Migration {
    const fn of(sql: &'static str) -> Self {
        Self {
            sql,
            fill: None,
            after: "",
        }
    }
}

/// No server has any shard of the jobs that one server alone has worked on.
fn free_what_is_open(session: &mut Session) -> Result<(), PostgresError> {
    let sql = "SELECT id, spec, high_water, open::text AS open FROM job_states JOIN jobs ON id = job \
               WHERE outcome IS NULL";
    let jobs = session.all(sql, &[], |row| {
        let (open, mark): (String, u64) = (row.value("open")?, row.count("high_water")?);
        let total = decode_spec(row.try_get("spec")?)?.plan().total_shards();
        let free = ranges::from_text(&open)? | between(mark, total);
        Ok((row.id::<16>("id")?, ranges::to_text(&free)))
    })?;
    for (job, free) in jobs {
        let sql = "UPDATE job_states SET free = $2::text::int8multirange WHERE job = $1";
        session.execute(sql, &[&job.as_slice(), &free])?;
    }
    Ok(())
}

/// Refuses a server that is too old.
pub(super) fn check_version(session: &mut Session) -> Result<(), OpenError> {
    let sql = "SELECT current_setting('server_version_num')::int AS number, \
               current_setting('server_version') AS name";
    let version = session.first(sql, &[], |row| {
        Ok((row.value("number")?, row.value("name")?))
    })?;
    match version {
        Some((MIN_SERVER.., _)) => Ok(()),
        found => Err(OpenError::Old(
            found.map_or_else(String::new, |(_, name)| name),
        )),
    }
}

/// Brings the tables to the newest version.
pub(super) fn migrate(session: &mut Session) -> Result<(), OpenError> {
    session.run("BEGIN")?;
    session.has(MAKING_LOCK, &[])?;
    session.run(
        "CREATE SCHEMA IF NOT EXISTS cluster; \
         CREATE TABLE IF NOT EXISTS schema_version (version int NOT NULL)",
    )?;
    let found = session.first("SELECT version FROM schema_version", &[], |row| {
        row.value::<i32>("version")
    })?;
    let version = usize::try_from(found.unwrap_or_default()).unwrap_or_default();
    let Some(missing) = MIGRATIONS.get(version..) else {
        let known = i32::try_from(MIGRATIONS.len()).unwrap_or(i32::MAX);
        let found = found.unwrap_or_default();
        return Err(OpenError::Newer { found, known });
    };
    let is_free = session.first(FIRST_LOCK, &[], |row| row.value::<bool>("taken"))?;
    if version == 1 && is_free != Some(true) {
        return Err(OpenError::InUse);
    }
    for Migration { sql, fill, after } in missing {
        session.run(sql)?;
        if let Some(fill) = fill {
            fill(session)?;
        }
        session.run(after)?;
    }
    add(session)?;
    Ok(session.run(&format!(
        "DELETE FROM schema_version; INSERT INTO schema_version VALUES ({}); COMMIT",
        MIGRATIONS.len()
    ))?)
}

/// Makes the additions that are missing. Those of later programs may be there.
fn add(session: &mut Session) -> Result<(), PostgresError> {
    session.run("CREATE TABLE IF NOT EXISTS schema_additions (number int PRIMARY KEY)")?;
    for (sql, number) in ADDITIONS.iter().zip(1_i32..) {
        let note = "INSERT INTO schema_additions VALUES ($1) ON CONFLICT DO NOTHING";
        if session.execute(note, &[&number])? == 1 {
            session.run(sql)?;
        }
    }
    Ok(())
}

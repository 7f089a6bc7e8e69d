//! The PostgreSQL schema and its migrations. A released migration is never changed.
//!
//! Earlier releases refuse a newer *version*. They ignore an *addition*, so nodes of two releases can share the
//! database during a rolling upgrade.
//!
//! Text columns sort by bytes, as Rust does. User-supplied text may contain NUL and is stored as `bytea`.

use super::connection::{Columns, PgConnection};
use super::errors::{OpenError, PostgresError};
use super::node::{APPLICATION, LEASE_SEC};
use super::ranges;
use crate::ranges::between;
use crate::records::decode_spec;
use crate::tables::{job_inputs, list_columns};

/// PostgreSQL 14, the first version with multiranges.
const MIN_SERVER: i32 = 140_000;

/// Schema version `n` results from the first `n` migrations.
const MIGRATIONS: &[Migration] = &[
    Migration::of(include_str!("schema/1.sql")),
    Migration {
        sql: include_str!("schema/2.sql"),
        fill: Some(free_open_shards),
        after: include_str!("schema/2-after.sql"),
    },
    Migration::of(include_str!("schema/3.sql")),
    Migration::of(include_str!("schema/4.sql")),
    Migration::of(include_str!("schema/5.sql")),
    Migration::of(include_str!("schema/6.sql")),
    Migration::of(include_str!("schema/7.sql")),
    Migration::of(include_str!("schema/8.sql")),
    Migration {
        sql: include_str!("schema/9.sql"),
        fill: Some(|connection| Ok(list_columns::fill(connection)?)),
        after: "",
    },
    Migration::of(include_str!("schema/10.sql")),
    Migration {
        sql: include_str!("schema/11.sql"),
        fill: Some(|connection| Ok(job_inputs::fill(connection)?)),
        after: "",
    },
];

/// The schema version that this program writes.
pub(super) const VERSION: i32 = MIGRATIONS.len() as i32;

/// Backward-compatible changes, applied in this order after the migrations.
const ADDITIONS: &[&str] = &[include_str!("schema/2-addition-1.sql")];

/// Advisory lock 1 of "clus" in ASCII. Servers with schema version 1 hold it as long as they run.
const VERSION_1_LOCK: &str = "SELECT pg_try_advisory_xact_lock(1668052339, 1) AS taken";
/// An advisory lock that lets one node at a time migrate.
const MIGRATION_LOCK: &str = "SELECT pg_advisory_xact_lock(1668052339, 2)";

type Fill = fn(&mut PgConnection) -> Result<(), PostgresError>;

/// A step from one version to the next.
struct Migration {
    sql: &'static str,
    /// A step between `sql` and `after`, for data that SQL cannot compute.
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

/// Marks all uncompleted shards as free, because version 1 did not assign shards to nodes.
fn free_open_shards(connection: &mut PgConnection) -> Result<(), PostgresError> {
    let sql = "SELECT id, spec, high_water, open::text AS open FROM job_states JOIN jobs ON id = job \
               WHERE outcome IS NULL";
    let jobs = connection.all(sql, &[], |row| {
        let (open, mark): (String, u64) = (row.value("open")?, row.count("high_water")?);
        let total = decode_spec(row.try_get("spec")?)?.plan().total_shards();
        let free = ranges::from_text(&open)? | between(mark, total);
        Ok((row.id::<16>("id")?, ranges::to_text(&free)))
    })?;
    for (job, free) in jobs {
        let sql = "UPDATE job_states SET free = $2::text::int8multirange WHERE job = $1";
        connection.execute(sql, &[&job.as_slice(), &free])?;
    }
    Ok(())
}

/// Fails if PostgreSQL is older than `MIN_SERVER`.
pub(super) fn check_version(connection: &mut PgConnection) -> Result<(), OpenError> {
    let sql = "SELECT current_setting('server_version_num')::int AS number, \
               current_setting('server_version') AS name";
    let version = connection.first(sql, &[], |row| {
        Ok((row.value("number")?, row.value("name")?))
    })?;
    match version {
        Some((MIN_SERVER.., _)) => Ok(()),
        found => Err(OpenError::Old(
            found.map_or_else(String::new, |(_, name)| name),
        )),
    }
}

/// Creates the tables, or migrates them to the current version.
pub(super) fn migrate(connection: &mut PgConnection) -> Result<(), OpenError> {
    connection.run("BEGIN")?;
    connection.has(MIGRATION_LOCK, &[])?;
    // `IF NOT EXISTS` would need CREATE on the database even if the schema exists.
    if !connection.has("SELECT 1 FROM pg_namespace WHERE nspname = 'cluster'", &[])? {
        match connection.run("CREATE SCHEMA cluster") {
            Err(error) if error.is_permission_denied() => return Err(OpenError::NoSchema),
            created => created?,
        }
    }
    connection.run("CREATE TABLE IF NOT EXISTS schema_version (version int NOT NULL)")?;
    let found = connection.first("SELECT version FROM schema_version", &[], |row| {
        row.value::<i32>("version")
    })?;
    let version = usize::try_from(found.unwrap_or_default()).unwrap_or_default();
    let Some(missing) = MIGRATIONS.get(version..) else {
        let found = found.unwrap_or_default();
        return Err(OpenError::Newer {
            found,
            known: VERSION,
        });
    };
    let is_free = connection.first(VERSION_1_LOCK, &[], |row| row.value::<bool>("taken"))?;
    if version == 1 && is_free != Some(true) {
        return Err(OpenError::InUse);
    }
    if version >= 2 && !missing.is_empty() && has_running_nodes(connection)? {
        return Err(OpenError::InUse);
    }
    connection.run("SET LOCAL statement_timeout = 0")?;
    for Migration { sql, fill, after } in missing {
        connection.run(sql)?;
        if let Some(fill) = fill {
            fill(connection)?;
        }
        connection.run(after)?;
    }
    add(connection)?;
    Ok(connection.run(&format!(
        "DELETE FROM schema_version; INSERT INTO schema_version VALUES ({VERSION}); COMMIT"
    ))?)
}

/// Returns whether a node has both a lease and a connection. One that was just stopped has only its lease.
fn has_running_nodes(connection: &mut PgConnection) -> Result<bool, PostgresError> {
    let sql = "SELECT 1 FROM nodes JOIN pg_stat_activity ON application_name = $1 || ' ' || encode(node, 'hex') \
               WHERE NOT retired AND seen > clock_timestamp() - make_interval(secs => $2)";
    connection.has(sql, &[&APPLICATION, &LEASE_SEC])
}

/// Applies the missing additions. Those of later releases may be present too.
fn add(connection: &mut PgConnection) -> Result<(), PostgresError> {
    connection.run("CREATE TABLE IF NOT EXISTS schema_additions (number int PRIMARY KEY)")?;
    for (sql, number) in ADDITIONS.iter().zip(1_i32..) {
        let note = "INSERT INTO schema_additions VALUES ($1) ON CONFLICT DO NOTHING";
        if connection.execute(note, &[&number])? == 1 {
            connection.run(sql)?;
        }
    }
    Ok(())
}

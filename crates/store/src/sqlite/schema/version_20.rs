//! The migration to SQLite schema 20. It adds the storage usage of each API key, denormalised columns for list queries,
//! and revoked session tokens.
//!
//! A released migration must never change, and that includes the macros in this file.

/// Expands to SQL that runs a query for pairs of an API key and a byte count, and adds each count to that key's storage
/// usage in the table `job_usage`.
macro_rules! charge {
    ($($query:expr),+) => {
        concat!(
            "INSERT INTO job_usage ", $($query,)+
            " ON CONFLICT (owner) DO UPDATE SET bytes = bytes + excluded.bytes;"
        )
    };
}

/// Expands to SQL that counts each existing row of `$table` towards the storage usage of the API key in its `owner`
/// column, and creates triggers that do so for later changes. A row counts as the length of `$column` plus `$overhead`.
macro_rules! charge_rows {
    ($table:literal, $column:literal, $overhead:literal) => {
        concat!(
            charge!(
                "SELECT owner, sum(",
                $overhead,
                " + length(",
                $column,
                ")) FROM ",
                $table,
                " GROUP BY owner"
            ),
            "CREATE TRIGGER ",
            $table,
            "_inserted AFTER INSERT ON ",
            $table,
            " BEGIN ",
            charge!(
                "VALUES (NEW.owner, ",
                $overhead,
                " + length(NEW.",
                $column,
                "))"
            ),
            "END; CREATE TRIGGER ",
            $table,
            "_updated AFTER UPDATE OF ",
            $column,
            " ON ",
            $table,
            " BEGIN ",
            charge!(
                "VALUES (NEW.owner, length(NEW.",
                $column,
                ") - length(OLD.",
                $column,
                "))"
            ),
            "END; CREATE TRIGGER ",
            $table,
            "_deleted AFTER DELETE ON ",
            $table,
            " BEGIN ",
            charge!(
                "VALUES (OLD.owner, -",
                $overhead,
                " - length(OLD.",
                $column,
                "))"
            ),
            "END;"
        )
    };
}

/// Expands to an SQL expression for the bytes that a row of `job_states` adds to its API key's storage usage.
///
/// The bytes normally include the job's result rows. These are left out if the job failed or an earlier release
/// cancelled it, because they are about to be deleted. A job that is marked as removed counts as 0 bytes.
macro_rules! state_bytes {
    ($row:literal) => {
        concat!(
            "CASE ",
            $row,
            ".outcome WHEN 5 THEN 0 ELSE ",
            "CASE WHEN ",
            $row,
            ".outcome IN (3, 4) THEN 0 ELSE ",
            $row,
            ".row_bytes END",
            " + coalesce(length(",
            $row,
            ".result), 0) + coalesce(length(",
            $row,
            ".reducer_state), 0) END"
        )
    };
}

pub(super) const MIGRATION: &str = concat!(
    "
    -- Copies from the spec, so that a list can be filtered without decoding specs.
    ALTER TABLE jobs ADD COLUMN name TEXT NOT NULL DEFAULT '';
    ALTER TABLE jobs ADD COLUMN session BLOB;

    CREATE TABLE scripts (
        id         BLOB PRIMARY KEY NOT NULL,
        owner      TEXT NOT NULL,
        private    INTEGER NOT NULL,
        created_ms INTEGER NOT NULL,
        used_ms    INTEGER NOT NULL         -- the last report, in running time
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX scripts_by_age ON scripts (created_ms, id);
    INSERT INTO scripts
        SELECT session, min(owner), max(private), min(created_ms), max(used_ms) FROM session_reports GROUP BY session;

    -- `data` stays last, because SQLite reads through a long value to reach the columns after it.
    ALTER TABLE session_reports RENAME TO earlier_reports;
    CREATE TABLE session_reports (
        session    BLOB NOT NULL REFERENCES scripts (id) ON DELETE CASCADE,
        client     TEXT NOT NULL,
        owner      TEXT NOT NULL,
        cancelled  INTEGER NOT NULL DEFAULT 0,
        created_ms INTEGER NOT NULL,
        updated_ms INTEGER NOT NULL,
        used_ms    INTEGER NOT NULL,        -- `updated_ms` in running time
        summary    BLOB NOT NULL,           -- JSON: `data` reduced to what a list shows
        data       BLOB NOT NULL,           -- JSON: the body of POST /api/sessions
        PRIMARY KEY (session, client)
    ) STRICT;
    INSERT INTO session_reports
        SELECT session, client, owner, cancelled, created_ms, updated_ms, used_ms, x'', data FROM earlier_reports;
    DROP TABLE earlier_reports;

    -- A worker's session tokens are valid only if their generation is at least `until_ms`.
    CREATE TABLE revoked_tokens (
        worker   TEXT PRIMARY KEY NOT NULL,
        until_ms INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;

    ALTER TABLE job_timelines ADD COLUMN owner TEXT NOT NULL DEFAULT '';
    UPDATE job_timelines SET owner = jobs.owner FROM jobs WHERE jobs.id = job AND jobs.owner <> '';

    -- The size of a job's result rows, each with an overhead of 32 bytes.
    ALTER TABLE job_states ADD COLUMN row_bytes INTEGER NOT NULL DEFAULT 0;
    UPDATE job_states SET row_bytes = sizes.bytes
        FROM (SELECT job, sum(32 + length(result)) AS bytes FROM job_rows GROUP BY job) sizes
        WHERE sizes.job = job_states.job;

    -- The bytes that each key has in the database. Only the triggers below change them.
    CREATE TABLE job_usage (
        owner TEXT PRIMARY KEY NOT NULL,
        bytes INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;
    ",
    charge_rows!("jobs", "spec", 512),
    charge_rows!("programs", "data", 0),
    charge_rows!("checkpoints", "data", 0),
    charge_rows!("job_logs", "data", 0),
    charge_rows!("job_timelines", "data", 0),
    charge_rows!("session_timelines", "data", 0),
    charge_rows!("session_reports", "data", 1024),
    charge_rows!("answers", "body", 256),
    // `job_states` needs no delete trigger: a row is deleted only after its job was marked as removed, and from then on
    // it adds 0 bytes to the storage usage.
    charge!("SELECT owner, sum(", state_bytes!("s"), ") FROM job_states s JOIN jobs ON id = s.job GROUP BY owner"),
    "CREATE TRIGGER job_states_inserted AFTER INSERT ON job_states WHEN ", state_bytes!("NEW"), " <> 0 BEGIN ",
    charge!("SELECT owner, ", state_bytes!("NEW"), " FROM jobs WHERE id = NEW.job"),
    "END; CREATE TRIGGER job_states_updated AFTER UPDATE OF row_bytes, outcome, result, reducer_state ON job_states ",
    "WHEN ", state_bytes!("NEW"), " <> ", state_bytes!("OLD"), " BEGIN ",
    charge!("SELECT owner, ", state_bytes!("NEW"), " - ", state_bytes!("OLD"), " FROM jobs WHERE id = NEW.job"),
    "END;"
);

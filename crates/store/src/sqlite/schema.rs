//! The SQLite schema and its migrations. A released migration is never changed.

mod version_20;

use rusqlite::{Connection, TransactionBehavior};

use super::errors::OpenError;
use super::shrink;
use super::sql::Db;
use crate::tables::{job_inputs, list_columns};

/// The `application_id` of Cluster's databases: "clus" in ASCII.
const APPLICATION_ID: i32 = 0x636c_7573;

/// The first schema version with files and datasets.
pub(super) const WITH_FILES: usize = 10;

/// The first schema version with the denormalised columns that speed up list queries (see [`list_columns`]).
const WITH_LIST_COLUMNS: usize = 20;

/// The first schema version in which finished jobs keep their inputs (see [`job_inputs`]).
const WITH_JOB_INPUTS: usize = 22;

/// Schema version `n` results from the first `n` migrations.
const MIGRATIONS: &[&str] = &[
    "
    -- What was submitted; never changed.
    CREATE TABLE jobs (
        id         BLOB PRIMARY KEY NOT NULL,
        created_ms INTEGER NOT NULL,
        spec       BLOB NOT NULL            -- a version byte, then postcard
    ) STRICT;

    -- The sum of a job's deltas but for the completed shards. Apart from `jobs`, so that a commit
    -- does not rewrite code and args.
    CREATE TABLE job_states (
        job           BLOB PRIMARY KEY NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        updated_ms    INTEGER NOT NULL,
        seq           INTEGER NOT NULL,
        high_water    INTEGER NOT NULL,
        completed     INTEGER NOT NULL,
        failed_shards INTEGER NOT NULL,
        reducer_state BLOB,                 -- a version byte, then postcard
        outcome       INTEGER,              -- NULL: none yet; 1 single, 2 reduced, 3 failed
        result        BLOB,                 -- of outcome 1: a version byte, then postcard
        error         TEXT                  -- of outcome 3
    ) STRICT;
    CREATE INDEX unfinished_jobs ON job_states (job) WHERE outcome IS NULL;

    -- Completed shards of unfinished jobs: the union of all rows. Compaction makes one of many.
    CREATE TABLE job_completed (
        job    BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        seq    INTEGER NOT NULL,
        ranges BLOB NOT NULL,
        PRIMARY KEY (job, seq)
    ) STRICT, WITHOUT ROWID;

    -- Which secret a worker id belongs to.
    CREATE TABLE workers (
        id            TEXT PRIMARY KEY NOT NULL,
        secret_digest BLOB NOT NULL,
        first_seen_ms INTEGER NOT NULL
    ) STRICT;

    CREATE TABLE invites (
        serial      INTEGER PRIMARY KEY AUTOINCREMENT,
        jti         TEXT NOT NULL UNIQUE,
        issued_sec  INTEGER NOT NULL,
        expires_sec INTEGER NOT NULL,
        label       TEXT
    ) STRICT;
    ",
    "
    -- Links: the token they lead to, a short code, a phrase with hyphens.
    ALTER TABLE invites ADD COLUMN token TEXT;
    ALTER TABLE invites ADD COLUMN code TEXT;
    ALTER TABLE invites ADD COLUMN phrase TEXT;
    CREATE UNIQUE INDEX invite_codes ON invites (code);
    CREATE UNIQUE INDEX invite_phrases ON invites (phrase);
    CREATE INDEX invite_expiries ON invites (expires_sec);
    ",
    "
    -- What the shards of `collect` jobs returned.
    CREATE TABLE job_rows (
        job    BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        shard  INTEGER NOT NULL,
        result BLOB NOT NULL,               -- a version byte, then postcard
        PRIMARY KEY (job, shard)
    ) STRICT, WITHOUT ROWID;
    ",
    "
    -- 1: no shard is handed out until the owner wants it. An outcome 4 is a job that was cancelled.
    ALTER TABLE job_states ADD COLUMN paused INTEGER NOT NULL DEFAULT 0;
    ",
    "
    -- Says by itself how many jobs have ended and how, and which did so last.
    CREATE INDEX ended_jobs ON job_states (updated_ms, outcome, completed) WHERE outcome IS NOT NULL;
    ",
    "
    -- 1: what belongs to the job is to be deleted. An outcome 5 is a job that was removed: nobody knows
    -- it any more.
    ALTER TABLE job_states ADD COLUMN sweep INTEGER NOT NULL DEFAULT 0;
    UPDATE job_states SET sweep = 1
        WHERE outcome IN (3, 4) AND EXISTS (SELECT 1 FROM job_rows r WHERE r.job = job_states.job);
    CREATE INDEX swept_jobs ON job_states (job) WHERE sweep = 1;

    -- When a worker was here last, about; those who stay away longest are forgotten first.
    ALTER TABLE workers ADD COLUMN last_seen_ms INTEGER NOT NULL DEFAULT 0;
    UPDATE workers SET last_seen_ms = first_seen_ms;
    CREATE INDEX worker_visits ON workers (last_seen_ms);
    ",
    "
    -- Shards that failed and were left out of the result: the union of all rows. From here on the
    -- version of a script's spec may be 2.
    CREATE TABLE job_skipped (
        job    BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        seq    INTEGER NOT NULL,
        ranges BLOB NOT NULL,
        PRIMARY KEY (job, seq)
    ) STRICT, WITHOUT ROWID;
    ",
    "
    -- NULL: any number of workers.
    ALTER TABLE invites ADD COLUMN max_uses INTEGER;
    CREATE TABLE invite_uses (
        jti    TEXT NOT NULL REFERENCES invites (jti) ON DELETE CASCADE,
        worker TEXT NOT NULL,
        PRIMARY KEY (jti, worker)
    ) STRICT, WITHOUT ROWID;

    -- What operators have ordered, until no token is left that it could concern.
    CREATE TABLE revoked_invites (
        jti      TEXT PRIMARY KEY NOT NULL,
        until_ms INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;
    CREATE TABLE session_orders (
        session  BLOB PRIMARY KEY NOT NULL,
        state    INTEGER NOT NULL,          -- 1 draining, 2 ended
        until_ms INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;
    ALTER TABLE workers ADD COLUMN banned_ms INTEGER;
    CREATE INDEX banned_workers ON workers (secret_digest) WHERE banned_ms IS NOT NULL;
    ",
    "
    -- Clocks of the server that go on whatever the wall clock does, as they were noted last.
    CREATE TABLE own_times (
        id         INTEGER PRIMARY KEY CHECK (id = 1),
        running_ms INTEGER NOT NULL,
        signing_ms INTEGER NOT NULL
    ) STRICT;

    -- When a job ended, by the running time, which says how long its result is kept.
    ALTER TABLE job_states ADD COLUMN ended_ms INTEGER;
    UPDATE job_states SET ended_ms = updated_ms WHERE outcome IS NOT NULL;
    CREATE INDEX kept_jobs ON job_states (ended_ms) WHERE outcome IS NOT NULL;
    ",
    "
    -- Files that people have sent. Their bytes lie beside the database, and are there before the row.
    CREATE TABLE files (
        hash    BLOB PRIMARY KEY NOT NULL,
        bytes   INTEGER NOT NULL,
        used_ms INTEGER NOT NULL            -- when it was used last, by the running time
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX file_uses ON files (used_ms);
    CREATE TABLE file_owners (
        serial     INTEGER PRIMARY KEY AUTOINCREMENT,
        hash       BLOB NOT NULL REFERENCES files (hash) ON DELETE CASCADE,
        owner      TEXT NOT NULL,           -- the name of a key; empty where there is only one
        created_ms INTEGER NOT NULL,
        UNIQUE (hash, owner)
    ) STRICT;
    CREATE INDEX owned_files ON file_owners (owner, serial);

    CREATE TABLE datasets (
        serial     INTEGER PRIMARY KEY AUTOINCREMENT,
        id         BLOB NOT NULL UNIQUE,
        owner      TEXT NOT NULL,
        created_ms INTEGER NOT NULL,
        bytes      INTEGER NOT NULL,        -- on the disk
        used_ms    INTEGER NOT NULL,
        understood TEXT NOT NULL            -- JSON
    ) STRICT;
    CREATE INDEX owned_datasets ON datasets (owner, serial);
    CREATE INDEX dataset_uses ON datasets (used_ms);
    -- Files that the items of a data set name.
    CREATE TABLE dataset_files (
        dataset BLOB NOT NULL REFERENCES datasets (id) ON DELETE CASCADE,
        file    BLOB NOT NULL REFERENCES files (hash),
        PRIMARY KEY (dataset, file)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX files_of_datasets ON dataset_files (file);

    -- What unfinished jobs need: either of the two. The rows go when the job ends.
    CREATE TABLE job_needs (
        job     BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        dataset BLOB REFERENCES datasets (id),
        file    BLOB REFERENCES files (hash)
    ) STRICT;
    CREATE INDEX needs_of_jobs ON job_needs (job);
    CREATE INDEX needed_datasets ON job_needs (dataset);
    CREATE INDEX needed_files ON job_needs (file);
    ",
    "
    -- Keys beside CLIENT_API_KEY; and the name of that which a job was submitted with, empty for the latter.
    CREATE TABLE client_keys (
        name       TEXT PRIMARY KEY NOT NULL,
        role       TEXT NOT NULL,           -- read, submit or admin
        digests    TEXT NOT NULL,
        created_ms INTEGER NOT NULL
    ) STRICT, WITHOUT ROWID;
    ALTER TABLE jobs ADD COLUMN owner TEXT NOT NULL DEFAULT '';

    -- What requests with an Idempotency-Key were answered, numbered for each caller.
    CREATE TABLE answers (
        owner   TEXT NOT NULL,
        number  INTEGER NOT NULL,
        route   TEXT NOT NULL,
        key     TEXT NOT NULL,
        request BLOB NOT NULL,              -- SHA-256 of what was asked
        status  INTEGER NOT NULL,
        body    TEXT NOT NULL,
        kept_ms INTEGER NOT NULL,           -- by the running time
        PRIMARY KEY (owner, number)
    ) STRICT, WITHOUT ROWID;
    CREATE UNIQUE INDEX answer_names ON answers (owner, route, key);
    CREATE INDEX answer_ages ON answers (kept_ms);

    -- What came of comparing the answers of devices, as JSON; of ended jobs.
    ALTER TABLE job_states ADD COLUMN checks TEXT;

    -- In which order the rows of a job came. Without ranges: all that no other entry has, in order of their shards.
    CREATE TABLE job_arrivals (
        job    BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        first  INTEGER NOT NULL,            -- from 1
        count  INTEGER NOT NULL,
        ranges BLOB,
        PRIMARY KEY (job, first)
    ) STRICT, WITHOUT ROWID;
    INSERT INTO job_arrivals (job, first, count)
        SELECT job, 1, completed FROM job_states s
        WHERE completed > 0 AND EXISTS (SELECT 1 FROM job_rows r WHERE r.job = s.job);
    ",
    "
    -- What others have confirmed of the answers of a device. It is called by the first 16 bytes of the digest of its
    -- secret.
    CREATE TABLE device_proofs (
        device   BLOB NOT NULL,
        class    INTEGER NOT NULL,          -- how it calculates: 64 bits, read as a signed number
        language TEXT NOT NULL,
        answers  INTEGER NOT NULL,          -- in a row
        work_us  INTEGER NOT NULL,
        PRIMARY KEY (device, class, language)
    ) STRICT, WITHOUT ROWID;

    -- What speaks against a device: jobs in which others have refuted it, and answers that they have confirmed since.
    CREATE TABLE device_strikes (
        device    BLOB PRIMARY KEY NOT NULL,
        strikes   INTEGER NOT NULL,
        confirmed INTEGER NOT NULL,
        worker    TEXT NOT NULL             -- its name then
    ) STRICT, WITHOUT ROWID;
    ",
    "
    -- How many workers have contributed to a sharded job; NULL where that is not known.
    ALTER TABLE job_states ADD COLUMN workers INTEGER;
    ",
    "
    -- From this version on, specs, results and reducer states are written in record format 3 (CBOR).
    ",
    "
    -- Files that workers uploaded as parts of results. From this version on, a spec may also contain its items.
    CREATE TABLE result_files (
        job  BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        file BLOB NOT NULL REFERENCES files (hash),
        PRIMARY KEY (job, file)
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX results_of_files ON result_files (file);

    CREATE TABLE checkpoints (
        job    BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        shard  INTEGER NOT NULL,
        device BLOB NOT NULL,               -- empty unless the job is cross-checked
        owner  TEXT NOT NULL,
        data   BLOB NOT NULL,
        PRIMARY KEY (job, shard, device)
    ) STRICT;

    CREATE TABLE job_logs (
        job       BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        after_seq INTEGER NOT NULL,         -- `last_seq` of the row before
        last_seq  INTEGER NOT NULL,
        owner     TEXT NOT NULL,
        data      BLOB NOT NULL,            -- JSON: [[shard, line], ...], ending with line `last_seq`
        PRIMARY KEY (job, after_seq)
    ) STRICT;
    ",
    "
    -- The code of call jobs, once per key. The spec of a job with a `program` has empty code.
    CREATE TABLE programs (
        hash  BLOB NOT NULL,
        owner TEXT NOT NULL,
        data  BLOB NOT NULL,
        PRIMARY KEY (hash, owner)
    ) STRICT;
    ALTER TABLE jobs ADD COLUMN program BLOB;
    CREATE INDEX jobs_of_programs ON jobs (program, owner) WHERE program IS NOT NULL;

    -- Call jobs whose client acknowledges results.
    CREATE TABLE job_receipts (
        job     BLOB PRIMARY KEY NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        seq     INTEGER NOT NULL,           -- results up to this position are deleted; -1: all have expired
        used_ms INTEGER                     -- by the running time; NULL once nothing is left to free
    ) STRICT, WITHOUT ROWID;
    CREATE INDEX open_receipts ON job_receipts (used_ms) WHERE used_ms IS NOT NULL;

    CREATE TABLE shard_files (
        job   BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        shard INTEGER NOT NULL,             -- -1 if unknown
        file  BLOB NOT NULL REFERENCES files (hash),
        PRIMARY KEY (job, shard, file)
    ) STRICT, WITHOUT ROWID;
    INSERT INTO shard_files SELECT job, -1, file FROM result_files;
    DROP TABLE result_files;
    ALTER TABLE shard_files RENAME TO result_files;
    CREATE INDEX results_of_files ON result_files (file);

    -- The value of `owner` in the rows that a key creates. Unlike its name, it is never reused.
    ALTER TABLE client_keys ADD COLUMN owner TEXT NOT NULL DEFAULT '';
    UPDATE client_keys SET owner = name;
    ",
    "
    -- Specs may now name device groups, which earlier releases would ignore, and seed by item, which they cannot read.
    ALTER TABLE invites ADD COLUMN device_group TEXT;
    CREATE INDEX invites_of_groups ON invites (device_group, serial);

    -- 1 if only its owner and admins may see the job, or use the dataset.
    ALTER TABLE jobs ADD COLUMN private INTEGER NOT NULL DEFAULT 0;
    ALTER TABLE datasets ADD COLUMN private INTEGER NOT NULL DEFAULT 0;
    ",
    "
    ALTER TABLE invites ADD COLUMN long_lived INTEGER NOT NULL DEFAULT 0;

    CREATE TABLE devices (
        secret_digest BLOB PRIMARY KEY NOT NULL,
        name          TEXT,                 -- an admin's choice; the volunteer's stays in the browser
        shards        INTEGER NOT NULL DEFAULT 0,
        compute_us    INTEGER NOT NULL DEFAULT 0
    ) STRICT, WITHOUT ROWID;
    ",
    "
    CREATE TABLE job_timelines (
        job     BLOB NOT NULL REFERENCES jobs (id) ON DELETE CASCADE,
        part    BLOB NOT NULL,
        used_ms INTEGER NOT NULL,
        data    BLOB NOT NULL,
        PRIMARY KEY (job, part)
    ) STRICT;

    CREATE TABLE session_timelines (
        session BLOB NOT NULL,
        part    BLOB NOT NULL,
        owner   TEXT NOT NULL,
        private INTEGER NOT NULL,
        used_ms INTEGER NOT NULL,
        data    BLOB NOT NULL,
        PRIMARY KEY (session, part)
    ) STRICT;

    CREATE TABLE session_reports (
        session    BLOB NOT NULL,
        client     TEXT NOT NULL,
        owner      TEXT NOT NULL,
        private    INTEGER NOT NULL,
        cancelled  INTEGER NOT NULL DEFAULT 0,
        created_ms INTEGER NOT NULL,
        updated_ms INTEGER NOT NULL,
        used_ms    INTEGER NOT NULL,        -- `updated_ms` in running time
        data       BLOB NOT NULL,           -- JSON: the body of POST /api/sessions
        PRIMARY KEY (session, client)
    ) STRICT;
    ",
    version_20::MIGRATION,
    include_str!("schema/21.sql"),
    include_str!("schema/22.sql"),
];

/// Creates the tables, or migrates them to the current version.
pub(super) fn migrate(connection: &mut Connection) -> Result<(), OpenError> {
    shrink::enable(connection)?;
    let transaction = connection.transaction_with_behavior(TransactionBehavior::Immediate)?;
    let version = version(&transaction)?;
    for migration in &MIGRATIONS[version..] {
        transaction.execute_batch(migration)?;
    }
    if version < WITH_LIST_COLUMNS {
        list_columns::fill(&mut Db(&transaction)).map_err(rusqlite::Error::from)?;
    }
    if version < WITH_JOB_INPUTS {
        job_inputs::fill(&mut Db(&transaction)).map_err(rusqlite::Error::from)?;
    }
    transaction.pragma_update(None, "application_id", APPLICATION_ID)?;
    transaction.pragma_update(None, "user_version", MIGRATIONS.len() as u32)?;
    transaction.commit()?;
    Ok(())
}

/// Returns the schema version, which is 0 for an empty database. Fails if the database is newer than this release, or
/// belongs to another program.
pub(super) fn version(connection: &Connection) -> Result<usize, OpenError> {
    check_owner(connection)?;
    let found = usize::try_from(pragma(connection, "user_version")?).unwrap_or(usize::MAX);
    let known = MIGRATIONS.len();
    if found <= known {
        Ok(found)
    } else {
        Err(OpenError::Newer { found, known })
    }
}

/// Fails if the database belongs to another program.
fn check_owner(connection: &Connection) -> Result<(), OpenError> {
    let id = pragma(connection, "application_id")?;
    let tables: i64 =
        connection.query_row("SELECT count(*) FROM sqlite_schema", (), |row| row.get(0))?;
    if id == i64::from(APPLICATION_ID) || (id == 0 && tables == 0) {
        Ok(())
    } else {
        Err(OpenError::Foreign)
    }
}

fn pragma(connection: &Connection, name: &str) -> rusqlite::Result<i64> {
    connection.pragma_query_value(None, name, |row| row.get(0))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_sqlite_schema_is_rejected() {
        let mut connection = Connection::open_in_memory().unwrap();
        migrate(&mut connection).unwrap();
        migrate(&mut connection).unwrap();
        let newer = MIGRATIONS.len() as u32 + 1;
        connection
            .pragma_update(None, "user_version", newer)
            .unwrap();
        assert!(matches!(
            migrate(&mut connection),
            Err(OpenError::Newer { .. })
        ));
    }

    #[test]
    fn migration_from_schema_1_keeps_invites() {
        let mut connection = Connection::open_in_memory().unwrap();
        connection.execute_batch(MIGRATIONS[0]).unwrap();
        connection
            .pragma_update(None, "application_id", APPLICATION_ID)
            .unwrap();
        connection.pragma_update(None, "user_version", 1).unwrap();
        let sql = "INSERT INTO invites (jti, issued_sec, expires_sec) VALUES ('old', 1, 2)";
        connection.execute_batch(sql).unwrap();
        migrate(&mut connection).unwrap();
        let kept = connection.query_row("SELECT jti FROM invites", (), |row| row.get(0));
        assert_eq!(kept, Ok("old".to_owned()));
    }

    #[test]
    fn migration_sets_owner_of_existing_keys_to_their_name() {
        let mut connection = Connection::open_in_memory().unwrap();
        let sql = format!(
            "{} PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = 15; \
             INSERT INTO client_keys VALUES ('ada', 'submit', '', 1)",
            MIGRATIONS[..15].concat()
        );
        connection.execute_batch(&sql).unwrap();
        migrate(&mut connection).unwrap();
        let owner = connection.query_row("SELECT owner FROM client_keys", (), |row| row.get(0));
        assert_eq!(owner, Ok("ada".to_owned()));
    }

    #[test]
    fn migration_summarises_reports_and_charges_their_key() {
        let mut connection = Connection::open_in_memory().unwrap();
        let report = r#"{"session":"a","client":"1","name":"fit.py","functions":[{"name":"f","calls":{"submitted":3}}]}"#;
        let sql = format!(
            "{} PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = 19; INSERT INTO session_reports VALUES \
             (zeroblob(16), '1', 'ada', 0, 1, 5, 6, 7, CAST('{report}' AS BLOB)), \
             (zeroblob(16), '2', 'ada', 1, 0, 4, 8, 9, x'ff')",
            MIGRATIONS[..19].concat()
        );
        connection.execute_batch(&sql).unwrap();
        migrate(&mut connection).unwrap();
        let text = |sql: &str| {
            connection
                .query_row(sql, (), |row| row.get::<_, String>(0))
                .unwrap()
        };
        assert_eq!(
            text("SELECT concat_ws(' ', owner, private, created_ms, used_ms) FROM scripts"),
            "ada 1 4 9"
        );
        let first = |column| {
            text(&format!(
                "SELECT CAST({column} AS TEXT) FROM session_reports WHERE client = '1'"
            ))
        };
        assert_eq!([first("data"), first("cancelled")], [report, "1"]);
        let parse = |json: &str| serde_json::from_str::<http_api::SessionReport>(json).unwrap();
        assert_eq!(parse(&first("summary")), parse(report).summary());
        assert_eq!(
            text("SELECT concat_ws(' ', owner, bytes) FROM job_usage"),
            format!("ada {}", 2 * 1024 + report.len() + 1)
        );
    }

    #[test]
    fn migration_gives_each_device_the_visit_of_its_last_worker() {
        let mut connection = Connection::open_in_memory().unwrap();
        let sql = format!(
            "{} PRAGMA application_id = {APPLICATION_ID}; PRAGMA user_version = 20; \
             INSERT INTO workers VALUES ('a', x'01', 1, 5, NULL), ('b', x'01', 1, 9, NULL), ('c', x'02', 1, 7, NULL); \
             INSERT INTO devices VALUES (x'01', 'PC', 3, 4); \
             INSERT INTO invites (jti, issued_sec, expires_sec, device_group) VALUES ('old', 1, 2, NULL), ('new', 1, 2, 'lab'); \
             INSERT INTO invite_uses VALUES ('old', 'b'), ('new', 'b')",
            MIGRATIONS[..20].concat()
        );
        connection.execute_batch(&sql).unwrap();
        migrate(&mut connection).unwrap();
        let sql = "SELECT group_concat(concat_ws(' ', name, shards, worker, visited_ms, invite, device_group) ORDER BY worker) FROM devices";
        let devices = connection.query_row(sql, (), |row| row.get(0));
        assert_eq!(devices, Ok("PC 3 b 9 new lab,0 c 7".to_owned()));
    }

    #[test]
    fn database_of_another_program_is_rejected() {
        let mut connection = Connection::open_in_memory().unwrap();
        connection.execute_batch("CREATE TABLE theirs (x)").unwrap();
        assert!(matches!(migrate(&mut connection), Err(OpenError::Foreign)));
    }
}

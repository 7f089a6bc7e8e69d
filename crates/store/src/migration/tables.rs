//! Migration of the tables that differ only in column types.

use rusqlite::types::Value;
use rusqlite::{Transaction, params_from_iter};

use super::MoveError;
use crate::postgres::{PgConnection, PostgresError, from_postgres};
use crate::sql::{Param, Sql};

struct Table {
    name: &'static str,
    columns: &'static [&'static str],
    /// The auto-increment column, whose sequence must be advanced after the copy.
    serial: Option<&'static str>,
}

const fn table(name: &'static str, columns: &'static [&'static str]) -> Table {
    Table {
        name,
        columns,
        serial: None,
    }
}

const fn numbered(name: &'static str, columns: &'static [&'static str]) -> Table {
    Table {
        name,
        columns,
        serial: Some("serial"),
    }
}

/// The tables to copy, with the targets of foreign keys first.
const TABLES: [Table; 30] = [
    table("own_times", &["id", "running_ms", "signing_ms"]),
    table(
        "workers",
        &[
            "id",
            "secret_digest",
            "first_seen_ms",
            "last_seen_ms",
            "banned_ms",
        ],
    ),
    numbered(
        "invites",
        &[
            "serial",
            "jti",
            "issued_sec",
            "expires_sec",
            "label",
            "max_uses",
            "token",
            "code",
            "phrase",
            "device_group",
            "long_lived",
        ],
    ),
    table(
        "devices",
        &[
            "secret_digest",
            "name",
            "shards",
            "compute_us",
            "paused_by",
            "visited_ms",
            "worker",
            "invite",
            "device_group",
            "generation",
            "browser",
            "own_name",
        ],
    ),
    table(
        "refusals",
        &[
            "invite",
            "worker",
            "browser",
            "reason",
            "device_group",
            "detail",
            "reports",
            "refused_ms",
        ],
    ),
    table("invite_uses", &["jti", "worker"]),
    table("revoked_invites", &["jti", "until_ms"]),
    table("revoked_tokens", &["worker", "until_ms"]),
    table("session_orders", &["session", "state", "until_ms"]),
    table(
        "device_proofs",
        &["device", "class", "language", "answers", "work_us"],
    ),
    table(
        "device_strikes",
        &["device", "strikes", "confirmed", "worker"],
    ),
    table(
        "client_keys",
        &["name", "owner", "role", "digests", "created_ms"],
    ),
    Table {
        name: "answers",
        columns: &[
            "owner", "number", "route", "key", "request", "status", "body", "kept_ms",
        ],
        serial: Some("number"),
    },
    table("files", &["hash", "bytes", "used_ms"]),
    numbered("file_owners", &["serial", "hash", "owner", "created_ms"]),
    numbered(
        "datasets",
        &[
            "serial",
            "id",
            "owner",
            "created_ms",
            "bytes",
            "used_ms",
            "understood",
            "private",
            "expired",
        ],
    ),
    table("dataset_files", &["dataset", "file"]),
    table("released_files", &["dataset", "file"]),
    table("programs", &["hash", "owner", "data"]),
    table(
        "jobs",
        &[
            "id",
            "created_ms",
            "owner",
            "spec",
            "program",
            "private",
            "name",
            "session",
        ],
    ),
    table("job_receipts", &["job", "seq", "used_ms"]),
    table("job_needs", &["job", "dataset", "file"]),
    table("job_inputs", &["job", "dataset", "file"]),
    table("result_files", &["job", "shard", "file"]),
    table("checkpoints", &["job", "shard", "device", "owner", "data"]),
    table(
        "job_logs",
        &["job", "after_seq", "last_seq", "owner", "data"],
    ),
    table(
        "job_timelines",
        &["job", "part", "owner", "used_ms", "data"],
    ),
    table(
        "session_timelines",
        &["session", "part", "owner", "private", "used_ms", "data"],
    ),
    table(
        "scripts",
        &["id", "owner", "private", "created_ms", "used_ms"],
    ),
    table(
        "session_reports",
        &[
            "session",
            "client",
            "owner",
            "cancelled",
            "created_ms",
            "updated_ms",
            "used_ms",
            "summary",
            "data",
        ],
    ),
];

/// Copies all `TABLES` from SQLite to PostgreSQL, and returns the number of rows.
pub(super) fn to_server(
    file: &Transaction<'_>,
    connection: &mut PgConnection,
) -> Result<u64, MoveError> {
    let mut all = 0;
    for table in &TABLES {
        let (name, columns) = (table.name, table.columns.join(", "));
        // Invites from before short links existed have no token.
        let read = columns.replace(" token", " coalesce(token, '') AS token");
        let order = if name == "jobs" { "rowid" } else { "1" };
        let placeholders: Vec<String> =
            (1..=table.columns.len()).map(|n| format!("${n}")).collect();
        let insert = format!(
            "INSERT INTO {name} ({columns}) OVERRIDING SYSTEM VALUE VALUES ({})",
            placeholders.join(", ")
        );
        connection.run(&format!("DELETE FROM {name}"))?;
        let sql = format!(
            "SELECT {read} FROM {name} {} ORDER BY {order}",
            without_removed(name)
        );
        let mut statement = file.prepare(&sql)?;
        let mut rows = statement.query(())?;
        let mut count = 0;
        while let Some(row) = rows.next()? {
            let values = (0..table.columns.len()).map(|index| row.get(index));
            let values: Vec<Value> = values.collect::<Result<_, _>>()?;
            let values: Vec<&dyn Param> = values.iter().map(|it| it as _).collect();
            connection
                .execute_each(&insert, &[&values])
                .map_err(PostgresError::from)?;
            count += 1;
        }
        check(name, count, connection.count(name)?)?;
        if let Some(serial) = table.serial {
            connection.run(&format!(
                "SELECT setval(pg_get_serial_sequence('{name}', '{serial}'), \
                 coalesce((SELECT max({serial}) FROM {name}), 0) + 1, false)"
            ))?;
        }
        all += count;
    }
    Ok(all)
}

/// Copies all `TABLES` from PostgreSQL to SQLite, and returns the number of rows.
pub(super) fn to_file(
    connection: &mut PgConnection,
    file: &Transaction<'_>,
) -> Result<u64, MoveError> {
    let mut all = 0;
    for table in &TABLES {
        let (name, columns) = (table.name, table.columns.join(", "));
        let order = if name == "jobs" { "serial" } else { "1" };
        let marks = vec!["?"; table.columns.len()].join(", ");
        file.execute(&format!("DELETE FROM {name}"), ())?;
        let mut insert =
            file.prepare(&format!("INSERT INTO {name} ({columns}) VALUES ({marks})"))?;
        let text_columns = text_columns(file, table)?;
        let sql = format!(
            "SELECT {columns} FROM {name} {} ORDER BY {order}",
            without_removed(name)
        );
        let rows = connection.all(&sql, &[], |row| {
            (0..row.len())
                .map(|index| from_postgres(row, index))
                .collect::<Result<Vec<Value>, _>>()
        })?;
        let count = rows.len() as u64;
        for mut row in rows {
            for (value, _) in row
                .iter_mut()
                .zip(&text_columns)
                .filter(|(_, is_text)| **is_text)
            {
                if let Value::Blob(bytes) = value {
                    let text = String::from_utf8(std::mem::take(bytes));
                    let text = text.map_err(|error| MoveError::Failed(error.to_string()))?;
                    *value = Value::Text(text);
                }
            }
            insert.execute(params_from_iter(row))?;
        }
        let written = file.query_row(&format!("SELECT count(*) FROM {name}"), (), |row| {
            row.get(0)
        })?;
        check(name, count, written)?;
        all += count;
    }
    Ok(all)
}

/// Returns the `WHERE` clause that skips a table's rows of jobs that are being deleted.
fn without_removed(table: &str) -> &'static str {
    match table {
        "jobs" => "WHERE id NOT IN (SELECT job FROM job_states WHERE outcome = 5)",
        "programs" => {
            "WHERE (hash, owner) IN (SELECT program, owner FROM jobs \
             WHERE id NOT IN (SELECT job FROM job_states WHERE outcome = 5))"
        }
        "job_receipts" | "job_inputs" | "result_files" | "checkpoints" | "job_logs"
        | "job_timelines" => "WHERE job NOT IN (SELECT job FROM job_states WHERE outcome = 5)",
        _ => "",
    }
}

pub(super) fn check(what: &str, read: u64, written: u64) -> Result<(), MoveError> {
    if read == written {
        return Ok(());
    }
    Err(MoveError::Differs {
        what: what.into(),
        read,
        written,
    })
}

/// Returns, for each column of `table`, whether its SQLite type is `TEXT`.
fn text_columns(file: &Transaction<'_>, table: &Table) -> rusqlite::Result<Vec<bool>> {
    let sql = "SELECT type = 'TEXT' FROM pragma_table_info(?1) WHERE name = ?2";
    let mut statement = file.prepare(sql)?;
    let columns = table.columns.iter();
    columns
        .map(|column| statement.query_row((table.name, column), |row| row.get(0)))
        .collect()
}

//! Data sets, as rows: how they were understood, and the files that their items name.

use rusqlite::{Connection, OptionalExtension, Row, Transaction, params};
use shared::ids::{DatasetId, Digest32};
use shared::time::UnixMillis;

use super::files::{self, standing};
use super::writing::Writing;
use crate::blob_index::{NewDataset, Page, Removal, StoredDataset};
use crate::error::corrupt;
use crate::sqlite::idempotency;

pub(super) fn add(writing: &Writing<'_>, new: &NewDataset) -> rusqlite::Result<Vec<Digest32>> {
    let transaction = writing.transaction;
    let mut missing = Vec::new();
    for file in &new.files {
        if !files::is_owned(transaction, *file, &new.owner)? {
            missing.push(*file);
        }
    }
    if !missing.is_empty() {
        return Ok(missing);
    }
    let understood = serde_json::to_string(&new.understood)
        .map_err(|error| rusqlite::Error::ToSqlConversionFailure(error.into()))?;
    let id = new.dataset.as_bytes();
    let sql = "INSERT INTO datasets (id, owner, created_ms, bytes, used_ms, understood) \
               VALUES (?1, ?2, ?3, ?4, ?5, ?6)";
    transaction.prepare_cached(sql)?.execute(params![
        id,
        new.owner,
        new.created_at.0,
        new.bytes,
        writing.running.0,
        understood
    ])?;
    let sql = "INSERT INTO dataset_files (dataset, file) VALUES (?1, ?2)";
    let mut statement = transaction.prepare_cached(sql)?;
    for file in &new.files {
        statement.execute(params![id, file.as_bytes()])?;
    }
    if let Some(answer) = &new.answer {
        idempotency::keep(writing, answer)?;
    }
    Ok(missing)
}

const COLUMNS: &str = "serial, id, created_ms, used_ms, understood, 0 AS datasets, \
     (SELECT count(*) FROM job_needs WHERE dataset = d.id) AS jobs";

pub(super) fn find(
    connection: &Connection,
    dataset: DatasetId,
) -> rusqlite::Result<Option<StoredDataset>> {
    let sql = format!("SELECT {COLUMNS} FROM datasets d WHERE id = ?1");
    connection
        .prepare_cached(&sql)?
        .query_row((dataset.as_bytes(),), stored)
        .optional()
}

pub(super) fn note_use(
    writing: &Writing<'_>,
    dataset: DatasetId,
    owner: &str,
) -> rusqlite::Result<Option<StoredDataset>> {
    let sql = "UPDATE datasets SET used_ms = ?3 WHERE id = ?1 AND owner = ?2";
    let used = writing.transaction.prepare_cached(sql)?.execute(params![
        dataset.as_bytes(),
        owner,
        writing.running.0
    ])?;
    if used == 0 {
        return Ok(None);
    }
    find(writing.transaction, dataset)
}

pub(super) fn list(
    connection: &Connection,
    owner: &str,
    page: Page,
) -> rusqlite::Result<Vec<StoredDataset>> {
    let sql = format!(
        "SELECT {COLUMNS} FROM datasets d WHERE owner = ?1 AND serial < ?2 \
         ORDER BY serial DESC LIMIT ?3"
    );
    let mut statement = connection.prepare_cached(&sql)?;
    let rows = statement.query_map(params![owner, page.before, page.limit], stored)?;
    rows.collect()
}

fn stored(row: &Row<'_>) -> rusqlite::Result<StoredDataset> {
    let understood = row.get_ref("understood")?.as_str()?;
    Ok(StoredDataset {
        dataset: DatasetId::from_bytes(row.get("id")?),
        created_at: UnixMillis(row.get("created_ms")?),
        understood: serde_json::from_str(understood).map_err(corrupt)?,
        standing: standing(row)?,
    })
}

pub(super) fn remove(
    transaction: &Transaction<'_>,
    dataset: DatasetId,
    owner: &str,
) -> rusqlite::Result<Removal> {
    let sql = "SELECT (SELECT count(*) FROM job_needs WHERE dataset = d.id) \
               FROM datasets d WHERE id = ?1 AND owner = ?2";
    let jobs: Option<u64> = transaction
        .prepare_cached(sql)?
        .query_row(params![dataset.as_bytes(), owner], |row| row.get(0))
        .optional()?;
    match jobs {
        None => Ok(Removal::Unknown),
        Some(0) => delete(transaction, dataset).map(|()| Removal::Last),
        Some(jobs) => Ok(Removal::Needed { jobs, datasets: 0 }),
    }
}

/// The files that it names count as used for as long as it was.
pub(super) fn delete(transaction: &Transaction<'_>, dataset: DatasetId) -> rusqlite::Result<()> {
    let id = dataset.as_bytes();
    let sql = "UPDATE files SET used_ms = max(used_ms, (SELECT used_ms FROM datasets WHERE id = ?1)) \
               WHERE hash IN (SELECT file FROM dataset_files WHERE dataset = ?1)";
    transaction.prepare_cached(sql)?.execute((id,))?;
    transaction
        .prepare_cached("DELETE FROM datasets WHERE id = ?1")?
        .execute((id,))?;
    Ok(())
}

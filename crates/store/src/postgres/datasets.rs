//! Data sets, as rows: how they were understood, and the files that their items name.

use shared::ids::{DatasetId, Digest32};
use tokio_postgres::Row;

use super::errors::PostgresError;
use super::files::{self, standing};
use super::handle::Writing;
use super::session::{Columns, Session, number};
use crate::blob_index::{NewDataset, Page, Removal, StoredDataset};
use crate::error::corrupt;
use crate::postgres::idempotency;

pub(super) fn add(
    writing: &mut Writing<'_>,
    new: &NewDataset,
) -> Result<Vec<Digest32>, PostgresError> {
    let running = number(writing.running.0);
    let session = &mut *writing.session;
    let mut missing = Vec::new();
    for file in &new.files {
        if !files::is_owned(session, *file, &new.owner)? {
            missing.push(*file);
        }
    }
    let id = new.dataset.as_bytes().as_slice();
    if !missing.is_empty() {
        session.execute("DELETE FROM blobs WHERE id = $1", &[&id])?;
        return Ok(missing);
    }
    let understood = serde_json::to_vec(&new.understood).map_err(corrupt)?;
    let sql = "INSERT INTO datasets (id, owner, created_ms, bytes, used_ms, understood) \
               VALUES ($1, $2, $3, $4, $5, $6)";
    let (created, bytes) = (number(new.created_at.0), number(new.bytes));
    session.execute(
        sql,
        &[&id, &new.owner, &created, &bytes, &running, &understood],
    )?;
    let files: Vec<&[u8]> = new
        .files
        .iter()
        .map(|it| it.as_bytes().as_slice())
        .collect();
    let sql = "INSERT INTO dataset_files (dataset, file) SELECT $1, unnest($2::bytea[])";
    session.execute(sql, &[&id, &files])?;
    if let Some(answer) = &new.answer {
        idempotency::keep(writing, answer)?;
    }
    Ok(missing)
}

const COLUMNS: &str = "serial, id, created_ms, used_ms, understood, 0::bigint AS datasets, \
     (SELECT count(*) FROM job_needs WHERE dataset = d.id) AS jobs";

pub(super) fn find(
    session: &mut Session,
    dataset: DatasetId,
) -> Result<Option<StoredDataset>, PostgresError> {
    let sql = format!("SELECT {COLUMNS} FROM datasets d WHERE id = $1");
    session.first(&sql, &[&dataset.as_bytes().as_slice()], stored)
}

pub(super) fn note_use(
    writing: &mut Writing<'_>,
    dataset: DatasetId,
    owner: &str,
) -> Result<Option<StoredDataset>, PostgresError> {
    let sql = "UPDATE datasets SET used_ms = $3 WHERE id = $1 AND owner = $2";
    let (id, running) = (dataset.as_bytes().as_slice(), number(writing.running.0));
    match writing.session.execute(sql, &[&id, &owner, &running])? {
        0 => Ok(None),
        _ => find(writing.session, dataset),
    }
}

pub(super) fn list(
    session: &mut Session,
    owner: &str,
    page: Page,
) -> Result<Vec<StoredDataset>, PostgresError> {
    let sql = format!(
        "SELECT {COLUMNS} FROM datasets d WHERE owner = $1 AND serial < $2 \
         ORDER BY serial DESC LIMIT $3"
    );
    let (before, limit) = (number(page.before), i64::from(page.limit));
    session.all(&sql, &[&owner, &before, &limit], stored)
}

fn stored(row: &Row) -> Result<StoredDataset, PostgresError> {
    Ok(StoredDataset {
        dataset: DatasetId::from_bytes(row.id("id")?),
        created_at: row.time("created_ms")?,
        understood: serde_json::from_slice(row.try_get("understood")?).map_err(corrupt)?,
        standing: standing(row)?,
    })
}

pub(super) fn remove(
    session: &mut Session,
    dataset: DatasetId,
    owner: &str,
) -> Result<Removal, PostgresError> {
    let sql = "SELECT (SELECT count(*) FROM job_needs WHERE dataset = d.id) AS jobs \
               FROM datasets d WHERE id = $1 AND owner = $2";
    let id = dataset.as_bytes().as_slice();
    match session.first(sql, &[&id, &owner], |row| row.count("jobs"))? {
        None => Ok(Removal::Unknown),
        Some(0) => delete(session, dataset).map(|()| Removal::Last),
        Some(jobs) => Ok(Removal::Needed { jobs, datasets: 0 }),
    }
}

/// The files that it names count as used for as long as it was.
pub(super) fn delete(session: &mut Session, dataset: DatasetId) -> Result<(), PostgresError> {
    let id = dataset.as_bytes().as_slice();
    let sql = "UPDATE files SET used_ms = greatest(used_ms, (SELECT used_ms FROM datasets WHERE id = $1)) \
               WHERE hash IN (SELECT file FROM dataset_files WHERE dataset = $1)";
    session.execute(sql, &[&id])?;
    session.execute("DELETE FROM datasets WHERE id = $1", &[&id])?;
    Ok(())
}

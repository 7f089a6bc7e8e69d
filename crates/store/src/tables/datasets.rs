//! The tables of datasets and of the files that their items refer to.

use shared::ids::{DatasetId, Digest32};

use super::backend::Tx;
use super::{files, idempotency};
use crate::blob_index::{NewDataset, Page, Removal, StoredDataset};
use crate::sql::{Row, Sql, SqlResult};
use crate::viewer::Viewer;

const SELECT: &str = "SELECT serial, id, created_ms, used_ms, understood, 0 AS datasets, \
                      (SELECT count(*) FROM job_needs WHERE dataset = d.id) AS jobs, \
                      (SELECT count(*) FROM job_inputs WHERE dataset = d.id) AS keepers FROM datasets d";

/// Returns the referenced files that the owner lacks; the dataset is stored only if there are none.
pub(super) fn add(tx: &mut Tx<'_>, new: &NewDataset) -> SqlResult<Vec<Digest32>> {
    let mut missing = Vec::new();
    for file in &new.files {
        if !files::is_owned(tx.db, *file, &new.owner)? {
            missing.push(*file);
        }
    }
    let id = new.dataset.as_bytes();
    if !missing.is_empty() {
        if tx.db.is_shared() {
            tx.db.execute("DELETE FROM blobs WHERE id = $1", &[id])?;
        }
        return Ok(missing);
    }
    let summary = serde_json::to_string(&new.summary)?;
    let sql = "INSERT INTO datasets (id, owner, created_ms, bytes, used_ms, understood) \
               VALUES ($1, $2, $3, $4, $5, $6)";
    tx.db.execute(
        sql,
        &[
            id,
            &new.owner,
            &new.created_at.0,
            &new.bytes,
            &tx.running.0,
            &summary,
        ],
    )?;
    let files: Vec<_> = new.files.iter().map(Digest32::as_bytes).collect();
    let sql = "INSERT INTO dataset_files (dataset, file) VALUES ($1, $2)";
    tx.db.execute_for(sql, id, &files)?;
    if let Some(record) = &new.idempotency {
        idempotency::keep(tx.db, record, tx.running)?;
    }
    Ok(missing)
}

pub(super) fn find(
    db: &mut dyn Sql,
    id: DatasetId,
    viewer: &Viewer,
) -> SqlResult<Option<StoredDataset>> {
    let is_visible = viewer.condition("owner", "private <> 0");
    let sql = format!("{SELECT} WHERE {is_visible} AND id = $2");
    db.first(&sql, &[&viewer.parameter(), id.as_bytes()], stored)
}

pub(super) fn mark_used(
    tx: &mut Tx<'_>,
    id: DatasetId,
    owner: &str,
) -> SqlResult<Option<StoredDataset>> {
    let sql = "UPDATE datasets SET used_ms = $3 WHERE id = $1 AND owner = $2";
    match tx
        .db
        .execute(sql, &[id.as_bytes(), &owner, &tx.running.0])?
    {
        0 => Ok(None),
        _ => find(tx.db, id, &Viewer::Admin),
    }
}

pub(super) fn list(db: &mut dyn Sql, owner: &str, page: Page) -> SqlResult<Vec<StoredDataset>> {
    let sql = format!("{SELECT} WHERE owner = $1 AND serial < $2 ORDER BY serial DESC LIMIT $3");
    db.all(&sql, &[&owner, &page.before, &page.limit], stored)
}

fn stored(row: &Row<'_>) -> SqlResult<StoredDataset> {
    Ok(StoredDataset {
        dataset: DatasetId::from_bytes(row.get("id")?),
        created_at: row.time("created_ms")?,
        summary: serde_json::from_str(&row.text("understood")?.unwrap_or_default())?,
        removability: files::removability(row)?,
    })
}

pub(super) fn remove(db: &mut dyn Sql, id: DatasetId, owner: &str) -> SqlResult<Removal> {
    let sql = format!("{SELECT} WHERE id = $1 AND owner = $2");
    match db.first(&sql, &[id.as_bytes(), &owner], |row| row.get("jobs"))? {
        None => Ok(Removal::Unknown),
        Some(0) => delete(db, id).map(|()| Removal::Last),
        Some(jobs) => Ok(Removal::Needed { jobs, datasets: 0 }),
    }
}

/// Deletes a dataset.
pub(super) fn delete(db: &mut dyn Sql, id: DatasetId) -> SqlResult<()> {
    pass_on_last_use(db, id)?;
    db.execute("DELETE FROM datasets WHERE id = $1", &[id.as_bytes()])
        .map(drop)
}

/// Marks a dataset that finished jobs keep as expired, and lets go of the files that its items refer to.
pub(super) fn expire(db: &mut dyn Sql, id: DatasetId) -> SqlResult<()> {
    let key = id.as_bytes();
    if db.is_shared() {
        // This waits for another node that is adding a job over the dataset, so the next statement sees that job.
        db.has("SELECT 1 FROM datasets WHERE id = $1 FOR UPDATE", &[key])?;
    }
    let sql = "UPDATE datasets SET expired = 1 WHERE id = $1 \
               AND NOT EXISTS (SELECT 1 FROM job_needs WHERE dataset = $1)";
    if db.execute(sql, &[key])? > 0 {
        pass_on_last_use(db, id)?;
        move_files(db, id, ["dataset_files", "released_files"])?;
    }
    Ok(())
}

/// Undoes [`expire`] for a job that is about to run. A file that was deleted meanwhile violates a foreign key.
pub(super) fn revive(db: &mut dyn Sql, id: DatasetId) -> SqlResult<()> {
    let sql = "UPDATE datasets SET expired = 0 WHERE id = $1 AND expired = 1";
    if db.execute(sql, &[id.as_bytes()])? > 0 {
        move_files(db, id, ["released_files", "dataset_files"])?;
    }
    Ok(())
}

/// Returns the files that a dataset's items refer to, and that its owner no longer has.
pub(super) fn missing_files(db: &mut dyn Sql, id: DatasetId) -> SqlResult<Vec<Digest32>> {
    let sql = "SELECT r.file FROM released_files r JOIN datasets d ON d.id = r.dataset WHERE r.dataset = $1 \
               AND NOT EXISTS (SELECT 1 FROM file_owners o WHERE o.hash = r.file AND o.owner = d.owner)";
    db.all(sql, &[id.as_bytes()], |row| {
        row.get("file").map(Digest32::from_bytes)
    })
}

/// Gives the files that a dataset refers to its time of last use, unless theirs is later.
fn pass_on_last_use(db: &mut dyn Sql, id: DatasetId) -> SqlResult<()> {
    let sql = "UPDATE files SET used_ms = greatest(used_ms, (SELECT used_ms FROM datasets WHERE id = $1)) \
               WHERE hash IN (SELECT file FROM dataset_files WHERE dataset = $1)";
    db.execute(sql, &[id.as_bytes()]).map(drop)
}

fn move_files(db: &mut dyn Sql, id: DatasetId, [from, to]: [&str; 2]) -> SqlResult<()> {
    let sql = format!(
        "INSERT INTO {to} (dataset, file) SELECT dataset, file FROM {from} WHERE dataset = $1"
    );
    db.execute(&sql, &[id.as_bytes()])?;
    let sql = format!("DELETE FROM {from} WHERE dataset = $1");
    db.execute(&sql, &[id.as_bytes()]).map(drop)
}

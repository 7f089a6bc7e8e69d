//! Files that people have sent, as rows.

use rusqlite::{Connection, OptionalExtension, Row, Transaction, params};
use shared::ids::Digest32;
use shared::time::UnixMillis;

use super::writing::Writing;
use crate::blob_index::{KEEPING, NewFile, Page, Removability, Removal, StoredFile};
use crate::sqlite::idempotency;

pub(super) fn add(writing: &Writing<'_>, file: &NewFile) -> rusqlite::Result<bool> {
    let (transaction, hash) = (writing.transaction, file.hash.as_bytes());
    let sql = "INSERT INTO files (hash, bytes, used_ms) VALUES (?1, ?2, ?3) \
               ON CONFLICT (hash) DO UPDATE SET used_ms = ?3";
    transaction
        .prepare_cached(sql)?
        .execute(params![hash, file.bytes, writing.running.0])?;
    let sql = "INSERT INTO file_owners (hash, owner, created_ms) VALUES (?1, ?2, ?3) \
               ON CONFLICT (hash, owner) DO NOTHING";
    let added =
        transaction
            .prepare_cached(sql)?
            .execute(params![hash, file.owner, writing.now.0])?;
    let is_new = added > 0;
    if let Some(mut named) = file.answer.clone() {
        if !is_new {
            named.answer.status = 200;
        }
        idempotency::keep(writing, &named)?;
    }
    Ok(is_new)
}

pub(super) fn is_owned(
    connection: &Connection,
    file: Digest32,
    owner: &str,
) -> rusqlite::Result<bool> {
    connection
        .prepare_cached("SELECT 1 FROM file_owners WHERE hash = ?1 AND owner = ?2")?
        .exists((file.as_bytes(), owner))
}

pub(super) fn note_use(
    writing: &Writing<'_>,
    file: Digest32,
    owner: &str,
) -> rusqlite::Result<Option<u64>> {
    let sql = "UPDATE files SET used_ms = ?3 WHERE hash = ?1 \
               AND EXISTS (SELECT 1 FROM file_owners WHERE hash = ?1 AND owner = ?2) \
               RETURNING bytes";
    writing
        .transaction
        .prepare_cached(sql)?
        .query_row(params![file.as_bytes(), owner, writing.running.0], |row| {
            row.get(0)
        })
        .optional()
}

/// Unfinished jobs that need `f.hash`, by themselves or for their data sets; and these.
const NEEDS: &str = "(SELECT count(DISTINCT job) FROM job_needs WHERE file = f.hash \
         OR dataset IN (SELECT dataset FROM dataset_files WHERE file = f.hash)) AS jobs, \
     (SELECT count(*) FROM dataset_files WHERE file = f.hash) AS datasets";

pub(super) fn list(
    connection: &Connection,
    owner: &str,
    page: Page,
) -> rusqlite::Result<Vec<StoredFile>> {
    let sql = format!(
        "SELECT o.serial, f.hash, f.bytes, o.created_ms, f.used_ms, {NEEDS} \
         FROM file_owners o JOIN files f ON f.hash = o.hash \
         WHERE o.owner = ?1 AND o.serial < ?2 ORDER BY o.serial DESC LIMIT ?3"
    );
    let mut statement = connection.prepare_cached(&sql)?;
    let rows = statement.query_map(params![owner, page.before, page.limit], |row| {
        Ok(StoredFile {
            hash: Digest32::from_bytes(row.get("hash")?),
            bytes: row.get("bytes")?,
            created_at: UnixMillis(row.get("created_ms")?),
            standing: standing(row)?,
        })
    })?;
    rows.collect()
}

/// What a row says of something that is stored, whatever it is.
pub(super) fn standing(row: &Row<'_>) -> rusqlite::Result<Removability> {
    Ok(Removability {
        serial: row.get("serial")?,
        used_at: UnixMillis(row.get("used_ms")?),
        jobs: row.get("jobs")?,
        datasets: row.get("datasets")?,
    })
}

pub(super) fn remove(
    transaction: &Transaction<'_>,
    file: Digest32,
    owner: &str,
) -> rusqlite::Result<Removal> {
    let hash = file.as_bytes();
    let found: Option<(u64, u64)> = transaction
        .prepare_cached(KEEPING)?
        .query_row(params![hash, owner], |row| Ok((row.get(0)?, row.get(1)?)))
        .optional()?;
    match found {
        None => return Ok(Removal::Unknown),
        Some((0, 0)) => {}
        Some((jobs, datasets)) => return Ok(Removal::Needed { jobs, datasets }),
    }
    transaction
        .prepare_cached("DELETE FROM file_owners WHERE hash = ?1 AND owner = ?2")?
        .execute(params![hash, owner])?;
    let sql = "DELETE FROM files WHERE hash = ?1 \
               AND NOT EXISTS (SELECT 1 FROM file_owners WHERE hash = ?1)";
    let removed = transaction.prepare_cached(sql)?.execute((hash,))?;
    Ok(if removed > 0 {
        Removal::Last
    } else {
        Removal::Shared
    })
}

//! Files that people have sent, as rows.

use shared::ids::Digest32;
use tokio_postgres::Row;

use super::errors::PostgresError;
use super::handle::Writing;
use super::session::{Columns, Session, number};
use crate::blob_index::{KEEPING, NewFile, Page, Removability, Removal, StoredFile};
use crate::postgres::idempotency;

pub(super) fn add(writing: &mut Writing<'_>, file: &NewFile) -> Result<bool, PostgresError> {
    let hash = file.hash.as_bytes().as_slice();
    let (now, running) = (number(writing.now.0), number(writing.running.0));
    let session = &mut *writing.session;
    let sql = "INSERT INTO files (hash, bytes, used_ms) VALUES ($1, $2, $3) \
               ON CONFLICT (hash) DO UPDATE SET used_ms = $3";
    session.execute(sql, &[&hash, &number(file.bytes), &running])?;
    let sql = "INSERT INTO file_owners (hash, owner, created_ms) VALUES ($1, $2, $3) \
               ON CONFLICT (hash, owner) DO NOTHING";
    let is_new = session.execute(sql, &[&hash, &file.owner, &now])? > 0;
    if let Some(mut named) = file.answer.clone() {
        if !is_new {
            named.answer.status = 200;
        }
        idempotency::keep(writing, &named)?;
    }
    Ok(is_new)
}

pub(super) fn is_owned(
    session: &mut Session,
    file: Digest32,
    owner: &str,
) -> Result<bool, PostgresError> {
    session.has(
        "SELECT 1 FROM file_owners WHERE hash = $1 AND owner = $2",
        &[&file.as_bytes().as_slice(), &owner],
    )
}

pub(super) fn note_use(
    writing: &mut Writing<'_>,
    file: Digest32,
    owner: &str,
) -> Result<Option<u64>, PostgresError> {
    let sql = "UPDATE files SET used_ms = $3 WHERE hash = $1 \
               AND EXISTS (SELECT 1 FROM file_owners WHERE hash = $1 AND owner = $2) \
               RETURNING bytes";
    let (hash, running) = (file.as_bytes().as_slice(), number(writing.running.0));
    writing
        .session
        .first(sql, &[&hash, &owner, &running], |row| row.count("bytes"))
}

/// Unfinished jobs that need `f.hash`, by themselves or for their data sets; and these.
const NEEDS: &str = "(SELECT count(DISTINCT job) FROM job_needs WHERE file = f.hash \
         OR dataset IN (SELECT dataset FROM dataset_files WHERE file = f.hash)) AS jobs, \
     (SELECT count(*) FROM dataset_files WHERE file = f.hash) AS datasets";

pub(super) fn list(
    session: &mut Session,
    owner: &str,
    page: Page,
) -> Result<Vec<StoredFile>, PostgresError> {
    let sql = format!(
        "SELECT o.serial, f.hash, f.bytes, o.created_ms, f.used_ms, {NEEDS} \
         FROM file_owners o JOIN files f ON f.hash = o.hash \
         WHERE o.owner = $1 AND o.serial < $2 ORDER BY o.serial DESC LIMIT $3"
    );
    let (before, limit) = (number(page.before), i64::from(page.limit));
    session.all(&sql, &[&owner, &before, &limit], |row| {
        Ok(StoredFile {
            hash: Digest32::from_bytes(row.id("hash")?),
            bytes: row.count("bytes")?,
            created_at: row.time("created_ms")?,
            standing: standing(row)?,
        })
    })
}

/// What a row says of something that is stored, whatever it is.
pub(super) fn standing(row: &Row) -> Result<Removability, PostgresError> {
    Ok(Removability {
        serial: row.count("serial")?,
        used_at: row.time("used_ms")?,
        jobs: row.count("jobs")?,
        datasets: row.count("datasets")?,
    })
}

pub(super) fn remove(
    session: &mut Session,
    file: Digest32,
    owner: &str,
) -> Result<Removal, PostgresError> {
    let hash = file.as_bytes().as_slice();
    let found = session.first(KEEPING, &[&hash, &owner], |row| {
        Ok((row.count("jobs")?, row.count("datasets")?))
    })?;
    match found {
        None => return Ok(Removal::Unknown),
        Some((0, 0)) => {}
        Some((jobs, datasets)) => return Ok(Removal::Needed { jobs, datasets }),
    }
    let sql = "DELETE FROM file_owners WHERE hash = $1 AND owner = $2";
    session.execute(sql, &[&hash, &owner])?;
    let sql = "DELETE FROM files WHERE hash = $1 \
               AND NOT EXISTS (SELECT 1 FROM file_owners WHERE hash = $1)";
    Ok(match session.execute(sql, &[&hash])? {
        0 => Removal::Shared,
        _ => Removal::Last,
    })
}

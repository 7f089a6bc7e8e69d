//! The tables of uploaded files and their owners.

use shared::ids::{Digest32, JobId, ShardIndex};

use super::backend::Tx;
use super::idempotency;
use crate::blob_index::{NewFile, Page, Removability, Removal, StoredFile};
use crate::outcomes::REMOVED;
use crate::sql::{Row, Sql, SqlResult, number};
use crate::viewer::Viewer;

pub(super) fn add(tx: &mut Tx<'_>, file: &NewFile) -> SqlResult<bool> {
    let hash = file.hash.as_bytes();
    let sql = "INSERT INTO files (hash, bytes, used_ms) VALUES ($1, $2, $3) \
               ON CONFLICT (hash) DO UPDATE SET used_ms = $3";
    tx.db.execute(sql, &[hash, &file.bytes, &tx.running.0])?;
    let sql = "INSERT INTO file_owners (hash, owner, created_ms) VALUES ($1, $2, $3) \
               ON CONFLICT (hash, owner) DO NOTHING";
    let is_new = tx.db.execute(sql, &[hash, &file.owner, &tx.now.0])? > 0;
    if let Some(mut record) = file.idempotency.clone() {
        if !is_new {
            record.response.status = 200;
        }
        idempotency::keep(tx.db, &record, tx.running)?;
    }
    Ok(is_new)
}

/// Adds a file without an owner, which stays as long as the result.
pub(super) fn add_to_result(
    tx: &mut Tx<'_>,
    (job, shard): (JobId, Option<ShardIndex>),
    file: Digest32,
    bytes: u64,
) -> SqlResult<()> {
    let sql = "INSERT INTO files (hash, bytes, used_ms) VALUES ($1, $2, $3) ON CONFLICT (hash) DO UPDATE SET used_ms = $3";
    tx.db
        .execute(sql, &[file.as_bytes(), &bytes, &tx.running.0])?;
    // Once the job has ended, no result that names the file can count.
    let sql = "INSERT INTO result_files (job, shard, file) SELECT job, $2, $3 FROM job_states \
               WHERE job = $1 AND outcome IS NULL ON CONFLICT DO NOTHING";
    let shard = shard.map_or(-1, |it| number(it.0));
    tx.db
        .execute(sql, &[job.as_bytes(), &shard, file.as_bytes()])
        .map(drop)
}

/// Detaches the files from all results of a job, and returns them.
pub(super) fn release_results(db: &mut dyn Sql, job: JobId) -> SqlResult<Vec<Digest32>> {
    let sql = "DELETE FROM result_files WHERE job = $1 RETURNING file";
    db.all(sql, &[job.as_bytes()], |row| {
        row.get("file").map(Digest32::from_bytes)
    })
}

pub(super) fn is_in_result(db: &mut dyn Sql, file: Digest32, viewer: &Viewer) -> SqlResult<bool> {
    let is_visible = viewer.condition("j.owner", "j.private <> 0");
    // An expired job keeps its rows until the sweeper comes.
    let sql = format!(
        "SELECT 1 FROM result_files r JOIN job_states s ON s.job = r.job JOIN jobs j ON j.id = r.job \
         WHERE {is_visible} AND r.file = $2 AND CAST(coalesce(s.outcome, 0) AS BIGINT) <> $3 LIMIT 1"
    );
    db.has(
        &sql,
        &[&viewer.parameter(), file.as_bytes(), &i64::from(REMOVED)],
    )
}

pub(super) fn is_owned(db: &mut dyn Sql, file: Digest32, owner: &str) -> SqlResult<bool> {
    let sql = "SELECT 1 FROM file_owners WHERE hash = $1 AND owner = $2";
    db.has(sql, &[file.as_bytes(), &owner])
}

pub(super) fn mark_used(tx: &mut Tx<'_>, file: Digest32, owner: &str) -> SqlResult<Option<u64>> {
    let sql = "UPDATE files SET used_ms = $3 WHERE hash = $1 \
               AND EXISTS (SELECT 1 FROM file_owners WHERE hash = $1 AND owner = $2) RETURNING bytes";
    tx.db
        .first(sql, &[file.as_bytes(), &owner, &tx.running.0], |row| {
            row.get("bytes")
        })
}

pub(super) fn size_if_used_since(
    db: &mut dyn Sql,
    file: Digest32,
    owner: &str,
    since_ms: u64,
) -> SqlResult<Option<u64>> {
    let sql = "SELECT bytes FROM files WHERE hash = $1 AND used_ms >= $3 \
               AND EXISTS (SELECT 1 FROM file_owners WHERE hash = $1 AND owner = $2)";
    db.first(sql, &[file.as_bytes(), &owner, &since_ms], |row| {
        row.get("bytes")
    })
}

pub(super) fn list(db: &mut dyn Sql, owner: &str, page: Page) -> SqlResult<Vec<StoredFile>> {
    // Equal files are stored once. Counting the uses of others would tell a key that it has guessed their content.
    let sql = "SELECT o.serial, f.hash, f.bytes, o.created_ms, f.used_ms, \
               (SELECT count(DISTINCT job) FROM job_needs JOIN jobs j ON j.id = job WHERE (file = f.hash \
                OR dataset IN (SELECT dataset FROM dataset_files WHERE file = f.hash)) \
                AND j.owner = o.owner) AS jobs, \
               (SELECT count(*) FROM dataset_files JOIN datasets d ON d.id = dataset WHERE file = f.hash \
                AND d.owner = o.owner) AS datasets, \
               (SELECT count(*) FROM job_inputs JOIN jobs j ON j.id = job WHERE file = f.hash \
                AND j.owner = o.owner) AS keepers \
               FROM file_owners o JOIN files f ON f.hash = o.hash \
               WHERE o.owner = $1 AND o.serial < $2 ORDER BY o.serial DESC LIMIT $3";
    db.all(sql, &[&owner, &page.before, &page.limit], |row| {
        Ok(StoredFile {
            hash: Digest32::from_bytes(row.get("hash")?),
            bytes: row.get("bytes")?,
            created_at: row.time("created_ms")?,
            removability: removability(row)?,
        })
    })
}

pub(super) fn removability(row: &Row<'_>) -> SqlResult<Removability> {
    Ok(Removability {
        serial: row.get("serial")?,
        used_at: row.time("used_ms")?,
        jobs: row.get("jobs")?,
        datasets: row.get("datasets")?,
        keepers: row.get("keepers")?,
    })
}

pub(super) fn remove(db: &mut dyn Sql, file: Digest32, owner: &str) -> SqlResult<Removal> {
    // The owner's own jobs and datasets block the removal, and so do those of others if it is the last owner.
    let sql = "WITH mine AS (SELECT hash, owner, NOT EXISTS \
               (SELECT 1 FROM file_owners other WHERE other.hash = o.hash AND other.owner <> o.owner) AS is_last \
               FROM file_owners o WHERE hash = $1 AND owner = $2) \
               SELECT (SELECT count(DISTINCT job) FROM job_needs JOIN jobs j ON j.id = job \
               WHERE (file = mine.hash OR dataset IN (SELECT dataset FROM dataset_files WHERE file = mine.hash)) \
               AND (is_last OR j.owner = mine.owner)) AS jobs, \
               (SELECT count(*) FROM dataset_files JOIN datasets d ON d.id = dataset \
               WHERE file = mine.hash AND (is_last OR d.owner = mine.owner)) AS datasets FROM mine";
    let hash = file.as_bytes();
    match db.first(sql, &[hash, &owner], |row| {
        Ok((row.get("jobs")?, row.get("datasets")?))
    })? {
        None => return Ok(Removal::Unknown),
        Some((0, 0)) => {}
        Some((jobs, datasets)) => return Ok(Removal::Needed { jobs, datasets }),
    }
    for sql in [
        "DELETE FROM file_owners WHERE hash = $1 AND owner = $2",
        "DELETE FROM job_inputs WHERE file = $1 AND EXISTS (SELECT 1 FROM jobs WHERE id = job AND owner = $2)",
    ] {
        db.execute(sql, &[hash, &owner])?;
    }
    let sql = "DELETE FROM files WHERE hash = $1 AND NOT EXISTS (SELECT 1 FROM file_owners WHERE hash = $1) \
               AND NOT EXISTS (SELECT 1 FROM result_files WHERE file = $1)";
    Ok(match db.execute(sql, &[hash])? {
        0 => Removal::Shared,
        _ => Removal::Last,
    })
}

//! Deletion of the files and datasets that nothing keeps.

use shared::ids::{DatasetId, Digest32};
use shared::time::UnixMillis;

use super::datasets;
use crate::blob_index::Stored;
use crate::sql::{Row, Sql, SqlResult};

/// The limit on blobs deleted in one transaction.
const MAX_REMOVED: i64 = 256;

/// The condition for a row of `files` that nothing refers to, and that has been unused since `$1`. A file without an
/// owner was part of a result, and is deleted as soon as its job is gone.
const UNUSED_FILE: &str = "(used_ms < $1 OR NOT EXISTS (SELECT 1 FROM file_owners o WHERE o.hash = files.hash)) \
                           AND NOT EXISTS (SELECT 1 FROM result_files WHERE file = files.hash) \
                           AND NOT EXISTS (SELECT 1 FROM job_needs WHERE file = files.hash) \
                           AND NOT EXISTS (SELECT 1 FROM job_inputs WHERE file = files.hash) \
                           AND NOT EXISTS (SELECT 1 FROM dataset_files WHERE file = files.hash)";
/// The condition for a row of `datasets` that has been unused since `$1`. Finished jobs may still keep it.
const UNUSED_DATASET: &str = "expired = 0 AND used_ms < $1 \
                              AND NOT EXISTS (SELECT 1 FROM job_needs WHERE dataset = datasets.id)";
/// The condition for a row of `datasets` that stayed only for jobs, all of which are gone.
const ORPHANED_DATASET: &str =
    "expired = 1 AND NOT EXISTS (SELECT 1 FROM job_inputs WHERE dataset = datasets.id)";

/// Deletes blobs that have been unused since `before`, least recently used first, until `bytes` are freed or a batch is
/// full. The result is empty only if there are none.
pub(super) fn remove_oldest(
    db: &mut dyn Sql,
    before: UnixMillis,
    bytes: u64,
) -> SqlResult<Vec<Stored>> {
    let sql = format!(
        "SELECT hash AS id, bytes, used_ms FROM files WHERE {UNUSED_FILE} \
         UNION ALL SELECT id, bytes, used_ms FROM datasets WHERE {UNUSED_DATASET} \
         UNION ALL SELECT id, bytes, used_ms FROM datasets WHERE {ORPHANED_DATASET} \
         ORDER BY used_ms LIMIT $2"
    );
    let (mut removed, mut freed) = (Vec::new(), 0_u64);
    // A dataset that jobs keep frees nothing itself, but the next round finds its files.
    while removed.is_empty() && freed < bytes {
        let unused = db.all(&sql, &[&before.0, &MAX_REMOVED], |row| {
            Ok((stored(row)?, row.get("bytes")?))
        })?;
        if unused.is_empty() {
            break;
        }
        for (blob, size) in unused {
            if freed < bytes && remove(db, blob, before)? {
                freed = freed.saturating_add(size);
                removed.push(blob);
            }
        }
    }
    Ok(removed)
}

/// Deletes a blob if nothing keeps it and it has been unused since `before`. Returns whether it did.
pub(super) fn remove(db: &mut dyn Sql, blob: Stored, before: UnixMillis) -> SqlResult<bool> {
    match blob {
        Stored::File(hash) => {
            let sql = format!("DELETE FROM files WHERE hash = $2 AND {UNUSED_FILE}");
            Ok(db.execute(&sql, &[&before.0, hash.as_bytes()])? > 0)
        }
        Stored::Dataset(id) => {
            let sql = format!(
                "SELECT 1 FROM datasets WHERE id = $2 AND ({UNUSED_DATASET} OR {ORPHANED_DATASET})"
            );
            if !db.has(&sql, &[&before.0, id.as_bytes()])? {
                return Ok(false);
            }
            let sql = "SELECT 1 FROM job_inputs WHERE dataset = $1 LIMIT 1";
            match db.has(sql, &[id.as_bytes()])? {
                true => datasets::expire(db, id).map(|()| false),
                false => datasets::delete(db, id).map(|()| true),
            }
        }
    }
}

/// Reads a blob id, whose length tells files from datasets.
pub(super) fn stored(row: &Row<'_>) -> SqlResult<Stored> {
    let id: Vec<u8> = row.get("id")?;
    Ok(match id[..].try_into() {
        Ok(hash) => Stored::File(Digest32::from_bytes(hash)),
        Err(_) => Stored::Dataset(DatasetId::from_bytes(id[..].try_into()?)),
    })
}

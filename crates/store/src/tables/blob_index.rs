//! The index of files and datasets, and the queries that span both kinds.

use shared::ids::{DatasetId, Digest32, JobId, ShardIndex};
use shared::time::UnixMillis;

use super::backend::SqlStore;
use super::{datasets, files, receipts};
use crate::blob_index::{
    BlobChunk, BlobIndex, DatabaseUsage, NewDataset, NewFile, OwnedBlob, Page, Removal, Stored,
    StoredDataset, StoredFile,
};
use crate::error::StoreFuture;
use crate::sql::{Row, Sql, SqlResult};
use crate::tables::blob_refs;
use crate::viewer::Viewer;

/// The limit on blobs deleted in one transaction.
const MAX_REMOVED: i64 = 256;

impl<S: SqlStore> BlobIndex for S {
    fn add_file(&self, file: NewFile) -> StoreFuture<bool> {
        self.update(move |tx| files::add(tx, &file))
    }

    fn use_file(&self, file: Digest32, owner: String) -> StoreFuture<Option<u64>> {
        self.update(move |tx| files::mark_used(tx, file, &owner))
    }

    fn recent_file(
        &self,
        file: Digest32,
        owner: String,
        within_ms: u64,
    ) -> StoreFuture<Option<u64>> {
        let since = self.running().0.saturating_sub(within_ms);
        self.query(move |db| files::size_if_used_since(db, file, &owner, since))
    }

    fn add_result_file(
        &self,
        result: (JobId, Option<ShardIndex>),
        file: Digest32,
        bytes: u64,
    ) -> StoreFuture<()> {
        self.update(move |tx| {
            receipts::touch(tx, result.0)?;
            files::add_to_result(tx, result, file, bytes)
        })
    }

    fn is_result_file(&self, file: Digest32, viewer: Viewer) -> StoreFuture<bool> {
        self.query(move |db| files::is_in_result(db, file, &viewer))
    }

    fn job_usage(&self) -> StoreFuture<DatabaseUsage> {
        self.usage()
    }

    fn jobs_needing(&self, file: Digest32) -> StoreFuture<Vec<JobId>> {
        self.query(move |db| blob_refs::jobs_using(db, file))
    }

    fn files(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredFile>> {
        self.query(move |db| files::list(db, &owner, page))
    }

    fn remove_file(&self, file: Digest32, owner: String) -> StoreFuture<Removal> {
        self.update(move |tx| files::remove(tx.db, file, &owner))
    }

    fn add_dataset(&self, dataset: NewDataset) -> StoreFuture<Vec<Digest32>> {
        self.update(move |tx| datasets::add(tx, &dataset))
    }

    fn dataset(&self, dataset: DatasetId, viewer: Viewer) -> StoreFuture<Option<StoredDataset>> {
        self.query(move |db| datasets::find(db, dataset, &viewer))
    }

    fn use_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Option<StoredDataset>> {
        self.update(move |tx| datasets::mark_used(tx, dataset, &owner))
    }

    fn datasets(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredDataset>> {
        self.query(move |db| datasets::list(db, &owner, page))
    }

    fn remove_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Removal> {
        self.update(move |tx| datasets::remove(tx.db, dataset, &owner))
    }

    fn remove_unused(&self, before: UnixMillis, bytes: u64) -> StoreFuture<Vec<Stored>> {
        self.update(move |tx| remove_unused(tx.db, before, bytes))
    }

    fn remove_orphans(&self, candidates: Vec<Digest32>) -> StoreFuture<Vec<Stored>> {
        self.update(move |tx| {
            let mut removed = Vec::new();
            for &file in &candidates {
                removed.extend(files::remove_orphan(tx.db, file)?.then_some(Stored::File(file)));
            }
            Ok(removed)
        })
    }

    fn put_chunk(&self, chunk: BlobChunk, bytes: Vec<u8>) -> StoreFuture<()> {
        self.update(move |tx| {
            if tx.db.is_shared() {
                let sql = "INSERT INTO blobs (id, part, piece, data) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
                tx.db.execute(sql, &[&id_of(&chunk.stored), &chunk.part, &chunk.piece, &bytes])?;
            }
            Ok(())
        })
    }

    fn get_chunk(&self, chunk: BlobChunk) -> StoreFuture<Option<Vec<u8>>> {
        self.query(move |db| {
            if !db.is_shared() {
                return Ok(None);
            }
            let sql = "SELECT data FROM blobs WHERE id = $1 AND part = $2 AND piece = $3";
            db.first(
                sql,
                &[&id_of(&chunk.stored), &chunk.part, &chunk.piece],
                |row| row.get("data"),
            )
        })
    }

    fn inventory(&self) -> StoreFuture<Vec<OwnedBlob>> {
        self.query(|db| {
            let sql = "SELECT hash AS id, bytes, owner FROM files LEFT JOIN file_owners USING (hash) \
                       UNION SELECT f.hash, f.bytes, j.owner FROM result_files r \
                       JOIN files f ON f.hash = r.file JOIN jobs j ON j.id = r.job \
                       UNION ALL SELECT id, bytes, owner FROM datasets";
            db.all(sql, &[], |row| {
                Ok(OwnedBlob {
                    stored: stored(row)?,
                    bytes: row.get("bytes")?,
                    owner: row.get("owner")?,
                })
            })
        })
    }
}

pub(crate) fn all_blobs(db: &mut dyn Sql) -> SqlResult<Vec<Stored>> {
    db.all(
        "SELECT hash AS id FROM files UNION ALL SELECT id FROM datasets",
        &[],
        stored,
    )
}

fn remove_unused(db: &mut dyn Sql, before: UnixMillis, bytes: u64) -> SqlResult<Vec<Stored>> {
    // A file without an owner was part of a result, and is deleted as soon as its job is gone.
    let sql = "SELECT hash AS id, bytes, used_ms FROM files f \
               WHERE (used_ms < $1 OR NOT EXISTS (SELECT 1 FROM file_owners WHERE hash = f.hash)) \
               AND NOT EXISTS (SELECT 1 FROM result_files WHERE file = f.hash) \
               AND NOT EXISTS (SELECT 1 FROM job_needs WHERE file = f.hash) \
               AND NOT EXISTS (SELECT 1 FROM dataset_files WHERE file = f.hash) \
               UNION ALL SELECT id, bytes, used_ms FROM datasets d WHERE used_ms < $1 \
               AND NOT EXISTS (SELECT 1 FROM job_needs WHERE dataset = d.id) \
               ORDER BY used_ms LIMIT $2";
    let unused = db.all(sql, &[&before.0, &MAX_REMOVED], |row| {
        Ok((stored(row)?, row.get("bytes")?))
    })?;
    let (mut removed, mut freed) = (Vec::new(), 0_u64);
    for (stored, size) in unused {
        if freed >= bytes {
            break;
        }
        freed = freed.saturating_add(size);
        match stored {
            Stored::File(hash) => db
                .execute("DELETE FROM files WHERE hash = $1", &[hash.as_bytes()])
                .map(drop)?,
            Stored::Dataset(id) => datasets::delete(db, id)?,
        }
        removed.push(stored);
    }
    Ok(removed)
}

const fn id_of(stored: &Stored) -> &[u8] {
    match stored {
        Stored::File(hash) => hash.as_bytes(),
        Stored::Dataset(id) => id.as_bytes(),
    }
}

/// Reads a blob id, whose length tells files from datasets.
fn stored(row: &Row<'_>) -> SqlResult<Stored> {
    let id: Vec<u8> = row.get("id")?;
    Ok(match id[..].try_into() {
        Ok(hash) => Stored::File(Digest32::from_bytes(hash)),
        Err(_) => Stored::Dataset(DatasetId::from_bytes(id[..].try_into()?)),
    })
}

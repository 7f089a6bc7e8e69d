//! The index of files and datasets, and the queries that span both kinds.

use shared::ids::{DatasetId, Digest32, JobId, ShardIndex};
use shared::time::UnixMillis;

use super::backend::SqlStore;
use super::unused_blobs::{self, stored};
use super::{datasets, files, receipts};
use crate::blob_index::{
    BlobChunk, BlobIndex, DatabaseUsage, NewDataset, NewFile, OwnedBlob, Page, Removal, Stored,
    StoredDataset, StoredFile,
};
use crate::error::StoreFuture;
use crate::sql::{Sql, SqlResult};
use crate::tables::blob_refs;
use crate::viewer::Viewer;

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

    fn missing_files(&self, dataset: DatasetId) -> StoreFuture<Vec<Digest32>> {
        self.query(move |db| datasets::missing_files(db, dataset))
    }

    fn datasets(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredDataset>> {
        self.query(move |db| datasets::list(db, &owner, page))
    }

    fn remove_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Removal> {
        self.update(move |tx| datasets::remove(tx.db, dataset, &owner))
    }

    fn remove_unused(&self, before: UnixMillis, bytes: u64) -> StoreFuture<Vec<Stored>> {
        self.update(move |tx| unused_blobs::remove_oldest(tx.db, before, bytes))
    }

    fn remove_orphans(&self, blobs: Vec<Stored>, before: UnixMillis) -> StoreFuture<Vec<Stored>> {
        self.update(move |tx| {
            let mut removed = Vec::new();
            for &blob in &blobs {
                removed.extend(unused_blobs::remove(tx.db, blob, before)?.then_some(blob));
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
                       UNION SELECT id, bytes, owner FROM datasets \
                       UNION SELECT d.id, d.bytes, j.owner FROM job_inputs i \
                       JOIN datasets d ON d.id = i.dataset JOIN jobs j ON j.id = i.job";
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

const fn id_of(stored: &Stored) -> &[u8] {
    match stored {
        Stored::File(hash) => hash.as_bytes(),
        Stored::Dataset(id) => id.as_bytes(),
    }
}

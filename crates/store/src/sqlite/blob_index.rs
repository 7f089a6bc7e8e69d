//! What is stored for people, files and data sets alike. Not here: the rows of each kind (`files`,
//! `datasets`), and what keeps them (`needs`).

use std::future::ready;

use rusqlite::types::FromSqlError;
use rusqlite::{Connection, Row, Transaction, params};
use shared::ids::{DatasetId, Digest32, JobId};
use shared::time::UnixMillis;

use super::handle::SqliteStore;
use super::{datasets, files, needs};
use crate::blob_index::{
    BlobChunk, BlobIndex, INVENTORY, JobUsage, NewDataset, NewFile, OwnedBlob, Page, Removal,
    Stored, StoredDataset, StoredFile,
};
use crate::error::StoreFuture;

/// Files and data sets that are forgotten in one transaction.
const MAX_REMOVED: u32 = 256;

impl BlobIndex for SqliteStore {
    fn add_file(&self, file: NewFile) -> StoreFuture<bool> {
        self.write(move |writing| files::add(writing, &file))
    }

    fn use_file(&self, file: Digest32, owner: String) -> StoreFuture<Option<u64>> {
        self.write(move |writing| files::note_use(writing, file, &owner))
    }

    fn job_usage(&self) -> StoreFuture<JobUsage> {
        self.read(|connection| {
            let pragma =
                |name| connection.pragma_query_value(None, name, |row| row.get::<_, u64>(0));
            let pages = pragma("page_count")?.saturating_sub(pragma("freelist_count")?);
            Ok(JobUsage::File(pages * pragma("page_size")?))
        })
    }

    fn jobs_needing(&self, file: Digest32) -> StoreFuture<Vec<JobId>> {
        self.read(move |connection| needs::needing(connection, file))
    }

    fn files(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredFile>> {
        self.read(move |connection| files::list(connection, &owner, page))
    }

    fn remove_file(&self, file: Digest32, owner: String) -> StoreFuture<Removal> {
        self.write(move |writing| files::remove(writing.transaction, file, &owner))
    }

    fn add_dataset(&self, dataset: NewDataset) -> StoreFuture<Vec<Digest32>> {
        self.write(move |writing| datasets::add(writing, &dataset))
    }

    fn dataset(&self, dataset: DatasetId) -> StoreFuture<Option<StoredDataset>> {
        self.read(move |connection| datasets::find(connection, dataset))
    }

    fn use_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Option<StoredDataset>> {
        self.write(move |writing| datasets::note_use(writing, dataset, &owner))
    }

    fn datasets(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredDataset>> {
        self.read(move |connection| datasets::list(connection, &owner, page))
    }

    fn remove_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Removal> {
        self.write(move |writing| datasets::remove(writing.transaction, dataset, &owner))
    }

    fn remove_unused(&self, before: UnixMillis, bytes: u64) -> StoreFuture<Vec<Stored>> {
        self.write(move |writing| remove_unused(writing.transaction, before, bytes))
    }

    /// The folder beside the file is the only one.
    fn put_chunk(&self, _: BlobChunk, _: Vec<u8>) -> StoreFuture<()> {
        Box::pin(ready(Ok(())))
    }

    fn piece(&self, _: BlobChunk) -> StoreFuture<Option<Vec<u8>>> {
        Box::pin(ready(Ok(None)))
    }

    fn inventory(&self) -> StoreFuture<Vec<OwnedBlob>> {
        self.read(|connection| {
            let mut statement = connection.prepare_cached(INVENTORY)?;
            let rows = statement.query_map([], |row| {
                Ok(OwnedBlob {
                    stored: stored(row)?,
                    bytes: row.get("bytes")?,
                    owner: row.get("owner")?,
                })
            })?;
            rows.collect()
        })
    }
}

/// The same columns of both kinds.
const UNUSED: &str = "
    SELECT hash AS id, bytes, used_ms FROM files f WHERE used_ms < ?1
        AND NOT EXISTS (SELECT 1 FROM job_needs WHERE file = f.hash)
        AND NOT EXISTS (SELECT 1 FROM dataset_files WHERE file = f.hash)
    UNION ALL
    SELECT id, bytes, used_ms FROM datasets d WHERE used_ms < ?1
        AND NOT EXISTS (SELECT 1 FROM job_needs WHERE dataset = d.id)
    ORDER BY used_ms LIMIT ?2";

fn remove_unused(
    transaction: &Transaction<'_>,
    before: UnixMillis,
    bytes: u64,
) -> rusqlite::Result<Vec<Stored>> {
    let mut statement = transaction.prepare_cached(UNUSED)?;
    let mut rows = statement.query(params![before.0, MAX_REMOVED])?;
    let (mut removed, mut freed) = (Vec::new(), 0_u64);
    while freed < bytes
        && let Some(row) = rows.next()?
    {
        freed = freed.saturating_add(row.get("bytes")?);
        removed.push(stored(row)?);
    }
    drop(rows);
    for stored in &removed {
        match stored {
            Stored::File(hash) => {
                transaction
                    .prepare_cached("DELETE FROM files WHERE hash = ?1")?
                    .execute((hash.as_bytes(),))?;
            }
            Stored::Dataset(id) => datasets::delete(transaction, *id)?,
        }
    }
    Ok(removed)
}

/// Everything that is stored.
pub(super) fn all(connection: &Connection) -> rusqlite::Result<Vec<Stored>> {
    let mut statement = connection
        .prepare_cached("SELECT hash AS id FROM files UNION ALL SELECT id FROM datasets")?;
    let rows = statement.query_map((), stored)?;
    rows.collect()
}

/// Files and data sets are told apart by the length of their ids.
fn stored(row: &Row<'_>) -> rusqlite::Result<Stored> {
    let id = row.get_ref("id")?.as_blob()?;
    if let Ok(hash) = id.try_into() {
        return Ok(Stored::File(Digest32::from_bytes(hash)));
    }
    let id = id.try_into().map_err(|_| FromSqlError::InvalidType)?;
    Ok(Stored::Dataset(DatasetId::from_bytes(id)))
}

//! What is stored for people, files and data sets alike. Not here: the rows of each kind (`files`,
//! `datasets`), and what keeps them (`needs`).

use shared::ids::{DatasetId, Digest32, JobId};
use shared::time::UnixMillis;
use tokio_postgres::Row;

use super::errors::PostgresError;
use super::handle::PostgresStore;
use super::session::{Columns, Session, number};
use super::{datasets, files, needs, usage};
use crate::blob_index::{
    BlobChunk, BlobIndex, INVENTORY, JobUsage, NewDataset, NewFile, OwnedBlob, Page, Removal,
    Stored, StoredDataset, StoredFile,
};
use crate::error::StoreFuture;
use crate::error::corrupt;

/// Files and data sets that are forgotten in one transaction.
const MAX_REMOVED: i64 = 256;

impl BlobIndex for PostgresStore {
    fn add_file(&self, file: NewFile) -> StoreFuture<bool> {
        self.write(move |writing| files::add(writing, &file))
    }

    fn use_file(&self, file: Digest32, owner: String) -> StoreFuture<Option<u64>> {
        self.write(move |writing| files::note_use(writing, file, &owner))
    }

    fn job_usage(&self) -> StoreFuture<JobUsage> {
        self.read(usage::by_key)
    }

    fn jobs_needing(&self, file: Digest32) -> StoreFuture<Vec<JobId>> {
        self.read(move |session| needs::needing(session, file))
    }

    fn files(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredFile>> {
        self.read(move |session| files::list(session, &owner, page))
    }

    fn remove_file(&self, file: Digest32, owner: String) -> StoreFuture<Removal> {
        self.write(move |writing| files::remove(writing.session, file, &owner))
    }

    fn add_dataset(&self, dataset: NewDataset) -> StoreFuture<Vec<Digest32>> {
        self.write(move |writing| datasets::add(writing, &dataset))
    }

    fn dataset(&self, dataset: DatasetId) -> StoreFuture<Option<StoredDataset>> {
        self.read(move |session| datasets::find(session, dataset))
    }

    fn use_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Option<StoredDataset>> {
        self.write(move |writing| datasets::note_use(writing, dataset, &owner))
    }

    fn datasets(&self, owner: String, page: Page) -> StoreFuture<Vec<StoredDataset>> {
        self.read(move |session| datasets::list(session, &owner, page))
    }

    fn remove_dataset(&self, dataset: DatasetId, owner: String) -> StoreFuture<Removal> {
        self.write(move |writing| datasets::remove(writing.session, dataset, &owner))
    }

    fn remove_unused(&self, before: UnixMillis, bytes: u64) -> StoreFuture<Vec<Stored>> {
        self.write(move |writing| remove_unused(writing.session, before, bytes))
    }

    fn put_chunk(&self, place: BlobChunk, bytes: Vec<u8>) -> StoreFuture<()> {
        self.write(move |writing| {
            let sql = "INSERT INTO blobs (id, part, piece, data) VALUES ($1, $2, $3, $4) ON CONFLICT DO NOTHING";
            let (id, piece) = (id_of(&place.stored), i32::try_from(place.piece).map_err(corrupt)?);
            writing.session.execute(sql, &[&id, &place.part, &piece, &bytes])?;
            Ok(())
        })
    }

    fn piece(&self, place: BlobChunk) -> StoreFuture<Option<Vec<u8>>> {
        self.read(move |session| {
            let sql = "SELECT data FROM blobs WHERE id = $1 AND part = $2 AND piece = $3";
            let (id, piece) = (
                id_of(&place.stored),
                i32::try_from(place.piece).map_err(corrupt)?,
            );
            session.first(sql, &[&id, &place.part, &piece], |row| row.value("data"))
        })
    }

    fn inventory(&self) -> StoreFuture<Vec<OwnedBlob>> {
        self.read(|session| {
            session.all(INVENTORY, &[], |row| {
                Ok(OwnedBlob {
                    stored: stored(row)?,
                    bytes: row.count("bytes")?,
                    owner: row.value("owner")?,
                })
            })
        })
    }
}

fn remove_unused(
    session: &mut Session,
    before: UnixMillis,
    bytes: u64,
) -> Result<Vec<Stored>, PostgresError> {
    let sql = "SELECT hash AS id, bytes, used_ms FROM files f WHERE used_ms < $1 \
                   AND NOT EXISTS (SELECT 1 FROM job_needs WHERE file = f.hash) \
                   AND NOT EXISTS (SELECT 1 FROM dataset_files WHERE file = f.hash) \
               UNION ALL \
               SELECT id, bytes, used_ms FROM datasets d WHERE used_ms < $1 \
                   AND NOT EXISTS (SELECT 1 FROM job_needs WHERE dataset = d.id) \
               ORDER BY used_ms LIMIT $2";
    let unused = session.all(sql, &[&number(before.0), &MAX_REMOVED], |row| {
        Ok((stored(row)?, row.count("bytes")?))
    })?;
    let (mut removed, mut freed) = (Vec::new(), 0_u64);
    for (stored, size) in unused {
        if freed >= bytes {
            break;
        }
        freed = freed.saturating_add(size);
        match stored {
            Stored::File(hash) => {
                let sql = "DELETE FROM files WHERE hash = $1";
                session.execute(sql, &[&hash.as_bytes().as_slice()])?;
            }
            Stored::Dataset(id) => datasets::delete(session, id)?,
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

/// Files and data sets are told apart by the length of their ids.
fn stored(row: &Row) -> Result<Stored, PostgresError> {
    let id: &[u8] = row.try_get("id")?;
    if let Ok(hash) = id.try_into() {
        return Ok(Stored::File(Digest32::from_bytes(hash)));
    }
    let id = id.try_into().map_err(corrupt)?;
    Ok(Stored::Dataset(DatasetId::from_bytes(id)))
}

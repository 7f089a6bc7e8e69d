//! The layout of the blob directory, and atomic publication of a blob.
//!
//! The directory is named after its database file, so each backup has its own.

use std::collections::BTreeSet;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use shared::ids::{DatasetId, Digest32};
use tempfile::{NamedTempFile, TempDir};

use crate::Stored;
use crate::data_dir::{files_of, sync_dir};
use crate::platform;

const FILES: &str = "files";
const DATASETS: &str = "datasets";
/// What is being received or read.
const DRAFTS: &str = "drafts";
/// What file systems give to a file at once.
pub(super) const BLOCK_BYTES: u64 = 4096;

#[derive(Debug, Clone)]
pub struct BlobDir(PathBuf);

impl BlobDir {
    /// The one of a database.
    pub fn of(database: &Path) -> Self {
        Self(files_of(database))
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Makes what is missing, for the owner alone.
    pub fn make(&self) -> io::Result<()> {
        for part in [FILES, DATASETS, DRAFTS] {
            platform::create_private_dir(&self.0.join(part))?;
        }
        Ok(())
    }

    pub fn place_of(&self, stored: Stored) -> PathBuf {
        match stored {
            Stored::File(hash) => self.0.join(FILES).join(hash.to_string()),
            Stored::Dataset(dataset) => self.0.join(DATASETS).join(dataset.to_string()),
        }
    }

    /// An empty file that goes when it is dropped, unless it is placed.
    pub fn draft(&self) -> io::Result<NamedTempFile> {
        NamedTempFile::new_in(self.0.join(DRAFTS))
    }

    /// As [`Self::draft`], for a data set.
    pub fn draft_dir(&self) -> io::Result<TempDir> {
        TempDir::new_in(self.0.join(DRAFTS))
    }

    /// Gives a file that is written its place, so that it outlives a power cut. False where it is there.
    pub fn place_file(&self, draft: NamedTempFile, hash: Digest32) -> io::Result<bool> {
        let place = self.place_of(Stored::File(hash));
        draft.as_file().sync_all()?;
        match draft.persist_noclobber(&place) {
            Err(taken) if taken.error.kind() == io::ErrorKind::AlreadyExists => return Ok(false),
            placed => placed?,
        };
        sync_dir(&place)?;
        Ok(true)
    }

    /// As [`Self::place_file`], for a data set whose files are synchronised.
    pub fn place_dataset(&self, draft: TempDir, dataset: DatasetId) -> io::Result<()> {
        let place = self.place_of(Stored::Dataset(dataset));
        platform::sync_entries(draft.path())?;
        fs::rename(draft.path(), &place)?;
        // Nothing is left to be removed under its first name.
        let _ = draft.keep();
        sync_dir(&place)
    }

    /// Removes what is there; the bytes that it took.
    pub fn remove(&self, stored: Stored) -> io::Result<u64> {
        let place = self.place_of(stored);
        let bytes = match disk_bytes(&place) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            found => found?,
        };
        match stored {
            Stored::File(_) => fs::remove_file(place)?,
            Stored::Dataset(_) => fs::remove_dir_all(place)?,
        }
        Ok(bytes)
    }

    /// Removes drafts and all that is not `known`. How much is left, and the bytes that it takes.
    pub fn tidy(&self, known: &BTreeSet<Stored>) -> io::Result<(usize, u64)> {
        for draft in fs::read_dir(self.0.join(DRAFTS))? {
            remove(&draft?.path())?;
        }
        let (mut count, mut bytes) = (0, 0);
        for (stored, place) in self.places()? {
            if known.contains(&stored) {
                count += 1;
                bytes += disk_bytes(&place)?;
            } else {
                remove(&place)?;
            }
        }
        Ok((count, bytes))
    }

    /// Removes the parts that hold nothing, and the folder if all do.
    pub(super) fn remove_empty(&self) {
        for part in [FILES, DATASETS, DRAFTS, ""] {
            // What holds something stays.
            let _ = fs::remove_dir(self.0.join(part));
        }
    }

    /// Everything but drafts, and what others have put there.
    pub(super) fn places(&self) -> io::Result<Vec<(Stored, PathBuf)>> {
        type Named = fn(&str) -> Option<Stored>;
        let file: Named = |name| name.parse().ok().map(Stored::File);
        let dataset: Named = |name| name.parse().ok().map(Stored::Dataset);
        let mut places = Vec::new();
        for (folder, stored) in [(FILES, file), (DATASETS, dataset)] {
            let path = self.0.join(folder);
            if !path.exists() {
                continue;
            }
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let stored = entry.file_name().to_str().and_then(stored);
                places.extend(stored.map(|stored| (stored, entry.path())));
            }
        }
        Ok(places)
    }
}

/// What a file, or the files in a folder, take on the disk.
pub(super) fn disk_bytes(path: &Path) -> io::Result<u64> {
    let found = path.symlink_metadata()?;
    if !found.is_dir() {
        return Ok(in_blocks(found.len()));
    }
    fs::read_dir(path)?.try_fold(0, |bytes, entry| Ok(bytes + disk_bytes(&entry?.path())?))
}

/// What a file of so many bytes takes on the disk: one that is empty has a name, too.
pub(super) const fn in_blocks(bytes: u64) -> u64 {
    bytes.saturating_add(1).next_multiple_of(BLOCK_BYTES)
}

fn remove(path: &Path) -> io::Result<()> {
    if path.symlink_metadata()?.is_dir() {
        fs::remove_dir_all(path)
    } else {
        fs::remove_file(path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_not_finished_or_is_not_known_goes_and_the_rest_is_counted() {
        let home = tempfile::tempdir().unwrap();
        let folder = BlobDir::of(&home.path().join("cluster.db"));
        folder.make().unwrap();
        let place = |text: &[u8]| {
            let draft = folder.draft().unwrap();
            fs::write(draft.path(), text).unwrap();
            assert!(folder.place_file(draft, Digest32::of(text)).unwrap());
            Stored::File(Digest32::of(text))
        };
        let (known, _orphan) = (place(b"known"), place(b"orphan"));
        let dataset = DatasetId::from_bytes([7; 16]);
        let draft = folder.draft_dir().unwrap();
        fs::write(draft.path().join("items"), [0; 5000]).unwrap();
        folder.place_dataset(draft, dataset).unwrap();
        let cut_short = (folder.draft().unwrap(), folder.draft_dir().unwrap());

        let all = BTreeSet::from([known, Stored::Dataset(dataset)]);
        assert_eq!(folder.tidy(&all).unwrap(), (2, 3 * BLOCK_BYTES));
        assert_eq!(folder.places().unwrap().len(), 2);
        assert!(!cut_short.0.path().exists() && !cut_short.1.path().exists());
        assert_eq!(
            folder.remove(Stored::Dataset(dataset)).unwrap(),
            2 * BLOCK_BYTES
        );
        assert_eq!(folder.remove(Stored::Dataset(dataset)).unwrap(), 0);
    }
}

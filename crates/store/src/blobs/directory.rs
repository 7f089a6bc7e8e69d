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
/// The subdirectory for uploads and imports in progress.
const DRAFTS: &str = "drafts";
/// The allocation unit assumed for file systems.
pub(super) const BLOCK_BYTES: u64 = 4096;

#[derive(Debug, Clone)]
pub(crate) struct BlobDir(PathBuf);

impl BlobDir {
    /// Returns the blob directory that belongs to a database file.
    pub(crate) fn of(database: &Path) -> Self {
        Self(files_of(database))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.0
    }

    /// Creates any missing subdirectories, accessible only to their owner.
    pub(crate) fn make(&self) -> io::Result<()> {
        for part in [FILES, DATASETS, DRAFTS] {
            platform::create_private_dir(&self.0.join(part))?;
        }
        Ok(())
    }

    pub(crate) fn path_of(&self, stored: Stored) -> PathBuf {
        match stored {
            Stored::File(hash) => self.0.join(FILES).join(hash.to_string()),
            Stored::Dataset(dataset) => self.0.join(DATASETS).join(dataset.to_string()),
        }
    }

    /// Creates an empty temporary file, which is deleted on drop unless it is published.
    pub(crate) fn draft(&self) -> io::Result<NamedTempFile> {
        NamedTempFile::new_in(self.0.join(DRAFTS))
    }

    /// Creates an empty temporary directory for a dataset, like [`Self::draft`].
    pub(crate) fn draft_dir(&self) -> io::Result<TempDir> {
        TempDir::new_in(self.0.join(DRAFTS))
    }

    /// Publishes a draft durably under its hash. Returns false if that file already exists.
    pub(crate) fn publish_file(&self, draft: NamedTempFile, hash: Digest32) -> io::Result<bool> {
        let path = self.path_of(Stored::File(hash));
        draft.as_file().sync_all()?;
        match draft.persist_noclobber(&path) {
            Err(taken) if taken.error.kind() == io::ErrorKind::AlreadyExists => return Ok(false),
            placed => placed?,
        };
        sync_dir(&path)?;
        Ok(true)
    }

    /// Publishes a dataset's directory durably. Its files must already be synced.
    pub(crate) fn publish_dataset(&self, draft: TempDir, dataset: DatasetId) -> io::Result<()> {
        let path = self.path_of(Stored::Dataset(dataset));
        platform::sync_entries(draft.path())?;
        fs::rename(draft.path(), &path)?;
        // The directory was renamed, so there is nothing to delete on drop.
        let _ = draft.keep();
        sync_dir(&path)
    }

    /// Deletes a blob if it exists, and returns the bytes freed.
    pub(crate) fn remove(&self, stored: Stored) -> io::Result<u64> {
        let path = self.path_of(stored);
        let bytes = match disk_bytes(&path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(0),
            found => found?,
        };
        match stored {
            Stored::File(_) => fs::remove_file(path)?,
            Stored::Dataset(_) => fs::remove_dir_all(path)?,
        }
        Ok(bytes)
    }

    /// Deletes drafts and all blobs that are not `known`. Returns the count and disk bytes of the rest.
    pub(crate) fn tidy(&self, known: &BTreeSet<Stored>) -> io::Result<(usize, u64)> {
        for draft in fs::read_dir(self.0.join(DRAFTS))? {
            remove(&draft?.path())?;
        }
        let (mut count, mut bytes) = (0, 0);
        for (stored, path) in self.list()? {
            if known.contains(&stored) {
                count += 1;
                bytes += disk_bytes(&path)?;
            } else {
                remove(&path)?;
            }
        }
        Ok((count, bytes))
    }

    /// Removes empty subdirectories, and then the directory itself if it is empty.
    pub(super) fn remove_empty(&self) {
        for part in [FILES, DATASETS, DRAFTS, ""] {
            // This fails for a directory that is not empty, as intended.
            let _ = fs::remove_dir(self.0.join(part));
        }
    }

    /// Lists all blobs with their paths. Drafts and unrelated files are ignored.
    pub(super) fn list(&self) -> io::Result<Vec<(Stored, PathBuf)>> {
        type Named = fn(&str) -> Option<Stored>;
        let file: Named = |name| name.parse().ok().map(Stored::File);
        let dataset: Named = |name| name.parse().ok().map(Stored::Dataset);
        let mut blobs = Vec::new();
        for (directory, stored) in [(FILES, file), (DATASETS, dataset)] {
            let path = self.0.join(directory);
            if !path.exists() {
                continue;
            }
            for entry in fs::read_dir(path)? {
                let entry = entry?;
                let stored = entry.file_name().to_str().and_then(stored);
                blobs.extend(stored.map(|stored| (stored, entry.path())));
            }
        }
        Ok(blobs)
    }
}

/// Returns the disk usage of a file, or of all files in a directory.
pub(super) fn disk_bytes(path: &Path) -> io::Result<u64> {
    let found = path.symlink_metadata()?;
    if !found.is_dir() {
        return Ok(in_blocks(found.len()));
    }
    fs::read_dir(path)?.try_fold(0, |bytes, entry| Ok(bytes + disk_bytes(&entry?.path())?))
}

/// Rounds a file size up to whole blocks. An empty file counts as one block, for its directory entry.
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
    fn tidy_deletes_drafts_and_orphans_and_counts_the_rest() {
        let home = tempfile::tempdir().unwrap();
        let directory = BlobDir::of(&home.path().join("cluster.db"));
        directory.make().unwrap();
        let publish = |text: &[u8]| {
            let draft = directory.draft().unwrap();
            fs::write(draft.path(), text).unwrap();
            assert!(directory.publish_file(draft, Digest32::of(text)).unwrap());
            Stored::File(Digest32::of(text))
        };
        let (known, _orphan) = (publish(b"known"), publish(b"orphan"));
        let dataset = DatasetId::from_bytes([7; 16]);
        let draft = directory.draft_dir().unwrap();
        fs::write(draft.path().join("items"), [0; 5000]).unwrap();
        directory.publish_dataset(draft, dataset).unwrap();
        let cut_short = (directory.draft().unwrap(), directory.draft_dir().unwrap());

        let all = BTreeSet::from([known, Stored::Dataset(dataset)]);
        assert_eq!(directory.tidy(&all).unwrap(), (2, 3 * BLOCK_BYTES));
        assert_eq!(directory.list().unwrap().len(), 2);
        assert!(!cut_short.0.path().exists() && !cut_short.1.path().exists());
        assert_eq!(
            directory.remove(Stored::Dataset(dataset)).unwrap(),
            2 * BLOCK_BYTES
        );
        assert_eq!(directory.remove(Stored::Dataset(dataset)).unwrap(), 0);
    }
}

//! The blob directory that accompanies each database backup.
//!
//! Blobs are immutable, so on one disk a backup shares their bytes with the original.

use std::collections::BTreeSet;
use std::path::Path;
use std::{fs, io};

use crate::Stored;
use crate::blobs::directory::BlobDir;

impl BlobDir {
    /// Links or copies all blobs of `other` into this directory. Blobs that are deleted meanwhile are skipped.
    pub(crate) fn add_all_of(&self, other: &Self) -> io::Result<()> {
        if !other.path().exists() {
            return Ok(());
        }
        for (stored, from) in other.list()? {
            if !self.path_of(stored).exists() {
                self.make()?;
                match self.add(stored, &from) {
                    Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                    added => added?,
                }
            }
        }
        Ok(())
    }

    fn add(&self, stored: Stored, from: &Path) -> io::Result<()> {
        match stored {
            Stored::File(hash) => {
                if fs::hard_link(from, self.path_of(stored)).is_err() {
                    let mut draft = self.draft()?;
                    io::copy(&mut fs::File::open(from)?, draft.as_file_mut())?;
                    self.publish_file(draft, hash)?;
                }
                Ok(())
            }
            Stored::Dataset(dataset) => {
                let draft = self.draft_dir()?;
                for part in fs::read_dir(from)? {
                    let part = part?;
                    let to = draft.path().join(part.file_name());
                    if fs::hard_link(part.path(), &to).is_err() {
                        let mut copy = crate::platform::open_private(&to, true)?;
                        io::copy(&mut fs::File::open(part.path())?, &mut copy)?;
                        copy.sync_all()?;
                    }
                }
                self.publish_dataset(draft, dataset)
            }
        }
    }

    /// Deletes all blobs except the `known` ones, and returns how many remain.
    pub(crate) fn keep_only(&self, known: &BTreeSet<Stored>) -> io::Result<usize> {
        if !self.path().exists() {
            return Ok(0);
        }
        self.make()?;
        let (count, _) = self.tidy(known)?;
        self.remove_empty();
        Ok(count)
    }
}

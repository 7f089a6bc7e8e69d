//! The disk quota for blobs and results.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::usage::{Account, Held};
use crate::Stored;
use crate::blob_index::JobUsage;

/// What stays free of the disk, for the database above all.
const RESERVE_BYTES: u64 = 1 << 30;
/// Where the operator sets no bound, it is half of what would be free, and this at most.
const MAX_BYTES: u64 = 10 << 30;

/// What a database takes without results, about.
const BARE_DATABASE_BYTES: u64 = 1 << 20;

/// Bytes that may be taken, and those that are.
#[derive(Debug)]
pub(super) struct Budget {
    max: u64,
    taken: Mutex<u64>,
    /// What other servers have received, and this one has no copy of.
    elsewhere: Mutex<Held>,
    /// What the database takes, where results are.
    results: AtomicU64,
}

/// Why nothing more may be taken.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Exhausted {
    #[error(
        "Storage quota reached: jobs, their results, files and datasets may take {max} bytes in total. Finished jobs keep their results until they are deleted, and unused files and datasets stay for an hour. Delete jobs that you no longer need (in the dashboard, or with DELETE /api/jobs/<id>), or ask the operator to raise STORAGE_MAX_BYTES."
    )]
    Budget { max: u64 },
    #[error(
        "Storage quota reached: the files, datasets and job results of this key may currently take {max} bytes; the rest is reserved for other keys. Delete jobs, files or datasets that you no longer need, or ask the operator to raise STORAGE_MAX_BYTES."
    )]
    Share { max: u64 },
    #[error(
        "Storage quota reached: the jobs of this key and their results have used up its share. Delete jobs that you do not need, or ask the operator to raise STORAGE_MAX_BYTES."
    )]
    Jobs,
    #[error(
        "The server's disk is nearly full; delete files and datasets that you do not need, or ask the operator to free disk space."
    )]
    Disk,
}

impl Budget {
    /// `max` bytes, or a share of the disk for 0; `taken` of them are.
    pub(super) fn new(max: u64, taken: u64, folder: &Path) -> Self {
        let automatic = || (free_bytes(folder).saturating_add(taken) / 2).min(MAX_BYTES);
        Self {
            max: if max == 0 { automatic() } else { max },
            taken: Mutex::new(taken),
            elsewhere: Mutex::default(),
            results: AtomicU64::new(0),
        }
    }

    /// Takes bytes that are about to be written in `folder`.
    pub(super) fn take(
        &self,
        bytes: u64,
        account: &Account,
        folder: &Path,
    ) -> Result<(), Exhausted> {
        check_disk(bytes, folder)?;
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let sum = taken.saturating_add(bytes);
        if account.is_for_copy {
            *taken = sum;
            return Ok(());
        }
        let others = self.results.load(Ordering::Relaxed) + self.elsewhere().bytes;
        let Some(free) = self.max.checked_sub(sum.saturating_add(others)) else {
            return Err(self.exhausted());
        };
        if let Some(holding) = &account.holding {
            let mut held = holding.held();
            let own = held.bytes + bytes;
            let max = account.claim.most_of(own + free);
            if own > max {
                return Err(Exhausted::Share { max });
            }
            held.bytes = own;
        }
        *taken = sum;
        Ok(())
    }

    /// Notes what the database takes. What results take of it, and what is left for more; `None` where nothing is.
    pub(super) fn space_for_results(&self, usage: &JobUsage, folder: &Path) -> (u64, Option<u64>) {
        let (results, of_disk) = match usage {
            JobUsage::File(bytes) => (
                bytes.saturating_sub(BARE_DATABASE_BYTES),
                free_bytes(folder).checked_sub(RESERVE_BYTES),
            ),
            JobUsage::ByKey(keys) => (keys.values().sum(), Some(u64::MAX)),
        };
        self.results.store(results, Ordering::Relaxed);
        let taken = *self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let blobs = taken.saturating_add(self.elsewhere().bytes);
        let free = self.max.checked_sub(blobs.saturating_add(results));
        (results, free.min(of_disk))
    }

    pub(super) const fn exhausted(&self) -> Exhausted {
        Exhausted::Budget { max: self.max }
    }

    /// Whether so many bytes could be taken if nothing else was.
    pub(super) const fn could_take(&self, bytes: u64, account: &Account) -> bool {
        bytes <= account.claim.most_of(self.max)
    }

    /// These are all that only other servers have, each with its bytes.
    pub(super) fn set_remote(&self, all: impl IntoIterator<Item = (Stored, u64)>) {
        self.elsewhere().replace(all);
    }

    /// These are here from now on, or nowhere.
    pub(super) fn remove_remote(&self, stored: &[Stored]) {
        self.elsewhere().remove(stored);
    }

    fn elsewhere(&self) -> MutexGuard<'_, Held> {
        self.elsewhere
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn release(&self, bytes: u64) {
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        *taken = taken.saturating_sub(bytes);
    }
}

/// Whether so many bytes in `folder` leave the reserve free.
pub(super) fn check_disk(bytes: u64, folder: &Path) -> Result<(), Exhausted> {
    match free_bytes(folder) < bytes.saturating_add(RESERVE_BYTES) {
        true => Err(Exhausted::Disk),
        false => Ok(()),
    }
}

/// What others than the system's owner may still write; everything where that is not known.
fn free_bytes(folder: &Path) -> u64 {
    fs4::available_space(folder).unwrap_or(u64::MAX)
}

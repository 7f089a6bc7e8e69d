//! The disk quota for blobs and results.

use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::usage::{Account, Held};
use crate::Stored;
use crate::blob_index::JobUsage;

/// Disk space that is always left free, mainly for the database.
const RESERVE_BYTES: u64 = 1 << 30;
/// The cap on the default quota, which is otherwise half of the available disk space.
const MAX_BYTES: u64 = 10 << 30;

/// The approximate size of a database without results.
const BARE_DATABASE_BYTES: u64 = 1 << 20;

/// The storage quota and its current use.
#[derive(Debug)]
pub(super) struct Budget {
    max: u64,
    taken: Mutex<u64>,
    /// Blobs that other nodes have received, and of which this node has no copy.
    elsewhere: Mutex<Held>,
    /// The bytes that results take in the database.
    results: AtomicU64,
}

/// The reason why no more space can be reserved.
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
    /// Creates a quota of `max` bytes, of which `taken` are in use. A `max` of 0 derives it from the free disk space.
    pub(super) fn new(max: u64, taken: u64, directory: &Path) -> Self {
        let automatic = || (free_bytes(directory).saturating_add(taken) / 2).min(MAX_BYTES);
        Self {
            max: if max == 0 { automatic() } else { max },
            taken: Mutex::new(taken),
            elsewhere: Mutex::default(),
            results: AtomicU64::new(0),
        }
    }

    /// Reserves bytes that are about to be written to `directory`.
    pub(super) fn take(
        &self,
        bytes: u64,
        account: &Account,
        directory: &Path,
    ) -> Result<(), Exhausted> {
        check_disk(bytes, directory)?;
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
        if let Some(key_usage) = &account.key_usage {
            let mut held = key_usage.held();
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

    /// Records the database's usage. Returns the bytes that results take, and the space left for more, which is `None`
    /// if the quota or the disk is exhausted.
    pub(super) fn space_for_results(
        &self,
        usage: &JobUsage,
        directory: &Path,
    ) -> (u64, Option<u64>) {
        let (results, of_disk) = match usage {
            JobUsage::File(bytes) => (
                bytes.saturating_sub(BARE_DATABASE_BYTES),
                free_bytes(directory).checked_sub(RESERVE_BYTES),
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

    /// Returns whether `bytes` would fit if nothing else were stored.
    pub(super) const fn could_take(&self, bytes: u64, account: &Account) -> bool {
        bytes <= account.claim.most_of(self.max)
    }

    /// Replaces the list of blobs, with their sizes, that only other nodes have.
    pub(super) fn set_remote(&self, all: impl IntoIterator<Item = (Stored, u64)>) {
        self.elsewhere().replace(all);
    }

    /// Stops counting blobs as remote, because they were copied here or deleted.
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

/// Checks that writing `bytes` to `directory` leaves `RESERVE_BYTES` free.
pub(super) fn check_disk(bytes: u64, directory: &Path) -> Result<(), Exhausted> {
    match free_bytes(directory) < bytes.saturating_add(RESERVE_BYTES) {
        true => Err(Exhausted::Disk),
        false => Ok(()),
    }
}

/// Returns the disk space available to unprivileged users, or `u64::MAX` if that is unknown.
fn free_bytes(directory: &Path) -> u64 {
    fs4::available_space(directory).unwrap_or(u64::MAX)
}

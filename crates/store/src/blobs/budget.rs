//! The disk quota for blobs and results.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http_api::{DISK_RESERVE_BYTES, disk_shortage};

use super::free_space::{DiskShortage, FreeSpace};
use super::usage::{Account, Held};
use crate::Stored;
use crate::blob_index::DatabaseUsage;

/// The cap on the default quota, which is otherwise half of the available disk space.
const MAX_BYTES: u64 = 10 << 30;

/// The approximate size of a database without results.
const BARE_DATABASE_BYTES: u64 = 1 << 20;

/// The storage quota and its current use.
#[derive(Debug)]
pub(super) struct Budget {
    pub(super) max: u64,
    pub(super) disk: FreeSpace,
    taken: Mutex<u64>,
    /// Blobs that other nodes have received, and of which this node has no copy.
    elsewhere: Mutex<Held>,
    /// The database's usage when it was last measured.
    database: Mutex<Arc<Measurement>>,
}

/// A measurement of how much of the server's storage quota the database uses.
#[derive(Debug, Default)]
pub(super) struct Measurement {
    pub(super) bytes: u64,
    /// The part of `bytes` that belongs to each API key, and counts against that key's quota.
    pub(super) by_key: BTreeMap<Arc<str>, u64>,
    /// The bytes of the database and of all blobs.
    pub(super) total: u64,
    /// The bytes that can still be stored; `None` if the quota or the disk is exhausted.
    pub(super) free: Option<u64>,
}

impl Measurement {
    pub(super) fn of_key(&self, key: &str) -> u64 {
        self.by_key.get(key).copied().unwrap_or_default()
    }
}

/// The reason why no more space can be reserved.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Exhausted {
    #[error(
        "Storage quota reached: jobs, their results, scripts, files and datasets may take {max} bytes in total. Finished jobs keep their results and inputs until they are deleted, and unused files and datasets stay for an hour. Delete jobs that you no longer need (in the dashboard, or with DELETE /api/jobs/<id>), or ask the operator to raise STORAGE_MAX_BYTES."
    )]
    Budget { max: u64 },
    #[error(
        "Storage quota reached: the files, datasets, jobs and scripts of this key may currently take {max} bytes; the rest is reserved for other keys. Delete jobs, scripts, files or datasets that you no longer need, or ask the operator to raise STORAGE_MAX_BYTES."
    )]
    Share { max: u64 },
    #[error(
        "Storage quota reached: the jobs of this key, their results and its scripts have used up its share. Delete jobs or scripts that you do not need, or ask the operator to raise STORAGE_MAX_BYTES."
    )]
    Jobs,
    #[error("{}", disk_shortage(.0.free_bytes))]
    Disk(DiskShortage),
    #[error(
        "The server's disk is full, or its user has reached a disk quota. Ask the operator to free disk space."
    )]
    DiskFull,
}

impl Exhausted {
    /// Returns whether a client should wait and try again.
    pub const fn may_pass(self) -> bool {
        match self {
            Self::Budget { .. } | Self::Share { .. } | Self::Jobs => true,
            Self::Disk(shortage) => shortage.may_pass,
            Self::DiskFull => false,
        }
    }
}

impl Budget {
    /// Creates a quota of `max` bytes, of which `taken` are in use. A `max` of 0 derives it from the free disk space.
    pub(super) fn new(max: u64, taken: u64, directory: &Path) -> Self {
        let disk = FreeSpace::of(directory);
        let automatic = (disk.bytes().saturating_add(taken) / 2).min(MAX_BYTES);
        Self {
            max: if max == 0 { automatic } else { max },
            disk,
            taken: Mutex::new(taken),
            elsewhere: Mutex::default(),
            database: Mutex::default(),
        }
    }

    /// Reserves bytes that are about to be written.
    pub(super) fn take(&self, bytes: u64, account: &Account) -> Result<(), Exhausted> {
        self.disk.check(bytes).map_err(Exhausted::Disk)?;
        let mut taken = self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let sum = taken.saturating_add(bytes);
        if account.is_for_copy {
            *taken = sum;
            return Ok(());
        }
        let database = Arc::clone(&self.database());
        let others = database.bytes + self.elsewhere().bytes;
        let Some(free) = self.max.checked_sub(sum.saturating_add(others)) else {
            return Err(Exhausted::Budget { max: self.max });
        };
        if let Some(key_usage) = &account.key_usage {
            let mut held = key_usage.held();
            let own = held.bytes + bytes + database.of_key(&account.claim.key);
            let max = account.claim.most_of(own + free);
            if own > max {
                return Err(Exhausted::Share { max });
            }
            held.bytes += bytes;
        }
        *taken = sum;
        Ok(())
    }

    /// Records the database's usage, and returns the bytes that count against the quota and the space that is left.
    pub(super) fn measure(&self, usage: DatabaseUsage) -> Arc<Measurement> {
        let DatabaseUsage {
            mut by_key,
            file_bytes,
        } = usage;
        let charged: u64 = by_key.values().sum();
        let (bytes, of_disk) = match file_bytes {
            Some(bytes) => (
                bytes.saturating_sub(BARE_DATABASE_BYTES),
                self.disk.bytes().checked_sub(DISK_RESERVE_BYTES),
            ),
            None => (charged, Some(u64::MAX)),
        };
        // Scale the usage of each API key down, so that their sum does not exceed the size of the database.
        if charged > bytes {
            for own in by_key.values_mut() {
                *own = (*own as f64 * bytes as f64 / charged as f64) as u64;
            }
        }
        let taken = *self.taken.lock().unwrap_or_else(PoisonError::into_inner);
        let blobs = taken.saturating_add(self.elsewhere().bytes);
        let total = blobs.saturating_add(bytes);
        let free = self.max.checked_sub(total).min(of_disk);
        let measurement = Arc::new(Measurement {
            bytes,
            by_key,
            total,
            free,
        });
        *self.database() = Arc::clone(&measurement);
        measurement
    }

    pub(super) fn database(&self) -> MutexGuard<'_, Arc<Measurement>> {
        self.database.lock().unwrap_or_else(PoisonError::into_inner)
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

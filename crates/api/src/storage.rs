//! The state of the server's storage quota.

use serde::{Deserialize, Serialize};

use crate::byte_size::bytes;

/// Disk space that the server always leaves free, mainly for its database.
pub const DISK_RESERVE_BYTES: u64 = 1 << 30;

/// Explains why a disk with `free` bytes takes no more uploads or results, and what to do.
pub fn disk_shortage(free: u64) -> String {
    format!(
        "The server's disk is nearly full: it has {} free, and the server always leaves {} unused. Free space on that \
         disk, for example by deleting finished jobs, or move the data directory to a larger one.",
        bytes(free),
        bytes(DISK_RESERVE_BYTES)
    )
}

/// The use of the storage quota, as it was measured within the last seconds.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
pub struct StorageMetrics {
    /// The jobs, results, files and datasets of all keys.
    pub used_bytes: u64,
    /// `STORAGE_MAX_BYTES`, or the value that the server has derived from its free disk space.
    pub quota_bytes: u64,
    /// The limit that leaves no room, even after unused files were evicted; null while there is room.
    pub full: Option<StorageLimit>,
    /// The names of the keys that have used up their share while others have room; null for `CLIENT_API_KEY`.
    pub full_keys: Vec<Option<String>>,
}

/// A limit on the storage of all keys together.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
pub enum StorageLimit {
    /// `STORAGE_MAX_BYTES`.
    Quota,
    /// The disk space that the server always leaves free.
    Disk,
}

impl StorageMetrics {
    /// Returns the problem and its remedy, if the key `name` can store nothing more. `None` stands for `CLIENT_API_KEY`.
    pub fn problem_of(&self, name: Option<&str>) -> Option<(&'static str, &'static str)> {
        const FREE_QUOTA: &str =
            "delete jobs that are no longer needed, or raise STORAGE_MAX_BYTES on the server";
        match self.full {
            Some(StorageLimit::Quota) => Some(("the server's storage is full", FREE_QUOTA)),
            Some(StorageLimit::Disk) => Some((
                "the server's storage is full, because its disk has little more than the 1 GiB free that it leaves unused",
                "delete jobs that are no longer needed, or free other space on that disk",
            )),
            None => {
                let is_full = self.full_keys.iter().any(|it| it.as_deref() == name);
                is_full.then_some(("this key's share of the storage is full", FREE_QUOTA))
            }
        }
    }
}

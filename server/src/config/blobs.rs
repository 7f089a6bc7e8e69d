//! How much people may store, and for how long.

use std::time::Duration;

use store::blobs::BlobLimits;

use crate::settings::{MIB, int_as, settings, size};

settings! {
    /// What is kept of files and data sets.
    #[derive(Debug, Clone, Copy)]
    pub struct StorageSettings: "Files and data sets";

    /// Bytes of one file that is sent.
    UPLOAD_MAX_BYTES = "256mb", size(1, 1024 * 1024 * MIB) => max_file_bytes: u64;
    /// Bytes of all files and data sets on the disk; 0 takes half of what would be free without them,
    /// 10 GiB at most. 1 GiB of the disk stays free in any case.
    STORAGE_MAX_BYTES = "0", size(0, 1024 * 1024 * 1024 * MIB) => max_bytes: u64;
    /// Hours for which a file or data set is kept that no job needs and nobody uses; 0 keeps it until its
    /// room is needed.
    FILE_RETENTION_HOURS = "24", int_as(0, 87_600, |hours| Some(retention(hours))) => retention: Option<Duration>;
    /// Bytes of one item of a data set as JSON.
    DATASET_MAX_ITEM_BYTES = "1mb", size(1024, 64 * MIB) => max_item_bytes: usize;
}

impl From<StorageSettings> for BlobLimits {
    fn from(settings: StorageSettings) -> Self {
        Self {
            max_file_bytes: settings.max_file_bytes,
            max_bytes: settings.max_bytes,
            retention: settings.retention,
            max_item_bytes: settings.max_item_bytes,
        }
    }
}

fn retention(hours: u64) -> Option<Duration> {
    (hours > 0).then(|| Duration::from_secs(hours * 3600))
}

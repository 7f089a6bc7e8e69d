//! Quota and retention settings for files and datasets.

use std::time::Duration;

use store::blobs::BlobLimits;

use crate::settings::{MIB, int_as, settings, size};

settings! {
    /// Quota and retention of files and datasets.
    #[derive(Debug, Clone, Copy)]
    pub struct StorageSettings: "Files and datasets";

    /// Maximum size of one uploaded file, in bytes.
    UPLOAD_MAX_BYTES = "256mb", size(1, 1024 * 1024 * MIB) => max_file_bytes: u64;
    /// Disk quota for all files, datasets, jobs and results, in bytes; 0 uses half of the space that would be free
    /// without them, up to 10 GiB. 1 GiB of the disk is always left free.
    STORAGE_MAX_BYTES = "0", size(0, 1024 * 1024 * 1024 * MIB) => max_bytes: u64;
    /// Hours to keep an unused file or dataset that no job needs; 0 keeps it until its space is needed.
    FILE_RETENTION_HOURS = "24", int_as(0, 87_600, |hours| Some(retention(hours))) => retention: Option<Duration>;
    /// Maximum size of one dataset item as JSON, in bytes.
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

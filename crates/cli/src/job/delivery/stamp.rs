//! A mark on result files, by which a later run tells them from the user's own. It renames only marked files, and lets
//! names that a device chose replace only those.
//!
//! The mark is a fixed fraction of a second in the modification time. It needs no extra file in the output, and an edit
//! removes it. A file system with coarse times loses it, and then nothing is replaced.

use std::fs::{self, File};
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Whole microseconds, which all common file systems but FAT keep.
const STAMP_NANOS: u32 = 271_000;

pub(crate) fn apply(path: &Path) {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let time = UNIX_EPOCH + Duration::new(now.unwrap_or_default().as_secs(), STAMP_NANOS);
    let file = File::options().write(true).open(path);
    // Without the mark, the file is only protected like one of the user's.
    let _ = file.and_then(|file| file.set_modified(time));
}

/// Whether something without the mark is at `path`.
pub(crate) fn is_foreign(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| {
        let time = metadata.modified().ok();
        let time = time.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        time.is_none_or(|time| time.subsec_nanos() != STAMP_NANOS)
    })
}

//! A mark on result files, by which a later run tells them from the user's own. It renames only marked files, and lets
//! names that a device chose replace only those.
//!
//! The mark is a fixed fraction of a second in the modification time. It needs no extra file in the output, and an edit
//! removes it. A file system with coarse times loses it, and then nothing is replaced.

use std::fs::{self, File, Metadata};
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Whole microseconds, which all common file systems but FAT keep.
const STAMP_NANOS: u32 = 271_000;

pub(crate) fn apply(path: &Path) {
    // Opening a pipe would block.
    if !path.is_file() {
        return;
    }
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    let time = UNIX_EPOCH + Duration::new(now.unwrap_or_default().as_secs(), STAMP_NANOS);
    // Windows needs write access, which a read-only file does not give elsewhere.
    let file = File::options().read(true).write(cfg!(windows)).open(path);
    // Without the mark, the file is only protected like one of the user's.
    let _ = file.and_then(|file| file.set_modified(time));
}

/// Whether something without the mark is at `path`.
pub(crate) fn is_foreign(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|metadata| !has_mark(&metadata))
}

/// Whether `path` is a file with the mark, or a link to one.
pub(super) fn is_result(path: &Path) -> bool {
    fs::metadata(path).is_ok_and(|metadata| has_mark(&metadata))
}

fn has_mark(metadata: &Metadata) -> bool {
    let time = metadata.modified().ok();
    let time = time.and_then(|time| time.duration_since(UNIX_EPOCH).ok());
    time.is_some_and(|time| time.subsec_nanos() == STAMP_NANOS)
}

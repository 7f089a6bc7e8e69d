//! The crash-safe steps that replace a database with a restored one. The next restore finishes an interrupted one.
//!
//! Until the last step, the restored file has a name with a timestamp. While it exists no server opens the database,
//! and the files set aside get the same timestamp, so they always stay together.

use std::io;
use std::path::PathBuf;

use http_api::IsoTime;
use tempfile::NamedTempFile;

use crate::blobs::BlobDir;
use crate::clock::Clock;
use crate::data_dir::{DataDir, sync_dir, wal, wal_index};

/// A durable rename, skipped if the source does not exist.
#[derive(Debug, PartialEq, Eq)]
struct Step {
    from: PathBuf,
    to: PathBuf,
}

impl Step {
    fn take(&self) -> io::Result<()> {
        match std::fs::rename(&self.from, &self.to) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Err(_) => Ok(()),
            Ok(()) => sync_dir(&self.to),
        }
    }
}

/// Makes `draft` the database of a locked data directory, and adds the blobs in `files`. Returns the new path of the
/// replaced database, if there was one.
pub(super) fn swap_in(
    directory: DataDir<'_>,
    draft: NamedTempFile,
    files: &BlobDir,
) -> io::Result<Option<PathBuf>> {
    draft.as_file().sync_all()?;
    let began = directory.placing()?;
    let time = time(directory, began.as_deref());
    let (_, draft) = draft.keep().map_err(|error| error.error)?;
    let steps = steps(directory, draft, began.as_deref().unwrap_or(&time), &time);
    let replaced = directory.replaced_at(&time);
    let (begin, replace) = steps.split_at(2);
    begin.iter().try_for_each(Step::take)?;
    let ours = BlobDir::of(&directory.database());
    if directory.database().exists() || replaced.exists() {
        BlobDir::of(&replaced).add_all_of(&ours)?;
    }
    ours.add_all_of(files)?;
    replace.iter().try_for_each(Step::take)?;
    Ok(replaced.symlink_metadata().is_ok().then_some(replaced))
}

/// Returns the timestamp for the file names: that of an interrupted restore, or else the current time. The old one is
/// not reused if that would overwrite a database that was already set aside.
fn time(directory: DataDir<'_>, began: Option<&str>) -> String {
    let is_there = |path: PathBuf| path.symlink_metadata().is_ok();
    let is_taken =
        |began: &&str| is_there(directory.replaced_at(began)) && is_there(directory.database());
    let now = || IsoTime(Clock::start().wall()).to_string().replace(':', "");
    began
        .filter(|began| !is_taken(began))
        .map_or_else(now, Into::into)
}

/// Lists the renames in order. The WAL moves before its database, so it is never left behind for the new one.
fn steps(directory: DataDir<'_>, draft: PathBuf, began: &str, time: &str) -> [Step; 6] {
    let database = directory.database();
    let placing = directory.placing_since(time);
    let replaced = directory.replaced_at(time);
    let step = |from: PathBuf, to: PathBuf| Step { from, to };
    [
        step(directory.placing_since(began), placing.clone()),
        step(draft, placing.clone()),
        step(wal(&database), wal(&replaced)),
        step(wal_index(&database), wal_index(&replaced)),
        step(database.clone(), replaced),
        step(placing, database),
    ]
}

#[cfg(test)]
mod tests;

//! This user's files outside any project: their directory, private writes, and locks.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use serde::Serialize;

/// The directory for local clusters and browser profiles.
pub(crate) fn data() -> io::Result<PathBuf> {
    let data = dirs::data_local_dir().map(|data| data.join("cluster"));
    data.ok_or_else(|| io::Error::other("this user has no home directory"))
}

/// Replaces a file atomically with JSON that only its owner can read.
pub(crate) fn write_private(path: &Path, value: &impl Serialize) -> io::Result<()> {
    // Temporary files are created for their owner alone.
    let mut file = tempfile::NamedTempFile::new_in(create_parent(path)?)?;
    serde_json::to_writer(&mut file, value)?;
    file.write_all(b"\n")?;
    file.persist(path)?;
    Ok(())
}

/// Locks a file until the handle is dropped or the process ends; `None` if another process has it.
pub(crate) fn try_lock(path: &Path) -> io::Result<Option<File>> {
    create_parent(path)?;
    let mut options = File::options();
    let file = options.write(true).create(true).open(path)?;
    match file.try_lock() {
        Ok(()) => Ok(Some(file)),
        Err(TryLockError::WouldBlock) => Ok(None),
        Err(TryLockError::Error(error)) => Err(error),
    }
}

fn create_parent(path: &Path) -> io::Result<&Path> {
    let directory = path.parent().expect("files are in a directory");
    let mut builder = fs::DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(directory)?;
    Ok(directory)
}

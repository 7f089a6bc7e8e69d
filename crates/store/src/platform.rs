//! File operations that differ between Unix and Windows.

use std::fs::{DirBuilder, File, OpenOptions};
use std::io;
use std::path::Path;

/// Creates a directory and its parents for the owner alone. On Windows they inherit the parent's access list.
pub(crate) fn create_private_dir(path: &Path) -> io::Result<()> {
    let mut builder = DirBuilder::new();
    #[cfg(unix)]
    std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);
    builder.recursive(true).create(path)
}

/// Opens a file for writing, and creates it for the owner alone if it is missing.
pub(crate) fn open_private(path: &Path, truncate: bool) -> io::Result<File> {
    let mut options = OpenOptions::new();
    #[cfg(unix)]
    std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
    options.write(true).create(true).truncate(truncate);
    options.open(path)
}

/// Flushes a directory's entries to the disk.
#[cfg(unix)]
pub(crate) fn sync_entries(directory: &Path) -> io::Result<()> {
    File::open(directory)?.sync_all()
}

/// Flushes a directory's entries to the disk, where the file system can: NTFS does, FAT and some shares do not.
#[cfg(windows)]
pub(crate) fn sync_entries(directory: &Path) -> io::Result<()> {
    use std::os::windows::fs::OpenOptionsExt;
    const FILE_FLAG_BACKUP_SEMANTICS: u32 = 0x0200_0000;
    let mut options = OpenOptions::new();
    options.write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS);
    let _ = options.open(directory).and_then(|it| it.sync_all());
    Ok(())
}

/// Fills `buffer` from `offset`. Any number of threads may read one file this way.
#[cfg(unix)]
pub(crate) fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    std::os::unix::fs::FileExt::read_exact_at(file, buffer, offset)
}

/// Fills `buffer` from `offset`. Any number of threads may read one file this way.
#[cfg(windows)]
pub(crate) fn read_exact_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<()> {
    use std::os::windows::fs::FileExt;
    let mut filled = 0;
    while filled < buffer.len() {
        match file.seek_read(&mut buffer[filled..], offset + filled as u64)? {
            0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            bytes => filled += bytes,
        }
    }
    Ok(())
}

/// Identifies a file, whatever its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Identity {
    device: u64,
    /// The inode; on Windows the file index.
    pub(crate) number: u64,
}

impl Identity {
    /// Does not open the file, because closing it again would release SQLite's POSIX locks.
    #[cfg(unix)]
    pub(crate) fn of(path: &Path) -> io::Result<Self> {
        use std::os::unix::fs::MetadataExt;
        let found = path.metadata()?;
        Ok(Self {
            device: found.dev(),
            number: found.ino(),
        })
    }

    #[cfg(windows)]
    pub(crate) fn of(path: &Path) -> io::Result<Self> {
        let found = winapi_util::file::information(winapi_util::Handle::from_path_any(path)?)?;
        Ok(Self {
            device: found.volume_serial_number(),
            number: found.file_index(),
        })
    }
}

//! Flushing the user's files to their disk.

use std::fs::File;
use std::io;

/// Returns once the file's content is on the disk, or with the server of a network share.
pub(crate) fn sync(file: &File) -> io::Result<()> {
    file.sync_all()
        .or_else(|error| sync_after(&error, file).unwrap_or(Err(error)))
}

/// On macOS, `sync_all` is `F_FULLFSYNC`, which SMB shares do not support. Returns `None` for any other error, because a
/// second attempt could report success for data that the first has lost.
#[cfg(unix)]
fn sync_after(error: &io::Error, file: &File) -> Option<io::Result<()>> {
    use rustix::io::Errno;
    let unsupported = [Errno::NOTSUP, Errno::OPNOTSUPP, Errno::NOTTY, Errno::INVAL];
    let is_unsupported = unsupported.contains(&Errno::from_io_error(error)?);
    is_unsupported.then(|| Ok(rustix::fs::fsync(file)?))
}

#[cfg(not(unix))]
fn sync_after(_: &io::Error, _: &File) -> Option<io::Result<()>> {
    None
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn only_an_unsupported_flush_is_followed_by_a_plain_one() {
        let file = tempfile::tempfile().unwrap();
        let after = |errno: Errno| sync_after(&errno.into(), &file);
        assert!(matches!(after(Errno::NOTSUP), Some(Ok(()))));
        assert!(after(Errno::IO).is_none());
        assert!(after(Errno::NOSPC).is_none());
    }
}

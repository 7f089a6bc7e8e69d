//! Validation of a backup's destination, and cleanup of temporary files from killed backups.
//!
//! The destination must not be a file that a server uses, nor lie beside files that would be mistaken for parts of the
//! backup.

use std::fs::Metadata;
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use tempfile::NamedTempFile;

use super::{BackupError, writing};
use crate::data_dir::{DataDir, dir_of, journal, wal};

/// The prefix of a backup's temporary file.
const DRAFT: &str = ".cluster-backup-";
/// The number of random letters and digits after the prefix.
const DRAFT_RANDOM: usize = 6;
/// A temporary file that has not been written for this long belongs to a dead process.
/// Age is used instead of a lock, because extra locks on network disks can interfere with those of the database.
const ABANDONED: Duration = Duration::from_secs(3600);

/// A validated destination for a backup.
#[derive(Debug)]
pub(super) struct Target {
    directory: PathBuf,
}

impl Target {
    /// Checks that a backup of `data` may be written to `file`. With `force` it may replace a regular file.
    pub(super) fn new(data: DataDir<'_>, file: &Path, force: bool) -> Result<Self, BackupError> {
        let directory = dir_of(file).canonicalize();
        let directory = directory.map_err(writing(file))?;
        let name = file
            .file_name()
            .ok_or_else(|| BackupError::NotAFile(file.into()))?;
        if data
            .works_with(&directory, &directory.join(name))
            .map_err(writing(file))?
        {
            return Err(BackupError::InDataDir(file.into()));
        }
        if let Ok(found) = file.symlink_metadata() {
            if !found.is_file() {
                return Err(BackupError::NotAFile(file.into()));
            }
            if !force {
                return Err(BackupError::Exists(file.into()));
            }
        }
        for part in [wal(file), journal(file)] {
            if part.symlink_metadata().is_ok() {
                return Err(BackupError::Beside(part));
            }
        }
        Ok(Self { directory })
    }

    /// Creates an empty private file in the destination's directory.
    pub(super) fn draft(&self) -> io::Result<NamedTempFile> {
        remove_abandoned(&self.directory)?;
        tempfile::Builder::new()
            .prefix(DRAFT)
            .rand_bytes(DRAFT_RANDOM)
            .tempfile_in(&self.directory)
    }
}

/// Removes the temporary files of backups that were killed. A failure to remove one is ignored.
fn remove_abandoned(directory: &Path) -> io::Result<()> {
    for entry in directory.read_dir()? {
        let entry = entry?;
        let name = entry.file_name();
        if name.to_str().is_some_and(is_draft) && entry.metadata().is_ok_and(is_abandoned) {
            let _ = std::fs::remove_file(entry.path());
        }
    }
    Ok(())
}

/// Returns whether `name` is that of a backup's temporary file, or of its SQLite journal.
fn is_draft(name: &str) -> bool {
    let random = name
        .strip_prefix(DRAFT)
        .map(|rest| rest.trim_suffix("-journal"));
    random.is_some_and(|random| {
        random.len() == DRAFT_RANDOM && random.bytes().all(|byte| byte.is_ascii_alphanumeric())
    })
}

fn is_abandoned(found: Metadata) -> bool {
    let age = found.modified().ok().and_then(|at| at.elapsed().ok());
    found.is_file() && age.is_some_and(|age| age >= ABANDONED)
}

#[cfg(test)]
mod tests {
    use std::fs::File;
    use std::os::unix::fs::symlink;
    use std::time::SystemTime;

    use tempfile::TempDir;

    use super::super::backup;
    use super::super::tests::open_and_close;
    use super::*;

    /// Returns a temporary directory with a database in `data`.
    fn home() -> TempDir {
        let home = tempfile::tempdir().unwrap();
        open_and_close(&home.path().join("data")).unwrap();
        home
    }

    fn rejection(home: &TempDir, name: &str) -> BackupError {
        let data = home.path().join("data");
        backup(&data, &home.path().join(name), true).unwrap_err()
    }

    #[test]
    fn backup_never_overwrites_server_files_even_through_links() {
        let home = home();
        let at = |name: &str| home.path().join(name);
        std::fs::write(at("data/secrets.env"), "secret").unwrap();
        symlink(at("data"), at("link")).unwrap();
        symlink(at("data/cluster.db"), at("symbolic.db")).unwrap();
        std::fs::hard_link(at("data/cluster.db"), at("hard.db")).unwrap();
        std::fs::hard_link(at("data/secrets.env"), at("hard.env")).unwrap();
        std::fs::create_dir(at("data/copies")).unwrap();
        for name in [
            "data/cluster.db",
            "data/cluster.db-wal",
            "data/secrets.env",
            "data/lock",
            "data/new.db",
            "data/copies/new.db",
            "data/../data/new.db",
            "link/new.db",
            "hard.db",
            "hard.env",
            "symbolic.db",
        ] {
            let rejection = rejection(&home, name);
            assert!(
                matches!(rejection, BackupError::InDataDir(_)),
                "{name}: {rejection}"
            );
        }
        let secret = std::fs::read(at("data/secrets.env")).unwrap();
        assert_eq!(secret, b"secret");
        open_and_close(&at("data")).unwrap();
    }

    #[test]
    fn backup_never_overwrites_a_symlinked_database() {
        let home = home();
        let at = |name: &str| home.path().join(name);
        std::fs::create_dir(at("disk")).unwrap();
        std::fs::rename(at("data/cluster.db"), at("disk/real.db")).unwrap();
        symlink(at("disk/real.db"), at("data/cluster.db")).unwrap();
        for name in ["disk/real.db", "disk/real.db-wal", "disk/real.db-shm"] {
            let rejection = rejection(&home, name);
            assert!(
                matches!(rejection, BackupError::InDataDir(_)),
                "{name}: {rejection}"
            );
        }
        backup(&at("data"), &at("disk/copy.db"), false).unwrap();
    }

    #[test]
    fn forced_backup_replaces_only_regular_files() {
        let home = home();
        let at = |name: &str| home.path().join(name);
        std::fs::create_dir(at("folder")).unwrap();
        std::fs::write(at("file"), "file").unwrap();
        symlink(at("file"), at("link")).unwrap();
        symlink(at("nothing"), at("dangling")).unwrap();
        let _socket = std::os::unix::net::UnixListener::bind(at("socket")).unwrap();
        for name in ["folder", "link", "dangling", "socket"] {
            let rejection = rejection(&home, name);
            assert!(
                matches!(rejection, BackupError::NotAFile(_)),
                "{name}: {rejection}"
            );
            assert!(at(name).symlink_metadata().is_ok());
        }
        let device = backup(&at("data"), Path::new("/dev/null"), true).unwrap_err();
        assert!(matches!(device, BackupError::NotAFile(_)), "{device}");
        backup(&at("data"), &at("file"), true).unwrap();
    }

    #[test]
    fn backup_rejects_destination_with_stray_wal() {
        let home = home();
        let wal = home.path().join("copy.db-wal");
        std::fs::write(&wal, "of another").unwrap();
        let rejection = rejection(&home, "copy.db");
        assert!(matches!(rejection, BackupError::Beside(_)), "{rejection}");
        assert!(!home.path().join("copy.db").exists());
        assert_eq!(std::fs::read(&wal).unwrap(), b"of another");
    }

    #[test]
    fn backup_removes_only_abandoned_temporary_files() {
        let home = home();
        let long_ago = SystemTime::now() - 2 * ABANDONED;
        let gone = [".cluster-backup-aB3dE6", ".cluster-backup-aB3dE6-journal"];
        let kept = [
            ".cluster-backup-mine.db",
            ".cluster-backup-",
            "cluster-backup-aB3dE6",
        ];
        for name in gone.iter().chain(&kept) {
            let file = File::create(home.path().join(name)).unwrap();
            file.set_modified(long_ago).unwrap();
        }
        let in_use = home.path().join(".cluster-backup-aaaaaa");
        std::fs::write(&in_use, "of a backup at work").unwrap();
        backup(
            &home.path().join("data"),
            &home.path().join("copy.db"),
            false,
        )
        .unwrap();
        for name in gone {
            assert!(!home.path().join(name).exists(), "{name}");
        }
        for name in kept {
            assert!(home.path().join(name).exists(), "{name}");
        }
        assert!(in_use.exists());
    }
}

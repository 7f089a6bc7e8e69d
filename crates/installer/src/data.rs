//! Database backup before each update. A rollback needs it, because an older version cannot read a migrated database.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result};

use crate::account::Owner;
use crate::changes::{Changes, JournalPosition};
use crate::command::Run;
use crate::options::Options;
use crate::release;
use crate::service::Service;

/// Timeout for backing up a large database.
const LIMIT: Duration = Duration::from_secs(3600);
const DIRECTORY: &str = "backups";
const BACKUP_FILE: &str = "before-update.db";

/// The data of an installation.
#[derive(Debug)]
pub(crate) struct Data<'o> {
    pub options: &'o Options,
    pub directory: &'o Path,
}

impl Data<'_> {
    /// Backs up the database, if any, using the running version.
    pub(crate) fn back_up(&self, owner: Owner) -> Result<()> {
        let server = release::server(&self.options.app_dir);
        if !server.is_file() || !self.directory.join("cluster.db").exists() {
            return Ok(());
        }
        let directory = self.options.app_dir.join(DIRECTORY);
        // Use a throwaway journal: the backup must survive a rollback of the update.
        let mut changes = Changes::new();
        changes.create_directory(&directory, 0o700)?;
        changes.set_owner(&directory, owner)?;
        self.server("backup")
            .arg("--force")
            .output()
            .context("cannot back up the database before the update; nothing was changed")?;
        Ok(())
    }

    /// Starts the installed version. If that cannot read the database, restores the backup from before the update,
    /// keeps the replaced database next to it, and returns a note.
    pub(crate) fn start(&self) -> Result<Option<String>> {
        let service = Service(&self.options.service);
        let Err(error) = service.restart() else {
            return Ok(None);
        };
        if !self.is_newer() || !self.copy().is_file() {
            return Err(error);
        }
        // Otherwise systemd would keep restarting the server during the restore.
        service.stop()?;
        let output = self.server("restore").output()?;
        service.restart()?;
        Ok(Some(output.stdout))
    }

    /// Returns the database that the latest restore replaced, if any.
    pub(crate) fn replaced(&self) -> Option<PathBuf> {
        let pattern = self.directory.join("cluster-replaced-*.db");
        let found = glob::glob(&pattern.to_string_lossy()).ok()?;
        found.flatten().max()
    }

    /// Registers the restoration of a replaced database for a rollback to `since`, using the binaries installed at that
    /// point. The service must be started afterwards.
    pub(crate) fn restore_on_undo(
        &self,
        database: &Path,
        since: JournalPosition,
        changes: &mut Changes,
    ) {
        let service = Service(&self.options.service);
        let left = format!(
            "the newer database was not restored; it is in {}",
            database.display()
        );
        changes.on_undo_since(since, left.clone(), service.stop_command());
        changes.on_undo_since(since, left, self.command("restore", database));
    }

    /// Whether the database schema is newer than the installed binary supports, as shown by a trial backup.
    fn is_newer(&self) -> bool {
        let copy = self.copy().with_extension("trial");
        let trial = self.command("backup", &copy).arg("--force").output();
        let _ = std::fs::remove_file(copy);
        trial.is_err_and(|error| error.output.contains("has schema"))
    }

    fn copy(&self) -> PathBuf {
        self.options.app_dir.join(DIRECTORY).join(BACKUP_FILE)
    }

    fn server(&self, subcommand: &str) -> Run {
        self.command(subcommand, &self.copy())
    }

    /// Builds a `cluster-server` command that runs as the system user. Root could be misled by symlinks that the
    /// service plants in its directories.
    fn command(&self, subcommand: &str, file: &Path) -> Run {
        let server = release::server(&self.options.app_dir).display().to_string();
        let (directory, file) = (
            self.directory.display().to_string(),
            file.display().to_string(),
        );
        Run::new("runuser")
            .args(["-u", &self.options.user, "--", &server, subcommand])
            .args(["--data-dir", &directory, &file])
            .in_directory(Path::new("/"))
            .limit(LIMIT)
    }
}

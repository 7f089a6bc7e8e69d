use std::path::Path;

use rusqlite::Connection;
use tempfile::TempDir;

use super::super::tests::open_and_close;
use super::super::{backup, restore};
use super::*;
use crate::data_dir::{DATABASE, DataDirError};
use crate::sqlite::OpenError;

const BEGAN: &str = "2026-01-02T030405.000Z";

/// A data directory whose database holds the text "replaced", and a backup that holds "backed up".
struct StoreLocation {
    directory: TempDir,
    backup: PathBuf,
}

impl StoreLocation {
    /// Leaves the database's latest commit in its WAL.
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let home = Self {
            backup: directory.path().join("backup.db"),
            directory,
        };
        home.open().unwrap();
        write_text(&home.database(), "backed up");
        backup(&home.data(), &home.backup, false).unwrap();
        // Copy the files while the database is open, to get the state of a killed server.
        let live = Connection::open(home.database()).unwrap();
        live.pragma_update(None, "wal_autocheckpoint", 0).unwrap();
        live.execute_batch("UPDATE said SET text = 'replaced'")
            .unwrap();
        let killed = home.directory.path().join("killed");
        std::fs::create_dir(&killed).unwrap();
        for entry in std::fs::read_dir(home.data()).unwrap() {
            let entry = entry.unwrap();
            std::fs::copy(entry.path(), killed.join(entry.file_name())).unwrap();
        }
        drop(live);
        std::fs::remove_dir_all(home.data()).unwrap();
        std::fs::rename(killed, home.data()).unwrap();
        assert!(wal(&home.database()).metadata().unwrap().len() > 0);
        home
    }

    fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    fn database(&self) -> PathBuf {
        self.data().join(DATABASE)
    }

    fn open(&self) -> Result<(), OpenError> {
        open_and_close(&self.data())
    }

    /// Simulates a restore that is interrupted after `steps_done` steps.
    fn cut_short(&self, steps_done: usize) {
        let draft = DataDir(&self.data()).restoring().unwrap();
        std::fs::copy(&self.backup, draft.path()).unwrap();
        let (_, draft) = draft.keep().unwrap();
        let steps = steps(DataDir(&self.data()), draft, BEGAN, BEGAN);
        for step in &steps[..steps_done] {
            step.take().unwrap();
        }
    }

    /// Returns the text in each database that was set aside.
    fn kept(&self) -> Vec<String> {
        let entries = std::fs::read_dir(self.data()).unwrap();
        let paths = entries.map(|entry| entry.unwrap().path());
        let is_kept = |path: &PathBuf| {
            let name = path.file_name().unwrap().to_str().unwrap();
            name.starts_with("cluster-replaced-") && name.ends_with(".db")
        };
        paths.filter(is_kept).map(|path| read_text(&path)).collect()
    }
}

fn write_text(database: &Path, text: &str) {
    let connection = Connection::open(database).unwrap();
    let table = "CREATE TABLE IF NOT EXISTS said (text); DELETE FROM said";
    connection.execute_batch(table).unwrap();
    connection
        .execute("INSERT INTO said VALUES (?1)", (text,))
        .unwrap();
}

fn read_text(database: &Path) -> String {
    let connection = Connection::open(database).unwrap();
    connection
        .query_row("SELECT text FROM said", (), |row| row.get(0))
        .unwrap()
}

#[test]
fn restore_can_be_repeated_after_interruption_at_any_step() {
    const STEPS: usize = 6;
    for cut in 0..=STEPS {
        let home = StoreLocation::new();
        home.cut_short(cut);
        let restored = restore(&home.data(), &home.backup).unwrap();
        assert!(restored.replaced.is_some(), "{cut}");
        assert_eq!(read_text(&home.database()), "backed up", "{cut}");
        let mut kept = home.kept();
        kept.sort();
        let expected: &[&str] = if cut == STEPS {
            &["backed up", "replaced"]
        } else {
            &["replaced"]
        };
        assert_eq!(kept, expected, "{cut}");
        home.open().unwrap();
    }
}

#[test]
fn interrupted_restore_blocks_open_and_backup() {
    for cut in 0..=6 {
        let home = StoreLocation::new();
        home.cut_short(cut);
        let copy = home.directory.path().join("copy.db");
        let copied = backup(&home.data(), &copy, false);
        if (2..6).contains(&cut) {
            let opened = home.open();
            assert!(
                matches!(
                    opened,
                    Err(OpenError::Directory(DataDirError::HalfRestored))
                ),
                "{opened:?}"
            );
            assert!(copied.is_err() && !copy.exists(), "{cut}");
        } else {
            home.open().unwrap();
            copied.unwrap();
            let is_in_place = cut == 6;
            let expected = if is_in_place { "backed up" } else { "replaced" };
            assert_eq!(read_text(&home.database()), expected, "{cut}");
        }
    }
}

#[test]
fn restore_sets_aside_an_orphaned_wal() {
    let home = StoreLocation::new();
    std::fs::remove_file(home.database()).unwrap();
    let restored = restore(&home.data(), &home.backup).unwrap();
    assert!(restored.replaced.is_none());
    assert_eq!(read_text(&home.database()), "backed up");
    assert!(!wal(&home.database()).exists());
    home.open().unwrap();
}

#[test]
fn database_added_after_interrupted_restore_is_kept() {
    let home = StoreLocation::new();
    home.cut_short(5);
    std::fs::copy(&home.backup, home.database()).unwrap();
    write_text(&home.database(), "by hand");
    restore(&home.data(), &home.backup).unwrap();
    let mut kept = home.kept();
    kept.sort();
    assert_eq!(kept, ["by hand", "replaced"]);
    home.open().unwrap();
}

#[test]
fn restore_rejects_its_own_temporary_file() {
    let home = StoreLocation::new();
    home.cut_short(0);
    let left = home.data().join("cluster.db.restoring");
    let rejected = restore(&home.data(), &left);
    assert!(matches!(rejected, Err(super::super::BackupError::Draft(_))));
    assert_eq!(read_text(&left), "backed up");
}

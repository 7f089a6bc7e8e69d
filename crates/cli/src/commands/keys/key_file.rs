//! The file that receives new keys, one at a time. The server shows a key only once, so this is its only copy.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use datasets::export::csv;

use crate::disk;
use crate::terminal::failure::Failure;

/// With the byte order mark, spreadsheets read accents as UTF-8. A key must stay as it is, even if it starts with a
/// sign, and a valid name cannot begin a formula.
const CSV: csv::Writer = csv::Writer::new(csv::CsvOptions {
    bom: true,
    raw_formulas: true,
});

pub(super) struct KeyFile {
    path: PathBuf,
    file: File,
    is_csv: bool,
}

impl KeyFile {
    /// Creates a file that only its owner can read. An existing one may hold earlier keys, and is never replaced.
    pub(super) fn create(path: &Path) -> Result<Self, Failure> {
        let has_ending = |ending| {
            path.extension()
                .is_some_and(|it| it.eq_ignore_ascii_case(ending))
        };
        if ["xlsx", "xls", "ods", "json"].into_iter().any(has_ending) {
            return Err(Failure::usage(
                "--output must be a text file, or a .csv file, which spreadsheets open",
            ));
        }
        let mut options = File::options();
        #[cfg(unix)]
        std::os::unix::fs::OpenOptionsExt::mode(&mut options, 0o600);
        let file = options.write(true).create_new(true).open(path).map_err(|error| {
            let path = path.display();
            Failure::message(match error.kind() == io::ErrorKind::AlreadyExists {
                true => format!("No key was created: {path} exists, and may hold earlier keys. Choose another --output"),
                false => format!("No key was created: cannot write {path}: {error}"),
            })
        })?;
        let mut created = Self {
            path: path.to_owned(),
            file,
            is_csv: has_ending("csv"),
        };
        if created.is_csv {
            created.write(&CSV.start(&["name", "key"]))?;
        }
        Ok(created)
    }

    /// Returns once the key is on the disk. A valid name has no tab.
    pub(super) fn append(&mut self, name: &str, key: &str) -> Result<(), Failure> {
        let mut line = String::new();
        match self.is_csv {
            true => CSV.texts(&[name, key], &mut line),
            false => line = format!("{name}\t{key}\n"),
        }
        self.write(&line)
    }

    /// Removes a file without keys, so that the same command can be run again.
    pub(super) fn discard(self) {
        drop(self.file);
        let _ = fs::remove_file(self.path);
    }

    fn write(&mut self, text: &str) -> Result<(), Failure> {
        let written = self
            .file
            .write_all(text.as_bytes())
            .and_then(|()| disk::sync(&self.file));
        written.map_err(|error| {
            Failure::message(format!("Cannot write {}: {error}", self.path.display()))
        })
    }
}

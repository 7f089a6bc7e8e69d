//! The record of an unfinished map in the user's cache directory, from which the same command continues.
//!
//! A journal is a directory with a log of JSON records, and a file for each long output. Its command keeps it locked, so
//! identical commands that run side by side have separate ones. `history` interprets the records.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};

use super::layout::Version;
use crate::job::delivery::{self, Content, Downloads, WriteError};
use crate::terminal::failure::Failure;
use crate::user_dirs;

const LOG: &str = "log";
const LOCK: &str = "lock";
/// A journal that has not grown for this long is deleted by the next map.
const LIFETIME: Duration = Duration::from_hours(30 * 24);
/// A longer output gets a file, so that results which wait for an earlier item take little memory.
const MAX_INLINE_BYTES: usize = 1024;

/// Identifies a command line by its words, whatever its position.
pub(super) type LineId = u128;
/// Files with their versions. `None` stands for a file that does not exist.
pub(super) type Files = Vec<(StoredPath, Option<Version>)>;

#[derive(Debug, Serialize, Deserialize)]
pub(super) enum Record {
    /// The first record: the fingerprint of the program with its options, and the files that all items have.
    Began {
        program: String,
        shared: Files,
    },
    /// The items of the job that is about to be submitted, with their files.
    Planned(Vec<(LineId, Files)>),
    /// Precedes the request for that job, which may arrive even if its answer does not.
    Sending(SentRequest),
    Submitted {
        job: String,
    },
    /// Precedes the changes that it lists, so that none is made unrecorded. `seq` is the result's position in its job.
    Ended {
        line: LineId,
        seq: u64,
        item: EndedItem,
    },
    /// The command cancels the job in order to replace it.
    Superseded,
}

/// The server answers a repetition with the same job only if both are the same, byte for byte.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct SentRequest {
    pub(super) idempotency_key: String,
    pub(super) json: String,
}

/// All that remains of an item once its files are written.
#[derive(Debug, Default, Clone, Serialize, Deserialize)]
pub(super) struct EndedItem {
    pub(super) stdout: Output,
    pub(super) stderr: Output,
    pub(super) changes: Files,
    pub(super) failure: Option<ItemFailure>,
    pub(super) notes: Vec<String>,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) enum ItemFailure {
    Exit(i64),
    Other(String),
}

#[derive(Debug, Default, Clone, Serialize, Deserialize)]
pub(super) enum Output {
    #[default]
    Empty,
    Base64(String),
    /// A file of the journal, which may have been deleted after it was printed.
    File {
        name: String,
        bytes: u64,
    },
}

/// A path, which JSON can hold as a string only if it is Unicode.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(untagged)]
pub(super) enum StoredPath {
    Text(String),
    Other(OsString),
}

impl StoredPath {
    pub(super) fn new(path: &Path) -> Self {
        let other = || Self::Other(path.into());
        path.to_str().map_or_else(other, |it| Self::Text(it.into()))
    }

    pub(super) fn get(&self) -> &Path {
        match self {
            Self::Text(text) => Path::new(text),
            Self::Other(other) => Path::new(other),
        }
    }
}

#[derive(Debug)]
pub(super) struct Journal {
    directory: PathBuf,
    log: BufWriter<File>,
    lock: File,
}

/// Returns the directory of all journals.
pub(super) fn root() -> Option<PathBuf> {
    dirs::cache_dir().map(|cache| cache.join("cluster").join("maps"))
}

/// Returns the directories of the journals that were created with `key`, and deletes all journals that are too old.
pub(super) fn list(root: &Path, key: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(root).into_iter().flatten().flatten() {
        let modified = fs::metadata(entry.path().join(LOG)).and_then(|it| it.modified());
        if modified.is_ok_and(|it| it.elapsed().is_ok_and(|age| age > LIFETIME)) {
            if let Ok(Some(journal)) = Journal::open(entry.path()) {
                journal.remove();
            }
        } else if entry.file_name().to_string_lossy().starts_with(key) {
            found.push(entry.path());
        }
    }
    found
}

/// Returns a journal's records, without any that a crash has cut short.
pub(super) fn records(directory: &Path) -> impl Iterator<Item = Record> + use<> {
    let log = File::open(directory.join(LOG)).into_iter();
    let lines = log.flat_map(|it| BufReader::new(it).split(b'\n').map_while(Result::ok));
    lines.filter_map(|line| serde_json::from_slice(&line).ok())
}

impl Journal {
    pub(super) fn create(root: &Path, key: &str) -> io::Result<Self> {
        let number = getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?;
        let journal = Self::open(root.join(format!("{key}-{number:016x}")))?;
        journal.ok_or_else(|| io::Error::other("another command is writing it"))
    }

    /// Returns `None` if another command has the journal.
    pub(super) fn open(directory: PathBuf) -> io::Result<Option<Self>> {
        let Some(lock) = user_dirs::try_lock(&directory.join(LOCK))? else {
            return Ok(None);
        };
        let mut options = File::options();
        let mut log = options
            .append(true)
            .create(true)
            .open(directory.join(LOG))?;
        // Ends a record that was cut short.
        log.write_all(b"\n")?;
        Ok(Some(Self {
            directory,
            log: BufWriter::new(log),
            lock,
        }))
    }

    pub(super) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns a name for temporary files that no other map uses. A continued map reuses it, and so replaces those that a
    /// crash has left.
    pub(super) fn tag(&self) -> String {
        let name = self.directory.file_name().unwrap_or_default();
        let name = name.to_string_lossy();
        name.rsplit('-').next().unwrap_or_default().to_owned()
    }

    pub(super) fn append(&mut self, record: &Record) -> Result<(), Failure> {
        let written = serde_json::to_writer(&mut self.log, record).map_err(io::Error::from);
        let written = written.and_then(|()| self.log.write_all(b"\n"));
        let written = written.and_then(|()| self.log.flush());
        written.map_err(|error| delivery::unwritable(&self.directory, &error))
    }

    /// Stores an item's output until it is printed. `name` must be unique within the journal.
    pub(super) fn store(
        &self,
        name: String,
        content: &Content,
        downloads: &mut Downloads<'_>,
    ) -> Result<Output, WriteError> {
        match content {
            _ if content.is_empty() => Ok(Output::Empty),
            Content::Text(text) | Content::Bytes { base64: text }
                if text.len() <= MAX_INLINE_BYTES =>
            {
                let mut bytes = Vec::new();
                content.write(downloads, &mut bytes)?;
                Ok(Output::Base64(BASE64.encode(bytes)))
            }
            Content::Text(_) | Content::Bytes { .. } | Content::Stored { .. } => {
                let mut file = File::create(self.directory.join(&name))?;
                content.write(downloads, &mut file)?;
                let bytes = file.metadata()?.len();
                Ok(Output::File { name, bytes })
            }
        }
    }

    pub(super) fn has(&self, output: &Output) -> bool {
        let Output::File { name, bytes } = output else {
            return true;
        };
        fs::metadata(self.directory.join(name)).is_ok_and(|it| it.len() == *bytes)
    }

    pub(super) fn copy(&self, output: &Output, to: &mut dyn Write) -> io::Result<()> {
        match output {
            Output::Empty => Ok(()),
            Output::Base64(text) => to.write_all(&BASE64.decode(text).map_err(io::Error::other)?),
            Output::File { name, .. } => {
                io::copy(&mut File::open(self.directory.join(name))?, to).map(drop)
            }
        }
    }

    pub(super) fn discard(&self, output: &Output) {
        if let Output::File { name, .. } = output {
            let _ = fs::remove_file(self.directory.join(name));
        }
    }

    pub(super) fn remove(self) {
        // Without its log, no other command takes the journal once it is unlocked.
        drop(self.log);
        let _ = fs::remove_file(self.directory.join(LOG));
        drop(self.lock);
        let _ = fs::remove_dir_all(self.directory);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_journal_has_one_writer_and_survives_a_record_that_was_cut_short() {
        let root = tempfile::tempdir().unwrap();
        let mut journal = Journal::create(root.path(), "key").unwrap();
        journal
            .append(&Record::Planned(vec![(u128::MAX, Vec::new())]))
            .unwrap();
        journal.log.write_all(br#"{"Submitted":{"jo"#).unwrap();
        let [directory] = list(root.path(), "key").try_into().unwrap();
        assert!(Journal::open(directory.clone()).unwrap().is_none());
        drop(journal);

        let mut journal = Journal::open(directory.clone()).unwrap().unwrap();
        journal.append(&Record::Superseded).unwrap();
        let found = Vec::from_iter(records(&directory));
        assert!(
            matches!(found[..], [Record::Planned(_), Record::Superseded]),
            "{found:?}"
        );
        journal.remove();
        assert_eq!(fs::read_dir(root.path()).unwrap().count(), 0);
    }
}

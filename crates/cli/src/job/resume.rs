//! Bookmarks of interrupted jobs, so that repeating a command resumes its job instead of submitting another.
//!
//! A bookmark is written before the wait begins, so that it survives a crash. Its command keeps it locked, so identical
//! commands that run side by side get separate jobs.

use std::fs::{self, File, TryLockError};
use std::io::{self, Write};
use std::path::PathBuf;

use http_api::{JobStatus, RunRequest};
use sdk::{CallError, Client};
use shared::ids::Digest32;

use crate::connection::settings;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::user_dirs;

/// A file in the user's cache directory that holds a job id, and is named after the hash of what defines the job.
#[derive(Debug, Default)]
pub(crate) struct Bookmark(Option<PathBuf>);

impl Bookmark {
    /// `request` must not name the dataset yet: its id changes with each upload, so `input` stands in for it.
    pub(crate) fn new(client: &Client, request: &RunRequest, input: &str) -> Self {
        let job = serde_json::to_vec(&(client.host().as_str(), request, input))
            .expect("a request is JSON");
        let name = Digest32::of(&job).to_string();
        Self(dirs::cache_dir().map(|cache| cache.join("cluster").join("interrupted").join(name)))
    }

    /// Returns the id of the interrupted job, unless it has since failed, been cancelled or been deleted.
    pub(crate) fn resume(&self, client: &Client) -> Result<Option<String>, Failure> {
        let Some(job) = self.unattended_job().filter(|job| settings::is_id(job)) else {
            return Ok(None);
        };
        match client.job(&job) {
            Ok(state) if state.status != JobStatus::Failed => {
                output::err(&format!("Job {job}"));
                output::err(
                    "Note: resuming this job, which the same command submitted before it was interrupted",
                );
                Ok(Some(job))
            }
            Ok(_) => Ok(None),
            Err(CallError::Rejected { status, .. }) if status == 404 => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    fn unattended_job(&self) -> Option<String> {
        let file = File::open(self.0.as_ref()?).ok()?;
        match file.try_lock_shared() {
            Err(TryLockError::WouldBlock) => None,
            Ok(()) | Err(TryLockError::Error(_)) => io::read_to_string(file).ok(),
        }
    }

    /// Writes the id `job` to the bookmark file, from which a repeated command resumes the job, and locks the file.
    /// Returns `None` if the file cannot be written, or an identical running command has locked it.
    pub(crate) fn save(&self, job: &str) -> Option<SavedBookmark> {
        let path = self.0.clone()?;
        let mut locked = user_dirs::try_lock(&path).ok()??;
        locked.set_len(0).ok()?;
        locked.write_all(job.as_bytes()).ok()?;
        Some(SavedBookmark {
            path,
            _locked: locked,
        })
    }
}

/// A locked file with the id of the job that this command waits for. Dropping the value unlocks the file but keeps it,
/// so that the next identical command resumes the job.
#[derive(Debug)]
pub(crate) struct SavedBookmark {
    path: PathBuf,
    _locked: File,
}

impl SavedBookmark {
    pub(crate) fn remove(self) {
        let _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identical_command_neither_takes_nor_replaces_a_held_bookmark() {
        let directory = tempfile::tempdir().unwrap();
        let bookmark = Bookmark(Some(directory.path().join("bookmark")));
        let _held = bookmark.save("first").unwrap();
        assert_eq!(bookmark.unattended_job(), None);
        assert!(bookmark.save("second").is_none());
    }
}

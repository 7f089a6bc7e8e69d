//! Bookmarks of interrupted jobs, so that repeating a command resumes its job instead of submitting another.
//!
//! A bookmark is only written on an interrupt, so identical commands that run side by side get separate jobs.

use std::fs;
use std::path::PathBuf;

use sdk::{CallError, Client};
use shared::api::{JobStatus, RunRequest};
use shared::ids::Digest32;

use crate::connection::settings;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// A file in the user's cache directory that holds a job id, and is named after the hash of what defines the job.
#[derive(Debug, Clone, Default)]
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
        let job = self
            .0
            .as_ref()
            .and_then(|path| fs::read_to_string(path).ok());
        let Some(job) = job.filter(|job| settings::is_id(job)) else {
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

    /// Returns whether the bookmark could be written.
    pub(crate) fn save(&self, job: &str) -> bool {
        self.0.as_ref().is_some_and(|path| {
            path.parent()
                .is_some_and(|parent| fs::create_dir_all(parent).is_ok())
                && fs::write(path, job).is_ok()
        })
    }

    pub(crate) fn remove(&self) {
        if let Some(path) = &self.0 {
            let _ = fs::remove_file(path);
        }
    }
}

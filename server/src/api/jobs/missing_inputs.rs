//! Errors that name the inputs which a job needs in order to run, and which the server no longer has.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::{DatasetId, Digest32};
use shared::job::{PROGRAM_FILE, WHEELS};
use store::blobs::{BlobError, Reader};
use store::{StoredJob, Viewer};

use crate::api::retention;
use crate::app::App;
use crate::http::problem::ApiError;

/// The most files that a message names.
const MAX_NAMES: usize = 3;
/// A name is cut to this length, because an item may have any text as its name.
const MAX_NAME_CHARS: usize = 100;

/// Why a job's dataset is gone. Releases before schema 22 of SQLite let it expire although the job was kept.
pub(super) const DATASET_GONE: &str = "The job's input was deleted, or expired under an earlier release of the server (FILE_RETENTION_HOURS).";

/// Fails with 410 if a stored job cannot run again, because its dataset or one of its files is gone.
pub(super) async fn check_job(app: &App, stored: &StoredJob) -> Result<(), ApiError> {
    let Some(program) = stored.spec.program() else {
        return Ok(());
    };
    let mut gone = Missing::default();
    if let Some(data) = program.data {
        if app
            .storage
            .dataset(data.dataset, Viewer::Admin)
            .await?
            .is_none()
        {
            let text = format!("{DATASET_GONE} Submit the job again with its input.");
            return Err(ApiError::Gone(text.into()));
        }
        gone = Missing::of_items(app, data.dataset).await?;
    }
    let owner = Reader::Owner(stored.owner.clone());
    match app
        .storage
        .require_files(program.needed_files(), &owner)
        .await
    {
        Ok(_) => {}
        Err(BlobError::Missing(hashes)) => {
            let names = program.files.iter().map(|(name, file)| (name, file.hash));
            gone.add(hashes, names);
        }
        Err(error) => return Err(error.into()),
    }
    match gone.hashes.is_empty() {
        true => Ok(()),
        false => Err(ApiError::Gone(gone.describe(app).into())),
    }
}

/// Fails with 409 if the items of a new job's dataset refer to files that are gone.
pub(super) async fn check_items(app: &App, dataset: DatasetId) -> Result<(), ApiError> {
    let gone = Missing::of_items(app, dataset).await?;
    match gone.hashes.is_empty() {
        true => Ok(()),
        false => Err(gone.into_error(app)),
    }
}

/// Converts the error of looking up a new job's files, naming those of its `files` that are missing.
pub(super) fn name_files(
    app: &App,
    error: BlobError,
    files: &BTreeMap<String, Digest32>,
) -> ApiError {
    let BlobError::Missing(hashes) = error else {
        return error.into();
    };
    let mut gone = Missing::default();
    gone.add(hashes, files.iter().map(|(name, hash)| (name, *hash)));
    gone.into_error(app)
}

#[derive(Default)]
struct Missing {
    hashes: BTreeSet<Digest32>,
    /// The names of some of them.
    names: Vec<String>,
}

impl Missing {
    async fn of_items(app: &App, dataset: DatasetId) -> Result<Self, ApiError> {
        let hashes = BTreeSet::from_iter(app.store.missing_files(dataset).await?);
        let names = match hashes.is_empty() {
            true => Vec::new(),
            false => {
                app.storage
                    .file_names(dataset, hashes.clone(), MAX_NAMES)
                    .await?
            }
        };
        Ok(Self { hashes, names })
    }

    /// Adds `hashes`, with the first name that each has among a job's `files`.
    fn add<'f>(
        &mut self,
        hashes: Vec<Digest32>,
        files: impl Iterator<Item = (&'f String, Digest32)>,
    ) {
        let mut unnamed = &BTreeSet::from_iter(hashes) - &self.hashes;
        self.hashes.extend(&unnamed);
        for (name, _) in files.filter(|(_, hash)| unnamed.remove(hash)) {
            self.names.push(match name.as_str() {
                PROGRAM_FILE => "program.wasm".to_owned(),
                name => name.trim_prefix(WHEELS).to_owned(),
            });
        }
    }

    fn into_error(self, app: &App) -> ApiError {
        let hashes = self.hashes.iter().copied().collect();
        match self.names.is_empty() {
            true => ApiError::MissingFiles(hashes),
            false => ApiError::MissingNamedFiles(hashes, self.describe(app)),
        }
    }

    fn describe(&self, app: &App) -> String {
        let quoted = |name| format!("'{name:.MAX_NAME_CHARS$}'");
        let names = Vec::from_iter(self.names.iter().take(MAX_NAMES).map(quoted));
        let (list, others) = (names.join(", "), self.hashes.len() - names.len());
        let (subject, pronoun) = match (names.len(), others) {
            (0, _) => ("Some of the job's files are".to_owned(), "them"),
            (1, 0) => (format!("The file {list} is"), "it"),
            (_, 0) => (format!("The files {list} are"), "them"),
            (_, _) => (format!("The files {list} and {others} more are"), "them"),
        };
        format!(
            "{subject} not on the server. {} Upload {pronoun} again: repeat the job's command, or choose its input again in the dashboard.",
            retention::of_uploads(app)
        )
    }
}

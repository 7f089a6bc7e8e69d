//! The checks of a submission that are made before anything is uploaded or tried.

use http_api::validation::{JobLimits, ProgramRequest};
use http_api::{RunRequest, UploadLimits};
use indicatif::HumanCount;
use shared::language::Language;
use shared::limits::MAX_PROGRAM_BYTES;

use super::Program;
use super::packs::{MAX_LISTED_FILES, is_packable};
use crate::job::limits;
use crate::terminal::failure::Failure;
use crate::terminal::output;

/// Stands for the dataset that is yet to be uploaded.
const ANY_DATASET: &str = "00000000000000000000000000000000";

impl Program {
    /// Fails if the server is certain to reject the job, or its shards would repeat their random numbers.
    /// `has_items` is set for a job over a dataset.
    pub(crate) fn check(&self, limits: &UploadLimits, has_items: bool) -> Result<(), Failure> {
        self.check_generator(has_items)?;
        self.check_source_size(limits)?;
        let paths = self.files.values().map(|(path, _)| path.as_path());
        limits::check_program_files(limits, &Vec::from_iter(paths))?;
        self.check_request(limits, has_items)
    }

    fn check_generator(&self, has_items: bool) -> Result<(), Failure> {
        match &self.shared_generator {
            Some(refusal) if has_items || self.request.units.is_some() => {
                Err(Failure::usage(refusal.clone()))
            }
            _ => Ok(()),
        }
    }

    /// The stored source is a temporary file, whose path would tell the user nothing.
    fn check_source_size(&self, limits: &UploadLimits) -> Result<(), Failure> {
        let is_source = self.request.language != Some(Language::Wasm);
        let stored = self.request.program.as_ref().filter(|_| is_source);
        let stored = stored.and_then(|hash| self.files.get(hash));
        let checked = match stored.map_or(0, |(_, digest)| digest.bytes) {
            bytes @ ..=MAX_PROGRAM_BYTES => limits.check_file(bytes),
            bytes => Err(format!(
                "has {} bytes, and the limit is {}; pass large data with --file",
                HumanCount(bytes),
                HumanCount(MAX_PROGRAM_BYTES)
            )),
        };
        checked.map_err(|problem| Failure::message(format!("The program {problem}")))
    }

    fn check_request(&self, limits: &UploadLimits, has_items: bool) -> Result<(), Failure> {
        let sizes = limits.custom_job_limits;
        let limits = JobLimits {
            max_code_bytes: sizes.max_code_bytes,
            max_args_bytes: sizes.max_args_bytes,
            default_timeout_ms: 0,
            max_collect_bytes: u64::MAX,
        };
        let files = self.request.files.clone().into_iter();
        // Packs take the names that a request cannot list.
        let files = files.filter(|(name, _)| !is_packable(name));
        let request = RunRequest {
            items: has_items.then(|| ANY_DATASET.into()),
            files: files.take(MAX_LISTED_FILES).collect(),
            // Wheels from pip may replace these.
            packages: Vec::new(),
            ..self.request.clone()
        };
        // The server words the error of args that no parser takes, such as a number out of range.
        let Ok(body) = serde_json::to_value(request) else {
            return Ok(());
        };
        let checked = ProgramRequest::read(&body, &limits);
        checked.map(drop).map_err(|error| {
            let text = output::one_line(&error.to_string());
            Failure::message(match error.hint() {
                Some(hint) => format!("{text} {hint}"),
                None => text,
            })
        })
    }
}

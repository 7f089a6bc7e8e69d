//! Discovery of the files that a project's libraries load at run time.
//!
//! The first item runs in a browser on this machine. Each address that it lacks is looked up among installed packages
//! and models, and it runs again. No device takes part, and the lock file spares later commands the browser.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use indicatif::DecimalBytes;
use sdk::{Client, FileDigest};
use serde::Deserialize;
use shared::api::RunRequest;
use shared::ids::Digest32;

use crate::connection::settings::ServerArgs;
use crate::connection::upload::unreadable;
use crate::job::program::Program;
use crate::job::project::{LibraryFiles, Lock, Project, is_model};
use crate::job::trial::TrialPage;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

const DISCOVER: &str = include_str!("discovery.js");
/// A first item that takes longer has presumably loaded its files.
const RUN_TIME: Duration = Duration::from_secs(90);
const MAX_RUNS: usize = 50;
/// An executor's memory with a model, measured with ONNX Runtime: a base, plus a multiple of the model's size.
const BASE_MEMORY_MB: u64 = 110;
const MEMORY_PERCENT_OF_MODEL: u64 = 330;

/// Files by address.
type Found = BTreeMap<String, (PathBuf, FileDigest)>;

/// The value of a discovery run.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    has_succeeded: bool,
    /// Addresses, and whether the job had a file for each.
    requests: Vec<(String, bool)>,
}

/// Adds the library files to the program. `first_item` gives the JSON text of the item to try.
pub(crate) fn add_library_files(
    server: &ServerArgs,
    client: &Client,
    program: &mut Program,
    first_item: impl FnOnce() -> Result<Option<String>, Failure>,
) -> Result<(), Failure> {
    let found = match program.project.take() {
        Some(project) => find(server, client, program, &project, first_item)?,
        None => Found::new(),
    };
    for (address, (_, digest)) in &found {
        let line = format!("Library file {address} ({})", DecimalBytes(digest.bytes));
        output::err(&output::one_line(&line));
    }
    let models = found.iter().filter(|(address, _)| is_model(address));
    let model_bytes: u64 = models.map(|(_, (_, digest))| digest.bytes).sum();
    if model_bytes > 0 {
        estimate_memory(&mut program.request, model_bytes);
    }
    program.request = program.with_files(&found)?;
    Ok(())
}

/// Sets the job's memory requirement from the size of its models, unless the user has set one.
fn estimate_memory(request: &mut RunRequest, model_bytes: u64) {
    let memory_mb =
        BASE_MEMORY_MB + (model_bytes * MEMORY_PERCENT_OF_MODEL / 100).div_ceil(1_000_000);
    let memory_mb = u32::try_from(memory_mb).unwrap_or(u32::MAX);
    let requires = request.requires.get_or_insert_default();
    requires.memory_mb.get_or_insert(memory_mb);
}

/// Returns the library files from the lock file if that is current, and otherwise from local runs.
fn find(
    server: &ServerArgs,
    client: &Client,
    program: &mut Program,
    project: &Project,
    first_item: impl FnOnce() -> Result<Option<String>, Failure>,
) -> Result<Found, Failure> {
    let Some(library) = &project.library_files else {
        return Ok(Found::new());
    };
    let lock = Lock::read(project.lock_path.as_deref())?;
    let request = &program.request;
    let inputs = serde_json::to_vec(&(
        &request.code,
        &request.args,
        request.files.keys().collect::<Vec<_>>(),
    ));
    let mut inputs = inputs.expect("a request is JSON");
    // A library may choose other files when it finds a GPU.
    if request.requires.as_ref().is_some_and(|it| it.gpu) {
        inputs.extend(b"gpu");
    }
    let fingerprint = Digest32::of(&inputs).to_string();
    let is_current = lock.program.as_ref() == Some(&fingerprint);
    let mut found = locked_files(project, library, &lock, is_current)?;
    if !is_current {
        match TrialPage::open(server, client) {
            Ok(page) => {
                let mut discovery = Discovery {
                    project,
                    library,
                    page,
                    item: first_item()?,
                };
                let is_complete = discovery.run(client, program, &mut found)?;
                let digests = found
                    .iter()
                    .map(|(address, (_, digest))| (address, *digest));
                let updated = Lock::new(is_complete.then_some(fingerprint), digests);
                if let Some(path) = project.lock_path.as_ref().filter(|_| updated != lock)
                    && let Err(error) = updated.write(path)
                {
                    output::err(&format!("Note: {}", error.into_text()));
                }
            }
            Err(error) => output::err(&format!(
                "Note: cannot look for files that libraries load; pass any with --file. {}",
                error.into_text()
            )),
        }
    }
    Ok(found)
}

/// Returns the files in the lock, verified by hash. A missing one is an error only if the program is unchanged.
fn locked_files(
    project: &Project,
    library: &LibraryFiles,
    lock: &Lock,
    is_current: bool,
) -> Result<Found, Failure> {
    let mut found = Found::new();
    for (address, locked) in lock.hashes() {
        let mut file = hashed(library.locate(address, false)?)?;
        let differs = |(_, digest): &(PathBuf, FileDigest)| digest.hash.to_string() != locked;
        if file.as_ref().is_some_and(differs) {
            // The cache may be damaged, or older than the lock.
            file = hashed(library.locate(address, true)?)?;
        }
        let problem = match file {
            Some(file) if differs(&file) => format!("has the SHA-256 {}", file.1.hash),
            Some(file) => {
                found.insert(address.clone(), file);
                continue;
            }
            None if is_current => "was not found".to_owned(),
            None => continue,
        };
        return Err(Failure::message(output::one_line(&format!(
            "{address} {problem}, but the lock file {} has the hash {locked}. Restore the file, or delete the lock file \
             to accept the change",
            project.lock_path.clone().unwrap_or_default().display()
        ))));
    }
    Ok(found)
}

fn hashed(path: Option<PathBuf>) -> Result<Option<(PathBuf, FileDigest)>, Failure> {
    let Some(path) = path else { return Ok(None) };
    let digest = File::open(&path).and_then(FileDigest::of);
    let digest = digest.map_err(|error| unreadable(&path, &error))?;
    Ok(Some((path, digest)))
}

/// Replaces local paths in an error message with addresses, since the path of a cached model is only a hash.
fn with_addresses(failure: Failure, found: &Found) -> Failure {
    let Failure::Message(text) = failure else {
        return failure;
    };
    Failure::Message(found.iter().fold(text, |text, (address, (path, _))| {
        text.replace(&*path.to_string_lossy(), &output::one_line(address))
    }))
}

struct Discovery<'a> {
    project: &'a Project,
    library: &'a LibraryFiles,
    page: TrialPage,
    item: Option<String>,
}

impl Discovery<'_> {
    /// Updates `found`. Returns whether the list is known to be complete, which it is not if the item keeps failing.
    fn run(
        &mut self,
        client: &Client,
        program: &mut Program,
        found: &mut Found,
    ) -> Result<bool, Failure> {
        let mut absent = BTreeSet::new();
        for _ in 0..MAX_RUNS {
            let request = program.with_files(found)?;
            program
                .send_files(client)
                .map_err(|error| with_addresses(error, found))?;
            let Some(report) = self.try_item(client, request, &absent)? else {
                return Ok(true);
            };
            let known = (found.len(), absent.len());
            for (address, _) in report.requests.iter().filter(|(_, is_found)| !is_found) {
                if absent.contains(address) {
                    continue;
                }
                match hashed(self.library.locate(address, false)?)? {
                    Some(file) => drop(found.insert(address.clone(), file)),
                    None => drop(absent.insert(address.clone())),
                }
            }
            // Success ends the search only if no new file was found: the item may have skipped an optional file.
            if found.len() == known.0 && report.has_succeeded {
                found.retain(|address, _| report.requests.iter().any(|(it, _)| it == address));
                return Ok(true);
            }
            if known == (found.len(), absent.len()) {
                break;
            }
        }
        for address in absent {
            if let Some(advice) = LibraryFiles::advice(&address) {
                let note = format!(
                    "Note: the program asks for {address}, which no installed package has; {advice}"
                );
                output::err(&output::one_line(&note));
            }
        }
        Ok(false)
    }

    /// Runs the item once. Returns `None` if the run was stopped at its time limit.
    fn try_item(
        &mut self,
        client: &Client,
        request: RunRequest,
        absent: &BTreeSet<String>,
    ) -> Result<Option<Report>, Failure> {
        let code = format!(
            "{DISCOVER}\nexport default discover(async () => {}, {});",
            self.project.main_function(),
            serde_json::json!(absent)
        );
        let request = RunRequest {
            code: Some(code),
            ..request
        };
        let progress = Progress::new();
        progress.say("Looking for files that libraries load");
        let tried = self
            .page
            .run(client, &request, self.item.as_deref(), RUN_TIME);
        progress.clear();
        let (run, _) = tried?;
        let error = run
            .error
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default();
        if error.contains("stopped at its limit") {
            return Ok(None);
        }
        let report = run
            .return_value
            .and_then(|value| serde_json::from_str(value.get()).ok());
        report.map(Some).ok_or_else(|| {
            Failure::message(output::one_line(&format!(
                "Cannot look for files that libraries load: {error}"
            )))
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn memory_estimate_keeps_the_users_requirements() {
        for (given, expected) in [
            (json!(null), json!({"memoryMb": 440})),
            (json!({"gpu": true}), json!({"memoryMb": 440, "gpu": true})),
            (json!({"memoryMb": 9}), json!({"memoryMb": 9})),
        ] {
            let mut request = RunRequest {
                requires: serde_json::from_value(given).unwrap(),
                ..RunRequest::default()
            };
            estimate_memory(&mut request, 100_000_000);
            assert_eq!(json!(request.requires), expected);
        }
    }
}

//! Discovery of the files that a project's libraries load at run time.
//!
//! The first item runs in a browser on this machine. Each address that it lacks is looked up among installed packages
//! and models, and it runs again. No device takes part, and the lock file spares later commands the browser.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

use http_api::RunRequest;
use indicatif::DecimalBytes;
use sdk::{Client, FileDigest};
use serde::Deserialize;
use shared::ids::Digest32;

use crate::connection::settings::ServerArgs;
use crate::connection::upload::unreadable;
use crate::job::program::Program;
use crate::job::project::{LibraryFiles, Lock, Missing, Project, is_model};
use crate::job::trial::TrialPage;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

const DISCOVER: &str = include_str!("discovery.js");
/// The limit for one local run. Files that an item loads after that are found once a device misses them.
const RUN_TIME: Duration = Duration::from_secs(90);
const NO_POSITIONS: &str = r#"{"sources":[],"positions":[]}"#;
const MAX_RUNS: usize = 50;
/// An executor's memory with a model, measured with ONNX Runtime: a base, plus a multiple of the model's size.
const BASE_MEMORY_MB: u64 = 110;
const MEMORY_PERCENT_OF_MODEL: u64 = 330;

/// Files by address.
type Found = BTreeMap<String, (PathBuf, FileDigest)>;

/// The hashes of files, by address.
pub(crate) type LibraryHashes = BTreeMap<String, String>;

/// The value of a discovery run.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    has_succeeded: bool,
    /// Addresses, and whether the job had a file for each.
    requests: Vec<(String, bool)>,
}

/// The library files of a program that may load some.
#[derive(Debug)]
pub(crate) struct Library {
    project: Project,
    sources: LibraryFiles,
    /// The files of the program's request, without library files.
    own_files: BTreeMap<String, String>,
    found: Found,
    /// The hash of the program and its arguments, if `found` has all that its first item loads.
    complete_for: Option<String>,
}

/// Adds the library files to the program. `first_item` gives the JSON text of the item to try.
pub(crate) fn add_library_files(
    server: &ServerArgs,
    client: &Client,
    program: &mut Program,
    first_item: impl FnOnce() -> Result<Option<String>, Failure>,
) -> Result<Option<Library>, Failure> {
    let project = program.project.take();
    let Some((sources, project)) = project.and_then(|mut it| Some((it.library_files.take()?, it)))
    else {
        program.request = program.with_files(&Found::new())?;
        return Ok(None);
    };
    let lock = Lock::read(project.lock_path.as_deref())?;
    let fingerprint = fingerprint(&program.request);
    let is_current = lock.program.as_ref() == Some(&fingerprint);
    let mut library = Library {
        found: locked_files(&project, &sources, &lock, is_current)?,
        own_files: program.request.files.clone(),
        complete_for: None,
        project,
        sources,
    };
    if is_current {
        library.complete_for = Some(fingerprint);
    } else if let Some(mut page) = open_page(server, client) {
        let requested = library.search(&mut page, client, program, first_item()?)?;
        if let Some(requested) = requested {
            library
                .found
                .retain(|address, _| requested.contains(address));
            library.complete_for = Some(fingerprint);
        }
        library.write_lock(&lock);
    }
    library.apply(program, &Found::new())?;
    Ok(Some(library))
}

fn fingerprint(request: &RunRequest) -> String {
    let inputs = serde_json::to_vec(&(
        request.code.as_ref().or(request.program.as_ref()),
        &request.args,
        request.files.keys().collect::<Vec<_>>(),
    ));
    let mut inputs = inputs.expect("a request is JSON");
    // A library may choose other files when it finds a GPU.
    if request.requires.as_ref().is_some_and(|it| it.gpu) {
        inputs.extend(b"gpu");
    }
    Digest32::of(&inputs).to_string()
}

fn open_page(server: &ServerArgs, client: &Client) -> Option<TrialPage> {
    let report = |error: Failure| {
        output::err(&format!(
            "Note: cannot look for files that libraries load; pass any with --file. {}",
            error.into_text()
        ));
    };
    TrialPage::open(server, client).map_err(report).ok()
}

/// Sets the job's memory requirement from the size of its models, unless the user has set one.
fn estimate_memory(request: &mut RunRequest, model_bytes: u64) {
    let memory_mb =
        BASE_MEMORY_MB + (model_bytes * MEMORY_PERCENT_OF_MODEL / 100).div_ceil(1_000_000);
    let memory_mb = u32::try_from(memory_mb).unwrap_or(u32::MAX);
    let requires = request.requires.get_or_insert_default();
    requires.memory_mb.get_or_insert(memory_mb);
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
        if file.as_ref().is_ok_and(differs) {
            // The cache may be damaged, or older than the lock.
            file = hashed(library.locate(address, true)?)?;
        }
        let problem = match file {
            Ok(file) if differs(&file) => format!("has the SHA-256 {}", file.1.hash),
            Ok(file) => {
                found.insert(address.clone(), file);
                continue;
            }
            Err(Missing::Denied(reason)) if is_current => {
                return Err(Failure::message(denied(address, &reason)));
            }
            Err(missing) if is_current => missing.to_string(),
            Err(_) => continue,
        };
        return Err(Failure::message(output::one_line(&format!(
            "{address} {problem}, but the lock file {} has the hash {locked}. Restore the file, or delete the lock file \
             to accept the change",
            project.lock_path.clone().unwrap_or_default().display()
        ))));
    }
    Ok(found)
}

fn hashed(
    path: Result<PathBuf, Missing>,
) -> Result<Result<(PathBuf, FileDigest), Missing>, Failure> {
    match path {
        Ok(path) => with_digest(path).map(Ok),
        Err(missing) => Ok(Err(missing)),
    }
}

fn with_digest(path: PathBuf) -> Result<(PathBuf, FileDigest), Failure> {
    let digest = File::open(&path).and_then(FileDigest::of);
    let digest = digest.map_err(|error| unreadable(&path, &error))?;
    Ok((path, digest))
}

/// No token is sent to the hub, because volunteers can read whatever a job loads.
fn denied(address: &str, reason: &str) -> String {
    output::one_line(&format!(
        "Cannot download {address}: {reason}. Check the model's name, and that no firewall blocks that host. If the model \
         is private or gated, and volunteers may read it, download it and add --file {address}=PATH"
    ))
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

impl Library {
    pub(crate) fn hashes(&self) -> LibraryHashes {
        let files = self.found.iter();
        let files = files.map(|(address, (_, digest))| (address.clone(), digest.hash.to_string()));
        files.collect()
    }

    /// Adds the files that a later item loads to the program and the lock file. Returns whether there were new ones.
    pub(crate) fn add_files_of(
        &mut self,
        item: Option<String>,
        server: &ServerArgs,
        client: &Client,
        program: &mut Program,
    ) -> Result<bool, Failure> {
        let Some(mut page) = open_page(server, client) else {
            return Ok(false);
        };
        let (before, lock) = (self.found.clone(), self.lock());
        program.request.files.clone_from(&self.own_files);
        self.search(&mut page, client, program, item)?;
        self.write_lock(&lock);
        self.apply(program, &before)?;
        Ok(self.found.len() > before.len())
    }

    /// Puts the files into the program's request, and lists those that are not `known`.
    fn apply(&self, program: &mut Program, known: &Found) -> Result<(), Failure> {
        let served = self.served(&program.request)?;
        for (address, (_, digest)) in &served {
            if !known.contains_key(address) {
                let line = format!("Library file {address} ({})", DecimalBytes(digest.bytes));
                output::err(&output::one_line(&line));
            }
        }
        let models = self.found.iter().filter(|(address, _)| is_model(address));
        let model_bytes: u64 = models.map(|(_, (_, digest))| digest.bytes).sum();
        if model_bytes > 0 {
            estimate_memory(&mut program.request, model_bytes);
        }
        program.request = program.with_files(&served)?;
        Ok(())
    }

    /// Returns the files that devices get. The lock file keeps the originals, so that it holds with and without `--gpu`.
    fn served(&self, request: &RunRequest) -> Result<Found, Failure> {
        let mut served = self.found.clone();
        if !request.requires.as_ref().is_some_and(|it| it.gpu) {
            for (address, path) in self.sources.cpu_substitutes(self.found.keys()) {
                served.insert(address, with_digest(path)?);
            }
        }
        Ok(served)
    }

    fn lock(&self) -> Lock {
        let files = self.found.iter();
        let digests = files.map(|(address, (_, digest))| (address, *digest));
        Lock::new(self.complete_for.clone(), digests)
    }

    fn write_lock(&self, current: &Lock) {
        let lock = self.lock();
        if let Some(path) = self.project.lock_path.as_ref().filter(|_| lock != *current)
            && let Err(error) = lock.write(path)
        {
            output::err(&format!("Note: {}", error.into_text()));
        }
    }

    /// Runs an item until it lacks no file that can be found. Returns the addresses that it asks for, if it succeeds.
    fn search(
        &mut self,
        page: &mut TrialPage,
        client: &Client,
        program: &mut Program,
        item: Option<String>,
    ) -> Result<Option<BTreeSet<String>>, Failure> {
        let (mut absent, mut denial) = (BTreeSet::new(), None);
        for _ in 0..MAX_RUNS {
            let request = self.trial_request(program, &absent)?;
            program
                .send_files(client)
                .map_err(|error| with_addresses(error, &self.found))?;
            let Some(report) = run_once(page, client, &request, item.as_deref())? else {
                output::err(&format!(
                    "Note: the search for files that libraries load was stopped after {} s, so the next command repeats it",
                    RUN_TIME.as_secs()
                ));
                return Ok(None);
            };
            let known = (self.found.len(), absent.len());
            for (address, _) in report.requests.iter().filter(|(_, is_found)| !is_found) {
                if absent.contains(address) {
                    continue;
                }
                match hashed(self.sources.locate(address, false)?)? {
                    Ok(file) => drop(self.found.insert(address.clone(), file)),
                    Err(missing) => {
                        if let Missing::Denied(reason) = missing {
                            denial.get_or_insert_with(|| denied(address, &reason));
                        }
                        absent.insert(address.clone());
                    }
                }
            }
            // Success ends the search only if no new file was found: the item may have skipped an optional file.
            if self.found.len() == known.0 && report.has_succeeded {
                if let Some(denial) = denial {
                    output::err(&format!("Note: the program runs without a file. {denial}"));
                }
                return Ok(Some(report.requests.into_iter().map(|it| it.0).collect()));
            }
            if known == (self.found.len(), absent.len()) {
                break;
            }
        }
        if let Some(denial) = denial {
            return Err(Failure::message(denial));
        }
        for address in absent {
            if let Some(advice) = LibraryFiles::advice(&address) {
                let note = format!(
                    "Note: the program asks for {address}, which no installed package has; {advice}"
                );
                output::err(&output::one_line(&note));
            }
        }
        Ok(None)
    }

    /// Returns the request that runs the program inside `discovery.js`.
    fn trial_request(
        &self,
        program: &mut Program,
        absent: &BTreeSet<String>,
    ) -> Result<RunRequest, Failure> {
        let mut request = program.with_files(&self.served(&program.request)?)?;
        if let Some(module) = &self.project.unbundled {
            let name = &self.project.bundle_name;
            let (module, positions) = (
                program.named_text(module)?,
                program.named_text(NO_POSITIONS)?,
            );
            request.files.insert(name.clone(), module);
            request.files.insert(format!("{name}.positions"), positions);
        }
        request.program = None;
        request.code = Some(format!(
            "{DISCOVER}\nexport default discover(async () => {}, {});",
            self.project.main_function(),
            serde_json::json!(absent)
        ));
        Ok(request)
    }
}

/// Returns `None` if the run was stopped at its time limit.
fn run_once(
    page: &mut TrialPage,
    client: &Client,
    request: &RunRequest,
    item: Option<&str>,
) -> Result<Option<Report>, Failure> {
    let progress = Progress::new();
    progress.say("Looking for files that libraries load");
    let tried = page.run(client, request, item, RUN_TIME);
    progress.clear();
    let (run, _) = tried?;
    let error = run.error.as_ref().map(ToString::to_string);
    let error = error.unwrap_or_default();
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

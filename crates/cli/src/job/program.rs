//! The program of `run` and `map`: its flags, its files, and its submission.

mod args;
mod check;
mod command;
mod job_files;
mod locale;
mod packs;
mod python;
mod reducer;
mod redundancy;
mod reuse;
mod time_zone;
mod typed_paths;
mod unread_args;

use std::collections::BTreeMap;
use std::fmt::Display;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use http_api::{JobCreated, RunRequest};
use sdk::{Client, FileDigest, Submission};
use setup::mnemonic::to_base64url;
use shared::language::Language;
use tempfile::NamedTempFile;

use crate::connection::outage::Outage;
use crate::connection::secret_search::SecretSearch;
use crate::connection::settings::ServerArgs;
use crate::connection::upload::{Uploader, unreadable};
use crate::flags;
use crate::job::job_options::JobOptions;
use crate::job::origin::Origin;
use crate::job::project::Project;
use crate::job::{limits, text_file};
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;
pub(crate) use reuse::Ranges;

/// Longer code is uploaded as a file, since servers accept 32 KiB of inline code by default.
const MAX_INLINE_BYTES: usize = 16 << 10;
/// The server's limit on a job name.
const MAX_NAME_CHARS: usize = 120;
/// More than a device can hold in memory.
const MAX_PIPED_BYTES: u64 = 2 << 30;
pub(crate) const R_ADVICE: &str = "run R through webR, as the manual shows in docs/RECIPES.md#r";
/// Submission attempts. The server may evict uploaded files between two attempts to free space.
const MAX_ATTEMPTS: usize = 3;

#[derive(Debug, Default, clap::Args)]
pub(crate) struct ProgramArgs {
    /// A .js, .ts, .py or .wasm file, or - for JavaScript on standard input (required)
    pub(crate) program: Option<String>,
    /// Set args.NAME to a number, true, false, null, or else a string (repeatable)
    #[arg(long, value_name = "NAME=VALUE")]
    arg: Vec<String>,
    /// Set args from JSON, @FILE, or - for standard input
    #[arg(long, value_name = "JSON")]
    args_json: Option<String>,
    /// Make a file available to the program as files["NAME"], or a directory as files["NAME/…"]; up to 20,000 files (repeatable)
    #[arg(long, value_name = "[NAME=]PATH")]
    file: Vec<String>,
    /// Load a Python package: a name such as numpy or 'numpy>=2', fetched with pip if the server lacks it, or a .whl file; imported ones that the server has are found without it (repeatable)
    #[arg(long, value_name = "NAME|WHEEL")]
    package: Vec<String>,
    /// Time limit for one run, in milliseconds; 0 for none
    #[arg(long, value_name = "N", value_parser = flags::count)]
    timeout_ms: Option<u64>,
    #[arg(long, help = reducer::help())]
    reducer: Option<String>,
    /// Verify results on other devices: quorum (two matching results), quorum:N (2 to 5), or adaptive (new devices, and a sample of trusted ones) [default: none]
    #[arg(long, value_name = "RULE")]
    redundancy: Option<String>,
    /// With --redundancy adaptive, the share of trusted devices' results to verify, such as 0.05 or 5% [default: 1%]
    #[arg(long, value_name = "SHARE")]
    check_rate: Option<String>,
    /// With --redundancy, the relative precision to which numbers are rounded before they are compared, from 1e-15 to 0.1, such as 1e-9 [default: 0]
    #[arg(long, value_name = "X")]
    tolerance: Option<f64>,
    /// Time zone of the program's local times, such as Europe/Berlin [default: this machine's]
    #[arg(long, value_name = "NAME")]
    time_zone: Option<String>,
    /// Locale in which a JavaScript program formats and sorts, such as de-DE [default: this machine's]
    #[arg(long, value_name = "TAG")]
    locale: Option<String>,
    /// Use a virtual clock, so that results do not depend on the real time
    #[arg(long)]
    deterministic: bool,
    /// Job name [default: the program's file name]
    #[arg(long)]
    name: Option<String>,
    /// First run one shard or item in a local browser, and submit only if it succeeds; with --redundancy, devices must reproduce its result
    #[arg(long = "try")]
    pub(crate) try_first: bool,
    /// Print the job's final state as JSON, instead of a single result or in addition to per-item results
    #[arg(long)]
    pub(crate) json: bool,
    #[command(flatten)]
    pub(crate) options: JobOptions,
    #[command(flatten)]
    pub(crate) command: command::CommandArgs,
    /// Set for a script that runs as a command: its directory on a device.
    #[arg(skip)]
    pub(crate) script_directory: Option<String>,
}

/// A program that can be submitted.
#[derive(Debug)]
pub(crate) struct Program {
    pub(crate) request: RunRequest,
    /// Holds the wheels that pip has fetched.
    downloads: Option<tempfile::TempDir>,
    /// The files that the request refers to, by hash.
    files: BTreeMap<String, (PathBuf, FileDigest)>,
    /// The generated files in `files`, which are deleted on drop.
    temporary: Vec<NamedTempFile>,
    /// Hashes of JavaScript job files whose names the server would reject.
    aliased: BTreeMap<String, String>,
    packs: packs::Packs,
    secrets: SecretSearch,
    script_directory: Option<String>,
    /// The refusal of a JavaScript module that keeps a seeded generator. The server cannot see one in a bundle.
    shared_generator: Option<String>,
    /// Whether it is a JavaScript program that may look for files.
    loads_files: bool,
    pub(crate) origin: Origin,
    pub(crate) project: Option<Project>,
}

impl Program {
    /// Reads the program and hashes its files. `stdin_inputs` counts the `--input -` arguments.
    pub(crate) fn read(
        args: &ProgramArgs,
        server: &ServerArgs,
        stdin_inputs: usize,
    ) -> Result<Self, Failure> {
        let path = args.program.as_deref().ok_or_else(|| {
            Failure::usage("Missing PROGRAM, the file with your code, such as score.js")
        })?;
        let args_json = args.args_json.as_deref();
        if usize::from(path == "-") + usize::from(args_json == Some("-")) + stdin_inputs > 1 {
            return Err(Failure::usage(
                "Only one of PROGRAM, --args-json and --input can be standard input",
            ));
        }
        let mut program = Self {
            request: RunRequest {
                args: args::read(args_json, &args.arg)?,
                timeout_ms: args.timeout_ms,
                time_zone: Some(match &args.time_zone {
                    Some(text) => time_zone::read(text)?,
                    None => time_zone::local()?,
                }),
                tolerance: args.tolerance,
                deterministic: args.deterministic.then_some(true),
                reducer: args.reducer.as_deref().map(reducer::read).transpose()?,
                name: args.name.clone().or_else(|| name_of(path)),
                ..RunRequest::default()
            },
            downloads: None,
            files: BTreeMap::new(),
            temporary: Vec::new(),
            aliased: BTreeMap::new(),
            packs: packs::Packs::default(),
            secrets: SecretSearch::new(server.client_token.as_deref()),
            script_directory: args.script_directory.clone(),
            shared_generator: None,
            loads_files: false,
            origin: Origin::here(),
            project: None,
        };
        redundancy::read(
            args.redundancy.as_deref(),
            args.check_rate.as_deref(),
            &mut program.request,
        )?;
        args.options.apply(&mut program.request)?;
        let (files, directories) = job_files::listed(&args.file)?;
        let wheels = args.package.iter().filter(|it| is_wheel(it)).map(Path::new);
        let paths = files.iter().map(|(_, path)| path.as_path()).chain(wheels);
        limits::check_before_reading(server, &Vec::from_iter(paths.chain([Path::new(path)])))?;
        program.read_code(path, args)?;
        program.request.locale = match &args.locale {
            Some(text) => Some(locale::read(text)?),
            None if program.request.language.is_none() => locale::local(),
            None => None,
        };
        args.command.apply(&mut program.request)?;
        for (name, path) in &files {
            program.add_file(name.clone(), path)?;
            program.origin.add_sent(path);
        }
        program.origin.add_sent(Path::new(path));
        (program.origin).pass_variables(program.request.command.env.keys());
        for (_, path) in &directories {
            program.origin.add_sent(path);
        }
        program.add_typed_paths(&files, &directories)?;
        for package in &args.package {
            let package = if is_wheel(package) {
                program.named_file(Path::new(package))?
            } else {
                package.to_owned()
            };
            program.request.packages.push(package);
        }
        Ok(program)
    }

    /// Deletes the temporary files. Call this once the server has them, because Ctrl-C exits without running
    /// destructors.
    pub(crate) fn remove_temporary_files(&mut self) {
        let is_temporary = |path: &Path| self.temporary.iter().any(|it| it.path() == path);
        // A second job, with more library files, is packed again.
        (self.files)
            .retain(|hash, (path, _)| !is_temporary(path) || self.packs.members.contains(hash));
        (self.temporary).retain(|file| self.files.values().any(|(path, _)| path == file.path()));
        self.downloads = None;
    }

    fn read_code(&mut self, path: &str, args: &ProgramArgs) -> Result<(), Failure> {
        self.request.language = language_of(path)?;
        let needs_gpu = self.request.requires.as_ref().is_some_and(|it| it.gpu);
        if needs_gpu && self.request.language.is_some() {
            return Err(Failure::usage(format!(
                "{path}: only JavaScript programs can use the GPU; omit --gpu"
            )));
        }
        if self.request.language == Some(Language::Wasm) {
            self.request.program = Some(self.named_file(Path::new(path))?);
            let module = self
                .request
                .program
                .as_ref()
                .map(|hash| &self.files[hash].0);
            let module = module.and_then(|it| fs::read(it).ok()).unwrap_or_default();
            self.origin.add_code(&String::from_utf8_lossy(&module));
            self.origin.takes_env = true;
            return Ok(());
        }
        let is_python = self.request.language == Some(Language::Python);
        let decode = match is_python {
            true => http_api::encoding::python_source,
            false => http_api::encoding::text,
        };
        let code = text_file::read(path, decode).map_err(|error| {
            Failure::message(format!("Cannot read the program '{path}': {error}"))
        })?;
        if !is_python && self.script_directory.is_none() {
            self.shared_generator = http_api::shared_generator::refusal(&code);
        }
        self.secrets.check_bytes(code.as_bytes(), path)?;
        self.origin.add_code(&code);
        if args.script_directory.is_none() {
            self.origin.add_program_directory(Path::new(path));
        }
        let mut own_code = code.clone();
        let code = self.bundled(path, code)?;
        self.loads_files =
            !is_python && (self.project.is_some() || super::project::loads_files(&code));
        for source in self.project.iter().flat_map(|it| &it.own_sources) {
            self.origin.add_sent(source);
            let text = fs::read_to_string(source).unwrap_or_default();
            self.origin.add_code(&text);
            own_code.extend(["\n", &text]);
        }
        // Python's runtime checks its own arguments. Code that a program loads on the device may read any.
        let may_load_code = self.loads_files && !args.file.is_empty();
        if !is_python && !may_load_code {
            unread_args::check(&own_code, &args.arg)?;
        }
        if code.len() > MAX_INLINE_BYTES {
            // The text is UTF-8 by now, so the server must not apply its `coding:` line again.
            let mark = if is_python { "\u{feff}" } else { "" };
            self.request.program = Some(self.named_text(&format!("{mark}{code}"))?);
        } else {
            self.request.code = Some(code);
        }
        Ok(())
    }

    fn named_file(&mut self, path: &Path) -> Result<String, Failure> {
        self.named_file_of(path, &path.display(), &self.secrets.clone())
    }

    /// For a published file, or one that is made of files which have been searched.
    fn named_library_file(&mut self, path: &Path) -> Result<String, Failure> {
        self.named_file_of(path, &path.display(), &self.secrets.of_library())
    }

    /// `subject` names the content for the user, who does not know the paths of temporary files.
    fn named_file_of(
        &mut self,
        path: &Path,
        subject: &dyn Display,
        secrets: &SecretSearch,
    ) -> Result<String, Failure> {
        if path
            .metadata()
            .is_ok_and(|it| !it.is_file() && !it.is_dir())
        {
            let copy = copy_of_pipe(path).map_err(|error| unreadable(path, &error))?;
            let hash = self.named_file_of(copy.path(), subject, secrets);
            self.temporary.push(copy);
            return hash;
        }
        let named = secrets.read_file(path, subject, |file| FileDigest::of(file))?;
        let named = named.map_err(|error| unreadable(path, &error))?;
        let hash = named.hash.to_string();
        self.files.insert(hash.clone(), (path.to_owned(), named));
        Ok(hash)
    }

    /// Uploads the program's files that the server does not have yet.
    pub(crate) fn send_files(&self, client: &Client) -> Result<(), Failure> {
        let progress = Progress::of("files");
        let mut uploader = Uploader::new(client, &progress);
        for (hash, (path, named)) in &self.files {
            if !self.packs.members.contains(hash) {
                uploader.send(path, *named)?;
            }
        }
        progress.clear();
        Ok(())
    }

    /// Submits the job, uploading the files that the server reports missing. Returns the job id.
    pub(crate) fn submit(&self, client: &Client) -> Result<String, Failure> {
        let job = self.submit_with(client, Client::run, |_| Ok(()))?;
        self.origin.save(&job);
        Ok(job)
    }

    /// As [`Self::submit`], for a job whose results the server deletes once they are acknowledged.
    /// `before_sending` gets the request's idempotency key.
    pub(crate) fn submit_acknowledged(
        &self,
        client: &Client,
        before_sending: impl FnOnce(&str) -> Result<(), Failure>,
    ) -> Result<String, Failure> {
        self.submit_with(client, Client::run_acknowledged, before_sending)
    }

    fn submit_with(
        &self,
        client: &Client,
        run: fn(&Client, &RunRequest, &str) -> Result<Submission, sdk::CallError>,
        before_sending: impl FnOnce(&str) -> Result<(), Failure>,
    ) -> Result<String, Failure> {
        self.secrets.check_request(&self.request)?;
        let progress = Progress::of("files");
        let mut uploader = Uploader::new(client, &progress);
        let mut outage = Outage::default();
        let key = random_key()?;
        before_sending(&key)?;
        for _ in 0..MAX_ATTEMPTS {
            let submission =
                outage.retry(client, &progress, || run(client, &self.request, &key))?;
            let missing = match submission {
                Submission::Accepted(JobCreated { job_id, note, .. }) => {
                    output::err(&format!("Job {job_id}"));
                    if let Some(note) = note {
                        output::err(&format!("Note: {}", output::one_line(&note)));
                    }
                    return Ok(job_id.to_string());
                }
                Submission::Missing(missing) => missing,
            };
            for (path, named) in missing.iter().filter_map(|hash| self.files.get(hash)) {
                uploader.send(path, *named)?;
            }
            progress.clear();
        }
        Err(Failure::message(format!(
            "{} keeps evicting the files that this job needs; check its storage quota",
            client.host()
        )))
    }
}

fn is_wheel(package: &str) -> bool {
    Path::new(package).extension().is_some_and(|it| it == "whl")
}

/// A file is read once for its hash and again for its upload, which a pipe does not allow.
fn copy_of_pipe(path: &Path) -> io::Result<NamedTempFile> {
    let mut copy = NamedTempFile::new()?;
    match io::copy(&mut File::open(path)?.take(MAX_PIPED_BYTES), &mut copy)? {
        MAX_PIPED_BYTES => Err(io::Error::other(
            "it is a pipe or device with 2 GiB or more; pass large data with --input",
        )),
        _ => Ok(copy),
    }
}

/// Generates the idempotency key of a submission.
fn random_key() -> Result<String, Failure> {
    let mut key = [0; 16];
    getrandom::fill(&mut key).map_err(|error| {
        Failure::message(format!("Cannot get random bytes from the system: {error}"))
    })?;
    Ok(to_base64url(&key))
}

/// Returns the default job name, which is the program's file name.
fn name_of(path: &str) -> Option<String> {
    let name = Path::new(path).file_name().filter(|_| path != "-")?;
    Some(
        name.to_string_lossy()
            .chars()
            .take(MAX_NAME_CHARS)
            .collect(),
    )
}

/// Returns the language for the file's extension; `None` for JavaScript.
fn language_of(path: &str) -> Result<Option<Language>, Failure> {
    let ending = Path::new(path)
        .extension()
        .and_then(|ending| ending.to_str());
    let advice = match ending.map(str::to_lowercase).as_deref() {
        Some("py") => return Ok(Some(Language::Python)),
        Some("wasm") => return Ok(Some(Language::Wasm)),
        Some("ipynb") => "save the notebook's code as a .py file first",
        Some("c" | "cc" | "cpp" | "go" | "rs" | "zig") => {
            "compile it to a .wasm file for WASI preview 1 first"
        }
        Some("r") => R_ADVICE,
        Some(_) | None => return Ok(None),
    };
    Err(Failure::usage(format!(
        "{path}: devices run JavaScript, Python and WebAssembly; {advice}"
    )))
}

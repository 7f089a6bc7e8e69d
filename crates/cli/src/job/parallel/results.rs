//! Writes the output of command lines in their order, and counts those that have failed.

use std::fs;
use std::io::{BufWriter, Write};
use std::path::Path;
use std::sync::Arc;

use http_api::{ResultLine, is_same_note_kind};
use sdk::{Client, JobAction};
use serde::Deserialize;

use super::changes::{Changes, Report};
use super::layout::Layout;
use super::task::Task;
use crate::connection::outage::{Outage, POLL_FOREVER};
use crate::connection::settings;
use crate::job::delivery::{self, Content, Downloads, PartialFile, WriteError};
use crate::job::resume::Bookmark;
use crate::job::{job_status, run_notes, verification};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::progress::Progress;
use crate::terminal::{interrupt, output};

/// A mistake in the command usually concerns every item.
const MAX_EXPLAINED: u64 = 20;
const MAX_NOTES: usize = 5;

#[derive(Debug)]
pub(super) struct Policy {
    /// Empty for the default, which is 0.
    pub(super) ok_exit: Vec<u8>,
    pub(super) max_failures: Option<u64>,
    pub(super) is_single_run: bool,
}

/// The outcome of one run of a program.
#[derive(Deserialize)]
struct Outcome {
    exit: i64,
    stdout: Content,
    stderr: Content,
    #[serde(flatten)]
    files: Report,
}

/// Fails if the joined output cannot go to `path`, or would replace an input.
pub(super) fn check_output(path: &Path, tasks: &[Task]) -> Result<(), Failure> {
    let real = fs::canonicalize(path).ok();
    let mut inputs = tasks.iter().flat_map(|it| it.layout.existing_files());
    let is_output = |local: &Path| fs::canonicalize(local).ok() == real;
    let problem = if path.is_dir() || path.to_string_lossy().ends_with(std::path::is_separator) {
        "it must be a file, which gets the standard output of all items. For a file each, add '>' {.}.out to the command"
    } else if path
        .parent()
        .is_some_and(|it| it != Path::new("") && !it.is_dir())
    {
        "there is no such directory"
    } else if real.is_some() && !path.is_file() {
        "it is a pipe or device; redirect standard output instead"
    } else if real.is_some() && inputs.any(|(_, file)| is_output(&file.local)) {
        "it is also an input, which would be lost; give it another name"
    } else {
        return Ok(());
    };
    let text = format!("--output {}: {problem}", path.display());
    Err(Failure::usage(output::one_line(&text)))
}

/// Leaves the output of a command without any items.
pub(super) fn write_nothing(path: Option<&Path>) -> Result<(), Failure> {
    path.map_or(Ok(()), |it| {
        fs::write(it, "").map_err(|error| delivery::unwritable(it, &error))
    })
}

/// Waits for the job, and writes its standard output to `path`, or else to ours.
pub(super) fn fetch(
    client: &Client,
    job: &str,
    bookmark: &Bookmark,
    (tasks, shared): (&[Task], &Layout),
    path: Option<&Path>,
    policy: &Policy,
) -> Result<(), Failure> {
    let server = settings::same_server(client.host());
    let saved = bookmark.save(job);
    interrupt::end_with(format!(
        "The job goes on; `cluster cancel {job}{server}` ends it. The same command resumes it if no file has changed"
    ))?;
    let mut reader = Reader {
        downloads: Downloads::new(client),
        changes: Changes::new(shared),
        policy,
        failed: 0,
        first_failure: None,
        notes: Vec::new(),
    };
    let read = match path {
        Some(path) => reader.read_into(client, job, tasks, path),
        None => reader.read(
            client,
            job,
            tasks,
            &mut BufWriter::new(output::results()),
            &delivery::stdout_error,
        ),
    };
    if matches!(
        read,
        Err(Failure::PipeClosed | Failure::WithReason(Reason::JobFailed, _))
    ) {
        // No one is left to write the files of the other items.
        let _ = client.control_job(job, JobAction::Cancel);
    }
    if let Some(saved) = saved.filter(|_| !matches!(read, Err(Failure::Message(_)))) {
        saved.remove();
    }
    read?;
    run_notes::print(&reader.notes);
    if let Ok(state) = client.job_without_result(job) {
        verification::report(&state);
        run_notes::print(&state.notes);
    }
    reader.verdict(tasks.len())
}

struct Reader<'r> {
    downloads: Downloads<'r>,
    changes: Changes<'r>,
    policy: &'r Policy,
    failed: u64,
    first_failure: Option<String>,
    /// The first note of each kind.
    notes: Vec<String>,
}

impl Reader<'_> {
    fn read_into(
        &mut self,
        client: &Client,
        job: &str,
        tasks: &[Task],
        path: &Path,
    ) -> Result<(), Failure> {
        let unwritable = |error| delivery::unwritable(path, &error);
        let mut part = PartialFile::open(path, job).map_err(unwritable)?;
        part.keep(|_| false).map_err(unwritable)?;
        self.read(client, job, tasks, &mut part, &unwritable)
            .inspect_err(|_| {
                output::err(&format!(
                    "Note: the output so far is in {}",
                    part.path().display()
                ));
            })?;
        part.finish().map_err(unwritable)?;
        output::err(&format!("Wrote {}", path.display()));
        Ok(())
    }

    fn read(
        &mut self,
        client: &Client,
        job: &str,
        tasks: &[Task],
        stdout: &mut dyn Write,
        unwritable: &dyn Fn(std::io::Error) -> Failure,
    ) -> Result<(), Failure> {
        let progress = Arc::new(Progress::of("items"));
        let live = job_status::show_progress(client, job, &progress);
        let mut outage = Outage::default();
        let end = client.follow_results(job, 0, POLL_FOREVER, |line| {
            let Some(line) = outage.observe(client, &progress, line) else {
                return Ok(());
            };
            let index = line.result.index.and_then(|it| usize::try_from(it).ok());
            let task = index.and_then(|it| tasks.get(it));
            let task = task
                .ok_or_else(|| Failure::message("The server sent the result of an unknown item"))?;
            let mut taken = Ok(());
            progress.suspend(|| {
                taken = self.take(task, &line.result, stdout);
                if taken.is_ok() && (!line.has_next || output::is_interactive()) {
                    taken = stdout.flush().map_err(WriteError::Io);
                }
            });
            match taken {
                Ok(()) => {}
                Err(WriteError::Unavailable(reason)) => {
                    progress.suspend(|| self.fail(task, &reason, true))
                }
                Err(WriteError::Io(error)) => return Err(unwritable(error)),
                Err(WriteError::Fatal(failure)) => return Err(failure),
            }
            self.check_failures()
        });
        progress.clear();
        stdout.flush().map_err(unwritable)?;
        if end?.status != "done" {
            return job_status::check_status(&client.job(job)?);
        }
        live.finish();
        Ok(())
    }

    fn take(
        &mut self,
        task: &Task,
        result: &ResultLine,
        stdout: &mut dyn Write,
    ) -> Result<(), WriteError> {
        if let Some(error) = &result.error {
            return Err(WriteError::Unavailable(job_status::reason(error)));
        }
        for note in &result.notes {
            if self.notes.len() < MAX_NOTES
                && !self.notes.iter().any(|it| is_same_note_kind(it, note))
            {
                self.notes.push(note.clone());
            }
        }
        let outcome: Outcome = self
            .downloads
            .parse(result.value.as_deref().map_or("null", |it| it.get()))?;
        if task.stdout.is_none() {
            outcome.stdout.write(&mut self.downloads, stdout)?;
        }
        if !outcome.stderr.is_empty() {
            stdout.flush()?;
            // A closed standard error must not end the job.
            match outcome
                .stderr
                .write(&mut self.downloads, &mut output::ProgramErrors)
            {
                Ok(()) | Err(WriteError::Io(_)) => {}
                Err(other) => return Err(other),
            }
        }
        (self.changes).apply(task, &outcome.files, &outcome.stdout, &mut self.downloads)?;
        let is_ok = match &self.policy.ok_exit[..] {
            [] => outcome.exit == 0,
            codes => codes.iter().any(|it| i64::from(*it) == outcome.exit),
        };
        if !is_ok {
            // The program has said why.
            self.fail(task, &format!("exit code {}", outcome.exit), false);
        }
        Ok(())
    }

    fn fail(&mut self, task: &Task, reason: &str, is_news: bool) {
        self.failed += 1;
        let text = output::one_line(&match self.policy.is_single_run {
            true => reason.to_owned(),
            false => format!("{:.200}: {reason}", task.name),
        });
        // The first is named at the end.
        if is_news && (2..=MAX_EXPLAINED).contains(&self.failed) {
            output::err(&format!("Failed: {text}"));
        }
        self.first_failure.get_or_insert(text);
    }

    fn check_failures(&self) -> Result<(), Failure> {
        match (&self.first_failure, self.policy.max_failures) {
            (Some(first), Some(limit)) if self.failed >= limit => Err(Failure::WithReason(
                Reason::JobFailed,
                format!(
                    "Job failed: {} failed; the first is {first}",
                    output::counted(limit, "item")
                ),
            )),
            _ => Ok(()),
        }
    }

    fn verdict(&self, count: usize) -> Result<(), Failure> {
        match &self.first_failure {
            None => Ok(()),
            Some(first) if self.policy.is_single_run => Err(Failure::WithReason(
                Reason::JobFailed,
                format!("The script failed: {first}"),
            )),
            Some(first) => Err(Failure::WithReason(
                Reason::ItemsFailed,
                format!(
                    "{} of {count} items failed; the first is {first}",
                    self.failed
                ),
            )),
        }
    }
}

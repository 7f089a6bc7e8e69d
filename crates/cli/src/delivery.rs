//! Result output: downloads a job's per-item results to standard output, a file or a directory.

mod csv;
mod directory;
mod format;
mod names;
mod partial_file;
mod summary;

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sdk::{Client, Line};
use shared::api::{JobStatus, RESULT_FORMATS, ResultLine, ResultsEnd, TaskView};

pub(crate) use crate::delivery::csv::CsvOptions;
use crate::delivery::partial_file::PartialFile;
use crate::delivery::summary::Summary;
use crate::failure::Failure;
use crate::outage::{Outage, POLL_FOREVER};
use crate::progress::Progress;
use crate::{job_status, output, settings};
use directory::Directory;
pub(crate) use format::Format;
use names::Names;

const MAX_RENAME_NOTES: u64 = 10;

/// Where results go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Destination {
    /// To standard output.
    Stdout(Format),
    /// Into a file.
    File(PathBuf, Format),
    /// Into a file each.
    Directory(PathBuf),
}

impl Destination {
    /// What `--output` and `--format` mean; `from_directory` if the input was one.
    pub(crate) fn read(
        output: Option<&str>,
        format: Option<&str>,
        from_directory: bool,
    ) -> Result<Self, Failure> {
        let format = format.map(|format| {
            let known = format.parse();
            known.map_err(|()| Failure::usage(format!("--format must be one of: {RESULT_FORMATS}")))
        });
        let format: Option<Format> = format.transpose()?;
        let Some(output) = output.filter(|output| *output != "-") else {
            return Ok(Self::Stdout(format.unwrap_or(Format::Ndjson)));
        };
        let path = Path::new(output);
        let format = format.or_else(|| Format::of(path));
        if path.is_dir() || output.ends_with('/') || (from_directory && format.is_none()) {
            return Ok(Self::Directory(path.to_owned()));
        }
        // The results would have no place to go to in the end.
        if path
            .parent()
            .is_some_and(|directory| directory != Path::new("") && !directory.is_dir())
        {
            return Err(Failure::usage(format!(
                "--output {output}: there is no such directory"
            )));
        }
        match format {
            Some(format) => Ok(Self::File(path.to_owned(), format)),
            None => Err(Failure::usage(format!(
                "--output {output}: end the name in one of {}, to choose the format, or in / for a directory",
                Format::endings()
            ))),
        }
    }

    /// To standard output, a line for each result.
    pub(crate) fn stdout() -> Self {
        Self::Stdout(Format::Ndjson)
    }

    /// The path that is written. On Unix, that of standard output resolves to the file it is redirected to.
    pub(crate) fn path(&self) -> &Path {
        match self {
            Self::Stdout(_) => Path::new("/dev/stdout"),
            Self::File(path, _) | Self::Directory(path) => path,
        }
    }

    /// Fails if CSV options were given for another format.
    pub(crate) fn check_csv(&self, csv: CsvOptions) -> Result<(), Failure> {
        let is_csv = matches!(
            self,
            Self::Stdout(Format::Whole("csv")) | Self::File(_, Format::Whole("csv"))
        );
        match is_csv || csv.query().is_empty() {
            true => Ok(()),
            false => Err(Failure::usage(
                "--bom and --raw-formulas only apply to CSV output, such as --output results.csv",
            )),
        }
    }

    /// Fails unless a job's single result, which is text or JSON, can be written here.
    pub(crate) fn check_single_result(&self) -> Result<(), Failure> {
        match self {
            Self::Stdout(Format::Ndjson | Format::Whole("json"))
            | Self::File(_, Format::Ndjson | Format::Whole("json")) => Ok(()),
            Self::Stdout(_) | Self::File(..) | Self::Directory(_) => Err(Failure::usage(
                "The job has one result, not one per item, so it cannot be written as a table or a directory. \
                 Use --output result.json, or omit --output",
            )),
        }
    }

    pub(crate) fn is_stdout(&self) -> bool {
        matches!(self, Self::Stdout(_))
    }

    /// As it was typed.
    pub(crate) fn option(&self) -> String {
        match self {
            Self::Stdout(_) => String::new(),
            Self::File(path, _) | Self::Directory(path) => format!(
                " --output {}",
                output::shell_quoted(&path.to_string_lossy())
            ),
        }
    }
}

#[derive(Debug, clap::Args)]
pub(crate) struct OutputArgs {
    #[arg(long, value_name = "PATH", help = output_help())]
    pub(crate) output: Option<String>,
    #[command(flatten)]
    pub(crate) csv: CsvOptions,
}

fn output_help() -> String {
    format!(
        "Where to write the results: a file ending in {} (use .xlsx for spreadsheets), a directory, or - for standard output [default: -]",
        Format::endings()
    )
}

/// Brings the results of a job there, those of a running one as they come.
pub(crate) fn deliver(
    client: &Client,
    job: &str,
    destination: &Destination,
    csv: CsvOptions,
) -> Result<(), Failure> {
    let mut summary = Summary::default();
    let end = match destination {
        Destination::Stdout(Format::Ndjson) => {
            let mut stdout = BufWriter::new(output::results());
            let written = follow(client, job, 0, &mut summary, |line| {
                write_line(&mut stdout, line).map_err(stdout_error)
            });
            written.and_then(|end| stdout.flush().map_err(stdout_error).map(|()| end))?
        }
        Destination::Stdout(format) => {
            let end = end_of(client, job)?;
            let mut stdout = output::results();
            let copied = client.results(job, &format!("{format}{}", csv.query()), |bytes| {
                stdout.write_all(bytes)
            });
            copied
                .map_err(|error| table_failure(client, job, error.into(), None))?
                .map_err(stdout_error)?;
            end
        }
        Destination::File(path, Format::Whole(format)) => {
            // Whether it can be written is good to know before the job has run.
            let part = PartialFile::open(path, job).and_then(PartialFile::discard);
            part.map_err(|error| unwritable(path, &error))?;
            let end = end_of(client, job)?;
            if end.status == "done" {
                download(client, job, &format!("{format}{}", csv.query()), path)?;
                let warnings = (*format == "csv").then(|| csv.warnings(path));
                for warning in warnings.into_iter().flatten() {
                    output::err(&format!("Note: {}", output::one_line(&warning)));
                }
            }
            end
        }
        Destination::File(path, Format::Ndjson) => {
            let unwritable = |error| unwritable(path, &error);
            let mut part = PartialFile::open(path, job).map_err(unwritable)?;
            let end = follow_into(client, job, &mut part, &mut summary)?;
            if end.status == "done" {
                part.finish().map_err(unwritable)?;
                output::err(&format!("Wrote {}", path.display()));
            } else {
                part.flush().map_err(unwritable)?;
                let partial_path = part.path().display();
                output::err(&format!("Note: the results so far are in {partial_path}"));
            }
            end
        }
        Destination::Directory(path) => {
            let mut names = Names::of(client, job)?;
            let (mut directory, mut renamed) = (Directory::new(path), 0);
            let end = follow(client, job, 0, &mut summary, |line| {
                let (Some(index), Some(value)) = (line.result.index, &line.result.value) else {
                    return Ok(());
                };
                let name = names.get(index)?;
                let note = directory
                    .write(index, &name, value)
                    .map_err(|error| unwritable(path, &error))?;
                if let Some(note) = note {
                    renamed += 1;
                    if renamed <= MAX_RENAME_NOTES {
                        output::err(&format!("Note: {}", output::one_line(&note)));
                    }
                }
                Ok(())
            })?;
            if renamed > MAX_RENAME_NOTES {
                output::err(&format!(
                    "Note: {renamed} results in total were written under another name"
                ));
            }
            if end.failed < end.items {
                output::err(&format!("Wrote {}", path.display()));
            }
            end
        }
    };
    if end.status != "done" {
        return job_status::check_status(&client.job(job)?);
    }
    sample_results(client, job, &mut summary, &end);
    if let Some(warning) = summary.warning() {
        output::err(&format!("Note: {warning}"));
    }
    let name = summary.first_failed().and_then(|index| {
        let names = Names::of(client, job);
        names.and_then(|mut names| names.name(index)).ok().flatten()
    });
    let server = settings::same_server(client.host());
    summary.check_status(job, name.as_deref(), &server, &end)
}

/// Shows the tally what a table does not tell: the first failure, if there is one, and else some results.
fn sample_results(client: &Client, job: &str, summary: &mut Summary, end: &ResultsEnd) {
    const SOME: u64 = 100;
    if summary.first_failed().is_some() || (end.failed == 0 && summary.seen() > 0) {
        return;
    }
    let mut seen = 0;
    let _ = follow(client, job, 0, summary, |line| {
        seen += 1;
        match line.result.error.is_some() || (end.failed == 0 && seen == SOME) {
            true => Err(Failure::Reported),
            false => Ok(()),
        }
    });
}

/// Brings what a job came to as a whole there.
pub(crate) fn deliver_text(
    text: &str,
    job: &str,
    destination: &Destination,
) -> Result<(), Failure> {
    let Destination::File(path, _) = destination else {
        // The job has ended, so a closed pipe needs no message.
        let _ = writeln!(output::results(), "{text}");
        return Ok(());
    };
    let written = PartialFile::open(path, job).and_then(|mut part| {
        part.keep(|_| false)?;
        writeln!(part, "{text}")?;
        part.finish()
    });
    written.map_err(|error| unwritable(path, &error))
}

/// Takes each result as it comes, until the job has ended.
fn follow(
    client: &Client,
    job: &str,
    from: u64,
    summary: &mut Summary,
    mut take: impl FnMut(&Line<'_>) -> Result<(), Failure>,
) -> Result<ResultsEnd, Failure> {
    let progress = Arc::new(Progress::of("items"));
    job_status::show_progress(client, job, &progress);
    let mut outage = Outage::default();
    let end = client.follow_results(job, from, POLL_FOREVER, |line| match line {
        Ok(line) => {
            summary.count(&line.result);
            take(&line)
        }
        Err(error) => {
            outage.report(client, error, &progress);
            Ok(())
        }
    });
    progress.clear();
    end
}

/// Goes on after the last result that is in the file. A failed one may have been tried again since.
fn follow_into(
    client: &Client,
    job: &str,
    part: &mut PartialFile,
    summary: &mut Summary,
) -> Result<ResultsEnd, Failure> {
    let path = part.path().to_owned();
    let unwritable = |error| unwritable(&path, &error);
    let mut next = 0;
    let kept = part.keep(|line| match serde_json::from_slice(line) {
        Ok(ResultLine {
            index: Some(index),
            error: None,
            ..
        }) => {
            next = index + 1;
            true
        }
        Ok(_) | Err(_) => false,
    });
    kept.map_err(unwritable)?;
    let end = follow(client, job, next, summary, |line| {
        write_line(part, line).map_err(unwritable)
    })?;
    Ok(end)
}

/// A table or an array is there as a whole, once the job has ended.
fn download(client: &Client, job: &str, format: &str, path: &Path) -> Result<(), Failure> {
    let unwritable = |error| unwritable(path, &error);
    let mut part = PartialFile::open(path, job).map_err(unwritable)?;
    let progress = Progress::new();
    let mut outage = Outage::default();
    let written = outage.retry(client, &progress, || {
        let begun = part.keep(|_| false);
        match begun {
            Ok(()) => client.results(job, format, |bytes| part.write_all(bytes)),
            Err(error) => Ok(Err(error)),
        }
    });
    let written = match written {
        Ok(written) => written,
        Err(failure) => {
            let _ = part.discard();
            return Err(table_failure(client, job, failure, Some(path)));
        }
    };
    written.map_err(unwritable)?;
    part.finish().map_err(unwritable)?;
    output::err(&format!("Wrote {}", path.display()));
    Ok(())
}

/// Replaces the server's advice to request another format with the command that does so.
fn table_failure(client: &Client, job: &str, failure: Failure, path: Option<&Path>) -> Failure {
    if let Failure::Message(text) = &failure
        && let Some((problem, advice)) = text.rsplit_once("; ")
        && let Some((_, format)) = advice.split_once("format=")
        && let Some(format) = format.split(|it: char| !it.is_ascii_lowercase()).next()
    {
        let option = match path {
            Some(path) => Destination::File(path.with_extension(format), Format::Ndjson).option(),
            None => format!(" --format {format}"),
        };
        let server = settings::same_server(client.host());
        return Failure::message(format!(
            "{problem}. The results are kept: get them with `cluster results {job}{option}{server}`"
        ));
    }
    failure
}

fn end_of(client: &Client, job: &str) -> Result<ResultsEnd, Failure> {
    let state = job_status::until_ended(client, job, &Progress::of("items"))?;
    let shards = match &state.task {
        TaskView::RunJs(task) => task.shards,
        TaskView::Add { .. } => None,
    };
    let is_done = state.status == JobStatus::Done;
    Ok(ResultsEnd {
        status: if is_done { "done" } else { "failed" }.into(),
        items: shards.map_or(1, |shards| shards.total),
        failed: shards.map_or(0, |shards| shards.failed),
    })
}

/// A slow job's result is there for others as soon as it has come.
fn write_line(to: &mut impl Write, line: &Line<'_>) -> io::Result<()> {
    to.write_all(line.text)?;
    match line.has_next {
        true => Ok(()),
        false => to.flush(),
    }
}

fn stdout_error(error: io::Error) -> Failure {
    if error.kind() == io::ErrorKind::BrokenPipe {
        Failure::PipeClosed
    } else {
        Failure::message(format!("Cannot write the results: {error}"))
    }
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    // It may name a file, as the data calls it.
    let text = format!("Cannot write {}: {error}", path.display());
    Failure::message(output::one_line(&text))
}

//! Bringing the results of a job to where its owner wants them.
//!
//! Lives here: places, and following a job that keeps a result of each item. Not here: what becomes of a file that
//! is not whole yet (`part`), of bytes (`folder`), of failed items (`tally`), and what items are called (`names`).

mod folder;
mod format;
mod names;
mod part;
mod spreadsheet;
mod tally;

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Command;
use sdk::{Client, Line};
use shared::api::{JobStatus, RESULT_FORMATS, ResultLine, ResultsEnd, TaskView};

use crate::absence::{Absence, PATIENCE};
use crate::entry::option;
use crate::failure::Failure;
use crate::progress::Progress;
use crate::{output, settings, standing};
pub(crate) use format::Format;
use names::Names;
use part::Part;
pub(crate) use spreadsheet::Manner as CsvManner;
use tally::Tally;

/// Where results go.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Place {
    /// To standard output.
    Stdout(Format),
    /// Into a file.
    File(PathBuf, Format),
    /// Into a file each.
    Folder(PathBuf),
}

impl Place {
    /// What `--output` and `--format` mean; `from_folder` if the input was one.
    pub(crate) fn read(
        output: Option<&str>,
        format: Option<&str>,
        from_folder: bool,
    ) -> Result<Self, Failure> {
        let format = format.map(|format| {
            let known = format.parse();
            known.map_err(|()| Failure::typed(format!("--format must be one of: {RESULT_FORMATS}")))
        });
        let format: Option<Format> = format.transpose()?;
        let Some(output) = output.filter(|output| *output != "-") else {
            return Ok(Self::Stdout(format.unwrap_or(Format::Ndjson)));
        };
        let path = Path::new(output);
        let format = format.or_else(|| Format::of(path));
        if path.is_dir() || output.ends_with('/') || (from_folder && format.is_none()) {
            return Ok(Self::Folder(path.to_owned()));
        }
        // The results would have no place to go to in the end.
        if path
            .parent()
            .is_some_and(|folder| folder != Path::new("") && !folder.is_dir())
        {
            return Err(Failure::typed(format!(
                "--output {output}: there is no such folder"
            )));
        }
        match format {
            Some(format) => Ok(Self::File(path.to_owned(), format)),
            None => Err(Failure::typed(format!(
                "--output {output}: end the name in one of {}, which says how results are written, or in / for a folder",
                Format::endings()
            ))),
        }
    }

    /// To standard output, a line for each result.
    pub(crate) fn stdout() -> Self {
        Self::Stdout(Format::Ndjson)
    }

    pub(crate) fn is_stdout(&self) -> bool {
        matches!(self, Self::Stdout(_))
    }

    /// As it was typed.
    pub(crate) fn option(&self) -> String {
        match self {
            Self::Stdout(_) => String::new(),
            Self::File(path, _) | Self::Folder(path) => format!(" --output {}", quoted(path)),
        }
    }
}

/// With the options of where results go, and how.
pub(crate) fn with_output(command: Command) -> Command {
    let output = option("output", "PATH", "").help(format!(
        "Where the results go: a file whose name ends in one of {} (the best for spreadsheets); a folder; or - for standard output [default: -]",
        Format::endings()
    ));
    spreadsheet::with_options(command.arg(output))
}

/// Brings the results of a job there, those of a running one as they come.
pub(crate) fn deliver(
    client: &Client,
    job: &str,
    place: &Place,
    csv: CsvManner,
) -> Result<(), Failure> {
    let mut tally = Tally::default();
    let end = match place {
        Place::Stdout(Format::Ndjson) => {
            let mut stdout = BufWriter::new(output::results());
            let written = follow(client, job, 0, &mut tally, |line| {
                write_line(&mut stdout, line).map_err(unread)
            });
            written.and_then(|end| stdout.flush().map_err(unread).map(|()| end))?
        }
        Place::Stdout(format) => {
            let end = end_of(client, job)?;
            let mut stdout = output::results();
            let copied = client.results(job, &format!("{format}{}", csv.query()), |bytes| {
                stdout.write_all(bytes)
            });
            copied?.map_err(unread)?;
            end
        }
        Place::File(path, Format::Whole(format)) => {
            // Whether it can be written is good to know before the job has run.
            let part = Part::open(path, job).and_then(Part::discard);
            part.map_err(|error| unwritable(path, &error))?;
            let end = end_of(client, job)?;
            if end.status == "done" {
                download(client, job, &format!("{format}{}", csv.query()), path)?;
                let remarks = (*format == "csv").then(|| csv.remarks(path));
                for remark in remarks.into_iter().flatten() {
                    output::err(&format!("Note: {}", output::one_line(&remark)));
                }
            }
            end
        }
        Place::File(path, Format::Ndjson) => {
            let unwritable = |error| unwritable(path, &error);
            let mut part = Part::open(path, job).map_err(unwritable)?;
            let end = follow_into(client, job, &mut part, &mut tally)?;
            if end.status == "done" {
                part.finish().map_err(unwritable)?;
                output::err(&format!("Wrote {}", path.display()));
            } else {
                part.flush().map_err(unwritable)?;
                let beside = part.path().display();
                output::err(&format!(
                    "Note: what there is of the results is in {beside}"
                ));
            }
            end
        }
        Place::Folder(path) => {
            let mut names = Names::of(client, job)?;
            let end = follow(client, job, 0, &mut tally, |line| {
                let (Some(index), Some(value)) = (line.result.index, &line.result.value) else {
                    return Ok(());
                };
                let name = names.get(index)?;
                folder::write(path, &name, value).map_err(|error| unwritable(path, &error))
            })?;
            if end.failed < end.items {
                output::err(&format!("Wrote {}", path.display()));
            }
            end
        }
    };
    if end.status != "done" {
        return standing::judge(&client.job(job)?);
    }
    look_into(client, job, &mut tally, &end);
    if let Some(oddity) = tally.oddity() {
        output::err(&format!("Note: {oddity}"));
    }
    let name = tally.first_failed().and_then(|index| {
        let names = Names::of(client, job);
        names.and_then(|mut names| names.name(index)).ok().flatten()
    });
    let server = settings::same_server(client.host());
    tally.judge(job, name.as_deref(), &server, &end)
}

/// Shows the tally what a table does not tell: the first failure, if there is one, and else some results.
fn look_into(client: &Client, job: &str, tally: &mut Tally, end: &ResultsEnd) {
    const SOME: u64 = 100;
    if tally.first_failed().is_some() || (end.failed == 0 && tally.seen() > 0) {
        return;
    }
    let mut seen = 0;
    let _ = follow(client, job, 0, tally, |line| {
        seen += 1;
        match line.result.error.is_some() || (end.failed == 0 && seen == SOME) {
            true => Err(Failure::Told),
            false => Ok(()),
        }
    });
}

/// Brings what a job came to as a whole there.
pub(crate) fn deliver_text(text: &str, job: &str, place: &Place) -> Result<(), Failure> {
    let path = match place {
        Place::Stdout(_) => {
            // A closed pipe is no error worth a message.
            let _ = writeln!(output::results(), "{text}");
            return Ok(());
        }
        Place::File(path, _) => path,
        Place::Folder(_) => {
            return Err(Failure::typed(format!(
                "Job {job} has one result, not one for each file; `cluster results {job}` shows it"
            )));
        }
    };
    let written = Part::open(path, job).and_then(|mut part| {
        part.keep(|_| false)?;
        writeln!(part, "{text}")?;
        part.finish()
    });
    written.map_err(|error| unwritable(path, &error))
}

/// As shells read it.
fn quoted(path: &Path) -> String {
    let path = path.to_string_lossy();
    let is_plain = |it: char| it.is_alphanumeric() || "/._-+=:,@%".contains(it);
    match path.chars().all(is_plain) {
        true => path.into_owned(),
        false => format!("'{}'", path.replace('\'', r"'\''")),
    }
}

/// Takes each result as it comes, until the job has ended.
fn follow(
    client: &Client,
    job: &str,
    from: u64,
    tally: &mut Tally,
    mut take: impl FnMut(&Line<'_>) -> Result<(), Failure>,
) -> Result<ResultsEnd, Failure> {
    let progress = Arc::new(Progress::of("items"));
    standing::accompany(client, job, &progress);
    let mut absence = Absence::default();
    let end = client.follow_results(job, from, PATIENCE, |line| match line {
        Ok(line) => {
            tally.count(&line.result);
            take(&line)
        }
        Err(error) => {
            absence.tell(client, error, &progress);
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
    part: &mut Part,
    tally: &mut Tally,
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
    let end = follow(client, job, next, tally, |line| {
        write_line(part, line).map_err(unwritable)
    })?;
    Ok(end)
}

/// A table or an array is there as a whole, once the job has ended.
fn download(client: &Client, job: &str, format: &str, path: &Path) -> Result<(), Failure> {
    let unwritable = |error| unwritable(path, &error);
    let mut part = Part::open(path, job).map_err(unwritable)?;
    let progress = Progress::new();
    let mut absence = Absence::default();
    let written = absence.outlast(client, &progress, || {
        let begun = part.keep(|_| false);
        match begun {
            Ok(()) => client.results(job, format, |bytes| part.write_all(bytes)),
            Err(error) => Ok(Err(error)),
        }
    })?;
    written.map_err(unwritable)?;
    part.finish().map_err(unwritable)?;
    output::err(&format!("Wrote {}", path.display()));
    Ok(())
}

fn end_of(client: &Client, job: &str) -> Result<ResultsEnd, Failure> {
    let state = standing::until_ended(client, job, &Progress::of("items"))?;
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

fn unread(error: io::Error) -> Failure {
    if error.kind() == io::ErrorKind::BrokenPipe {
        Failure::Unread
    } else {
        Failure::message(format!("Cannot write the results: {error}"))
    }
}

fn unwritable(path: &Path, error: &io::Error) -> Failure {
    // It may name a file, as the data calls it.
    let text = format!("Cannot write {}: {error}", path.display());
    Failure::message(output::one_line(&text))
}

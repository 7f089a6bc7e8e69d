//! Result output: downloads a job's per-item results to standard output, a file or a directory.

mod csv;
mod destination;
mod directory;
mod downloads;
mod format;
mod items;
mod joined;
mod large_file;
mod lines;
mod partial_file;
mod picture;
mod replace;
mod stale;
pub(crate) mod stamp;
mod summary;

use std::io::{self, BufWriter, Write};
use std::path::Path;
use std::sync::Arc;

use datasets::export::JsonKind;
use http_api::{ControlState, JobState, JobStatus, ProblemKind, ResultLine, ResultsEnd, TaskView};
use sdk::{CallError, Client, Line, views};
use serde_json::value::RawValue;
use shared::job::OnShardError;
use shared::outputs::{self, NameTemplate};

use crate::connection::outage::{Outage, POLL_FOREVER};
use crate::connection::settings;
use crate::job::job_status;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;
use crate::terminal::progress::Progress;
pub(crate) use csv::CsvOptions;
pub(crate) use destination::{Destination, OutputArgs};
use directory::Directory;
pub(crate) use directory::Renames;
pub(crate) use downloads::{Downloads, WriteError};
use downloads::{Json, spooled};
use format::Format;
pub(crate) use items::{Items, dataset_of};
pub(crate) use joined::{Content, is_stdout_the_result};
use lines::Lines;
pub(crate) use partial_file::PartialFile;
use picture::Picture;
pub(crate) use replace::{FileId, replace};
use summary::Summary;

type ResultTest<'t> = dyn FnMut(&ResultLine) -> Result<bool, Failure> + 't;

/// A test that each result must pass before it is written.
#[derive(Default)]
pub(crate) struct Screening<'s> {
    /// Returning `true` ends the delivery with [`Failure::Superseded`].
    pub(crate) is_superseded: Option<&'s mut ResultTest<'s>>,
    /// The number of results that a superseded job has written. Only standard output cannot start again.
    pub(crate) printed: u64,
}

impl Screening<'_> {
    pub(crate) fn check(&mut self, result: &ResultLine) -> Result<(), Failure> {
        if let Some(is_superseded) = &mut self.is_superseded
            && is_superseded(result)?
        {
            return Err(Failure::Superseded(result.index.unwrap_or_default()));
        }
        Ok(())
    }
}

/// The state of reading one job's results.
struct Reading<'s> {
    summary: Summary,
    screening: Screening<'s>,
}

/// Writes a job's results to `destination`, streaming them while it runs if the format allows.
pub(crate) fn deliver(
    client: &Client,
    job: &str,
    destination: &Destination,
    csv: CsvOptions,
    renames: Option<&Renames>,
    screening: Screening<'_>,
) -> Result<(), Failure> {
    let printed = screening.printed;
    let mut reading = Reading {
        summary: Summary::default(),
        screening,
    };
    let mut end = match destination {
        Destination::Stdout(format @ (Format::Ndjson | Format::Whole("json"))) => {
            let lines = Lines::new(client, BufWriter::new(output::results()), *format);
            let lines = lines.after(printed);
            write_lines(client, job, printed, &mut reading, lines, stdout_error)?
        }
        Destination::Stdout(format) => {
            let end = end_of(client, job, &mut reading)?;
            let mut stdout = output::results();
            let copied = client.results(job, &format!("{format}{}", csv.query()), |bytes| {
                stdout.write_all(bytes)
            });
            copied
                .map_err(|error| {
                    table_failure(client, job, &error, None).unwrap_or_else(|| error.into())
                })?
                .map_err(stdout_error)?;
            end
        }
        Destination::File(path, format @ (Format::Ndjson | Format::Whole("json"))) => {
            follow_into(client, job, path, *format, &mut reading)?
        }
        Destination::File(path, Format::Whole(format)) => {
            let query = format!("{format}{}", csv.query());
            let end = download(client, job, &query, path, &mut reading)?;
            let warnings = (*format == "csv" && end.status == "done").then(|| csv.warnings(path));
            for warning in warnings.into_iter().flatten() {
                output::err(&format!("Note: {}", output::one_line(&warning)));
            }
            end
        }
        Destination::Joined(path) => joined::follow_into(client, job, path, &mut reading)?,
        Destination::Picture(path) => paint(client, job, path, &mut reading)?,
        Destination::Archive(path, template) => {
            let name = sdk::quoted(&template.to_string());
            let query = format!("zip&name={name}{}", csv.query());
            download(client, job, &query, path, &mut reading)?
        }
        Destination::Directory(path, template) => fill_directory(
            client,
            job,
            path,
            template.as_ref(),
            csv,
            renames,
            &mut reading,
        )?,
    };
    if end.status != "done" {
        return job_status::check_status(&client.job(job)?);
    }
    let mut summary = reading.summary;
    // The summary has not seen the results in a table or an archive, nor those that a superseded job has printed.
    if summary.results.results < end.items {
        let counted = || client.results_summary(job);
        // The results are out, so a missing summary costs only notes. `end` has the number of failures.
        if let Ok(results) = Outage::default().retry(client, &Progress::new(), counted) {
            summary.results = results;
        }
    }
    for warning in summary.warnings("item") {
        output::err(&format!("Note: {warning}"));
    }
    if summary.has_only_nulls() {
        let language = client.job(job).ok().and_then(|it| match it.task {
            TaskView::RunJs(task) => task.language,
            TaskView::Add { .. } => None,
        });
        output::err(&format!("Note: {}", summary::null_note(language)));
    }
    let name = summary.first_failed().and_then(|index| {
        let mut items = Items::of(client, job).ok()?;
        let name = views::field(items.get(index).ok()?, "name")?;
        serde_json::from_str::<String>(name.get()).ok()
    });
    let server = settings::same_server(client.host());
    if summary.results.names_files && destination.is_table() {
        output::err(&format!(
            "Note: a table has only the hash of large binary results; `cluster results {job} --output results/{server}` downloads them"
        ));
    }
    // The user has accepted results without the failed items. The job's notes name them.
    if end.failed > 0 && client.job_without_result(job).is_ok_and(|it| skips(&it)) {
        end.failed = 0;
    }
    summary.check_status(job, name.as_deref(), &server, &end)
}

/// Returns whether a job leaves out its failed shards.
pub(crate) fn skips(state: &JobState) -> bool {
    matches!(&state.task, TaskView::RunJs(task) if task.on_shard_error == Some(OnShardError::Skip))
}

/// Prints the first note of each kind, with the index of its `unit`.
pub(crate) fn print_notes(results: &[ResultLine], unit: &str) {
    let mut summary = Summary::default();
    for result in results {
        summary.count(result);
    }
    for warning in summary.warnings(unit) {
        output::err(&format!("Note: {warning}"));
    }
}

/// Keeps an earlier output from passing for that of a job which has ended without a result.
pub(crate) fn flag_earlier_output(destination: &Destination, is_single_run: bool) {
    match destination {
        Destination::Directory(path, template) if is_single_run => {
            let mut directory = Directory::new(path, template.clone());
            directory.set_aside(0, "null");
            directory.report();
        }
        Destination::File(path, _)
        | Destination::Picture(path)
        | Destination::Joined(path)
        | Destination::Archive(path, _)
            if path.is_file() =>
        {
            let note = format!(
                "Note: {} is unchanged, and not from this run",
                path.display()
            );
            output::err(&output::one_line(&note));
        }
        Destination::Stdout(_)
        | Destination::File(..)
        | Destination::Directory(..)
        | Destination::Picture(_)
        | Destination::Joined(_)
        | Destination::Archive(..) => {}
    }
}

/// Writes the aggregate or the single result of a job.
pub(crate) fn deliver_text(
    text: &str,
    job: &str,
    destination: &Destination,
) -> Result<(), Failure> {
    write_single(job, destination, |to| Ok(writeln!(to, "{text}")?))
}

/// Writes the rows that a job has selected as a table.
pub(crate) fn deliver_table(
    client: &Client,
    job: &str,
    format: &str,
    destination: &Destination,
    csv: CsvOptions,
) -> Result<(), Failure> {
    write_single(job, destination, |to| {
        let copied = client.results(job, &format!("{format}{}", csv.query()), |bytes| {
            to.write_all(bytes)
        });
        Ok(copied.map_err(|error| WriteError::Fatal(error.into()))??)
    })
}

/// Writes the return value of a single run. `printed` formats one that needs no further downloads.
pub(crate) fn deliver_value(
    client: &Client,
    job: &str,
    value: &RawValue,
    printed: impl FnOnce(&RawValue) -> String,
    destination: &Destination,
) -> Result<(), Failure> {
    let mut downloads = Downloads::new(client);
    write_single(job, destination, |to| {
        let json = downloads.open(value.get())?;
        let mut text = spooled(|to| match &json {
            Json::Large(json) if json.kind() == JsonKind::Text => downloads::write_text(json, to),
            Json::Large(json) => {
                json.each_part(|part| downloads.inline(&output::escaped(part), to))
            }
            Json::Small(value) => {
                let json = outputs::rows(value).unwrap_or(value);
                match serde_json::from_str(json) {
                    Ok(json) if !outputs::names_files(value) => {
                        Ok(write!(to, "{}", printed(json))?)
                    }
                    _ => downloads.inline(&output::escaped(json), to),
                }
            }
        })?;
        io::copy(&mut text, to)?;
        Ok(writeln!(to)?)
    })
}

/// Writes the standard output that is the result of a command's single run.
pub(crate) fn deliver_output(
    client: &Client,
    job: &str,
    value: &RawValue,
    destination: &Destination,
) -> Result<(), Failure> {
    let mut downloads = Downloads::new(client);
    write_single(job, destination, |to| {
        joined::write_output(&mut downloads, value.get(), to)?;
        Ok(to.flush()?)
    })
}

fn write_single(
    job: &str,
    destination: &Destination,
    write: impl FnOnce(&mut dyn Write) -> Result<(), WriteError>,
) -> Result<(), Failure> {
    let written = match destination {
        Destination::File(path, _) => (|| {
            let mut part = PartialFile::open(path, job)?;
            part.keep(|_| false)?;
            write(&mut part)?;
            Ok(part.finish()?)
        })(),
        Destination::Stdout(_)
        | Destination::Directory(..)
        | Destination::Picture(_)
        | Destination::Joined(_)
        | Destination::Archive(..) => write(&mut output::results()),
    };
    match written {
        Ok(()) => Ok(()),
        // The job has ended, so a closed pipe needs no message.
        Err(WriteError::Io(error)) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(WriteError::Io(error)) => Err(unwritable(destination.path(), &error)),
        Err(WriteError::Fatal(failure)) => Err(failure),
        Err(WriteError::Unavailable(reason)) => Err(Failure::WithReason(
            Reason::JobFailed,
            format!("Cannot download the result: {reason}"),
        )),
    }
}

/// Passes each result to `take` as it arrives, and counts it in the summary, until the job has ended.
fn follow(
    client: &Client,
    job: &str,
    from: u64,
    reading: &mut Reading<'_>,
    unwritable: impl Fn(io::Error) -> Failure,
    mut take: impl FnMut(&Line<'_>) -> Result<(), WriteError>,
) -> Result<ResultsEnd, Failure> {
    let Reading { summary, screening } = reading;
    watch(client, job, |outage, progress| {
        let is_screened = screening.is_superseded.is_some();
        let take = |line: Result<Line<'_>, &CallError>| {
            let Some(line) = outage.observe(client, progress, line) else {
                return Ok(());
            };
            screening.check(&line.result)?;
            summary.count(&line.result);
            match take(&line) {
                Ok(()) => {}
                Err(WriteError::Unavailable(reason)) => {
                    summary.count_unavailable(line.result.index.unwrap_or_default(), reason);
                }
                Err(WriteError::Io(error)) => return Err(unwritable(error)),
                Err(WriteError::Fatal(failure)) => return Err(failure),
            }
            Ok(())
        };
        match is_screened {
            true => client.follow_results_with_misses(job, from, POLL_FOREVER, take),
            false => client.follow_results(job, from, POLL_FOREVER, take),
        }
    })
}

/// Shows a job's progress while `follow` reads its results.
fn watch(
    client: &Client,
    job: &str,
    follow: impl FnOnce(&mut Outage, &Progress) -> Result<ResultsEnd, Failure>,
) -> Result<ResultsEnd, Failure> {
    let progress = Arc::new(Progress::of("items"));
    let live = job_status::show_progress(client, job, &progress);
    let end = follow(&mut Outage::default(), &progress);
    progress.clear();
    if end.is_ok() {
        live.finish();
    }
    end
}

fn write_lines(
    client: &Client,
    job: &str,
    from: u64,
    reading: &mut Reading<'_>,
    mut lines: Lines<'_, impl Write>,
    unwritable: impl Fn(io::Error) -> Failure,
) -> Result<ResultsEnd, Failure> {
    let write = |line: &Line<'_>| lines.write(line);
    let end = follow(client, job, from, reading, &unwritable, write)?;
    lines.finish().map_err(unwritable)?;
    Ok(end)
}

/// Writes NDJSON or JSON into a file. NDJSON resumes at the first item without a value, which a retry may have computed.
fn follow_into(
    client: &Client,
    job: &str,
    path: &Path,
    format: Format,
    reading: &mut Reading<'_>,
) -> Result<ResultsEnd, Failure> {
    let unwritable = |error| unwritable(path, &error);
    let mut part = PartialFile::open(path, job).map_err(unwritable)?;
    let mut next = 0;
    let kept = part.keep(|line| match lines::saved_result(line) {
        Some(
            result @ ResultLine {
                index: Some(index),
                error: None,
                ..
            },
        ) if format == Format::Ndjson && index == next => {
            reading.summary.count(&result);
            next = index + 1;
            true
        }
        Some(_) | None => false,
    });
    kept.map_err(unwritable)?;
    let lines = Lines::new(client, &mut part, format);
    let end = match write_lines(client, job, next, reading, lines, unwritable) {
        Err(superseded @ Failure::Superseded(_)) => {
            part.discard().map_err(unwritable)?;
            return Err(superseded);
        }
        end => end?,
    };
    conclude(part, path, &end).map_err(unwritable)?;
    Ok(end)
}

/// Renames the temporary `.part` file with a job's results to `path` if the job has completed. Otherwise the results
/// stay in the `.part` file, so that they are not mistaken for complete results and do not overwrite any.
fn conclude(mut part: PartialFile, path: &Path, end: &ResultsEnd) -> io::Result<()> {
    if end.status == "done" {
        let has_content = path.metadata().is_ok_and(|it| it.is_file() && it.len() > 0);
        if has_content && end.failed > 0 && end.failed >= end.items {
            let old = replace::copy_aside(path)?;
            let note = format!(
                "Note: every item failed, so the earlier output is kept as {}",
                old.display()
            );
            output::err(&output::one_line(&note));
        }
        part.finish()?;
        output::err(&format!("Wrote {}", path.display()));
    } else {
        part.flush()?;
        let partial_path = part.path().display();
        output::err(&format!("Note: the results so far are in {partial_path}"));
    }
    Ok(())
}

fn paint(
    client: &Client,
    job: &str,
    path: &Path,
    reading: &mut Reading<'_>,
) -> Result<ResultsEnd, Failure> {
    let unwritable = |error| unwritable(path, &error);
    let (mut picture, mut downloads) = (Picture::default(), Downloads::new(client));
    let end = follow(client, job, 0, reading, unwritable, |line| {
        picture.paint(&line.result, &mut downloads)
    })?;
    if !picture.is_empty() {
        let mut part = PartialFile::open(path, job).map_err(unwritable)?;
        part.keep(|_| false)
            .and_then(|()| picture.write(&mut part))
            .map_err(unwritable)?;
        conclude(part, path, &end).map_err(unwritable)?;
    } else if end.status == "done" && path.is_file() {
        let old = replace::set_aside(path).map_err(unwritable)?;
        let note = format!(
            "Note: there are no tiles, so the earlier picture was renamed to {}",
            old.display()
        );
        output::err(&output::one_line(&note));
    }
    Ok(end)
}

fn fill_directory(
    client: &Client,
    job: &str,
    path: &Path,
    template: Option<&NameTemplate>,
    csv: CsvOptions,
    renames: Option<&Renames>,
    reading: &mut Reading<'_>,
) -> Result<ResultsEnd, Failure> {
    let mut items = Items::of(client, job)?;
    let mut downloads = Downloads::new(client);
    let template = template.map(|it| match items.are_gone() {
        true => it.by_index(),
        false => it.clone(),
    });
    let mut directory = Directory::new(path, template);
    directory.renames = renames.cloned();
    directory.csv = csv.for_writer();
    let unwritable = |error| unwritable(path, &error);
    let (mut next, mut gaps) = (0, Vec::new());
    let end = follow(client, job, 0, reading, unwritable, |line| {
        let index = line.result.index.unwrap_or_default();
        gaps.extend((next < index).then_some(next..index));
        next = index + 1;
        let value = match &line.result {
            ResultLine {
                rows: Some(rows),
                error: None,
                ..
            } => format!(r#"{{"$rows":{rows}}}"#),
            ResultLine {
                value: Some(value),
                error: None,
                ..
            } => value.get().to_owned(),
            // A `null` value is read as none. Like a failure, it gets no file.
            ResultLine { .. } => {
                if directory.was_in_use() {
                    directory.set_aside(index, items.get(index)?);
                }
                return Ok(());
            }
        };
        let item = items.get(index)?;
        let written = directory.write(index, item, &value, &mut downloads);
        if matches!(written, Err(WriteError::Unavailable(_))) {
            directory.set_aside(index, item);
        }
        written
    })?;
    // A skipped item has no line, and must not keep an earlier result either.
    if end.status == "done" && end.failed > 0 && directory.was_in_use() {
        for index in gaps.into_iter().flatten().chain(next..end.items) {
            directory.set_aside(index, items.get(index)?);
        }
    }
    directory.stale.set_aside_unwritten();
    if end.status == "done" && renames.is_some() {
        directory.stale.find_leftovers("");
    }
    directory.report();
    if end.status != "done" && directory.was_in_use() {
        output::err(&output::one_line(&format!(
            "Note: the job did not finish, so {} may still have results of an earlier run",
            path.display()
        )));
    }
    Ok(end)
}

/// Waits until the job is done or cancelled, and then downloads its results to `path` as a table or an archive.
fn download(
    client: &Client,
    job: &str,
    format: &str,
    path: &Path,
    reading: &mut Reading<'_>,
) -> Result<ResultsEnd, Failure> {
    let unwritable = |error| unwritable(path, &error);
    // An unwritable path is reported before the job has run.
    let part = PartialFile::open(path, job).and_then(PartialFile::discard);
    part.map_err(unwritable)?;
    let end = end_of(client, job, reading)?;
    if end.status == "failed" {
        return Ok(end);
    }
    let mut part = PartialFile::open(path, job).map_err(unwritable)?;
    let progress = Progress::new();
    let mut outage = Outage::default();
    let written = outage.retry(client, &progress, || {
        let copied = match part.keep(|_| false) {
            Ok(()) => client.results(job, format, |bytes| part.write_all(bytes)),
            Err(error) => Ok(Err(error)),
        };
        let copied = copied.map(|written| written.map_err(unwritable));
        copied.or_else(|error| {
            table_failure(client, job, &error, Some(path))
                .map(Err)
                .ok_or(error)
        })
    });
    if let Err(failure) = written.flatten() {
        let _ = part.discard();
        return Err(failure);
    }
    conclude(part, path, &end).map_err(unwritable)?;
    Ok(end)
}

/// If the results need another format, adds the command that gets them to the server's message.
fn table_failure(
    client: &Client,
    job: &str,
    error: &CallError,
    path: Option<&Path>,
) -> Option<Failure> {
    let CallError::Rejected { kind, text, .. } = error else {
        return None;
    };
    let format = match (*kind)? {
        ProblemKind::NeedsCsv => "csv",
        ProblemKind::NeedsNdjson => "ndjson",
        ProblemKind::DoubtfulInput | ProblemKind::GridMismatch => return None,
    };
    let option = match path {
        Some(path) => Destination::File(path.with_extension(format), Format::Ndjson).option(),
        None => format!(" --format {format}"),
    };
    let (text, server) = (output::one_line(text), settings::same_server(client.host()));
    Some(Failure::message(format!(
        "{text} The results are kept: get them with `cluster results {job}{option}{server}`"
    )))
}

/// Waits until the job has ended, and its results have passed the screening.
fn end_of(client: &Client, job: &str, reading: &mut Reading<'_>) -> Result<ResultsEnd, Failure> {
    if reading.screening.is_superseded.is_some() {
        return watch(client, job, |outage, progress| {
            client.follow_outcomes(job, POLL_FOREVER, |line| {
                let line = outage.observe(client, progress, line);
                line.map_or(Ok(()), |line| reading.screening.check(&line.result))
            })
        });
    }
    let (state, _) = job_status::until_ended(client, job, "items")?;
    let (shards, max_failures) = match &state.task {
        TaskView::RunJs(task) => (task.shards, task.max_failures),
        TaskView::Add { .. } => (None, None),
    };
    let has_results = shards.is_some_and(|shards| shards.completed > 0);
    let status = match (state.status, state.control_state) {
        (JobStatus::Done, _) => "done",
        (_, ControlState::Cancelled) if has_results => "cancelled",
        // Such a job keeps its results, as a cancelled one does.
        _ if shards
            .zip(max_failures)
            .is_some_and(|(it, limit)| it.failed >= limit) =>
        {
            "cancelled"
        }
        _ => "failed",
    };
    Ok(ResultsEnd {
        status: status.into(),
        items: shards.map_or(1, |shards| shards.total),
        failed: shards.map_or(0, |shards| shards.failed),
    })
}

pub(crate) fn stdout_error(error: io::Error) -> Failure {
    if error.kind() == io::ErrorKind::BrokenPipe {
        Failure::PipeClosed
    } else {
        Failure::message(format!("Cannot write the results: {error}"))
    }
}

pub(crate) fn unwritable(path: &Path, error: &io::Error) -> Failure {
    // The error may contain a file name from untrusted data.
    let text = format!("Cannot write {}: {error}", path.display());
    Failure::message(output::one_line(&text))
}

//! The outcome of `run`, `map` and `results`: waits for the job, and prints or writes its results.

use http_api::{
    AggregateView, ControlState, JobState, JobStatus, ReducedResult, ResultLine, RunEnvelope,
    TaskView, is_preview, long_integer,
};
use sdk::Client;
use serde_json::Value;
use serde_json::value::{RawValue, to_raw_value};
use shared::language::Language;
use shared::stack_trace::without_sandbox_frames;
use shared::wire::{FailureKind, Misses};

use crate::connection::outage::Outage;
use crate::connection::settings;
use crate::job::completeness::Reduction;
use crate::job::delivery::{self, CsvOptions, Destination, Screening};
use crate::job::logged_notes;
use crate::job::origin::Origin;
use crate::job::resume::Bookmark;
use crate::job::{advice, job_status, node_only, run_notes, selection, verdict, verification};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::progress::Progress;
use crate::terminal::{interrupt, output};

#[derive(Debug)]
pub(crate) struct OutputOptions {
    pub(crate) destination: Destination,
    pub(crate) csv: CsvOptions,
    /// Set by `--incremental`, whose output directory is also checked for stale and edited files.
    pub(crate) renames: Option<delivery::Renames>,
    /// Whether to also print the job's final state as JSON (`--json`).
    pub(crate) with_state: bool,
    /// Whether to show the best rows so far of a sweep that is running, or has ended early.
    pub(crate) shows_provisional: bool,
    /// The place from which the job was submitted, if that was on this machine.
    pub(crate) origin: Option<Origin>,
}

/// Waits for a job and writes its results: one per item, or a single value.
pub(crate) fn fetch(
    client: &Client,
    job: &str,
    options: &OutputOptions,
    bookmark: &Bookmark,
    screening: Screening<'_>,
) -> Result<(), Failure> {
    let server = settings::same_server(client.host());
    let output = options.destination.option();
    let message = format!(
        "The job goes on. `cluster results {job}{output}{server}` fetches its results; \
         `cluster cancel {job}{server}` ends it"
    );
    let saved = bookmark.save(job);
    let message = match saved {
        Some(_) => format!("{message}; the same command again resumes it"),
        None => message,
    };
    let on_interrupt = format!("\n{message}");
    interrupt::on_exit(move || output::err(&on_interrupt))?;
    let state = client.job(job)?;
    let name = match &state.task {
        TaskView::RunJs(task) => task.name.as_deref(),
        TaskView::Add { .. } => None,
    };
    let origin = options.origin.as_ref();
    let preview = origin.map(|it| verdict::preview(client, job, it));
    let fetched = fetch_results(client, job, &state, options, screening);
    drop(preview);
    let fetched = verdict::obey(client, job, origin, fetched);
    if let Err(Failure::WithReason(Reason::JobFailed | Reason::TimedOut | Reason::Cancelled, _)) =
        fetched
    {
        delivery::flag_earlier_output(&options.destination, !state.is_sharded());
    }
    let is_running = || !client.job(job).is_ok_and(|state| state.status.is_final());
    if matches!(fetched, Err(Failure::PipeClosed)) && is_running() {
        output::err(&message);
    } else if let Some(saved) = saved {
        saved.remove();
    }
    fetched.map_err(|failure| advice::with(failure, name))
}

fn fetch_results(
    client: &Client,
    job: &str,
    state: &JobState,
    options: &OutputOptions,
    mut screening: Screening<'_>,
) -> Result<(), Failure> {
    let destination = &options.destination;
    let renames = options.renames.as_ref();
    let deliver =
        |screening| delivery::deliver(client, job, destination, options.csv, renames, screening);
    if keeps_results(state) {
        let delivered = deliver(screening);
        if matches!(delivered, Err(Failure::Superseded(_))) {
            return delivered;
        }
        // The results are out, so a server that has gone since is no failure.
        if let Ok(state) = client.job_without_result(job) {
            verification::report(&state);
            run_notes::print(&state.notes);
            if delivery::skips(&state) && has_failed_shards(&state) {
                run_notes::print_example(client, job);
            }
        }
        if options.with_state {
            let state = output::indented(&client.job_json(job)?);
            match destination.is_stdout() {
                true => output::err(&state),
                false => output::out(&state),
            }
        }
        return delivered;
    }
    let writes_files = !state.is_sharded() && destination.has_files();
    if selection::selects(state) {
        destination.check_selection()?;
    } else if !writes_files {
        destination.check_single_result()?;
    }
    if let Some((rows, note)) = selection::provisional(state)
        .filter(|_| options.shows_provisional && !state.status.is_final())
    {
        // Standard output is for the final answer.
        output::err(&format!(
            "{}\n{note}. Waiting for the end; --now saves them instead",
            printed_rows(rows)
        ));
    }
    let (state, live) = job_status::until_ended(client, job, "shards")?;
    if state.control_state != ControlState::Cancelled {
        if screening.is_superseded.is_some() && state.is_sharded() {
            let examples = examples_of_misses(client, job)?;
            examples.iter().try_for_each(|it| screening.check(it))?;
        }
        delivery::print_notes(&logged_notes::read(client, &state), state.unit());
    }
    verification::report(&state);
    run_notes::print(&state.notes);
    if has_failed_shards(&state) {
        run_notes::print_example(client, job);
    }
    let run = state.envelope();
    let returned = job_status::check_status(&state);
    let returned = returned.and_then(|()| {
        let value = run.as_ref().map(|run| {
            let kind = run.error.as_ref().map_or_default(|it| it.failure_kind);
            let file = advice::file_prefix(&state, kind);
            self::returned(run, &live.rest_of(&console_of(run)), &file)
        });
        value.transpose()
    });
    let is_complete = check_complete(&state);
    // Selected rows are true results even if others are missing. A sum would pass for the whole, and `null` or an empty
    // table for "there is no answer".
    let has_rows = |it: ReducedResult| !it.aggregate.selected().is_empty();
    let (returned, is_complete) = match is_complete {
        Err(failure) if !state.reduced().is_some_and(has_rows) => {
            delivery::flag_earlier_output(destination, false);
            (Err(failure), Ok(()))
        }
        is_complete => (returned, is_complete),
    };
    let aggregate = matches!(returned, Ok(None)).then(|| aggregate_of(&state));
    if options.with_state {
        output::out(&output::indented(&client.job_json(job)?));
        if destination.is_stdout() {
            return returned.and(is_complete);
        }
    }
    if returned.is_err() && options.shows_provisional {
        deliver_provisional(client, &state, options)?;
    }
    match returned? {
        _ if writes_files => deliver(screening),
        Some(value) if destination.is_stdout() && returns_stdout(client, &state) => {
            delivery::deliver_output(client, job, value, destination)
        }
        Some(value) => delivery::deliver_value(client, job, value, printed, destination),
        None => {
            let aggregate = aggregate.unwrap_or_default();
            deliver_aggregate(client, job, &aggregate, destination, options.csv).and(is_complete)
        }
    }
}

/// Returns a result without a value for each of the first shards that lacked a new path.
pub(super) fn examples_of_misses(client: &Client, job: &str) -> Result<Vec<ResultLine>, Failure> {
    let result = |(shard, path)| ResultLine {
        index: Some(shard),
        misses: Some(Box::new(Misses {
            paths: [path].into(),
            ..Misses::default()
        })),
        ..ResultLine::default()
    };
    let record = Outage::default().retry(client, &Progress::new(), || client.job_misses(job))?;
    Ok(record.examples.into_iter().map(result).collect())
}

/// Returns whether a job's result is what a WASI command wrote to standard output.
fn returns_stdout(client: &Client, state: &JobState) -> bool {
    let is_wasm =
        matches!(&state.task, TaskView::RunJs(task) if task.language == Some(Language::Wasm));
    let command = || client.get(&format!("/api/jobs/{}/request", state.job_id));
    is_wasm && command().is_ok_and(|it| delivery::is_stdout_the_result(&it))
}

/// Writes the rows that a sweep or search has selected so far, without waiting for its end.
pub(crate) fn fetch_provisional(
    client: &Client,
    job: &str,
    options: &OutputOptions,
) -> Result<(), Failure> {
    let state = client.job_without_result(job)?;
    if !selection::selects(&state) {
        return Err(Failure::usage(
            "--now needs a job with the reducer top, bottom or first",
        ));
    }
    if state.status.is_final() {
        return fetch(
            client,
            job,
            options,
            &Bookmark::default(),
            Screening::default(),
        );
    }
    options.destination.check_selection()?;
    match deliver_provisional(client, &state, options)? {
        true => Ok(()),
        false => Err(Failure::message("The job has not selected any result yet")),
    }
}

/// Returns whether there were any rows to write.
fn deliver_provisional(
    client: &Client,
    state: &JobState,
    options: &OutputOptions,
) -> Result<bool, Failure> {
    let Some((rows, note)) = selection::provisional(state) else {
        return Ok(false);
    };
    output::err(&note);
    let destination = options.destination.for_partial_result();
    let job = state.job_id.to_string();
    deliver_aggregate(client, &job, &printed_rows(rows), &destination, options.csv)?;
    if !destination.is_stdout() {
        output::err(&format!("Wrote {}", destination.path().display()));
    }
    Ok(true)
}

/// Writes an aggregate as `json`, or as the table that the server makes of selected rows.
fn deliver_aggregate(
    client: &Client,
    job: &str,
    json: &str,
    destination: &Destination,
    csv: CsvOptions,
) -> Result<(), Failure> {
    match destination.table_format() {
        Some(format) => delivery::deliver_table(client, job, format, destination, csv),
        None => delivery::deliver_text(json, job, destination),
    }
}

fn printed_rows(rows: &AggregateView) -> String {
    printed(&to_raw_value(rows).expect("an aggregate is JSON"))
}

fn check_complete(state: &JobState) -> Result<(), Failure> {
    match &state.task {
        TaskView::RunJs(task) if state.status == JobStatus::Done => Reduction {
            reducer: task.reducer.as_ref(),
            shards: task.shards,
            on_shard_error: task.on_shard_error,
        }
        .check_complete(),
        TaskView::RunJs(_) | TaskView::Add { .. } => Ok(()),
    }
}

fn has_failed_shards(state: &JobState) -> bool {
    matches!(&state.task, TaskView::RunJs(task)
        if (task.on_shard_error.is_none() || state.error.is_none()) && task.shards.is_some_and(|it| it.failed > 0))
}

fn keeps_results(state: &JobState) -> bool {
    match &state.task {
        TaskView::RunJs(task) => {
            let reducer = task.reducer.as_ref();
            reducer.is_some_and(|reducer| reducer.name == "collect")
        }
        TaskView::Add { .. } => false,
    }
}

/// Formats the result of a finished job that is not a single run.
fn aggregate_of(state: &JobState) -> String {
    if let Some(reduced) = state.reduced() {
        if let (Some(count), Some(first)) = (reduced.skipped_count, reduced.skipped_shards.first())
        {
            output::err(&format!(
                "Note: the result leaves out shards that failed: {count}, of which the first is shard {first}"
            ));
        }
        let advice = match &reduced.aggregate {
            AggregateView::Hit(None) => {
                Some("nothing was found: no result was other than null or false")
            }
            AggregateView::Best(best) if best.is_empty() => {
                Some("no result has a number to rank by: does the program return something?")
            }
            AggregateView::Best(_) | AggregateView::Hit(_) => None,
            AggregateView::Numbers(_) | AggregateView::Rows(_) => {
                return with_exact_integers(&reduced);
            }
        };
        run_notes::print(advice.map(str::to_owned).as_slice());
        return printed_rows(&reduced.aggregate);
    }
    printed(state.result.as_deref().unwrap_or(RawValue::NULL))
}

/// Formats an aggregate. An integer has all its digits, but a fraction is the nearest double, as its summands were.
fn with_exact_integers(reduced: &ReducedResult) -> String {
    let aggregate = serde_json::to_value(&reduced.aggregate).expect("an aggregate is JSON");
    let mut text = output::plain(&aggregate);
    for (name, exact) in &reduced.aggregate_exact.0 {
        if long_integer(exact.as_bytes()).is_some() {
            let key = output::json_text(&name.as_str().into());
            text = text.replace(
                &format!("{key}: {}", aggregate[name]),
                &format!("{key}: {exact}"),
            );
        }
    }
    text
}

/// Returns all console lines that a run's result has kept. Its `output` may have only the first of them.
pub(crate) fn console_of(run: &RunEnvelope) -> String {
    match run.output.truncated {
        true => run.logs.join("\n"),
        false => run.output.text.clone(),
    }
}

/// Returns a single run's return value, or its error as a failure. Prints its notes on stderr, after `console`: those
/// of its lines that have not been shown yet. `prefix` precedes the program's own error.
pub(crate) fn returned<'r>(
    run: &'r RunEnvelope,
    console: &str,
    prefix: &str,
) -> Result<&'r RawValue, Failure> {
    if !console.is_empty() {
        output::err(console);
    }
    run_notes::print(run.dropped_logs_note().as_slice());
    for note in &run.notes {
        output::err(&format!("Note: {}", output::one_line(note)));
    }
    let Some(error) = run.error.as_ref().filter(|_| !run.ok) else {
        let value = run.return_value.as_ref();
        if value.is_some_and(|value| is_preview(value.get(), &run.notes)) {
            let text = "Only a preview of the result is available; `cluster watch` shows it";
            return Err(Failure::WithReason(Reason::JobFailed, text.to_owned()));
        }
        return Ok(value.map_or(RawValue::NULL, |value| value));
    };
    let (reason, kind) = match (run.exit_code, error.failure_kind) {
        (124, FailureKind::Other) => (Reason::TimedOut, FailureKind::Timeout),
        (124, kind) => (Reason::TimedOut, kind),
        (_, kind) => (Reason::JobFailed, kind),
    };
    if let Some(text) = node_only::explained(&error.message, error.stack.as_deref()) {
        return Err(Failure::WithReason(reason, output::one_line(&text)));
    }
    let line = output::one_line(&error.to_string());
    // A trial run leaves the sandbox's frames in.
    let stack = error.stack.as_deref().map(without_sandbox_frames);
    let text = match stack.filter(|it| !it.is_empty()) {
        // A compile error's stack is only its position, which the message already has.
        Some(stack) if stack.starts_with("job.") => line,
        // Some engines start the stack with the message.
        Some(stack) if stack.starts_with(&line) => stack,
        Some(stack) => format!("{line}\n{stack}"),
        None => line,
    };
    let note = advice::note(kind);
    Err(Failure::WithReason(reason, format!("{prefix}{text}{note}")))
}

/// Formats JSON for printing: indented, unless parsing would round a number or the value is large.
fn printed(json: &RawValue) -> String {
    // Parsing and indenting can take 200 times the size of a deeply nested value.
    const MAX_INDENTED_BYTES: usize = 1 << 20;
    let text = json.get();
    let is_nested = text.starts_with(['[', '{']);
    let is_parsed = !is_nested || text.len() <= MAX_INDENTED_BYTES;
    let value = is_parsed.then(|| serde_json::from_str::<Value>(text).ok());
    let value = value.flatten();
    match value.filter(|_| long_integer(json.get().as_bytes()).is_none()) {
        Some(value) => output::plain(&value),
        None => output::escaped(json.get()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_nested_result_is_printed_without_indentation() {
        let print = |json: &str| printed(serde_json::from_str(json).unwrap());
        assert_eq!(print("[0]"), "[\n  0\n]");
        let (open, close) = ("[".repeat(100), "]".repeat(100));
        let json = format!("{open}{}0{close}", "0,".repeat(1 << 19));
        assert_eq!(print(&json).len(), json.len());
    }
}

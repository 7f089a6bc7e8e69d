//! What came out of a program, as its owner wants to have it.

use sdk::Client;
use serde_json::Value;
use serde_json::value::RawValue;
use shared::api::{JobState, RunEnvelope, TaskView, is_preview, long_integer};

use crate::delivery::{self, CsvManner, Place};
use crate::failure::{Failure, Reason};
use crate::progress::Progress;
use crate::{advice, checked, interrupt, output, settings, standing};

/// How what came out is wanted.
#[derive(Debug)]
pub(crate) struct Wish {
    pub(crate) place: Place,
    pub(crate) csv: CsvManner,
    /// The job's last state as JSON, for programs: on standard output, if no results are there.
    pub(crate) with_state: bool,
}

/// Brings what came out of a job: the results of its items, or else one value.
pub(crate) fn bring(client: &Client, job: &str, wish: &Wish) -> Result<(), Failure> {
    let place = &wish.place;
    let server = settings::same_server(client.host());
    let output = place.option();
    interrupt::end_with(format!(
        "The job goes on. `cluster results {job}{output}{server}` brings its results; \
         `cluster cancel {job}{server}` ends it"
    ))?;
    let state: JobState = client.job(job)?;
    let name = match &state.task {
        TaskView::RunJs(task) => task.name.as_deref(),
        TaskView::Add { .. } => None,
    };
    bring_of(client, job, &state, wish).map_err(|failure| advice::with(failure, name))
}

fn bring_of(client: &Client, job: &str, state: &JobState, wish: &Wish) -> Result<(), Failure> {
    let place = &wish.place;
    if keeps_results(state) {
        let delivered = delivery::deliver(client, job, place, wish.csv);
        if state.checks.is_some() {
            checked::tell(&client.job(job)?);
        }
        if wish.with_state {
            let state = output::json_text(&client.job(job)?);
            match place.is_stdout() {
                true => output::err(&state),
                false => output::out(&state),
            }
        }
        return delivered;
    }
    let state = standing::until_ended(client, job, &Progress::of("shards"))?;
    checked::tell(&state);
    let value = value_of(&state);
    if wish.with_state {
        output::json(&client.job(job)?);
        return value.map(drop);
    }
    delivery::deliver_text(&value?, job, place)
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

/// What a job that has ended came to, as it is printed.
fn value_of(state: &JobState) -> Result<String, Failure> {
    standing::judge(state)?;
    if let Some(run) = state.envelope() {
        return returned(&run).map(printed);
    }
    if let Some(reduced) = state.reduced() {
        if let (Some(count), Some(first)) = (reduced.skipped_count, reduced.skipped_shards.first())
        {
            output::err(&format!(
                "Note: the result leaves out shards that failed: {count}, of which the first is shard {first}"
            ));
        }
        for (name, exact) in &reduced.aggregate_exact.0 {
            if long_integer(exact.as_bytes()).is_some() {
                output::err(&output::one_line(&format!(
                    "Note: {name} is rounded; it is exactly {exact}"
                )));
            }
        }
        return Ok(output::plain(
            &serde_json::to_value(&reduced.aggregate).expect("an aggregate is JSON"),
        ));
    }
    Ok(printed(state.result.as_deref().unwrap_or(RawValue::NULL)))
}

/// What a single run came to. What the program logged goes to stderr.
pub(crate) fn returned(run: &RunEnvelope) -> Result<&RawValue, Failure> {
    if !run.output.text.is_empty() {
        output::err(&run.output.text);
    }
    for note in &run.notes {
        output::err(&format!("Note: {}", output::one_line(note)));
    }
    let Some(error) = run.error.as_ref().filter(|_| !run.ok) else {
        let value = run.return_value.as_ref();
        if value.is_some_and(|value| is_preview(value.get(), &run.notes)) {
            let text = "Only a preview of the result is there; `cluster watch` shows it";
            return Err(Failure::Because(Reason::JobFailed, text.to_owned()));
        }
        return Ok(value.map_or(RawValue::NULL, |value| value));
    };
    let reason = match run.exit_code {
        124 => Reason::TimedOut,
        _ => Reason::JobFailed,
    };
    let line = output::one_line(&error.to_string());
    let text = match &error.stack {
        // That of a compile error is its place, which the message has.
        Some(stack) if stack.starts_with("job.") => line,
        // Some engines begin with the message.
        Some(stack) if stack.starts_with(&line) => stack.clone(),
        Some(stack) => format!("{line}\n{stack}"),
        None => line,
    };
    Err(Failure::Because(reason, text))
}

/// Indented, unless that would round a number.
fn printed(json: &RawValue) -> String {
    let value = serde_json::from_str::<Value>(json.get()).ok();
    match value.filter(|_| long_integer(json.get().as_bytes()).is_none()) {
        Some(value) => output::plain(&value),
        None => output::escaped(json.get()),
    }
}

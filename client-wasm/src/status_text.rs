//! Messages for the status and errors of a job.

use http_api::{
    CallCounts, Checked, ControlState, JobCondition, JobOutcome, JobState, JobStatus, RunEnvelope,
    SessionStatus, ShardCounts, ShardFailure, TaskView, Unreduced, WaitReason,
};
use shared::ids::{Digest32, WorkerId};

use crate::format;
use crate::state::{Awaited, FollowedJob, Link, State};

/// Returns the tab's title: the progress of a running job, or else the view's name.
pub fn title(state: &State) -> String {
    let shards = state.job.as_ref().and_then(FollowedJob::shards);
    let is_going = state.job.as_ref().and_then(FollowedJob::awaited) == Some(Awaited::Changes);
    let reported = state.job.as_ref().and_then(FollowedJob::progress);
    let reported = reported.map(|progress| (100.0 * progress) as u64);
    let done = reported.or(shards.filter(|shards| shards.total > 0).map(percent));
    match done.filter(|_| is_going) {
        Some(done) => format!("{done} % · Cluster"),
        None if state.key().is_none() => "Cluster".to_owned(),
        None => format!("{} · Cluster", state.route.name()),
    }
}

/// Returns the completed shards in percent, rounded down so that 100 means all.
pub fn percent(shards: ShardCounts) -> u64 {
    u64::try_from(u128::from(shards.completed) * 100 / u128::from(shards.total.max(1)))
        .unwrap_or(100)
}

/// Describes the job's status in a sentence.
pub fn status(job: &FollowedJob) -> String {
    if let Some(why) = &job.lost {
        return why.clone();
    }
    let Some(state) = &job.state else {
        return "Submitted.".to_owned();
    };
    let condition = state.condition;
    let unit = state.unit();
    match state.status {
        JobStatus::Queued | JobStatus::Running => {
            let running = match job.shards().is_some_and(|it| it.completed == 0) {
                true => format!("Running; no {unit} has finished yet."),
                false => "Running.".to_owned(),
            };
            unfinished(condition, state.waiting.as_deref(), &running)
        }
        JobStatus::Failed if state.control_state == ControlState::Cancelled => {
            "Cancelled.".to_owned()
        }
        JobStatus::Failed => "Failed.".to_owned(),
        JobStatus::Done if let Some(doubt) = &state.doubt => match condition.outcome {
            Some(JobOutcome::Error) => format!("Failed: {doubt}."),
            _ => format!("The result may be wrong, because {doubt}."),
        },
        JobStatus::Done if condition.is_unjudged() && job.failures() == 0 => {
            "Done. Not judged yet: the program looked for files or variables that devices lack. \
             If it was submitted from a terminal, `cluster results` there tells whether that matters."
                .to_owned()
        }
        JobStatus::Done if condition.outcome == Some(JobOutcome::Error) => match job.shards() {
            Some(_) => format!("Failed: no {unit} succeeded."),
            None => "The script failed.".to_owned(),
        },
        JobStatus::Done if job.failures() > 0 => {
            let failed = format::counted(job.failures(), unit);
            match condition.outcome {
                Some(JobOutcome::Hit) => format!("Found a hit, but {failed} before it failed."),
                _ => format!("Finished, but {failed} failed."),
            }
        }
        JobStatus::Done if condition.outcome == Some(JobOutcome::Hit) => {
            "Done. The search found a hit.".to_owned()
        }
        JobStatus::Done if condition.outcome == Some(JobOutcome::NoHit) => {
            "Done. The search found nothing.".to_owned()
        }
        JobStatus::Done if job.is_calls() => {
            "Ended. Its results and exceptions went to the script that made these calls.".to_owned()
        }
        JobStatus::Done if job.outcome.is_none() => "Done. The result is on its way.".to_owned(),
        JobStatus::Done => "Done.".to_owned(),
    }
}

/// Describes a script's status, and the calls that gave no result.
pub fn script(status: SessionStatus, condition: JobCondition, calls: CallCounts) -> String {
    let running = unfinished(condition, None, "Running.");
    let mut text = String::from(match status {
        SessionStatus::Running => running.as_str(),
        SessionStatus::Idle => "Waiting for the script's next call.",
        SessionStatus::Done if calls.done == calls.submitted => "Done.",
        SessionStatus::Done => "Ended.",
        SessionStatus::Cancelled => "Cancelled.",
        SessionStatus::Lost => "The script stopped reporting while calls were open.",
    });
    for (count, fate) in [
        (calls.raised, "raised an exception"),
        (calls.cancelled, "did not finish"),
    ] {
        if count > 0 {
            text += &format!(" {} {fate}.", format::counted(count, "call"));
        }
    }
    text
}

/// `details` is the server's wording of the reason for waiting, and `running` the text for work that devices compute.
fn unfinished(condition: JobCondition, details: Option<&str>, running: &str) -> String {
    let mut sentences = Vec::new();
    if condition.stalled {
        sentences.push(
            "No result or progress for minutes: the program may be in an endless loop.".to_owned(),
        );
    }
    match (condition.waits_for, condition.held_up_by()) {
        (Some(WaitReason::Resume), _) => {
            sentences.insert(0, "Paused: no new work is assigned.".into())
        }
        (_, Some(WaitReason::Device)) => {
            sentences.push(waiting(WaitReason::Device, None) + ". Add one to start the job.");
        }
        (_, Some(reason)) => sentences.push(waiting(reason, details) + "."),
        (Some(reason), None) => {
            sentences.push(format!(
                "Running, but cannot finish yet. {}.",
                waiting(reason, details)
            ));
        }
        (None, None) if condition.stalled => {}
        (None, None) => sentences.push(running.to_owned()),
    }
    if condition.preempted > 0 {
        let attempts = format::counted(condition.preempted, "attempt");
        sentences.push(format!("{attempts} had to stop for other keys so far."));
    }
    sentences.join(" ")
}

/// Words a reason for waiting, with the server's `details` unless those are meant for programs.
pub fn waiting(reason: WaitReason, details: Option<&str>) -> String {
    let object = reason.detailed_object(details.filter(|_| reason != WaitReason::Reconnection));
    format!("Waiting for {}", object.replace('`', "\""))
}

/// Returns the name of a key, marked if it was removed: a new key may have the same name.
pub fn key(name: &str, condition: JobCondition) -> String {
    match condition.key_removed {
        true => format!("{name} (removed)"),
        false => name.to_owned(),
    }
}

pub fn packages(names: &[String]) -> Option<String> {
    let shown = names.iter().map(|name| match name.parse::<Digest32>() {
        Ok(_) => format!("uploaded wheel {name:.8}"),
        Err(_) => name.clone(),
    });
    let shown: Vec<String> = shown.collect();
    (!shown.is_empty()).then(|| format!("Python packages: {}.", shown.join(", ")))
}

/// Puts each of the server's notes on a line of its own.
pub fn notes(notes: &[String]) -> Option<String> {
    (!notes.is_empty()).then(|| format!("Note: {}", notes.join("\nNote: ")))
}

/// Returns the heading for the partial aggregate.
pub fn partial_title(job: &FollowedJob) -> &'static str {
    if job.is_over() {
        "Before it ended"
    } else {
        "So far"
    }
}

/// Says how much of the job an aggregate or a selection covers, if the job has ended and that is not all of it.
pub fn coverage(job: &FollowedJob) -> Option<String> {
    let shards = job
        .shards()
        .filter(|_| job.is_partial() && job.reduced().is_some() && !job.keeps_results())?;
    let included = shards.completed.saturating_sub(shards.failed);
    (included > 0).then(|| {
        let all = format::counted(shards.total, job.unit());
        format!(
            "Incomplete: this covers only {} of {all}.",
            format::grouped(included)
        )
    })
}

/// Returns the heading for the results that a reducer has selected.
pub fn selection(job: &FollowedJob) -> Option<String> {
    let result = job.reduced()?;
    let subject = match (
        result.reducer.text("field").map(format::undirected),
        result.aggregate.selected().is_empty(),
    ) {
        (None, true) if job.outcome.is_some() => "No hit was found".into(),
        (None, true) => "No hit".into(),
        (None, false) => "First hit".into(),
        (Some(field), true) => format!("No result with {field}"),
        (Some(field), false) if result.reducer.name == "top" => format!("Greatest {field}"),
        (Some(field), false) => format!("Least {field}"),
    };
    Some(match job.outcome {
        Some(_) => subject,
        None => format!("{subject} {}", partial_title(job).to_ascii_lowercase()),
    })
}

/// Returns a hint if the script returned `undefined`.
pub fn nothing_returned(run: &RunEnvelope) -> Option<&'static str> {
    let is_nothing = run.ok && run.return_value.is_none() && run.return_type == "undefined";
    is_nothing.then_some("Nothing was returned. The script is the body of a function: end it with return …, and call the functions that it defines.")
}

/// Summarises the redundancy checks of a job.
pub fn checks(checked: &Checked, unit: &str) -> String {
    let number = format::grouped;
    if checked.is_unrepeatable {
        return "The results are no longer verified.".to_owned();
    }
    let mut text = format!(
        "{} confirmed by other devices",
        format::counted(checked.checked, unit)
    );
    if checked.waiting > 0 {
        text.push_str(&format!(", {} waiting for that", number(checked.waiting)));
    }
    if checked.refuted > 0 {
        let workers: Vec<&str> = checked
            .refuted_workers
            .iter()
            .map(WorkerId::as_str)
            .collect();
        text.push_str(&format!(
            "; {} from {} outvoted and discarded, with {} more from the same devices",
            format::counted(checked.refuted, "result"),
            workers.join(", "),
            number(checked.undone)
        ));
    }
    if checked.in_one_network > 0 {
        text.push_str(&format!(
            "; {} only within one network, where all devices may be one person's",
            number(checked.in_one_network)
        ));
    }
    if let Some(wrong) = checked.wrong.filter(|_| checked.checked > 0) {
        text.push_str(&format!(
            "; wrong results that may have been accepted: {} on average, no more than {} in 19 of 20 jobs",
            wrong.expected.0, wrong.at_most.0
        ));
    }
    text + "."
}

/// Explains why updates may be delayed; `None` if they are not.
pub fn link(link: Link) -> Option<&'static str> {
    match link {
        Link::Opening | Link::Live => None,
        Link::Polling => Some("Live updates are unavailable, so the page polls every few seconds."),
        Link::Broken => Some("The connection is lost. Trying again …"),
    }
}

/// Words the reason for a job's failure; `None` if the status text already says it.
pub fn job_error(job: &JobState) -> Option<String> {
    let error = job.error.as_ref();
    let error = error.filter(|_| job.control_state != ControlState::Cancelled)?;
    if let Some(ShardFailure {
        shard,
        unreduced: Some(Unreduced { reason, value }),
        ..
    }) = job.failure.as_deref()
    {
        let unit = format::capitalized(job.unit());
        let advice = reducer_field(job)
            .map_or_default(|label| format!(" Correct the program, or \"{label}\" in the form."));
        return Some(format!(
            "The results could not be reduced: {reason} {unit} {shard} returned {value}.{advice}"
        ));
    }
    // The API's contract begins such an `error` with this code.
    let of_reducer = error.strip_prefix("reducer_error:");
    let of_reducer = of_reducer.map(|why| format!("The results could not be reduced: {why}"));
    (job.error_message.clone().or(of_reducer)).or_else(|| Some(error.clone()))
}

/// Returns the label of the form's field that selects what is reduced.
fn reducer_field(job: &JobState) -> Option<&'static str> {
    let TaskView::RunJs(task) = &job.task else {
        return None;
    };
    match task.reducer.as_ref()?.name.as_str() {
        "sum" => Some("Fields to add"),
        "mean" => Some("Fields to average"),
        "histogram" => Some("Field to count"),
        "min" | "max" | "top" | "bottom" => Some("Field to compare"),
        _ => None,
    }
}

/// Names the key that is signed in, and its role.
pub fn holder(state: &State) -> String {
    match &state.holder {
        Some((name, role)) => format!("{name} · {role} key"),
        None => "admin key".to_owned(),
    }
}

/// Names the key that submitted a job, unless nothing suggests that the server has more than the operator's.
pub fn submitter(state: &State, name: Option<&str>, condition: JobCondition) -> Option<String> {
    (name.is_some() || state.has_named_key())
        .then(|| format!("by {}", key(name.unwrap_or("the operator"), condition)))
}

/// Describes a run's exit code.
pub fn exit(run: &RunEnvelope) -> &'static str {
    match run.exit_code {
        0 => "returned",
        1 => "threw an error",
        124 => "ran out of time",
        70 => "crashed its executor, or its result was too large",
        _ => "failed",
    }
}

/// Summarises a run's duration, exit code, result size and dropped console lines.
pub fn run_facts(run: &RunEnvelope) -> String {
    let mut facts = vec![format!(
        "{} on the device",
        format::duration(run.duration_ms)
    )];
    if !run.ok {
        facts.push(format!("exit code {}", run.exit_code));
    }
    if let Some(stats) = &run.stats {
        if run.ok {
            let size = format::bytes(stats.serialized_return_bytes as u64);
            facts.push(format!("{size} returned"));
        }
        if stats.dropped_logs > 0 {
            let lines = format::counted(stats.dropped_logs.into(), "console line");
            facts.push(format!("{lines} dropped"));
        }
    }
    facts.join(" · ")
}

#[cfg(test)]
mod tests {
    use http_api::{JsNumber, Members, WrongResults};
    use serde_json::json;
    use shared::time::UnixMillis;

    use super::*;
    use crate::state::{Event, JobEvent};

    const ID: &str = "0b1e0000-0000-4000-8000-000000000001";

    fn status_of(changes: serde_json::Value) -> String {
        status(&job_with(changes))
    }

    fn job_with(changes: serde_json::Value) -> FollowedJob {
        let mut fields = Members::of(&json!({
            "jobId": ID, "status": "running", "controlState": "running",
            "executionModel": "single", "task": {"op": "add", "a": 1, "b": 2},
            "result": null, "error": null,
        }));
        fields.apply(Members::of(&changes));
        let (id, at) = (ID.parse().unwrap(), UnixMillis(0));
        let mut state = State::default();
        state.apply(Event::JobReopened(id));
        let event = JobEvent::Snapshot(fields);
        state.apply(Event::Job { id, at, event });
        state.job.unwrap()
    }

    #[test]
    fn checks_summary_estimates_wrong_results() {
        let mut checked = Checked {
            wrong: Some(WrongResults {
                expected: JsNumber(0.5),
                at_most: JsNumber(3.1),
            }),
            ..Checked::default()
        };
        assert!(
            !checks(&checked, "shard").contains("wrong"),
            "nothing is known yet"
        );
        checked.checked = 40;
        let summary = checks(&checked, "shard");
        assert!(
            summary.ends_with(": 0.5 on average, no more than 3.1 in 19 of 20 jobs."),
            "{summary}"
        );
    }

    #[test]
    fn waiting_job_status_gives_the_reason() {
        let waiting = |reason: &str, working: bool, details: Option<&str>| {
            status_of(
                json!({"condition": {"waitsFor": reason, "working": working}, "waiting": details}),
            )
        };
        assert!(waiting("device", false, Some("no worker")).contains("none is connected"));
        assert_eq!(waiting("slot", false, None), "Waiting for a free slot.");
        assert_eq!(
            waiting("agreement", false, Some("a third")),
            "Waiting for a third."
        );
        assert!(waiting("agreement", true, Some("a third")).starts_with("Running, but"));
        assert!(waiting("resume", false, Some("no worker")).starts_with("Paused"));
    }

    #[test]
    fn status_names_an_endless_loop_and_each_outcome() {
        let endless = status_of(json!({"condition": {"working": true, "stalled": true}}));
        assert!(endless.ends_with("endless loop.") && !endless.contains("Running"));
        let done =
            |outcome| status_of(json!({"status": "done", "condition": {"outcome": outcome}}));
        assert_eq!(done("error"), "The script failed.");
        assert_eq!(done("no-hit"), "Done. The search found nothing.");
    }

    #[test]
    fn status_distinguishes_failed_cancelled_and_done() {
        assert_eq!(status_of(json!({"status": "failed"})), "Failed.");
        assert_eq!(
            status_of(json!({"status": "failed", "controlState": "cancelled"})),
            "Cancelled."
        );
        assert!(status_of(json!({"status": "done"})).starts_with("Done."));
    }

    #[test]
    fn percent_is_100_only_when_all_shards_are_done() {
        let percent_of = |completed, total| {
            percent(ShardCounts {
                total,
                completed,
                failed: 0,
            })
        };
        assert_eq!(percent_of(0, 0), 0);
        assert_eq!(percent_of(999, 1_000), 99);
        assert_eq!(percent_of(u64::MAX, u64::MAX), 100);
    }

    #[test]
    fn job_error_codes_become_messages() {
        let worded = |control: &str, error: &str| {
            let job = json!({
                "jobId": "0b1e7c52-0000-4000-8000-000000000000", "status": "failed", "controlState": control,
                "executionModel": "single", "task": {"op": "add", "a": 1, "b": 2}, "result": null, "error": error,
            });
            job_error(&serde_json::from_str(&job.to_string()).unwrap())
        };
        assert_eq!(worded("cancelled", "stopped_by_client"), None);
        assert_eq!(
            worded(
                "running",
                "reducer_error:sum reducer field 'x' must be numeric."
            )
            .unwrap(),
            "The results could not be reduced: sum reducer field 'x' must be numeric."
        );
        assert_eq!(
            worded("running", "worker lost while running it").unwrap(),
            "worker lost while running it"
        );
    }

    #[test]
    fn undefined_return_value_gets_a_hint() {
        let run = |kind: &str, value: serde_json::Value| -> RunEnvelope {
            serde_json::from_value(json!({
                "ok": true, "exitCode": 0, "durationMs": 1, "returnType": kind,
                "returnValue": value, "argsType": "object", "logs": [],
                "output": {"text": "", "truncated": false, "bytes": 0}, "error": null,
                "notes": [], "stats": {"droppedLogs": 0, "serializedReturnBytes": 0},
            }))
            .unwrap()
        };
        let hint = nothing_returned(&run("undefined", json!(null)));
        assert!(hint.unwrap().contains("return"));
        assert_eq!(nothing_returned(&run("number", json!(0))), None);
        assert_eq!(nothing_returned(&run("object", json!(null))), None);
    }

    #[test]
    fn run_summary_has_duration_size_and_dropped_lines() {
        let run: RunEnvelope = serde_json::from_value(json!({
            "ok": true, "exitCode": 0, "durationMs": 1234, "returnType": "number",
            "returnValue": 1, "argsType": "object", "logs": [],
            "output": {"text": "", "truncated": false, "bytes": 0}, "error": null, "notes": [],
            "stats": {"droppedLogs": 2, "serializedReturnBytes": 1},
        }))
        .unwrap();
        assert_eq!(
            run_facts(&run),
            "1.2 s on the device · 1 byte returned · 2 console lines dropped"
        );
    }
}

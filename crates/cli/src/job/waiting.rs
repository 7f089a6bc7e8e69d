//! Waits for a job to end in the commands `submit`, `run-js` and `watch`. For compatibility, their output has the same
//! format as in the CLI's first release.

use std::time::Duration;

use http_api::{ControlState, ExecutionModel, JobStatus, unit_name};
use sdk::views::{CreatedView, JobView, JobWithResult, RunView};
use sdk::{Client, PollOptions};

use crate::connection::outage::FOREVER;
use crate::connection::settings;
use crate::flags;
use crate::job::blocked::BlockedNotice;
use crate::job::completeness::Reduction;
use crate::job::origin::Origin;
use crate::job::polling::{self, OnOutage};
use crate::job::verdict;
use crate::job::{job_status, run_notes};
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::progress::Progress;
use crate::terminal::{interrupt, output};

const DEFAULT_LIMIT: Duration = Duration::from_secs(30);

/// The maximum pause between two polls of a job.
const PAUSE: Duration = Duration::from_millis(700);

/// Options for waiting for a job and printing its state.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Wait {
    poll: PollOptions,
    /// Whether the timeout is the default, which on a terminal does not expire while the job is blocked.
    has_default_limit: bool,
    /// Whether to print only the job's final state, as JSON.
    is_json: bool,
    on_outage: OnOutage,
}

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct WaitArgs {
    /// How long to wait for the result, in milliseconds; 0 for no limit [default: 30000]
    #[arg(long, value_name = "N")]
    timeout_ms: Option<String>,
    /// Print only the job's final state, as JSON
    #[arg(long)]
    json: bool,
}

impl Wait {
    /// Waits for at most `--timeout-ms`.
    pub(crate) fn until_limit(args: &WaitArgs) -> Result<Self, Failure> {
        let typed = args.timeout_ms.as_deref();
        let limit = match typed.map(|text| flags::integer("timeout-ms", Some(text))) {
            None => DEFAULT_LIMIT,
            Some(limit) => match u64::try_from(limit?) {
                Ok(0) => FOREVER,
                Ok(millis) => Duration::from_millis(millis),
                Err(_) => return Err(Failure::message("--timeout-ms must not be negative")),
            },
        };
        Ok(Self {
            poll: PollOptions {
                limit,
                pause: PAUSE,
                listens_from: Some(PAUSE / 3),
            },
            has_default_limit: typed.is_none(),
            is_json: args.json,
            on_outage: OnOutage::Report,
        })
    }

    /// Waits without a timeout.
    pub(crate) fn to_the_end(is_json: bool) -> Self {
        Self {
            poll: PollOptions {
                limit: FOREVER,
                pause: PAUSE,
                listens_from: Some(Duration::ZERO),
            },
            has_default_limit: false,
            is_json,
            on_outage: OnOutage::FailAtFirst,
        }
    }

    /// Prints a status line, unless the output is JSON.
    pub(crate) fn say(&self, line: &str) {
        if !self.is_json {
            output::out(line);
        }
    }
}

/// Prints the job's id and each change of its status, then its result.
pub(crate) fn for_result(
    client: &Client,
    created: &CreatedView,
    wait: Wait,
) -> Result<(), Failure> {
    let job = &created.job_id;
    wait.say(&format!("Job queued: {}", output::one_line(job)));
    if let Some(note) = &created.note {
        output::err(&format!("Note: {}", output::one_line(note)));
    }
    follow(client, job, wait)
}

/// Prints each change of a job, then its result.
pub(crate) fn follow(client: &Client, job: &str, wait: Wait) -> Result<(), Failure> {
    let is_watched = output::is_interactive();
    if is_watched {
        interrupt::end_with(format!("The job goes on. {}", next_steps(client, job)))?;
    }
    let progress = Progress::new();
    let (mut seen, mut blocked) = (None, BlockedNotice::default());
    let ended = loop {
        let options = (wait.poll, wait.on_outage);
        let ended =
            polling::until_ended(client, job, options, &progress, |state: &JobWithResult| {
                let state = &state.parsed;
                if state.status.is_final() {
                    progress.clear();
                }
                progress.suspend(|| print_changes(state, &mut seen, wait));
                if !state.status.is_final() {
                    // Scripts expect no further lines, so they only get one where the wait might never end.
                    if is_watched || wait.poll.limit == FOREVER {
                        blocked.report(
                            &progress,
                            state.condition,
                            state.waiting.as_deref(),
                            &state.notes,
                        );
                    }
                    progress.show(state);
                }
            });
        let is_held_up = is_watched && wait.has_default_limit && blocked.is_blocked();
        if !matches!(ended, Ok(None)) || !is_held_up {
            break ended;
        }
    };
    progress.clear();
    let state = ended?.ok_or_else(|| timed_out(client, job, wait.poll.limit))?;
    run_notes::print(&state.parsed.notes);
    let check_verdict = || match state.parsed.condition.verdict {
        Some(_) => verdict::check(client, job, Origin::load(job).as_ref()),
        None => Ok(()),
    };
    if wait.is_json {
        output::out(&output::indented(&state.json));
        check_outcome(&state)?;
        return check_complete(&state.parsed).and_then(|()| check_verdict());
    }
    if state.parsed.status == JobStatus::Failed {
        return Err(Failure::message(failed(&state.parsed)));
    }
    output::out(&format!("Result: {}", output::result_text(state.result())));
    run_notes::report(client, job, &state);
    check_complete(&state.parsed).and_then(|()| check_verdict())
}

fn check_complete(JobView { task, .. }: &JobView) -> Result<(), Failure> {
    let reduction = Reduction {
        reducer: task.reducer.as_ref(),
        shards: task.shards,
        on_shard_error: task.on_shard_error,
    };
    reduction.check_complete()
}

fn failed(state: &JobView) -> String {
    let unit = unit_name(state.task.items.is_some());
    let error = state.error.as_deref().unwrap_or("unknown");
    job_status::failed(error, state.failure.as_ref(), unit)
}

/// Converts a failed job or script into a failure with a detailed exit code.
fn check_outcome(state: &JobWithResult) -> Result<(), Failure> {
    if state.parsed.status == JobStatus::Failed {
        let reason = match state.parsed.control_state {
            ControlState::Cancelled => Reason::Cancelled,
            ControlState::Running | ControlState::Paused => Reason::JobFailed,
        };
        return Err(Failure::WithReason(reason, failed(&state.parsed)));
    }
    let Some(run) = RunView::of(state.result()).filter(|run| !run.ok) else {
        return Ok(());
    };
    let reason = match run.exit_code {
        124 => Reason::TimedOut,
        _ => Reason::JobFailed,
    };
    let message = run.error.as_ref().map_or("unknown", |it| &it.message);
    let text = format!("The script failed: {}", output::one_line(message));
    Err(Failure::WithReason(reason, text))
}

fn timed_out(client: &Client, job: &str, limit: Duration) -> Failure {
    let hint = output::hint(&format!(
        "the job goes on. {}; --timeout-ms only says how long to wait",
        next_steps(client, job)
    ));
    let limit = limit.as_millis();
    Failure::message(format!(
        "Timed out after {limit} ms waiting for job completion{hint}"
    ))
}

/// Returns the commands that watch or cancel a job that keeps running.
fn next_steps(client: &Client, job: &str) -> String {
    let (job, server) = (output::one_line(job), settings::same_server(client.host()));
    format!(
        "`cluster watch {job}{server}` shows its result; `cluster cancel {job}{server}` ends it"
    )
}

fn print_changes(
    state: &JobView,
    seen: &mut Option<(JobStatus, Option<ExecutionModel>)>,
    wait: Wait,
) {
    let current = Some((state.status, state.execution_model));
    if *seen != current {
        let model = state
            .execution_model
            .map_or_else(|| "unknown".to_owned(), output::api_name);
        wait.say(&format!("Status: {}", output::api_name(state.status)));
        wait.say(&format!("Execution Model: {model}"));
        *seen = current;
    }
}

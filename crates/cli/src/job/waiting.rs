//! Job status polling for `submit`, `run-js` and `watch`, with the output lines of the first release.

use std::time::Duration;

use sdk::views::{CreatedView, JobView, RunView, WithJson};
use sdk::{CallError, Client, PollOptions};
use shared::api::{ControlState, ExecutionModel, JobStatus};

use crate::connection::outage::{FOREVER, Outage};
use crate::connection::settings;
use crate::flags;
use crate::job::blocked::{BlockedNotice, PAUSED};
use crate::job::run_notes;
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
    /// Whether the server has responded before, in which case an outage is retried.
    has_responded: bool,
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
            has_responded: true,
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
            has_responded: false,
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
pub(crate) fn follow(client: &Client, job: &str, mut wait: Wait) -> Result<(), Failure> {
    let is_watched = output::is_interactive();
    if is_watched {
        interrupt::end_with(format!("The job goes on. {}", next_steps(client, job)))?;
    }
    let progress = Progress::new();
    let (mut seen, mut blocked) = (None, BlockedNotice::default());
    let ended = loop {
        let ended = watch(client, job, &mut wait, &progress, |state, wait| {
            if state.status.is_final() {
                progress.clear();
            }
            progress.suspend(|| print_changes(state, &mut seen, wait));
            if !state.status.is_final() {
                // Scripts expect no further lines, so they only get one where the wait might never end.
                if is_watched || wait.poll.limit == FOREVER {
                    let paused = (state.control_state == ControlState::Paused).then_some(PAUSED);
                    let reason = state.waiting.as_deref().or(paused);
                    blocked.report(reason, state.loading.is_some(), &progress);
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
    if wait.is_json {
        output::json(&state.json);
        return check_outcome(&state);
    }
    if state.parsed.status == JobStatus::Failed {
        return Err(Failure::message(failed(&state.parsed)));
    }
    output::out(&format!("Result: {}", output::result_text(state.result())));
    run_notes::report(client, job, &state);
    Ok(())
}

/// Works like [`until_ended`], but fails if a server that has never responded is unreachable.
fn watch(
    client: &Client,
    job: &str,
    wait: &mut Wait,
    progress: &Progress,
    mut on_state: impl FnMut(&JobView, Wait),
) -> Result<Option<WithJson<JobView>>, Failure> {
    let mut outage = Outage::default();
    client.watch(
        job,
        wait.poll,
        |state: Result<&WithJson<JobView>, &CallError>| {
            interrupt::check()?;
            if let Err(error @ CallError::Unreachable(_)) = state
                && !wait.has_responded
            {
                let text = output::one_line(&error.to_string());
                return Err(Failure::WithReason(Reason::Unreachable, text));
            }
            let Some(state) = outage.observe(client, progress, state) else {
                return Ok(false);
            };
            wait.has_responded = true;
            on_state(&state.parsed, *wait);
            Ok(state.parsed.status.is_final())
        },
    )
}

/// Waits for a job to end, passing each state to `on_state`. Returns the final state; `None` on timeout. Fails after
/// Ctrl-C if [`interrupt::notice`] was called.
pub(crate) fn until_ended(
    client: &Client,
    job: &str,
    poll: PollOptions,
    progress: &Progress,
    mut on_state: impl FnMut(&JobView),
) -> Result<Option<WithJson<JobView>>, Failure> {
    let mut wait = Wait {
        poll,
        has_default_limit: false,
        is_json: false,
        has_responded: true,
    };
    watch(client, job, &mut wait, progress, |state, _| on_state(state))
}

fn failed(state: &JobView) -> String {
    let why = output::one_line(state.error.as_deref().unwrap_or("unknown"));
    format!("Job failed: {why}")
}

/// Converts a failed job or script into a failure with a detailed exit code.
fn check_outcome(state: &WithJson<JobView>) -> Result<(), Failure> {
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

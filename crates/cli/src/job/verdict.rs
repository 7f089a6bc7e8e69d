//! The verdict on a job that has ended: gives one if none is stored, and obeys it.

use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use http_api::{JobState, JobVerdict, VerdictState};
use sdk::{CallError, Client};

use crate::connection::outage::Outage;
use crate::connection::settings;
use crate::job::origin::Origin;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::output;
use crate::terminal::progress::Progress;

const PREVIEW_INTERVAL: Duration = Duration::from_secs(10);

/// Adds the verdict to the `outcome` of reading a job's results.
pub(crate) fn obey(
    client: &Client,
    job: &str,
    origin: Option<&Origin>,
    outcome: Result<(), Failure>,
) -> Result<(), Failure> {
    match outcome {
        Ok(()) => check(client, job, origin),
        // The lack of a file often is why a program fails.
        Err(Failure::WithReason(reason @ (Reason::ItemsFailed | Reason::JobFailed), mut text)) => {
            let state = client.job_without_result(job);
            if let Ok(Ok(Some(doubt))) = state.map(|it| doubt(client, &it, origin)) {
                text = format!("{text}\nNote: {}", output::one_line(&doubt));
            }
            Err(Failure::WithReason(reason, text))
        }
        Err(failure) => Err(failure),
    }
}

/// Fails if the job's results do not count.
pub(crate) fn check(client: &Client, job: &str, origin: Option<&Origin>) -> Result<(), Failure> {
    let judge = || doubt(client, &client.job_without_result(job)?, origin);
    match Outage::default().retry(client, &Progress::new(), judge)? {
        None => Ok(()),
        Some(doubt) => Err(Failure::WithReason(
            Reason::ItemsFailed,
            output::one_line(&format!("The result may be wrong, because {doubt}")),
        )),
    }
}

/// Without the job's `origin`, this directory stands in for it, and the verdict is not stored.
fn doubt(
    client: &Client,
    state: &JobState,
    origin: Option<&Origin>,
) -> Result<Option<String>, CallError> {
    if state.condition.verdict != Some(VerdictState::Pending) {
        return Ok(state.doubt.clone());
    }
    let job = state.job_id.to_string();
    let (record_id, doubt) = answer(client, &job, origin.unwrap_or(&Origin::here()))?;
    if origin.is_some() {
        let doubt = doubt.clone();
        store(client, &job, &JobVerdict { record_id, doubt });
    } else if doubt.is_none() && state.condition.is_unjudged() {
        output::err(
            "Note: the program looked for files or variables that devices lack, and its submitter has not judged that yet. None of them is here",
        );
    }
    Ok(doubt)
}

fn answer(
    client: &Client,
    job: &str,
    origin: &Origin,
) -> Result<(String, Option<String>), CallError> {
    let record = client.job_misses(job)?;
    let doubt = origin.doubt(&record.questions, &|_, _| false);
    Ok((
        record.record_id,
        doubt.map(|it| format!("the program {it}")),
    ))
}

/// Stores the verdict on a job whose items this command has judged one by one.
pub(crate) fn conclude(client: &Client, state: &JobState, doubt: Option<String>) {
    let job = state.job_id.to_string();
    if (doubt.is_some() || state.condition.verdict == Some(VerdictState::Pending))
        && let Ok(record) = client.job_misses(&job)
    {
        let record_id = record.record_id;
        store(client, &job, &JobVerdict { record_id, doubt });
    }
}

/// If this fails, as with a read-only key, the job still shows that it awaits a verdict.
fn store(client: &Client, job: &str, verdict: &JobVerdict) {
    let _ = client.judge_job(job, verdict);
}

/// Reports a doubt while the job still runs, so that nobody waits long for it. Dropping the result ends that.
pub(crate) fn preview(client: &Client, job: &str, origin: &Origin) -> mpsc::Sender<()> {
    let (stop, stopped) = mpsc::channel();
    let (client, job, origin) = (client.clone(), job.to_owned(), origin.clone());
    thread::spawn(move || {
        while stopped.recv_timeout(PREVIEW_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            if let Ok((_, Some(doubt))) = answer(&client, &job, &origin) {
                let server = settings::same_server(client.host());
                return output::err(&output::one_line(&format!(
                    "Note: the result will be in doubt, because {doubt}. The job goes on; `cluster cancel {job}{server}` ends it"
                )));
            }
        }
    });
    stop
}

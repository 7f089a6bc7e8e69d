//! The loop that polls a job until it ends, through outages of the server.

use http_api::{JobState, JobStatus};
use sdk::views::JobWithResult;
use sdk::{CallError, Client, PollOptions};
use serde::de::DeserializeOwned;

use crate::connection::outage::Outage;
use crate::terminal::failure::{Failure, Reason};
use crate::terminal::progress::Progress;
use crate::terminal::{interrupt, output};

/// An API response that contains a job's status. Commands poll for different types of such responses.
pub(crate) trait PolledState: DeserializeOwned {
    fn status(&self) -> JobStatus;
}

impl PolledState for JobState {
    fn status(&self) -> JobStatus {
        self.status
    }
}

impl PolledState for JobWithResult {
    fn status(&self) -> JobStatus {
        self.parsed.status
    }
}

/// How `until_ended` reacts when a request for the job's state fails because the server is unavailable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum OnOutage {
    /// Report the outage to the user, and wait for the server.
    Report,
    /// Report the outage and wait, but fail if the server has never responded, because its address may be wrong.
    FailAtFirst,
    /// Wait for the server without a message, because a concurrent request already tells the user about the outage.
    Ignore,
}

/// Polls a job until it ends, and passes each state to `on_state`. Returns the final state, or `None` on timeout.
/// Ctrl-C makes it return an error if [`interrupt::notice`] has installed the signal handlers.
pub(crate) fn until_ended<S: PolledState>(
    client: &Client,
    job: &str,
    (poll, mut on_outage): (PollOptions, OnOutage),
    progress: &Progress,
    mut on_state: impl FnMut(&S),
) -> Result<Option<S>, Failure> {
    let mut outage = Outage::default();
    client.watch(job, poll, |response: Result<&S, &CallError>| {
        interrupt::check()?;
        let state = match (response, on_outage) {
            (Err(error @ CallError::Unreachable(_)), OnOutage::FailAtFirst) => {
                let text = output::one_line(&error.to_string());
                return Err(Failure::WithReason(Reason::Unreachable, text));
            }
            (_, OnOutage::Ignore) => response.ok(),
            _ => outage.observe(client, progress, response),
        };
        let Some(state) = state else { return Ok(false) };
        if on_outage == OnOutage::FailAtFirst {
            on_outage = OnOutage::Report;
        }
        on_state(state);
        Ok(state.status().is_final())
    })
}

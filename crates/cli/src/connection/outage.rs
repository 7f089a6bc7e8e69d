//! Retrying while a server that has responded before is unavailable.

use std::time::Duration;

use sdk::{CallError, Client, PollOptions};

use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// A timeout that is never reached in practice: one year.
pub(crate) const FOREVER: Duration = Duration::from_secs(365 * 24 * 3600);

/// Polling without a timeout, for a server that has responded before.
pub(crate) const POLL_FOREVER: PollOptions = PollOptions {
    limit: FOREVER,
    pause: Duration::from_secs(3),
    listens_from: Some(Duration::ZERO),
};

/// Reports each outage once, and again if its cause changes.
#[derive(Debug, Default)]
pub(crate) struct Outage {
    reported: Option<String>,
}

impl Outage {
    fn report(&mut self, client: &Client, error: &CallError, progress: &Progress) {
        let host = client.host();
        let note = match error {
            CallError::Unreachable(_) => {
                format!("Note: {host} cannot be reached; waiting for it to come back")
            }
            CallError::Rejected { status, .. } | CallError::InvalidResponse { status, .. } => {
                format!("Note: {host} is temporarily unavailable (status {status}); retrying")
            }
        };
        if self.reported.as_ref() != Some(&note) {
            progress.suspend(|| output::err(&note));
            self.reported = Some(note);
        }
    }

    /// Reports an error, and takes a response as the end of the outage.
    pub(crate) fn observe<T>(
        &mut self,
        client: &Client,
        progress: &Progress,
        response: Result<T, &CallError>,
    ) -> Option<T> {
        match response {
            Ok(_) => self.reported = None,
            Err(error) => self.report(client, error, progress),
        }
        response.ok()
    }

    /// Retries an idempotent call for as long as the server is temporarily unavailable.
    pub(crate) fn retry<T>(
        &mut self,
        client: &Client,
        progress: &Progress,
        call: impl FnMut() -> Result<T, CallError>,
    ) -> Result<T, Failure> {
        let response = POLL_FOREVER.retry(call, |error| {
            self.report(client, error, progress);
            Ok(())
        });
        self.reported = None;
        response
    }
}

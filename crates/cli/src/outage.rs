//! Retrying while a server that has responded before is unavailable.

use std::time::Duration;

use sdk::{CallError, Client, PollOptions};

use crate::failure::Failure;
use crate::output;
use crate::progress::Progress;

/// A year: no job takes as long.
pub(crate) const FOREVER: Duration = Duration::from_secs(365 * 24 * 3600);

/// How a server is waited for that was there.
pub(crate) const POLL_FOREVER: PollOptions = PollOptions {
    limit: FOREVER,
    pause: Duration::from_secs(3),
    listens: true,
};

/// Tells once that somebody is waited for.
#[derive(Debug, Default)]
pub(crate) struct Outage {
    is_reported: bool,
}

impl Outage {
    pub(crate) fn report(&mut self, client: &Client, error: &CallError, progress: &Progress) {
        if std::mem::replace(&mut self.is_reported, true) {
            return;
        }
        let host = client.host();
        let note = match error {
            CallError::Unreachable(_) => {
                format!("Note: {host} cannot be reached; waiting for it to come back")
            }
            CallError::Refused { status, .. } | CallError::NotUnderstood { status, .. } => {
                format!("Note: {host} is temporarily unavailable (status {status}); retrying")
            }
        };
        progress.suspend(|| output::err(&note));
    }

    /// The answer to a call that may be made again, however long the server is away meanwhile.
    pub(crate) fn retry<T>(
        &mut self,
        client: &Client,
        progress: &Progress,
        call: impl FnMut() -> Result<T, CallError>,
    ) -> Result<T, Failure> {
        POLL_FOREVER.insist(call, |error| {
            self.report(client, error, progress);
            Ok(())
        })
    }
}

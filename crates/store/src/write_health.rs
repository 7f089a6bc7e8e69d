//! Logging of write outages: one line when an outage starts, and one when it ends. Failures in between are logged at
//! debug level.

use std::fmt::Display;
use std::time::{Duration, Instant};

use crate::error::StoreError;

/// The time for which the last transaction's outcome is taken to predict the next one's.
const FRESH: Duration = Duration::from_secs(1);

/// A tracker of whether the database is writable.
#[derive(Debug, Default)]
pub(super) struct Health {
    /// When the last transaction ended, and why it failed if it did.
    last: Option<(Instant, Result<(), StoreError>)>,
    outage: Outage,
}

impl Health {
    /// Logs a failed transaction. Returns true if it starts an outage, or changes the outage's cause.
    pub(super) fn failed(&mut self, why: &StoreError, cause: &dyn Display) -> bool {
        self.outage.failed(why, cause)
    }

    /// Records a transaction's outcome. A rejected change says nothing about the database, so it is ignored.
    pub(super) fn note(&mut self, outcome: Result<(), StoreError>) {
        if outcome.is_ok() {
            self.outage.over();
        }
        if outcome != Err(StoreError::Rejected) {
            self.last = Some((Instant::now(), outcome));
        }
    }

    /// Returns the last transaction's outcome, if it is recent.
    pub(super) fn known(&self) -> Option<Result<(), StoreError>> {
        let (at, outcome) = self.last.as_ref()?;
        (at.elapsed() < FRESH).then(|| outcome.clone())
    }
}

/// The current write outage, if there is one.
#[derive(Debug, Default)]
struct Outage {
    now: Option<Ongoing>,
}

#[derive(Debug)]
struct Ongoing {
    since: Instant,
    why: StoreError,
    attempts: u64,
}

impl Outage {
    fn failed(&mut self, why: &StoreError, cause: &dyn Display) -> bool {
        match &mut self.now {
            Some(ongoing) if ongoing.why == *why => {
                ongoing.attempts += 1;
                tracing::debug!(error = %cause, "a transaction failed: {why}");
                false
            }
            Some(Ongoing { .. }) | None => {
                tracing::error!(
                    error = %cause,
                    "cannot write to the database: {why}; new jobs are rejected and results wait at the \
                     workers until writes succeed{}",
                    remedy(why)
                );
                let before = self.now.take();
                self.now = Some(Ongoing {
                    since: before.as_ref().map_or_else(Instant::now, |it| it.since),
                    why: why.clone(),
                    attempts: before.map_or(0, |it| it.attempts) + 1,
                });
                true
            }
        }
    }

    /// Ends the outage, if any, after a successful commit.
    fn over(&mut self) {
        if let Some(Ongoing {
            since,
            why,
            attempts,
        }) = self.now.take()
        {
            let seconds = since.elapsed().as_secs();
            tracing::warn!(
                seconds,
                attempts,
                "the database can be written again and nothing was lost; the cause was: {why}"
            );
        }
    }
}

/// Returns advice to append to the log message, for outages that do not end by themselves.
const fn remedy(why: &StoreError) -> &'static str {
    match why {
        StoreError::Damaged => {
            "; save what can still be read, stop the server and restore a backup of the \
             database (`cluster-server restore FILE`)"
        }
        StoreError::Moved => {
            "; move the original file back, or, if cluster.db is in its place, start the server \
             again, or else restore a backup (`cluster-server restore FILE`)"
        }
        StoreError::Taken => "; this node restarts",
        StoreError::ReadOnly => "; promote a standby, or point DATABASE_URL to the primary",
        StoreError::Full
        | StoreError::Away
        | StoreError::Locked
        | StoreError::Rejected
        | StoreError::Disk
        | StoreError::Busy
        | StoreError::Slow
        | StoreError::Gap { .. }
        | StoreError::JobNotOpen
        | StoreError::UnknownJob
        | StoreError::Closed
        | StoreError::Failed => "",
    }
}

//! The lines that a job's shards have printed.

use std::io::{BufRead, BufReader};
use std::thread;

use http_api::LogLine;

use crate::calls::{Client, IDLE_TIMEOUT};
use crate::error::CallError;
use crate::poll::PollOptions;

impl Client {
    /// Passes the stored lines whose `seq` is above `after` to `take`. Fails if the response is cut off.
    pub fn logs<E: From<CallError>>(
        &self,
        job: &str,
        mut after: u64,
        take: impl FnMut(LogLine) -> Result<(), E>,
    ) -> Result<(), E> {
        self.read_logs(job, &mut after, false, take)?
    }

    /// Passes each line to `take` once, until the job has ended. `take` also gets temporary errors, which are retried.
    pub fn follow_logs<E: From<CallError>>(
        &self,
        job: &str,
        poll: PollOptions,
        mut take: impl FnMut(Result<LogLine, &CallError>) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut after = 0;
        let (mut has_ended, mut is_buffered) = (false, false);
        loop {
            let follows = !has_ended && !is_buffered;
            match self.read_logs(job, &mut after, follows, |line| take(Ok(line))) {
                Ok(Err(error)) => return Err(error),
                Ok(Ok(())) if has_ended => return Ok(()),
                Ok(Ok(())) => {}
                // A proxy buffers the stream, so fall back to polling.
                Err(CallError::Unreachable(error))
                    if follows && matches!(error.cause, ureq::Error::Timeout(_)) =>
                {
                    is_buffered = true;
                }
                Err(error) if error.is_transient() => take(Err(&error))?,
                Err(error) => return Err(error.into()),
            }
            if !has_ended {
                has_ended = poll.retry(|| self.has_ended(job), |error| take(Err(error)))?;
                if has_ended {
                    continue;
                }
            }
            thread::sleep(poll.pause);
        }
    }

    /// Reads one response, and advances `after`.
    fn read_logs<E>(
        &self,
        job: &str,
        after: &mut u64,
        follows: bool,
        mut take: impl FnMut(LogLine) -> Result<(), E>,
    ) -> Result<Result<(), E>, CallError> {
        let follow = if follows { "&follow=1" } else { "" };
        let path = format!("/api/jobs/{job}/logs?after={after}{follow}");
        let (_, body) = self.open_body(&path, &[], IDLE_TIMEOUT)?;
        for text in BufReader::new(body).lines() {
            let text = text.map_err(|error| self.http.unreachable(error.into()))?;
            if text.trim().is_empty() {
                continue;
            }
            let line: LogLine = serde_json::from_str(&text).map_err(|_| self.invalid_response())?;
            *after = line.seq;
            if let Err(error) = take(line) {
                return Ok(Err(error));
            }
        }
        Ok(Ok(()))
    }
}

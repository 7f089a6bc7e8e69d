//! Result downloads, complete or streamed while the job runs.

use std::io::{self, BufRead, BufReader, Read};
use std::time::Duration;

use serde_json::json;
use shared::api::{ResultLine, ResultsEnd};
use ureq::http::StatusCode;

use crate::calls::{Client, IDLE_TIMEOUT, StreamHealth};
use crate::error::CallError;
use crate::poll::PollOptions;
use crate::reply;

/// Longest time for one connection. Who follows for longer connects anew.
const READ_LIMIT: Duration = Duration::from_secs(24 * 3600);
/// The server looks through all results before it writes the first row of a table.
const POLL_TIMEOUT: Duration = Duration::from_secs(600);
/// The server writes something every 15 s. Where nothing arrives by then, a proxy holds it back.
const FIRST_EVENT_TIMEOUT: Duration = Duration::from_secs(20);
const CHUNK_BYTES: usize = 64 << 10;
/// Consecutive streams that end without a single line before that is reported.
const MAX_EMPTY_STREAMS: u32 = 3;

/// A line of results that are followed.
#[derive(Debug)]
pub struct Line<'l> {
    /// As it came, with its line break.
    pub text: &'l [u8],
    /// What it says.
    pub result: ResultLine,
    /// Whether the next one is there already, at least a part of it.
    pub has_next: bool,
}

impl Client {
    /// Hands on the results of a job in one of [`shared::api::RESULT_FORMATS`], as they arrive.
    ///
    /// # Errors
    /// [`CallError`], also where the answer breaks off; within it what `take` fails with.
    pub fn results(
        &self,
        job: &str,
        format: &str,
        mut take: impl FnMut(&[u8]) -> io::Result<()>,
    ) -> Result<io::Result<()>, CallError> {
        let mut response = self.open_results(
            &format!("/api/jobs/{job}/results?format={format}"),
            POLL_TIMEOUT,
        )?;
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            let taken = match response.read(&mut chunk) {
                Ok(0) => return Ok(Ok(())),
                Ok(read) => take(&chunk[..read]),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => Ok(()),
                Err(error) => return Err(self.http.unreachable(error.into()).into()),
            };
            if taken.is_err() {
                return Ok(taken);
            }
        }
    }

    /// Hands on the results of a job from an index on, each once and in order, as soon as they are there, until
    /// the job has ended. `hear` also learns what keeps the server from telling for a while, and ends this by
    /// failing.
    ///
    /// # Errors
    /// Those of `hear`, and calls that are refused.
    pub fn follow_results<E: From<CallError>>(
        &self,
        job: &str,
        from: u64,
        poll: PollOptions,
        mut hear: impl FnMut(Result<Line<'_>, &CallError>) -> Result<(), E>,
    ) -> Result<ResultsEnd, E> {
        let mut next = from;
        let mut health = StreamHealth::Untried;
        let mut empty_streams = 0;
        loop {
            let opened = poll.insist(
                || self.open_from(job, next, &mut health),
                |error| hear(Err(error)),
            )?;
            let Some((stream, follows)) = opened else {
                continue;
            };
            let mut lines = Lines::new(stream);
            let first = next;
            while let Some(line) = lines.next() {
                let line = line.map_err(|_| self.foreign())?;
                if let Some(end) = line.result.end {
                    return Ok(end);
                }
                // Who does not follow gets what is there, with gaps.
                if !follows && line.result.index != Some(next) {
                    break;
                }
                next = line.result.index.map_or(next, |index| index + 1);
                hear(Ok(line))?;
            }
            if follows {
                health.learn(lines.has_come);
                empty_streams = if lines.has_come { 0 } else { empty_streams + 1 };
            }
            if empty_streams >= MAX_EMPTY_STREAMS {
                let broken = io::Error::from(io::ErrorKind::UnexpectedEof);
                hear(Err(&self.http.unreachable(broken.into()).into()))?;
            }
            if next == first {
                std::thread::sleep(poll.pause);
            }
        }
    }

    /// The results of a job from an index on, and whether they are followed: not where that would be held back on the
    /// way, unless all are there. `None` where that was found out now.
    fn open_from(
        &self,
        job: &str,
        next: u64,
        health: &mut StreamHealth,
    ) -> Result<Option<(impl Read + use<>, bool)>, CallError> {
        let follows = *health != StreamHealth::Buffered || self.has_ended(job)?;
        let silence = match health {
            StreamHealth::Live => IDLE_TIMEOUT,
            StreamHealth::Untried | StreamHealth::Buffered => FIRST_EVENT_TIMEOUT,
        };
        let follow = if follows { "follow=1&" } else { "" };
        let path = format!("/api/jobs/{job}/results?{follow}from={next}");
        match self.open_results(&path, silence) {
            Err(CallError::Unreachable(error))
                if *health == StreamHealth::Untried
                    && matches!(error.cause, ureq::Error::Timeout(_)) =>
            {
                *health = StreamHealth::Buffered;
                Ok(None)
            }
            stream => stream.map(|stream| Some((stream, follows))),
        }
    }

    pub(crate) fn has_ended(&self, job: &str) -> Result<bool, CallError> {
        let state: serde_json::Value = self.job(job)?;
        Ok(matches!(state["status"].as_str(), Some("done" | "failed")))
    }

    /// What was told is none of a server's lines.
    pub(crate) fn foreign(&self) -> CallError {
        self.refusal(StatusCode::OK, b"", None, None)
    }

    /// The first failure among the results that are there, in the order in which they came.
    ///
    /// # Errors
    /// [`CallError`].
    pub fn first_failure(&self, job: &str) -> Result<Option<ResultLine>, CallError> {
        let path = format!("/api/jobs/{job}/results?order=done");
        let mut lines = Lines::new(self.open_results(&path, POLL_TIMEOUT)?);
        while let Some(line) = lines.next() {
            let line = line.map_err(|_| self.foreign())?;
            if line.result.error.is_some() {
                return Ok(Some(line.result));
            }
        }
        Ok(None)
    }

    fn open_results(&self, path: &str, silence: Duration) -> Result<impl Read + use<>, CallError> {
        Ok(self.open_body(path, &[], silence)?.1)
    }

    /// The status and streamed body of a successful GET request.
    pub(crate) fn open_body(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        silence: Duration,
    ) -> Result<(StatusCode, impl Read + use<>), CallError> {
        let headers = [&[self.authorization()], headers].concat();
        let arrived = self
            .http
            .open_redirected(path, &headers, READ_LIMIT, silence)?;
        let (head, mut body) = arrived.response.into_parts();
        if head.status.is_success() {
            return Ok((head.status, body.into_reader()));
        }
        let told = body.read_to_vec().unwrap_or_default();
        let again = reply::again(&head.headers);
        Err(self.refusal(head.status, &told, arrived.leads_to, again))
    }
}

/// The lines of an answer. They end where it does, also if it breaks off.
struct Lines<R> {
    stream: BufReader<R>,
    text: Vec<u8>,
    /// Whether there was any, also an empty one.
    has_come: bool,
}

impl<R: Read> Lines<R> {
    fn new(stream: R) -> Self {
        Self {
            stream: BufReader::with_capacity(CHUNK_BYTES, stream),
            text: Vec::new(),
            has_come: false,
        }
    }

    /// Passes over empty lines, which only say that the connection is alive. Half a line is none.
    fn next(&mut self) -> Option<serde_json::Result<Line<'_>>> {
        loop {
            self.text.clear();
            self.stream.read_until(b'\n', &mut self.text).ok()?;
            if !self.text.ends_with(b"\n") {
                return None;
            }
            self.has_come = true;
            if !self.text.trim_ascii().is_empty() {
                break;
            }
        }
        let has_next = !self.stream.buffer().is_empty();
        let result = serde_json::from_slice(&self.text).or_else(|error| {
            self.text = error_line(&self.text, &error).ok_or(error)?;
            serde_json::from_slice(&self.text)
        });
        Some(result.map(|result| Line {
            text: &self.text,
            result,
            has_next,
        }))
    }
}

/// Replaces the unreadable line of an item, so that only that item fails; `None` if the line names no item.
fn error_line(line: &[u8], cause: &serde_json::Error) -> Option<Vec<u8>> {
    let rest = line.strip_prefix(br#"{"index":"#)?;
    let digits = rest.split(|byte| *byte == b',').next()?;
    let index: u64 = serde_json::from_slice(digits).ok()?;
    let message = format!("the result is not valid JSON: {cause}");
    let line = json!({"index": index, "error": {"type": "InvalidResult", "message": message}});
    Some(format!("{line}\n").into())
}

//! Result downloads, complete or streamed while the job runs.

use std::io::{self, BufRead, BufReader, Read};
use std::time::Duration;

use http_api::{ResultLine, ResultsEnd, ResultsSummary};
use serde_json::json;
use ureq::http::StatusCode;

use crate::calls::{Client, IDLE_TIMEOUT, StreamHealth};
use crate::error::CallError;
use crate::poll::PollOptions;
use crate::reply;
use crate::views::JobView;

/// Total timeout for one connection. Following results reconnects after it.
const READ_LIMIT: Duration = Duration::from_secs(24 * 3600);
/// Inactivity timeout for a download. Long, because the server scans all results before it sends a table's first row.
const POLL_TIMEOUT: Duration = Duration::from_secs(600);
/// The server writes at least every 15 s. If nothing arrives within this time, a proxy is buffering the stream.
const FIRST_EVENT_TIMEOUT: Duration = Duration::from_secs(20);
const CHUNK_BYTES: usize = 64 << 10;
/// Consecutive streams that end without a single line before that is reported.
const MAX_EMPTY_STREAMS: u32 = 3;

/// The order of a stream's lines.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Order {
    Index,
    Arrival,
}

/// One line of an NDJSON results stream.
#[derive(Debug)]
pub struct Line<'l> {
    /// The raw line, with its line break.
    pub text: &'l [u8],
    pub result: ResultLine,
    /// Whether at least part of the next line is already buffered.
    pub has_next: bool,
}

impl Client {
    /// Passes a job's results, in one of [`http_api::RESULT_FORMATS`], to `take` in chunks. The outer error includes
    /// a response that was cut off, and the inner one comes from `take`.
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

    /// Passes each result from index `from` on to `take`, once and in order, until the job has ended. `take` also gets
    /// temporary errors, which are retried, and stops the download by failing.
    pub fn follow_results<E: From<CallError>>(
        &self,
        job: &str,
        from: u64,
        poll: PollOptions,
        take: impl FnMut(Result<Line<'_>, &CallError>) -> Result<(), E>,
    ) -> Result<ResultsEnd, E> {
        self.follow_lines(job, from, (Order::Index, ""), poll, take)
    }

    /// As [`Self::follow_results`], with the `misses` of each result.
    pub fn follow_results_with_misses<E: From<CallError>>(
        &self,
        job: &str,
        from: u64,
        poll: PollOptions,
        take: impl FnMut(Result<Line<'_>, &CallError>) -> Result<(), E>,
    ) -> Result<ResultsEnd, E> {
        self.follow_lines(job, from, (Order::Index, "&misses=1"), poll, take)
    }

    /// The same in the order of arrival, for the results after position `seq`. Each has its `seq`.
    pub fn follow_arrivals<E: From<CallError>>(
        &self,
        job: &str,
        seq: u64,
        poll: PollOptions,
        take: impl FnMut(Result<Line<'_>, &CallError>) -> Result<(), E>,
    ) -> Result<ResultsEnd, E> {
        self.follow_lines(job, seq, (Order::Arrival, "&misses=1"), poll, take)
    }

    /// As [`Self::follow_results`] from the first result, but with only notes and errors: every value is `null`.
    pub fn follow_outcomes<E: From<CallError>>(
        &self,
        job: &str,
        poll: PollOptions,
        take: impl FnMut(Result<Line<'_>, &CallError>) -> Result<(), E>,
    ) -> Result<ResultsEnd, E> {
        self.follow_lines(job, 0, (Order::Index, "&values=0"), poll, take)
    }

    /// Returns the counts, notes and first error of a job's results so far.
    pub fn results_summary(&self, job: &str) -> Result<ResultsSummary, CallError> {
        let path = format!("/api/jobs/{job}/results?summary=1");
        let mut body = Vec::new();
        let read = self
            .open_results(&path, POLL_TIMEOUT)?
            .read_to_end(&mut body);
        read.map_err(|error| self.http.unreachable(error.into()))?;
        serde_json::from_slice(&body).map_err(|_| self.invalid_response())
    }

    /// `query` has further parameters, each after `&`.
    fn follow_lines<E: From<CallError>>(
        &self,
        job: &str,
        from: u64,
        (order, query): (Order, &str),
        poll: PollOptions,
        mut take: impl FnMut(Result<Line<'_>, &CallError>) -> Result<(), E>,
    ) -> Result<ResultsEnd, E> {
        let mut next = from;
        let mut health = StreamHealth::Untried;
        let mut empty_streams = 0;
        loop {
            let query = match order {
                Order::Index => format!("from={next}{query}"),
                Order::Arrival => format!("order=done&after={next}{query}"),
            };
            let opened = poll.retry(
                || self.open_from(job, &query, &mut health),
                |error| take(Err(error)),
            )?;
            let Some((stream, follows)) = opened else {
                continue;
            };
            let mut lines = Lines::new(stream);
            let first = next;
            while let Some(line) = lines.next() {
                let mut line = line.map_err(|_| self.invalid_response())?;
                if let Some(end) = line.result.end {
                    return Ok(end);
                }
                next = match order {
                    // The stand-in for an unreadable line has no position.
                    Order::Arrival => *line.result.seq.get_or_insert(next + 1),
                    // A polled response may have gaps, so stop at the first one.
                    Order::Index if !follows && line.result.index != Some(next) => break,
                    Order::Index => line.result.index.map_or(next, |index| index + 1),
                };
                take(Ok(line))?;
            }
            if follows {
                health.learn(lines.has_received_line);
                empty_streams = if lines.has_received_line {
                    0
                } else {
                    empty_streams + 1
                };
            }
            if empty_streams >= MAX_EMPTY_STREAMS {
                let broken = io::Error::from(io::ErrorKind::UnexpectedEof);
                take(Err(&self.http.unreachable(broken.into()).into()))?;
            }
            if next == first {
                std::thread::sleep(poll.pause);
            }
        }
    }

    /// Opens the results that `query` selects, and returns whether the response follows the job. A running job is polled
    /// instead if a proxy buffers streams. Returns `None` if this call detected the buffering.
    fn open_from(
        &self,
        job: &str,
        query: &str,
        health: &mut StreamHealth,
    ) -> Result<Option<(impl Read + use<>, bool)>, CallError> {
        let follows = *health != StreamHealth::Buffered || self.has_ended(job)?;
        let silence = match health {
            StreamHealth::Live => IDLE_TIMEOUT,
            StreamHealth::Untried | StreamHealth::Buffered => FIRST_EVENT_TIMEOUT,
        };
        let follow = if follows { "follow=1&" } else { "" };
        let path = format!("/api/jobs/{job}/results?{follow}{query}");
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
        let state: JobView = self.get(&format!("/api/jobs/{job}"))?;
        Ok(state.status.is_final())
    }

    /// Returns the error for a 200 response whose content is not a Cluster server's.
    pub(crate) fn invalid_response(&self) -> CallError {
        self.response_error(StatusCode::OK, b"", None, None)
    }

    /// Returns the first failed result so far, in order of completion.
    pub fn first_failure(&self, job: &str) -> Result<Option<ResultLine>, CallError> {
        let path = format!("/api/jobs/{job}/results?order=done");
        let mut lines = Lines::new(self.open_results(&path, POLL_TIMEOUT)?);
        while let Some(line) = lines.next() {
            let line = line.map_err(|_| self.invalid_response())?;
            if line.result.error.is_some() {
                return Ok(Some(line.result));
            }
        }
        Ok(None)
    }

    fn open_results(&self, path: &str, silence: Duration) -> Result<impl Read + use<>, CallError> {
        Ok(self.open_body(path, &[], silence)?.1)
    }

    /// Sends a GET request, and returns the status and streamed body of a successful response.
    pub(crate) fn open_body(
        &self,
        path: &str,
        headers: &[(&str, &str)],
        silence: Duration,
    ) -> Result<(StatusCode, impl Read + use<>), CallError> {
        let headers = [&[self.authorization()], headers].concat();
        let opened = self
            .http
            .open_redirected(path, &headers, READ_LIMIT, silence)?;
        let (head, mut body) = opened.response.into_parts();
        if head.status.is_success() {
            return Ok((head.status, body.into_reader()));
        }
        let error_body = body.read_to_vec().unwrap_or_default();
        let retry_after = reply::retry_after(&head.headers);
        Err(self.response_error(
            head.status,
            &error_body,
            opened.redirect_target,
            retry_after,
        ))
    }
}

/// A reader of a response's result lines, which treats a broken connection as the end.
struct Lines<R> {
    stream: BufReader<R>,
    text: Vec<u8>,
    /// Whether any complete line has arrived, including an empty one.
    has_received_line: bool,
}

impl<R: Read> Lines<R> {
    fn new(stream: R) -> Self {
        Self {
            stream: BufReader::with_capacity(CHUNK_BYTES, stream),
            text: Vec::new(),
            has_received_line: false,
        }
    }

    /// Returns the next result. Skips empty keep-alive lines, and discards a trailing partial line.
    fn next(&mut self) -> Option<serde_json::Result<Line<'_>>> {
        loop {
            self.text.clear();
            self.stream.read_until(b'\n', &mut self.text).ok()?;
            if !self.text.ends_with(b"\n") {
                return None;
            }
            self.has_received_line = true;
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

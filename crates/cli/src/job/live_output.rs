//! A running job's console output on stderr, while `run`, `map` and `results` wait.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use http_api::{JobState, LogLine, NOTE_PREFIX};
use sdk::Client;

use crate::connection::outage::POLL_FOREVER;
use crate::connection::settings;
use crate::terminal::failure::Failure;
use crate::terminal::output;
use crate::terminal::progress::Progress;

/// Delay before the log is requested, so that a short job costs only the request at its end.
const DELAY: Duration = Duration::from_secs(2);
/// Limits on the lines and distinct shards shown, as (burst, per second). Exceeding either stops the output for good.
const MAX_LINES: (f64, f64) = (100.0, 20.0);
const MAX_SHARDS: (f64, f64) = (20.0, 0.2);
/// Limit on the printed lines kept for deduplication. A run's result holds fewer lines than this.
const MAX_REMEMBERED: usize = 5000;

/// Formats a log entry, with `label` and the shard index before each of its lines.
pub(crate) fn labelled(label: &str, line: &LogLine) -> String {
    let parts = line.line.split('\n');
    let parts = parts.map(|part| format!("{label} {}: {}", line.shard, output::sanitized(part)));
    parts.collect::<Vec<_>>().join("\n")
}

#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
enum Phase {
    #[default]
    Idle,
    Delayed,
    Following(Instant),
    Stopped,
}

/// The state of the output so far.
#[derive(Debug, Default)]
struct Printed {
    phase: Phase,
    is_sharded: bool,
    seq: u64,
    count: u64,
    shards: BTreeSet<u64>,
    /// The last lines of a single run.
    lines: VecDeque<String>,
}

impl Printed {
    /// Counts a line. Returns whether it is within the limits.
    fn admit(&mut self, line: &LogLine, elapsed: Duration) -> bool {
        let limit =
            |(at_once, per_second): (f64, f64)| at_once + per_second * elapsed.as_secs_f64();
        self.seq = line.seq;
        self.count += 1;
        self.shards.insert(line.shard);
        self.count as f64 <= limit(MAX_LINES) && self.shards.len() as f64 <= limit(MAX_SHARDS)
    }

    fn remember(&mut self, text: &str) {
        self.lines.extend(text.split('\n').map(str::to_owned));
        self.lines
            .drain(..self.lines.len().saturating_sub(MAX_REMEMBERED));
    }

    /// Returns the lines of `text` not yet printed. `text` and the printed lines share an order, but either may have
    /// gaps.
    fn rest_of(&self, text: &str) -> String {
        let mut next = 0;
        let is_new = |line: &&str| {
            let found = self.lines.range(next..).position(|it| it == line);
            next += found.map_or(0, |at| at + 1);
            found.is_none()
        };
        let rest: Vec<&str> = text.split('\n').filter(is_new).collect();
        rest.join("\n")
    }
}

#[derive(Clone)]
pub(crate) struct LiveOutput {
    client: Client,
    job: String,
    progress: Arc<Progress>,
    printed: Arc<Mutex<Printed>>,
}

impl LiveOutput {
    pub(crate) fn new(client: &Client, job: &str, progress: &Arc<Progress>) -> Self {
        Self {
            client: client.clone(),
            job: job.to_owned(),
            progress: Arc::clone(progress),
            printed: Arc::default(),
        }
    }

    /// Starts following the log in the background, at the first call with an unfinished job.
    pub(crate) fn start(&self, state: &JobState) {
        let mut printed = self.printed();
        if printed.phase != Phase::Idle || state.status.is_final() {
            return;
        }
        printed.phase = Phase::Delayed;
        printed.is_sharded = state.is_sharded();
        let live = self.clone();
        thread::spawn(move || live.follow());
    }

    fn follow(&self) {
        thread::sleep(DELAY);
        {
            let mut printed = self.printed();
            if printed.phase == Phase::Stopped {
                return;
            }
            printed.phase = Phase::Following(Instant::now());
        }
        // Errors are ignored here, because the wait for results reports server problems.
        let _ = self.client.follow_logs(&self.job, POLL_FOREVER, |line| {
            line.map_or(Ok(()), |line| self.print(&line))
        });
    }

    /// Prints a line. Fails once the output has stopped, which ends the log request.
    fn print(&self, line: &LogLine) -> Result<(), Failure> {
        let mut printed = self.printed();
        let Phase::Following(since) = printed.phase else {
            return Err(Failure::Reported);
        };
        // Notes are printed with the result.
        if line.seq <= printed.seq || line.line.starts_with(NOTE_PREFIX) {
            return Ok(());
        }
        let text = if !printed.admit(line, since.elapsed()) {
            printed.phase = Phase::Stopped;
            let (job, server) = (&self.job, settings::same_server(self.client.host()));
            format!(
                "Note: the job prints too much to show here; `cluster logs {job} --follow{server}` shows it"
            )
        } else if printed.is_sharded {
            labelled(self.progress.unit().trim_end_matches('s'), line)
        } else {
            printed.remember(&line.line);
            line.line.clone()
        };
        self.progress.suspend(|| output::err(&text));
        Ok(())
    }

    /// Prints the last lines of the shards of a job that has ended, and stops. A single run has them in its result.
    pub(crate) fn finish(&self) {
        let mut printed = self.printed();
        if printed.phase == Phase::Idle {
            // The results have arrived before any state of the job.
            let state = self.client.job_without_result(&self.job);
            printed.is_sharded = state.is_ok_and(|it| it.is_sharded());
        }
        if matches!(printed.phase, Phase::Idle | Phase::Delayed) {
            printed.phase = Phase::Following(Instant::now());
        }
        let has_rest = printed.is_sharded && matches!(printed.phase, Phase::Following(_));
        let after = printed.seq;
        drop(printed);
        if has_rest {
            // The results matter more than the log.
            let _ = self.client.logs(&self.job, after, |line| self.print(&line));
        }
        self.printed().phase = Phase::Stopped;
    }

    /// Returns the part of a single run's console output that has not been printed.
    pub(crate) fn rest_of(&self, text: &str) -> String {
        self.printed().rest_of(text)
    }

    fn printed(&self) -> MutexGuard<'_, Printed> {
        self.printed.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn line(shard: u64, text: &str) -> LogLine {
        LogLine {
            seq: 1,
            shard,
            line: text.to_owned(),
        }
    }

    #[test]
    fn job_output_cannot_forge_cli_lines() {
        assert_eq!(
            labelled("item", &line(3, "[log] a\u{1b}[2J\nWrote x")),
            "item 3: [log] a\u{fffd}[2J\nitem 3: Wrote x"
        );
    }

    #[test]
    fn live_output_stops_at_line_and_shard_limits() {
        let shown = |lines_per_second: u64, shard: fn(u64) -> u64| {
            let mut printed = Printed::default();
            let is_shown = |n: &u64| {
                let elapsed = Duration::from_millis(n * 1000 / lines_per_second);
                printed.admit(&line(shard(*n), ""), elapsed)
            };
            (0..10_000).take_while(is_shown).count()
        };
        assert_eq!(shown(16, |n| n % 16), 10_000);
        assert_eq!(shown(10, |n| n), 20);
        assert_eq!(shown(1000, |_| 0), 102);
    }

    #[test]
    fn result_omits_lines_already_printed_live() {
        let mut printed = Printed::default();
        assert_eq!(printed.rest_of("a\n\nb"), "a\n\nb");
        printed.remember("dropped\ntick");
        printed.remember("tick");
        assert_eq!(printed.rest_of("tick\ntick"), "");
        assert_eq!(printed.rest_of("tick\ntick\ntick\nend"), "tick\nend");
    }
}

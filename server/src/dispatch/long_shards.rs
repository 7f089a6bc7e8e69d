//! The dispatcher's state for long shards: output that is not stored yet, and the index of checkpoints.
//!
//! `server/long_shards` exchanges both with the database once a second.

use std::collections::BTreeMap;

use http_api::{NOTE_PREFIX, is_same_note_kind};
use scheduler::Scheduler;
use shared::ids::{AttemptId, JobId, WorkerSessionId};
use shared::time::Millis;
use store::nodes::NodeId;
use store::{ListedCheckpoint, MAX_JOB_LOG_LINES, NewLines};

use super::worker::Report;

/// Limit on unstored log lines, across all jobs.
const MAX_PENDING_LINES: usize = 10 * MAX_JOB_LOG_LINES;
/// Minimum time between two checkpoints of a shard from one worker, in milliseconds. The worker waits twice as long.
const MIN_CHECKPOINT_GAP_MS: u64 = 1_000;
/// Time for which an upload that has begun counts as a checkpoint, in milliseconds.
const UPLOAD_MS: u64 = 60_000;
/// Limits on a job's distinct notes: in all, and of those that start with the same two words.
const MAX_NOTES: usize = 50;
const MAX_NOTES_OF_A_KIND: usize = 10;

/// Lines that wait to be stored.
#[derive(Debug, Default)]
pub(super) struct PendingLogs {
    jobs: BTreeMap<JobId, NewLines>,
    lines: usize,
    notes: BTreeMap<JobId, Notes>,
}

/// The notes of a running job whose reducer keeps no results, and so no notes either.
#[derive(Debug, Default)]
struct Notes {
    /// Pairs of shard index and log line.
    lines: Vec<(u64, String)>,
    /// The number of printed lines since all notes were last queued.
    printed: u64,
}

impl PendingLogs {
    /// Queues the new log lines of a report, and the new notes of jobs for which `logs_notes` holds. Must be called
    /// before the scheduler sees the report, because the scheduler then counts the lines as known.
    pub(super) fn add_report(
        &mut self,
        scheduler: &Scheduler,
        session: WorkerSessionId,
        report: &Report,
        logs_notes: impl Fn(JobId) -> bool,
    ) {
        let mut add = |attempt, printed: u64, lines: &[String], notes: &[String]| {
            if let Some((job, shard, known)) = scheduler.printed(session, attempt) {
                self.add(job, shard, printed.saturating_sub(known.into()), lines);
                for note in notes.iter().filter(|_| logs_notes(job)) {
                    self.add_note(job, shard, note);
                }
            }
        };
        if let Report::Update(update) = report {
            add(update.attempt, update.printed.into(), &update.lines, &[]);
        } else if let Report::Results(batches) = report {
            for batch in batches {
                for row in &batch.rows {
                    if let Some(details) = &row.result.details {
                        let attempt = AttemptId {
                            nonce: batch.nonce,
                            index: row.index,
                        };
                        let printed = u64::from(details.dropped_logs) + details.logs.len() as u64;
                        // The value of a failed attempt does not count, so its notes do not matter.
                        let notes = match row.result.has_returned() {
                            true => &details.notes[..],
                            false => &[],
                        };
                        add(attempt, printed, &details.logs, notes);
                    }
                }
            }
        }
    }

    fn add_note(&mut self, job: JobId, shard: u64, note: &str) {
        let known = &mut self.notes.entry(job).or_default().lines;
        let texts = known.iter().map(|(_, line)| &line[NOTE_PREFIX.len()..]);
        let mut of_kind = texts.filter(|it| is_same_note_kind(it, note));
        let has_room = known.len() < MAX_NOTES && of_kind.clone().count() < MAX_NOTES_OF_A_KIND;
        if has_room && !of_kind.any(|it| it == note) {
            let line = format!("{NOTE_PREFIX}{note}");
            known.push((shard, line.clone()));
            self.queue(job, shard, line);
        }
    }

    /// Queues `count` new lines, taken from the end of `lines`. Any that `lines` lacks are counted as dropped.
    fn add(&mut self, job: JobId, shard: u64, count: u64, lines: &[String]) {
        let new = &lines[lines.len().saturating_sub(count as usize)..];
        if new.is_empty() {
            return;
        }
        self.jobs.entry(job).or_default().dropped += count - new.len() as u64;
        for line in new {
            self.queue(job, shard, line.clone());
        }
        // The log keeps only its newest lines, so notes are repeated before they would drop out.
        if let Some(notes) = self.notes.get_mut(&job) {
            notes.printed = notes.printed.saturating_add(count);
            if notes.printed >= MAX_JOB_LOG_LINES as u64 / 2 {
                notes.printed = 0;
                for (shard, line) in notes.lines.clone() {
                    self.queue(job, shard, line);
                }
            }
        }
    }

    fn queue(&mut self, job: JobId, shard: u64, line: String) {
        let pending = self.jobs.entry(job).or_default();
        pending.lines.push_back((shard, line));
        if pending.lines.len() > MAX_JOB_LOG_LINES || self.lines == MAX_PENDING_LINES {
            pending.lines.pop_front();
            pending.dropped += 1;
        } else {
            self.lines += 1;
        }
    }

    /// Returns the queued lines, and forgets the notes of jobs that have ended.
    pub(super) fn take(&mut self, is_running: impl Fn(JobId) -> bool) -> BTreeMap<JobId, NewLines> {
        self.notes.retain(|job, _| is_running(*job));
        self.lines = 0;
        std::mem::take(&mut self.jobs)
    }
}

/// The shards that have a checkpoint, each with the last upload that this node has allowed.
#[derive(Debug, Default)]
pub(super) struct CheckpointIndex(BTreeMap<(JobId, u64), Option<(WorkerSessionId, Millis)>>);

impl CheckpointIndex {
    pub(super) fn has(&self, job: JobId, shard: u64) -> bool {
        self.0.contains_key(&(job, shard))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Records an upload, unless it follows the session's last one too closely. Returns whether it is allowed.
    pub(super) fn allow_upload(
        &mut self,
        shard: (JobId, u64),
        session: WorkerSessionId,
        now: Millis,
    ) -> bool {
        let last = self.0.entry(shard).or_default();
        let is_early =
            last.is_some_and(|(by, at)| by == session && now.since(at) < MIN_CHECKPOINT_GAP_MS);
        if !is_early {
            *last = Some((session, now));
        }
        !is_early
    }

    /// Replaces the index with the database's list, keeping recent uploads, which may not be stored yet.
    pub(super) fn refresh(&mut self, stored: &[ListedCheckpoint], now: Millis) {
        self.0
            .retain(|_, last| last.is_some_and(|(_, at)| now.since(at) < UPLOAD_MS));
        for checkpoint in stored {
            self.0
                .entry((checkpoint.job, checkpoint.shard))
                .or_default();
        }
    }
}

/// The reported progress of one job's running shards, as sums of their fractions.
#[derive(Debug, Default)]
pub(super) struct ReportedProgress {
    /// The last reports of other nodes, with their times.
    remote: BTreeMap<NodeId, (f64, Millis)>,
    /// Completed shards plus the reported fractions on all nodes, as of the last refresh.
    pub(super) done: Option<f64>,
}

impl ReportedProgress {
    /// Another node's report expires after this time, in milliseconds.
    const REMOTE_MS: u64 = 3_000;

    pub(super) fn note_remote(&mut self, node: NodeId, sum: f64, now: Millis) {
        self.remote.insert(node, (sum, now));
    }

    /// Recomputes `done`, and returns whether it changed.
    pub(super) fn refresh(
        &mut self,
        local: Option<f64>,
        completed: impl FnOnce() -> u64,
        now: Millis,
    ) -> bool {
        self.remote
            .retain(|_, (_, at)| now.since(*at) < Self::REMOTE_MS);
        let sums = self.remote.values().map(|(sum, _)| *sum).chain(local);
        // Once set, `done` stays set between shards, so that time estimates keep the same basis.
        let sum = sums.reduce(|a, b| a + b).or(self.done.map(|_| 0.0));
        let done = sum.map(|sum| sum + completed() as f64);
        std::mem::replace(&mut self.done, done) != done
    }
}

/// The dispatcher's reply to a refresh.
#[derive(Debug, Default)]
pub(crate) struct Refreshed {
    /// The shards whose checkpoints are no longer needed.
    pub obsolete: Vec<(JobId, u64)>,
    /// This node's sum of reported fractions per job, to broadcast to the other nodes.
    pub progress: Vec<(JobId, f64)>,
}

#[cfg(test)]
mod tests {
    use super::*;

    fn lines(texts: &[&str]) -> Vec<String> {
        texts.iter().map(|it| (*it).to_owned()).collect()
    }

    #[test]
    fn only_new_lines_are_added_and_a_flood_is_bounded() {
        let (mut logs, job) = (PendingLogs::default(), JobId::from_bytes([1; 16]));
        logs.add(job, 3, 1, &lines(&["known", "new"]));
        logs.add(job, 3, 0, &lines(&["known"]));
        logs.add(job, 4, 1_000, &lines(&["after a gap"]));
        let taken = &logs.take(|_| true)[&job];
        assert_eq!(taken.lines, [(3, "new".into()), (4, "after a gap".into())]);
        assert_eq!(taken.dropped, 999);

        let flood = vec![String::new(); MAX_JOB_LOG_LINES + 1];
        for number in 0..20 {
            logs.add(
                JobId::from_bytes([number; 16]),
                0,
                flood.len() as u64,
                &flood,
            );
        }
        let taken = logs.take(|_| true);
        assert_eq!(taken[&job].lines.len(), MAX_JOB_LOG_LINES);
        assert_eq!(
            taken.values().map(|it| it.lines.len()).sum::<usize>(),
            MAX_PENDING_LINES
        );
    }

    #[test]
    fn notes_are_bounded_by_kind_and_outlast_a_flood() {
        let (mut logs, job) = (PendingLogs::default(), JobId::from_bytes([1; 16]));
        for shard in 0..100 {
            logs.add_note(job, shard, &format!("nothing collected {}", shard / 2));
        }
        logs.add_note(job, 100, "The job lacks a.bin");
        let notes = Vec::from(logs.take(|_| true).remove(&job).unwrap().lines);
        assert_eq!(notes.len(), MAX_NOTES_OF_A_KIND + 1);
        assert_eq!(notes[1], (2, "[note] nothing collected 1".into()));
        assert_eq!(notes[10], (100, "[note] The job lacks a.bin".into()));

        for _ in 0..3 * MAX_JOB_LOG_LINES {
            logs.add(job, 0, 1, &lines(&["printed"]));
        }
        let newest = &logs.take(|_| false)[&job].lines;
        assert!(notes.iter().all(|note| newest.contains(note)));
        assert!(logs.notes.is_empty());
    }
}

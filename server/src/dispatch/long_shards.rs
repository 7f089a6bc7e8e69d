//! The dispatcher's state for long shards: output that is not stored yet, and the index of checkpoints.
//!
//! `server/long_shards` exchanges both with the database once a second.

use std::collections::BTreeMap;

use scheduler::Scheduler;
use shared::ids::{AttemptId, JobId, SessionId};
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

/// Lines that wait to be stored.
#[derive(Debug, Default)]
pub(super) struct PendingLogs {
    jobs: BTreeMap<JobId, NewLines>,
    lines: usize,
}

impl PendingLogs {
    /// Queues the new log lines of a report. Must be called before the scheduler sees the report, because the scheduler
    /// then counts them as known.
    pub(super) fn add_report(
        &mut self,
        scheduler: &Scheduler,
        session: SessionId,
        report: &Report,
    ) {
        let mut add = |attempt, printed: u64, lines: &[String]| {
            if let Some((job, shard, known)) = scheduler.printed(session, attempt) {
                self.add(job, shard, printed.saturating_sub(known.into()), lines);
            }
        };
        if let Report::Update(update) = report {
            add(update.attempt, update.printed.into(), &update.lines);
        } else if let Report::Results(batches) = report {
            for batch in batches {
                for row in &batch.rows {
                    if let Some(details) = &row.result.details {
                        let attempt = AttemptId {
                            nonce: batch.nonce,
                            index: row.index,
                        };
                        let printed = u64::from(details.dropped_logs) + details.logs.len() as u64;
                        add(attempt, printed, &details.logs);
                    }
                }
            }
        }
    }

    /// Queues `count` new lines, taken from the end of `lines`. Any that `lines` lacks are counted as dropped.
    fn add(&mut self, job: JobId, shard: u64, count: u64, lines: &[String]) {
        let new = &lines[lines.len().saturating_sub(count as usize)..];
        if new.is_empty() {
            return;
        }
        let pending = self.jobs.entry(job).or_default();
        pending.dropped += count - new.len() as u64;
        for line in new {
            pending.lines.push_back((shard, line.clone()));
            if pending.lines.len() > MAX_JOB_LOG_LINES || self.lines == MAX_PENDING_LINES {
                pending.lines.pop_front();
                pending.dropped += 1;
            } else {
                self.lines += 1;
            }
        }
    }

    pub(super) fn take(&mut self) -> BTreeMap<JobId, NewLines> {
        std::mem::take(self).jobs
    }
}

/// The shards that have a checkpoint, each with the last upload that this node has allowed.
#[derive(Debug, Default)]
pub(super) struct CheckpointIndex(BTreeMap<(JobId, u64), Option<(SessionId, Millis)>>);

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
        session: SessionId,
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
        let taken = &logs.take()[&job];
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
        let taken = logs.take();
        assert_eq!(taken[&job].lines.len(), MAX_JOB_LOG_LINES);
        assert_eq!(
            taken.values().map(|it| it.lines.len()).sum::<usize>(),
            MAX_PENDING_LINES
        );
    }
}

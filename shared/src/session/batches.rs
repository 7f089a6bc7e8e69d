//! The attempts that a worker holds, grouped by assignment batch.
//!
//! An attempt is waiting, running or finished. It is removed when the server disposes of its result or
//! revokes it, or when the worker returns it. A batch is dropped with its last attempt.

use std::borrow::Cow;
use std::collections::{BTreeMap, VecDeque};

use super::contents::ContentCache;
use crate::envelope::{Assignment, Contents, LeafJob, NamedFile, Run, StartError, Tries};
use crate::ids::{AttemptId, Digest32, JobId, Nonce, ShardIndex};
use crate::job::read_file_list;
use crate::limits::MIN_FRAME_BYTES;
use crate::time::{Millis, UnixMillis};
use crate::wire::{
    self, AttemptRange, Held, ResultBatch, ResultRow, ResultStatus, ShardResult, SignedLeaf, Stage,
};

/// Bytes reserved in a frame for everything but result rows.
const FRAME_SLACK: usize = 64;
/// Number of upcoming attempts per batch whose files are prefetched.
const FILES_AHEAD: u32 = 16;
/// Maximum size of a result row excluding its strings, in bytes.
const ROW_SLACK: usize = 64;

#[derive(Debug, Clone)]
enum Attempt {
    Waiting,
    Running,
    Finished { result: ShardResult, is_sent: bool },
    Gone,
}

#[derive(Debug)]
struct Batch {
    assignment: Assignment,
    attempts: Vec<Attempt>,
    held: usize,
    /// The files that the attempts read; `None` until all of the batch's contents have arrived.
    files: Option<Vec<NamedFile>>,
}

/// The number of attempts in each stage.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Counts {
    pub(super) queued: usize,
    pub(super) running: usize,
    pub(super) finished: usize,
}

/// Attempts that were dropped.
#[derive(Debug, Default)]
pub(super) struct Forgotten {
    pub(super) running: Vec<AttemptId>,
    pub(super) finished: usize,
    /// The finished attempts that returned.
    pub(super) succeeded: usize,
    /// The run time of the finished attempts, in microseconds.
    pub(super) run_us: u64,
}

/// Measurements over a period of work, for estimating the shard run time.
#[derive(Debug, Clone, Copy)]
struct Pace {
    since: Millis,
    finished: u32,
    run_us: u64,
}

#[derive(Debug, Default)]
pub(super) struct Batches {
    by_nonce: BTreeMap<Nonce, Batch>,
    /// Batches with waiting attempts, oldest first.
    queue: VecDeque<Nonce>,
    counts: Counts,
    finished_bytes: usize,
    unsent: VecDeque<AttemptId>,
    must_resend: bool,
    pace: Option<Pace>,
}

impl Batches {
    pub(super) const fn counts(&self) -> Counts {
        self.counts
    }

    pub(super) const fn finished_bytes(&self) -> usize {
        self.finished_bytes
    }

    pub(super) fn unsent(&self) -> usize {
        self.unsent.len()
    }

    pub(super) const fn must_resend(&self) -> bool {
        self.must_resend
    }

    /// Returns the shortest time from signing to expiry among the held batches.
    pub(super) fn lifetime_ms(&self) -> Option<u64> {
        self.by_nonce
            .values()
            .map(|batch| batch.assignment.lifetime_ms())
            .min()
    }

    pub(super) fn needs(&self, hash: Digest32) -> bool {
        self.by_nonce
            .values()
            .any(|batch| batch.assignment.contents().any(|it| it == hash))
    }

    pub(super) fn insert(&mut self, assignment: Assignment, now: Millis) {
        let nonce = assignment.nonce();
        let attempts: Vec<Attempt> = assignment.waiting().map(|_| Attempt::Waiting).collect();
        let held = attempts.len();
        if self.counts.queued + self.counts.running == 0 {
            self.pace = Some(Pace {
                since: now,
                finished: 0,
                run_us: 0,
            });
        }
        self.counts.queued += held;
        self.by_nonce.insert(
            nonce,
            Batch {
                assignment,
                attempts,
                held,
                files: None,
            },
        );
        self.queue.push_back(nonce);
    }

    /// Returns the files that the next [`FILES_AHEAD`] attempts of each batch read.
    pub(super) fn files_ahead(&mut self, contents: &Contents) -> Vec<Digest32> {
        let mut ahead = Vec::new();
        for nonce in &self.queue {
            let Some(batch) = self.by_nonce.get_mut(nonce) else {
                continue;
            };
            if batch.files.is_none() {
                batch.files = batch.assignment.files(contents);
            }
            let files = batch.files.as_deref().unwrap_or_default();
            let next = batch.assignment.waiting().next();
            let Some(next) = next.filter(|_| !files.is_empty()) else {
                continue;
            };
            let indices = next.index..next.index + FILES_AHEAD;
            let near = files
                .iter()
                .filter(|(of, _)| of.start < indices.end && indices.start < of.end);
            ahead.extend(near.map(|(_, hash)| *hash));
        }
        ahead
    }

    /// Returns the jobs of the queued batches, each with the hashes on its file list.
    pub(super) fn job_files<'a>(
        &'a self,
        contents: &'a Contents,
    ) -> impl Iterator<Item = (&'a LeafJob, Vec<Digest32>)> {
        let batches = self
            .queue
            .iter()
            .filter_map(|nonce| self.by_nonce.get(nonce));
        batches
            .flat_map(|batch| batch.assignment.jobs())
            .filter_map(|job| {
                let list = contents.get(job.task.file_list()?)?;
                Some((
                    job,
                    read_file_list(&list).map(|(_, file)| file.hash).collect(),
                ))
            })
    }

    /// Returns the oldest batch whose next attempt has all its contents and files.
    pub(super) fn next_ready(&mut self, cache: &ContentCache) -> Option<Nonce> {
        let by_nonce = &self.by_nonce;
        self.queue.retain(|nonce| {
            by_nonce
                .get(nonce)
                .is_some_and(|batch| !batch.assignment.is_empty())
        });
        self.queue.iter().copied().find(|nonce| {
            let batch = self.by_nonce.get(nonce);
            batch.is_some_and(|batch| batch.ready(cache) > 0)
        })
    }

    /// Returns the job that starts next, and whether its next attempts are the first of their shards.
    pub(super) fn next_job(
        &mut self,
        cache: &ContentCache,
    ) -> Option<(&LeafJob, ShardIndex, Tries)> {
        let nonce = self.next_ready(cache)?;
        self.by_nonce.get(&nonce)?.assignment.next_job()
    }

    pub(super) fn start(
        &mut self,
        nonce: Nonce,
        most: usize,
        now: UnixMillis,
        cache: &ContentCache,
    ) -> Result<Run, StartError> {
        let batch = self.by_nonce.get_mut(&nonce).ok_or(StartError::Empty)?;
        let most = most.min(batch.ready(cache));
        let run = batch.assignment.start(most, now, cache.known())?;
        for shard in run.shards() {
            batch.attempts[shard.attempt.index as usize] = Attempt::Running;
        }
        self.counts.queued -= run.shards().len();
        self.counts.running += run.shards().len();
        Ok(run)
    }

    /// Records a result, or drops it if the attempt is not running.
    pub(super) fn finish(&mut self, attempt: AttemptId, result: ShardResult) {
        let entry = self
            .by_nonce
            .get_mut(&attempt.nonce)
            .and_then(|batch| batch.attempts.get_mut(attempt.index as usize))
            .filter(|entry| matches!(entry, Attempt::Running));
        let Some(entry) = entry else {
            return;
        };
        if let Some(pace) = &mut self.pace {
            pace.finished += 1;
            pace.run_us = pace.run_us.saturating_add(result.duration_us);
        }
        self.counts.running -= 1;
        self.counts.finished += 1;
        self.finished_bytes += size_of_result(&result);
        *entry = Attempt::Finished {
            result,
            is_sent: false,
        };
        self.unsent.push_back(attempt);
    }

    /// Returns the mean slot time per shard since the last call, in microseconds: the run time, or the elapsed time of
    /// all `slots` if that is longer. Returns `None` if no shard finished.
    pub(super) fn take_pace(&mut self, now: Millis, slots: u16) -> Option<f64> {
        let is_idle = self.counts.queued + self.counts.running == 0;
        let pace = self.pace.take()?;
        self.pace = (!is_idle).then_some(Pace {
            since: now,
            finished: 0,
            run_us: 0,
        });
        if pace.finished == 0 {
            self.pace = self.pace.map(|_| pace);
            return None;
        }
        let wall_us = now.since(pace.since) as f64 * 1000.0 * f64::from(slots);
        Some((pace.run_us as f64).max(wall_us) / f64::from(pace.finished))
    }

    /// Takes unsent results for one frame, and marks them as sent. The frame exceeds `wanted_bytes` only for a single result,
    /// and never `max_bytes`. Returns `None` if there are none.
    pub(super) fn unsent_frame(
        &mut self,
        wanted_bytes: usize,
        max_bytes: usize,
    ) -> Option<Vec<ResultBatch>> {
        self.must_resend = false;
        let mut frame: Vec<ResultBatch> = Vec::new();
        let mut bytes = FRAME_SLACK;
        while let Some(attempt) = self.unsent.front().copied() {
            let Some(result) = self.unsent_result(attempt) else {
                self.unsent.pop_front();
                continue;
            };
            let result = fitting(result, max_bytes);
            bytes += size_of_result(&result);
            if bytes > wanted_bytes && !frame.is_empty() {
                break;
            }
            let row = ResultRow {
                index: attempt.index,
                result: result.into_owned(),
            };
            self.mark_sent(attempt);
            self.unsent.pop_front();
            match frame
                .last_mut()
                .filter(|batch| batch.nonce == attempt.nonce)
            {
                Some(batch) => batch.rows.push(row),
                None => frame.push(ResultBatch {
                    nonce: attempt.nonce,
                    rows: vec![row],
                }),
            }
        }
        (!frame.is_empty()).then_some(frame)
    }

    /// Returns the unsent results that do not fit into `bytes`, if they are taken in order.
    pub(super) fn unsent_beyond(&self, mut bytes: u64) -> Vec<AttemptId> {
        let is_beyond = |attempt: &AttemptId| {
            let size = self.unsent_result(*attempt).map_or(0, size_of_result);
            let rest = bytes.checked_sub(size as u64);
            bytes = rest.unwrap_or(bytes);
            rest.is_none()
        };
        self.unsent.iter().copied().filter(is_beyond).collect()
    }

    fn unsent_result(&self, attempt: AttemptId) -> Option<&ShardResult> {
        match self
            .by_nonce
            .get(&attempt.nonce)?
            .attempts
            .get(attempt.index as usize)?
        {
            Attempt::Finished {
                result,
                is_sent: false,
            } => Some(result),
            Attempt::Finished { is_sent: true, .. }
            | Attempt::Waiting
            | Attempt::Running
            | Attempt::Gone => None,
        }
    }

    fn mark_sent(&mut self, attempt: AttemptId) {
        let entry = self
            .by_nonce
            .get_mut(&attempt.nonce)
            .and_then(|batch| batch.attempts.get_mut(attempt.index as usize));
        if let Some(Attempt::Finished { is_sent, .. }) = entry {
            *is_sent = true;
        }
    }

    /// Marks every undisposed result as unsent, after a reconnect.
    pub(super) fn resend_finished(&mut self) {
        self.unsent.clear();
        for (&nonce, batch) in &mut self.by_nonce {
            for (attempt, index) in batch.attempts.iter_mut().zip(0..) {
                if let Attempt::Finished { is_sent, .. } = attempt {
                    *is_sent = false;
                    self.unsent.push_back(AttemptId { nonce, index });
                }
            }
        }
        self.must_resend = !self.unsent.is_empty();
    }

    /// Returns the held attempts whose stage passes `filter`, as ranges.
    pub(super) fn held(&self, filter: impl Fn(Stage) -> bool) -> Vec<Held> {
        let mut held: Vec<Held> = Vec::new();
        for (&nonce, batch) in &self.by_nonce {
            for (attempt, index) in batch.attempts.iter().zip(0..) {
                let Some(stage) = attempt.stage().filter(|stage| filter(*stage)) else {
                    continue;
                };
                match held.last_mut() {
                    Some(last)
                        if last.stage == stage
                            && last.range.nonce == nonce
                            && last.range.indices().end == index =>
                    {
                        last.range.count += 1;
                    }
                    _ => held.push(Held {
                        range: AttemptRange::one(AttemptId { nonce, index }),
                        stage,
                    }),
                }
            }
        }
        held
    }

    pub(super) fn ticket(&self, nonce: Nonce) -> Option<SignedLeaf> {
        self.by_nonce
            .get(&nonce)
            .map(|batch| batch.assignment.ticket().clone())
    }

    pub(super) fn running(&self) -> Vec<AttemptId> {
        self.held(|stage| matches!(stage, Stage::Running))
            .into_iter()
            .flat_map(|held| held.range.attempts())
            .collect()
    }

    pub(super) fn running_of(&self, job: JobId) -> Vec<AttemptId> {
        let mut running = self.running();
        running.retain(|attempt| self.job_of(*attempt) == Some(job));
        running
    }

    pub(super) fn job_of(&self, attempt: AttemptId) -> Option<JobId> {
        let batch = self.by_nonce.get(&attempt.nonce)?;
        batch.assignment.job_of(attempt.index)
    }

    /// Removes and returns a batch's waiting attempts whose job matches the predicate.
    pub(super) fn withdraw_waiting(
        &mut self,
        nonce: Nonce,
        selects: impl Fn(JobId) -> bool,
    ) -> Vec<AttemptId> {
        let Some(batch) = self.by_nonce.get(&nonce) else {
            return Vec::new();
        };
        let selected: Vec<AttemptId> = batch
            .assignment
            .waiting_jobs()
            .filter(|(_, job)| selects(*job))
            .map(|(attempt, _)| attempt)
            .collect();
        for range in wire::to_ranges(selected.iter().copied()) {
            self.forget(range);
        }
        selected
    }

    pub(super) fn withdraw_all_waiting(&mut self) -> Vec<AttemptId> {
        self.withdraw_everywhere(|_| true, |_| true)
    }

    pub(super) fn withdraw_job(&mut self, job: JobId) -> Vec<AttemptId> {
        self.withdraw_everywhere(|_| true, |it| it == job)
    }

    pub(super) fn withdraw_needing(&mut self, hash: Digest32) -> Vec<AttemptId> {
        self.withdraw_everywhere(
            |assignment| assignment.contents().any(|it| it == hash),
            |_| true,
        )
    }

    /// Removes and returns the waiting attempts that read `file`.
    pub(super) fn withdraw_reading(&mut self, file: Digest32) -> Vec<AttemptId> {
        let mut selected = Vec::new();
        for (&nonce, batch) in &self.by_nonce {
            for attempt in batch.assignment.waiting() {
                let mut files = batch.files.iter().flatten();
                if files.any(|(of, hash)| *hash == file && of.contains(&attempt.index)) {
                    selected.push(AttemptId { nonce, ..attempt });
                }
            }
        }
        for range in wire::to_ranges(selected.iter().copied()) {
            self.forget(range);
        }
        selected
    }

    fn withdraw_everywhere(
        &mut self,
        selects: impl Fn(&Assignment) -> bool,
        selects_job: impl Fn(JobId) -> bool,
    ) -> Vec<AttemptId> {
        let nonces: Vec<Nonce> = self
            .by_nonce
            .iter()
            .filter(|(_, batch)| selects(&batch.assignment))
            .map(|(nonce, _)| *nonce)
            .collect();
        nonces
            .into_iter()
            .flat_map(|nonce| self.withdraw_waiting(nonce, &selects_job))
            .collect()
    }

    /// Drops attempts in any stage, ignoring unknown ones.
    pub(super) fn forget(&mut self, range: AttemptRange) -> Forgotten {
        let mut forgotten = Forgotten::default();
        let Some(batch) = self.by_nonce.get_mut(&range.nonce) else {
            return forgotten;
        };
        let end = range.indices().end.min(batch.attempts.len() as u32);
        for index in range.first..end {
            let attempt = AttemptId {
                nonce: range.nonce,
                index,
            };
            match std::mem::replace(&mut batch.attempts[index as usize], Attempt::Gone) {
                Attempt::Waiting => {
                    batch.assignment.withdraw(index);
                    self.counts.queued -= 1;
                }
                Attempt::Running => {
                    self.counts.running -= 1;
                    forgotten.running.push(attempt);
                }
                Attempt::Finished { result, .. } => {
                    self.counts.finished -= 1;
                    self.finished_bytes -= size_of_result(&result);
                    forgotten.finished += 1;
                    forgotten.succeeded += usize::from(result.has_returned());
                    forgotten.run_us = forgotten.run_us.saturating_add(result.duration_us);
                }
                Attempt::Gone => continue,
            }
            batch.held -= 1;
        }
        if batch.held == 0 {
            self.by_nonce.remove(&range.nonce);
        }
        forgotten
    }
}

impl Batch {
    /// Returns how many waiting attempts can start before one lacks a file; `usize::MAX` if none does.
    fn ready(&self, cache: &ContentCache) -> usize {
        let Some(files) = &self.files else {
            return 0;
        };
        let mut waiting = self.assignment.waiting();
        let missing = files.iter().filter(|(_, hash)| !cache.has_file(*hash));
        let missing: Vec<&NamedFile> = missing.collect();
        if missing.is_empty() {
            return usize::MAX;
        }
        let lacks = |it: &AttemptId| missing.iter().any(|(of, _)| of.contains(&it.index));
        waiting.position(|it| lacks(&it)).unwrap_or(usize::MAX)
    }
}

impl Attempt {
    const fn stage(&self) -> Option<Stage> {
        match self {
            Self::Waiting => Some(Stage::Queued),
            Self::Running => Some(Stage::Running),
            Self::Finished { .. } => Some(Stage::Finished),
            Self::Gone => None,
        }
    }
}

/// Returns the result, or an error result if it fits no frame. The server closes the connection on an oversized frame,
/// and would do so on every resend.
fn fitting(result: &ShardResult, max_bytes: usize) -> Cow<'_, ShardResult> {
    if FRAME_SLACK + size_of_result(result) <= max_bytes.max(MIN_FRAME_BYTES) {
        return Cow::Borrowed(result);
    }
    let text = format!("the result is larger than a frame of {max_bytes} bytes");
    let status = ResultStatus::ExecutorFailed;
    Cow::Owned(ShardResult::failed(status, result.duration_us, text))
}

fn size_of_result(result: &ShardResult) -> usize {
    let details = result.details.as_deref().map_or(0, |details| {
        let error = details.error.as_ref().map_or(0, |error| {
            error.message.len() + error.stack.as_ref().map_or(0, String::len)
        });
        let lines = details
            .notes
            .iter()
            .chain(&details.logs)
            .map(|line| line.len() + 8);
        let buffers = details.buffers.iter().map(|buffer| buffer.len() + 8);
        error + lines.chain(buffers).sum::<usize>()
    });
    ROW_SLACK + details + result.value.as_ref().map_or(0, String::len)
}

//! A verified assignment, and the step from it to a run.
//!
//! An attempt leaves its assignment once, to run or to be returned, so nothing runs twice. Only
//! [`Assignment::start`] creates a [`Run`], after checking again that it has not expired and that code and
//! args are the signed ones.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use serde::Serialize;

use super::leaf::{AssignLeaf, LeafJob};
use super::{EnvelopeError, freshness};
use crate::ids::{AttemptId, Digest32, JobId, Nonce, ShardIndex};
use crate::job::{files_of_items, names_files, read_file_list};
use crate::limits::MAX_SAFE_INTEGER;
use crate::plan::{Plan, RandomMode};
use crate::task::RunKind;
use crate::time::UnixMillis;
use crate::wire::SignedLeaf;

/// A worker's content-addressed store of code and args. By construction, each entry matches its SHA-256 key.
#[derive(Debug, Clone, Default)]
pub struct Contents {
    texts: BTreeMap<Digest32, Arc<str>>,
    bytes: usize,
}

impl Contents {
    /// Stores `text` and returns its hash.
    pub fn insert(&mut self, text: &str) -> Digest32 {
        let hash = Digest32::of(text.as_bytes());
        if self.texts.insert(hash, text.into()).is_none() {
            self.bytes += text.len();
        }
        hash
    }

    pub fn get(&self, hash: Digest32) -> Option<Arc<str>> {
        self.texts.get(&hash).cloned()
    }

    /// Returns the total size of the stored texts.
    pub const fn bytes(&self) -> usize {
        self.bytes
    }

    /// Drops every content for which `is_needed` is false.
    pub fn retain(&mut self, is_needed: impl Fn(Digest32) -> bool) {
        self.texts.retain(|hash, _| is_needed(*hash));
        self.bytes = self.texts.values().map(|text| text.len()).sum();
    }
}

/// The reason why an attempt cannot start.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    TooLate(#[from] EnvelopeError),
    #[error("content {0} is missing")]
    Missing(Digest32),
    #[error("nothing is left to start")]
    Empty,
}

/// Whether the shards were assigned before. A repeat may be a cross-check, so it runs isolated from state
/// that other runs left behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tries {
    /// The first attempt.
    First,
    /// Earlier attempts returned a result, failed or were lost.
    Later,
}

impl Tries {
    const fn of(number: u32) -> Self {
        if number > 1 { Self::Later } else { Self::First }
    }
}

/// A range of attempt indices, and the hash of a stored file that these attempts read.
pub type NamedFile = (Range<u32>, Digest32);

/// A verified assignment. Some of its attempts may have been started or returned.
#[derive(Debug, Clone)]
pub struct Assignment {
    leaf: AssignLeaf,
    ticket: SignedLeaf,
    /// For each attempt, whether it is still waiting: neither started nor withdrawn.
    is_waiting: Vec<bool>,
    /// Index of the first waiting attempt.
    front: usize,
}

impl Assignment {
    pub(super) fn new(leaf: AssignLeaf, ticket: SignedLeaf) -> Self {
        let is_waiting = vec![true; leaf.attempts()];
        Self {
            leaf,
            ticket,
            is_waiting,
            front: 0,
        }
    }

    pub const fn nonce(&self) -> Nonce {
        self.leaf.nonce
    }

    /// Returns the signed leaf, which proves the attempts to the server after a restart.
    pub const fn ticket(&self) -> &SignedLeaf {
        &self.ticket
    }

    /// Returns the time after which nothing may start.
    pub const fn expires_at(&self) -> UnixMillis {
        self.leaf.expires_at
    }

    /// Returns the time from signing to expiry.
    pub const fn lifetime_ms(&self) -> u64 {
        self.leaf.expires_at.since(self.leaf.issued_at)
    }

    pub fn jobs(&self) -> &[LeafJob] {
        &self.leaf.jobs
    }

    /// Returns the hashes of the code, args, items and file lists that the batch needs.
    pub fn contents(&self) -> impl Iterator<Item = Digest32> {
        self.leaf
            .jobs
            .iter()
            .flat_map(|job| job.task.content_hashes())
    }

    /// Returns the stored files that the attempts read, or `None` until `contents` has all of the batch's texts.
    pub fn files(&self, contents: &Contents) -> Option<Vec<NamedFile>> {
        let mut files = Vec::new();
        let mut first = 0;
        for job in &self.leaf.jobs {
            let attempts = first..first + job.shards.len() as u32;
            first = attempts.end;
            let kind = job.task.run_kind(|hash| contents.get(hash)).ok()?;
            let Some(data) = kind.data() else {
                continue;
            };
            let listed = read_file_list(data.files.as_deref().unwrap_or_default());
            files.extend(listed.map(|(_, file)| (attempts.clone(), file.hash)));
            let items = data.items.as_deref().unwrap_or_default();
            if names_files(items) {
                for (position, item) in attempts.zip(items.split('\n')) {
                    files.extend(files_of_items(item).map(|hash| (position..position + 1, hash)));
                }
            }
        }
        Some(files)
    }

    /// Returns the attempts that were neither started nor withdrawn, in order.
    pub fn waiting(&self) -> impl Iterator<Item = AttemptId> {
        let nonce = self.leaf.nonce;
        (self.front..self.is_waiting.len())
            .filter(|&position| self.is_waiting[position])
            .map(move |position| AttemptId {
                nonce,
                index: position as u32,
            })
    }

    /// Returns the waiting attempts, each with its job.
    pub fn waiting_jobs(&self) -> impl Iterator<Item = (AttemptId, JobId)> {
        self.waiting()
            .filter_map(|attempt| self.job_of(attempt.index).map(|job| (attempt, job)))
    }

    pub fn is_empty(&self) -> bool {
        self.front == self.is_waiting.len()
    }

    /// Returns the job and shard of the next attempt, and whether that is the first of its shard.
    pub fn next_job(&self) -> Option<(&LeafJob, ShardIndex, Tries)> {
        let (job, first) = self.job_at(self.front)?;
        let (shard, number) = job.shards.get(self.front - first)?;
        Some((job, *shard, Tries::of(*number)))
    }

    /// Returns the job of an attempt, waiting or not; `None` if the index is out of range.
    pub fn job_of(&self, index: u32) -> Option<JobId> {
        self.job_at(index as usize).map(|(job, _)| job.job)
    }

    /// Removes an attempt without running it. Returns whether it was present.
    pub fn withdraw(&mut self, index: u32) -> bool {
        let was_waiting = self
            .is_waiting
            .get_mut(index as usize)
            .is_some_and(std::mem::take);
        self.advance();
        was_waiting
    }

    /// Removes and starts up to `most` (at least 1) attempts of one job, never mixing first attempts with
    /// repeats.
    ///
    /// On an error, no attempt is removed.
    pub fn start(
        &mut self,
        most: usize,
        now: UnixMillis,
        contents: &Contents,
    ) -> Result<Run, StartError> {
        freshness::check_in_time(&self.leaf, now)?;
        let (job, first) = self.job_at(self.front).ok_or(StartError::Empty)?;
        let kind = job.task.run_kind(|hash| contents.get(hash));
        let kind = kind.map_err(StartError::Missing)?;
        let end = first + job.shards.len();
        let tries = |position: usize| Tries::of(job.shards[position - first].1);
        let positions: Vec<usize> = (self.front..end)
            .filter(|&position| self.is_waiting[position])
            .take_while(|&position| tries(position) == tries(self.front))
            .take(most.max(1))
            .collect();
        let shards = positions
            .iter()
            .map(|&position| {
                let (shard, number) = job.shards[position - first];
                let attempt = AttemptId {
                    nonce: self.leaf.nonce,
                    index: position as u32,
                };
                ShardRun {
                    attempt,
                    shard,
                    number,
                }
            })
            .collect();
        let items = kind.data().and_then(|data| data.items.as_ref());
        let items = items.map(|items| {
            if positions.len() == job.shards.len() {
                return Arc::clone(items);
            }
            let mut lines = items.split('\n');
            let mut next = first;
            let mut taken = String::new();
            for &position in &positions {
                if !taken.is_empty() {
                    taken.push('\n');
                }
                taken.push_str(lines.nth(position - next).unwrap_or_default());
                next = position + 1;
            }
            taken.into()
        });
        let run = Run {
            job: job.job,
            kind,
            shards,
            items,
            is_alone: self.is_waiting.len() == 1,
        };
        for position in positions {
            self.is_waiting[position] = false;
        }
        self.advance();
        Ok(run)
    }

    /// Returns the job of the attempt at index `place`, and the index of that job's first attempt.
    fn job_at(&self, position: usize) -> Option<(&LeafJob, usize)> {
        let mut first = 0;
        self.leaf.jobs.iter().find_map(|job| {
            let start = first;
            first += job.shards.len();
            (position < first).then_some((job, start))
        })
    }

    fn advance(&mut self) {
        while self.is_waiting.get(self.front) == Some(&false) {
            self.front += 1;
        }
    }
}

/// Attempts of one job that may run: verified, unexpired, and with the signed code and args.
#[derive(Debug, Clone)]
pub struct Run {
    job: JobId,
    kind: RunKind,
    shards: Vec<ShardRun>,
    items: Option<Arc<str>>,
    is_alone: bool,
}

/// One attempt of a [`Run`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ShardRun {
    pub attempt: AttemptId,
    pub shard: ShardIndex,
    /// Attempt number for this shard, from 1.
    pub number: u32,
}

/// `globalThis.__BRAIN__`: the shard information that a script sees.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct Brain {
    pub parent_job_id: String,
    /// Shard index, from 0.
    pub shard_id: u64,
    pub total_shards: u64,
    /// Units in this shard.
    pub units: u64,
    pub total_units: u64,
    /// Units before this shard.
    pub offset: u64,
    /// Attempt number, from 1.
    pub attempt: u32,
    /// The lowest 53 bits of the job's seed.
    pub seed: u64,
}

impl Run {
    pub const fn job(&self) -> JobId {
        self.job
    }

    pub const fn kind(&self) -> &RunKind {
        &self.kind
    }

    /// Returns the attempts, at least one.
    pub fn shards(&self) -> &[ShardRun] {
        &self.shards
    }

    /// Returns whether the run's shards were assigned before.
    pub fn tries(&self) -> Tries {
        let first = self.shards.first();
        first.map_or(Tries::First, |shard| Tries::of(shard.number))
    }

    /// Returns whether the run's assignment consisted of a single attempt.
    pub const fn is_alone(&self) -> bool {
        self.is_alone
    }

    /// Returns the attempts' items in order, one JSON value per line. `None` if the job has no dataset.
    pub const fn items(&self) -> Option<&Arc<str>> {
        self.items.as_ref()
    }

    /// Returns the script's `__BRAIN__` for `shard`; `None` in single runs and for `add`.
    pub fn brain(&self, shard: &ShardRun) -> Option<Brain> {
        let (task, ..) = self.kind.script()?;
        let Plan::Sharded(plan) = task.plan else {
            return None;
        };
        let units = plan.units_of(shard.shard)?;
        Some(Brain {
            parent_job_id: self.job.to_string(),
            shard_id: shard.shard.0,
            total_shards: plan.total_shards(),
            units: units.units,
            total_units: plan.total_units(),
            offset: units.offset,
            attempt: shard.number,
            seed: task.seed & MAX_SAFE_INTEGER,
        })
    }

    /// Returns the seed of `Math.random`, or `None` if the browser's own generator is used.
    pub fn random_seed(&self) -> Option<u64> {
        let (task, ..) = self.kind.script()?;
        (task.random != RandomMode::System).then_some(task.seed)
    }

    /// Returns whether the real time is hidden from the script.
    pub fn hides_time(&self) -> bool {
        let script = self.kind.script();
        script.is_some_and(|(task, ..)| task.random.is_deterministic())
    }
}

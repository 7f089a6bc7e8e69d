//! Construction of a delta from one step's changes to a job.

use std::sync::Arc;

use http_api::{ShardError, ShardFailure};
use range_set_blaze::RangeSetBlaze;
use shared::ids::ShardIndex;
use shared::reduce::Reducer;
use shared::time::Millis;
use shared::wire::{self, Misses, ShardResult};

use super::Job;
use crate::event::{Claim, Contribution, Delta, JobEnd, ShardResults};
use crate::ledger::{Consequences, Uncommitted, Verdict};
use crate::pending_shards::Holder;

/// Estimated fixed memory overhead of a delta, in bytes.
const DELTA_BYTES: usize = 512;
/// Memory that a range of shards takes, in bytes.
const RANGE_BYTES: usize = 48;

/// The changes of one step, which become one delta.
#[derive(Debug, Default)]
pub(super) struct Batch {
    pub(super) completed: Vec<u64>,
    /// Completed shards that failed and were left out of the reduction.
    pub(super) skipped: Vec<u64>,
    pub(super) errors: Vec<ShardError>,
    pub(super) misses: Vec<(u64, Misses)>,
    pub(super) failure: Option<Box<ShardFailure>>,
    pub(super) verdicts: Vec<Verdict>,
    pub(super) redundant: Vec<Holder>,
    /// Whether the job was paused or resumed.
    pub(super) is_switched: bool,
    /// Contributions in order of arrival; a worker may appear more than once.
    pub(super) contributions: Vec<Contribution>,
    /// A sharded job's results, in the order of `contributions`: one per completed shard.
    pub(super) results: Vec<(ShardIndex, ShardResult)>,
    pub(super) end: Option<JobEnd>,
}

/// The output of closing a batch.
#[derive(Debug, Default)]
pub(crate) struct Closed {
    /// The delta to persist now, if any.
    pub(crate) delta: Option<Delta>,
    /// Dispositions that need no commit.
    pub(crate) verdicts: Vec<Verdict>,
    /// Contributions that need no commit.
    pub(crate) contributions: Vec<Contribution>,
}

impl Job {
    /// Turns the changes since the last call into a delta. Shards are reserved `block` at a time, and `slots` is the
    /// total of this node's active workers.
    pub(crate) fn close_batch(
        &mut self,
        (block, slots): (u64, u64),
        uncommitted: &mut Uncommitted,
        now: Millis,
    ) -> Closed {
        self.end_if_found();
        if let Some(checks) = &mut self.checks {
            let usual_us = self.run_times.median_us();
            checks.note_pace(usual_us.or(self.speed.shard_us()));
            if self.is_ending {
                let sources = checks.let_go(None);
                let verdicts = sources.iter().map(Verdict::stale);
                self.batch.verdicts.extend(verdicts);
            }
        }
        let is_raised = self.raise_reserve(block);
        let seq = self.ledger.next_seq();
        let claim = self.is_multi_node().then(|| self.ask(slots, block, seq));
        let batch = std::mem::take(&mut self.batch);
        let shared = self.shared.as_mut();
        let has_unpublished_stats =
            shared.is_some_and(|it| std::mem::take(&mut it.has_unpublished_stats));
        let is_changed = self.has_search_news()
            || batch.is_switched
            || has_unpublished_stats
            || batch.end.is_some()
            || is_raised
            || claim.as_ref().is_some_and(Claim::asks);
        if batch.completed.is_empty() && !is_changed {
            let bytes = batch.verdicts.len() * RANGE_BYTES;
            let verdicts = uncommitted.follow(self.id, &mut self.ledger, |ledger| {
                ledger.defer(batch.verdicts, bytes)
            });
            return Closed {
                delta: None,
                verdicts,
                contributions: batch.contributions,
            };
        }
        let completed = to_ranges(&batch.completed);
        for range in completed.ranges() {
            self.completed.ranges_insert(range);
        }
        let results: ShardResults = batch.results.into();
        let keeps_rows = self.reducer.as_ref().is_some_and(Reducer::keeps_rows);
        let skipped = to_ranges(&batch.skipped);
        let rows = match keeps_rows {
            false => ShardResults::default(),
            true if skipped.is_empty() => Arc::clone(&results),
            true => {
                let kept = results.iter().filter(|(it, _)| !skipped.contains(it.0));
                kept.cloned().collect()
            }
        };
        let has_findings = batch.end.is_some() || claim.is_some();
        let delta = Delta {
            job: self.id,
            seq,
            reducer_state: (!completed.is_empty() && self.has_new_state())
                .then(|| self.reducer_state.clone()),
            completed,
            rows,
            skipped,
            errors: batch.errors,
            misses: batch.misses,
            failure: batch.failure,
            failed_shards: self.failed_shards,
            high_water: self.reserved,
            is_paused: self.is_paused,
            incompatible: match has_findings {
                true => self.compatibility.records.incompatibilities(),
                false => Vec::new(),
            },
            checked: match has_findings {
                true => self.checked().map(Box::new),
                false => None,
            },
            claim,
            end: batch.end,
        };
        if let Some(shared) = &mut self.shared {
            shared.published.clone_from(&delta.checked);
        }
        let bytes = estimate_bytes(&delta, &results, &batch.verdicts);
        let consequences = Consequences {
            verdicts: batch.verdicts,
            redundant: batch.redundant,
            contributions: batch.contributions,
            results,
        };
        let to_persist = uncommitted.follow(self.id, &mut self.ledger, |ledger| {
            ledger.append(delta, consequences, bytes, now)
        });
        Closed {
            delta: to_persist,
            ..Closed::default()
        }
    }

    /// A selection can be large, and seldom changes. It never returns to an earlier state, so if it equals the committed
    /// one, no pending delta has another.
    fn has_new_state(&self) -> bool {
        let reducer = self.reducer.as_ref();
        reducer.is_some_and(|it| !it.selects() || self.reducer_state != self.shown.reducer_state)
    }

    /// Raises the high-water mark by a block once half of the last block is assigned.
    fn raise_reserve(&mut self, block: u64) -> bool {
        let total = self.plan.total_shards();
        let ahead = self.pending_shards.fresh() + self.reserved.saturating_sub(self.granted);
        let is_enough = self.reserved >= total || self.hit().is_some();
        if self.is_ending || is_enough || ahead > block / 2 || self.is_multi_node() {
            return false;
        }
        self.reserved = self.reserved.saturating_add(block).min(total);
        true
    }
}

/// Merges consecutive shard indices into ranges.
fn to_ranges(shards: &[u64]) -> RangeSetBlaze<u64> {
    let mut set = RangeSetBlaze::new();
    for run in shards.chunk_by(|a, b| a + 1 == *b) {
        if let (Some(first), Some(last)) = (run.first(), run.last()) {
            set.ranges_insert(*first..=*last);
        }
    }
    set
}

fn estimate_bytes(
    delta: &Delta,
    results: &[(ShardIndex, ShardResult)],
    verdicts: &[Verdict],
) -> usize {
    let state = delta
        .reducer_state
        .as_ref()
        .map_or(0, |state| wire::encode(state).len());
    let end = match &delta.end {
        Some(JobEnd::Single(result)) => result.row_bytes(),
        Some(JobEnd::Failed(text) | JobEnd::FailureLimit(text)) => text.len() as u64,
        Some(JobEnd::Reduced | JobEnd::Cancelled | JobEnd::Abandoned) | None => 0,
    };
    let rows: u64 = results.iter().map(|(_, result)| result.row_bytes()).sum();
    let texts = usize::try_from(end + rows).unwrap_or(usize::MAX);
    let ranges = delta.completed.ranges_len() + delta.skipped.ranges_len() + verdicts.len();
    DELTA_BYTES + 2 * state + texts + ranges * RANGE_BYTES
}

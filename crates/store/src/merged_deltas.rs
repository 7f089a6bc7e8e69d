//! Merging of each job's deltas within a transaction, so that thousands cost little more than one.
//!
//! A delta is applied only if it directly follows the stored one. So after a commit with an unknown outcome, the same
//! delta can safely be sent again.

use std::collections::BTreeMap;

use http_api::ShardError;
use range_set_blaze::RangeSetBlaze;
use scheduler::{Claim, Delta, JobEnd};
use shared::ids::{JobId, ShardIndex};
use shared::reduce::ReducerState;
use shared::wire::{Misses, ShardResult};

use super::jobs::Sharing;
use super::writer::CommitOutcome;
use crate::error::StoreError;

/// The stored state of a job. `Ended` and `Open` carry the sequence number of its last delta.
#[derive(Debug, Clone, Copy)]
pub(super) enum Found {
    Unknown,
    Ended(u64),
    Open(u64),
}

/// All deltas of one job in one transaction, merged.
#[derive(Debug)]
pub(super) struct MergedDelta<'d> {
    pub(super) completed: RangeSetBlaze<u64>,
    pub(super) skipped: RangeSetBlaze<u64>,
    pub(super) rows: Vec<&'d [(ShardIndex, ShardResult)]>,
    pub(super) errors: Vec<ShardError>,
    pub(super) misses: Vec<&'d (u64, Misses)>,
    pub(super) reducer_state: Option<&'d ReducerState>,
    /// The sequence number and claim of the delta that requests or releases shards. There is at most one, because the
    /// next waits for its outcome.
    pub(super) asks: Option<(u64, &'d Claim)>,
    /// The latest request to pause (true) or resume (false) the job.
    pub(super) pause_request: Option<bool>,
    pub(super) last: &'d Delta,
}

/// The merged deltas of each job in a transaction.
#[derive(Debug, Default)]
pub(super) struct MergedDeltas<'d>(BTreeMap<JobId, MergedDelta<'d>>);

impl<'d> MergedDeltas<'d> {
    /// Merges a delta into its job's if it is the next in sequence. `find` looks the job up if this transaction has no
    /// delta for it yet.
    pub(super) fn fold<E>(
        &mut self,
        delta: &'d Delta,
        find: impl FnOnce() -> Result<Found, E>,
    ) -> Result<CommitOutcome, E> {
        let known = self.0.get(&delta.job);
        let found = match known {
            Some(folded) => Found::Open(folded.last.seq),
            None => find()?,
        };
        let stored = match found {
            Found::Unknown => return Ok(Err(StoreError::JobNotOpen)),
            Found::Ended(seq) if delta.seq <= seq => return Ok(Ok(Sharing::default())),
            Found::Ended(_) => return Ok(Err(StoreError::JobNotOpen)),
            Found::Open(seq) => seq,
        };
        if delta.seq <= stored {
            return Ok(Ok(Sharing::default()));
        }
        if delta.seq != stored + 1 {
            let seq = delta.seq;
            return Ok(Err(StoreError::Gap { stored, seq }));
        }
        if known.is_some_and(|folded| folded.last.end.is_some()) {
            return Ok(Err(StoreError::JobNotOpen));
        }
        self.0
            .entry(delta.job)
            .and_modify(|folded| folded.add(delta))
            .or_insert_with(|| MergedDelta::new(delta));
        Ok(Ok(Sharing::default()))
    }
}

impl<'d> IntoIterator for MergedDeltas<'d> {
    type Item = (JobId, MergedDelta<'d>);
    type IntoIter = std::collections::btree_map::IntoIter<JobId, MergedDelta<'d>>;

    fn into_iter(self) -> Self::IntoIter {
        self.0.into_iter()
    }
}

impl<'d> MergedDelta<'d> {
    fn new(delta: &'d Delta) -> Self {
        Self {
            completed: delta.completed.clone(),
            skipped: delta.skipped.clone(),
            rows: vec![&delta.rows],
            errors: delta.errors.clone(),
            misses: delta.misses.iter().collect(),
            reducer_state: delta.reducer_state.as_ref(),
            asks: asks(delta),
            pause_request: pause_request(delta),
            last: delta,
        }
    }

    /// Whether the job's results may still be read, which is false once the job has failed.
    pub(super) const fn is_readable(&self) -> bool {
        !matches!(self.last.end, Some(JobEnd::Failed(_)))
    }

    /// Whether shards have reported anything that belongs among the job's findings.
    pub(super) const fn has_reports(&self) -> bool {
        !self.errors.is_empty() || !self.misses.is_empty() || self.last.failure.is_some()
    }

    fn add(&mut self, delta: &'d Delta) {
        self.completed |= &delta.completed;
        self.skipped |= &delta.skipped;
        self.rows.push(&delta.rows);
        self.errors.extend_from_slice(&delta.errors);
        self.misses.extend(&delta.misses);
        self.reducer_state = delta.reducer_state.as_ref().or(self.reducer_state);
        self.asks = asks(delta).or(self.asks);
        self.pause_request = pause_request(delta).or(self.pause_request);
        self.last = delta;
    }
}

fn asks(delta: &Delta) -> Option<(u64, &Claim)> {
    let claim = delta.claim.as_ref().filter(|it| it.asks())?;
    Some((delta.seq, claim))
}

fn pause_request(delta: &Delta) -> Option<bool> {
    let is_requested = delta.claim.as_ref().is_none_or(|claim| claim.is_switched);
    is_requested.then_some(delta.is_paused)
}

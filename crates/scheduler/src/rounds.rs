//! Bounded round-robin scans of a queue.
//!
//! A step may examine only a few entries. If it always began at the front, entries behind unservable ones
//! would starve.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use shared::ids::JobId;

use crate::event::Owner;

/// The cursor of a round-robin scan.
#[derive(Debug)]
pub(crate) struct Round<T> {
    last: Option<T>,
}

impl<T> Default for Round<T> {
    fn default() -> Self {
        Self { last: None }
    }
}

impl<T: Copy + Ord> Round<T> {
    /// Up to `most` entries after the cursor, wrapping around. A queue of at most that length is returned
    /// whole and in order.
    pub(crate) fn look(&mut self, queue: &BTreeSet<T>, most: usize) -> Vec<T> {
        let last = self.last.filter(|_| queue.len() > most);
        let behind = last.map_or(Bound::Unbounded, Bound::Excluded);
        let rest = queue.range((behind, Bound::Unbounded));
        let before = last.into_iter().flat_map(|last| queue.range(..=last));
        self.note(rest.chain(before).take(most).copied().collect())
    }

    fn note(&mut self, found: Vec<T>) -> Vec<T> {
        self.last = found.last().copied();
        found
    }
}

/// A worker's cursors after its last unsuccessful scan of the jobs.
#[derive(Debug, Default)]
pub(crate) struct JobsRound {
    pub(crate) owners: Round<(u64, Owner)>,
    pub(crate) jobs: BTreeMap<Owner, Round<(u64, JobId)>>,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A scheduler step examines a bounded number of candidates, and later steps reach the rest.
    #[test]
    fn scan_wraps_around_after_cursor_entry_is_removed() {
        let mut queue: BTreeSet<u32> = (0..5).collect();
        let mut round = Round::default();
        assert_eq!(round.look(&queue, 2), [0, 1]);
        queue.remove(&1);
        assert_eq!(round.look(&queue, 2), [2, 3]);
        assert_eq!(round.look(&queue, 2), [4, 0]);
    }

    #[test]
    fn short_queue_is_scanned_whole_and_in_order() {
        let queue: BTreeSet<u32> = (0..3).collect();
        let mut round = Round::default();
        for _ in 0..3 {
            assert_eq!(round.look(&queue, 3), [0, 1, 2]);
        }
    }
}

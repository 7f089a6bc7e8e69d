//! Retry queue of shards, grouped by the workers that failed them or the devices that already voted on them.

use std::collections::{BTreeMap, BTreeSet};

use shared::ids::WorkerId;

/// Waiting shards, grouped by who has tried them. One broken device may fail very many shards, but few workers fail
/// any, so there are few groups.
#[derive(Debug)]
pub(crate) struct Retries<W = WorkerId> {
    groups: BTreeMap<Vec<W>, BTreeSet<u64>>,
    len: usize,
}

impl<W> Default for Retries<W> {
    fn default() -> Self {
        Self {
            groups: BTreeMap::new(),
            len: 0,
        }
    }
}

impl<W: Clone + Ord> Retries<W> {
    /// Adds a shard to the group `tried`, which must be sorted.
    pub(crate) fn insert(&mut self, shard: u64, tried: &[W]) {
        let is_new = match self.groups.get_mut(tried) {
            Some(group) => group.insert(shard),
            None => {
                let group = BTreeSet::from([shard]);
                self.groups.insert(tried.to_vec(), group).is_none()
            }
        };
        self.len += usize::from(is_new);
    }

    /// Removes a shard from the group `tried`. Returns whether it was there.
    pub(crate) fn remove(&mut self, shard: u64, tried: &[W]) -> bool {
        let Some(group) = self.groups.get_mut(tried) else {
            return false;
        };
        let was_there = group.remove(&shard);
        if group.is_empty() {
            self.groups.remove(tried);
        }
        self.len -= usize::from(was_there);
        was_there
    }

    /// Returns the number of shards in the group `tried`.
    pub(crate) fn len_of(&self, tried: &[W]) -> usize {
        self.groups.get(tried).map_or(0, BTreeSet::len)
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Returns the shards of the groups that `may_run` accepts. Shards that nobody has tried come last.
    pub(crate) fn shards(&self, may_run: impl Fn(&[W]) -> bool) -> impl Iterator<Item = u64> {
        let groups = self.groups.iter().rev();
        let accepted = groups.filter(move |(tried, _)| may_run(tried));
        accepted.flat_map(|(_, group)| group.iter().copied())
    }
}

#[cfg(test)]
impl<W: Clone + Ord> Retries<W> {
    pub(crate) fn contains(&self, shard: u64) -> bool {
        self.groups.values().any(|group| group.contains(&shard))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tried(name: &str) -> Vec<WorkerId> {
        vec![name.parse().unwrap()]
    }

    #[test]
    fn previously_tried_shards_are_retried_first() {
        let mut retries = Retries::default();
        let (ann, bob) = (tried("ann"), tried("bob"));
        retries.insert(1, &[]);
        retries.insert(2, &ann);
        retries.insert(3, &bob);
        let not_ann = |tried: &[WorkerId]| tried != ann;
        assert_eq!(Vec::from_iter(retries.shards(not_ann)), [3, 1]);
        assert_eq!(Vec::from_iter(retries.shards(|_| true)), [3, 2, 1]);
    }

    #[test]
    fn remove_needs_the_matching_group() {
        let mut retries = Retries::default();
        let (ann, bob) = (tried("ann"), tried("bob"));
        retries.insert(1, &ann);
        assert!(!retries.remove(1, &bob));
        assert!(retries.remove(1, &ann));
        assert!(!retries.remove(1, &ann));
        assert!(retries.is_empty() && retries.groups.is_empty());
    }
}

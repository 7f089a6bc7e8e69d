//! A map with change tracking.
//!
//! Mutable access marks an entry as changed, so code that changes a job or session cannot forget to have it
//! requeued or persisted.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Deref;

#[derive(Debug)]
pub(crate) struct Watched<K, V> {
    all: BTreeMap<K, V>,
    changed: BTreeSet<K>,
}

impl<K, V> Default for Watched<K, V> {
    fn default() -> Self {
        Self {
            all: BTreeMap::new(),
            changed: BTreeSet::new(),
        }
    }
}

/// Reading marks nothing as changed.
impl<K, V> Deref for Watched<K, V> {
    type Target = BTreeMap<K, V>;

    fn deref(&self) -> &Self::Target {
        &self.all
    }
}

impl<K: Copy + Ord, V> Watched<K, V> {
    /// Mutable access that marks the entry as changed.
    pub(crate) fn change(&mut self, id: K) -> Option<&mut V> {
        let found = self.all.get_mut(&id);
        if found.is_some() {
            self.changed.insert(id);
        }
        found
    }

    /// Mutable access without marking, for bookkeeping that affects neither queue position nor stored state.
    pub(crate) fn get_mut_unmarked(&mut self, id: K) -> Option<&mut V> {
        self.all.get_mut(&id)
    }

    pub(crate) fn insert(&mut self, id: K, new: V) {
        self.all.insert(id, new);
        self.changed.insert(id);
    }

    pub(crate) fn remove(&mut self, id: K) -> Option<V> {
        self.changed.remove(&id);
        self.all.remove(&id)
    }

    /// The changed entries.
    pub(crate) fn changed(&self) -> impl Iterator<Item = &V> {
        self.changed.iter().filter_map(|id| self.all.get(id))
    }

    /// Visits the changed entries, which stay marked.
    pub(crate) fn for_each_changed(&mut self, mut look: impl FnMut(&mut V)) {
        let Self { all, changed } = self;
        for id in &*changed {
            if let Some(found) = all.get_mut(id) {
                look(found);
            }
        }
    }

    /// Takes one changed entry and clears its mark.
    pub(crate) fn pop_changed(&mut self) -> Option<(K, &mut V)> {
        let id = self.changed.pop_first()?;
        self.all.get_mut(&id).map(|found| (id, found))
    }

    /// Mutable access that clears the mark, for callers that handle the changes at once.
    pub(crate) fn settle(&mut self, id: K) -> Option<&mut V> {
        self.changed.remove(&id);
        self.all.get_mut(&id)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entry_stays_marked_until_popped_or_settled() {
        let mut watched = Watched::default();
        watched.insert(1, 'a');
        watched.insert(2, 'b');
        assert_eq!(watched.pop_changed(), Some((1, &mut 'a')));
        assert_eq!(watched.settle(2), Some(&mut 'b'));
        assert_eq!(watched.pop_changed(), None);

        *watched.get_mut_unmarked(1).unwrap() = 'c';
        assert_eq!(watched.get(&1), Some(&'c'));
        assert_eq!(watched.pop_changed(), None, "bookkeeping is no change");

        *watched.change(2).unwrap() = 'd';
        let mut seen = Vec::new();
        watched.for_each_changed(|it| seen.push(*it));
        assert_eq!(seen, ['d']);
        assert_eq!(watched.pop_changed(), Some((2, &mut 'd')));
    }

    #[test]
    fn removed_entry_is_not_reported_as_changed() {
        let mut watched = Watched::default();
        watched.insert(1, 'a');
        assert_eq!(watched.remove(1), Some('a'));
        assert_eq!(watched.change(1), None);
        assert_eq!(watched.pop_changed(), None);
    }
}

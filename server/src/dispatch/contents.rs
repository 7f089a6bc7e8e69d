//! Content-addressed cache of running jobs' code and args, for workers to fetch. Jobs with identical content share one
//! copy.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use shared::ids::{Digest32, JobId};
use shared::job::SharedText;

#[derive(Debug, Default)]
pub(super) struct Contents(BTreeMap<Digest32, Content>);

/// A string, with a reference count for each running job that uses it.
#[derive(Debug)]
struct Content {
    text: SharedText,
    users: BTreeMap<JobId, u8>,
}

impl Contents {
    /// Retains a string until it has been released as many times. A duplicate is replaced by the retained copy.
    pub(super) fn keep(&mut self, text: &mut SharedText, job: JobId) -> Digest32 {
        let hash = Digest32::of(text.as_bytes());
        let content = self.0.entry(hash).or_insert_with(|| Content {
            text: text.clone(),
            users: BTreeMap::new(),
        });
        *content.users.entry(job).or_default() += 1;
        *text = content.text.clone();
        hash
    }

    pub(super) fn release(&mut self, hash: Digest32, job: JobId) {
        let Some(content) = self.0.get_mut(&hash) else {
            return;
        };
        if let Entry::Occupied(mut uses) = content.users.entry(job) {
            *uses.get_mut() -= 1;
            if *uses.get() == 0 {
                uses.remove();
            }
        }
        if content.users.is_empty() {
            self.0.remove(&hash);
        }
    }

    pub(super) fn jobs(&self, hash: Digest32) -> impl Iterator<Item = JobId> {
        let users = self.0.get(&hash).map(|content| content.users.keys());
        users.into_iter().flatten().copied()
    }

    pub(super) fn get(&self, hash: Digest32) -> Option<&SharedText> {
        self.0.get(&hash).map(|content| &content.text)
    }

    #[cfg(test)]
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }
}

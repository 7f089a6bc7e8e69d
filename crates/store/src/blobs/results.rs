//! Each API key's fair share of the database's storage quota, so that one key's results cannot fill the disk for all.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quota::Claim;
use shared::ids::JobId;

use super::budget::Measurement;
use super::usage::Account;

/// An API key is throttled for exceeding its storage share only if its data is more than 1/`BLAMED_PART` of the
/// database.
const BLAMED_PART: u64 = 64;
/// While nothing is free, no key with more data than this is spared. With the most keys that a server may have, the
/// spared ones together stay within the disk space that is kept free.
const MAX_SPARED_BYTES: u64 = 1 << 20;

#[derive(Debug, Default)]
pub(super) struct Results {
    /// The keys that had used up their share at the last check.
    full: Mutex<Vec<Arc<str>>>,
    /// The jobs that wait because a result file does not fit into the storage quota. Each has the file's size on disk,
    /// and the account of the API key whose quota the file counts against.
    blocked_jobs: Mutex<BTreeMap<JobId, (u64, Account)>>,
}

impl Results {
    /// Returns whether a key had used up its share at the last check.
    pub(super) fn is_over_quota(&self, key: &str) -> bool {
        self.full().iter().any(|full| **full == *key)
    }

    /// Returns the API keys that have used up their share of the storage quota, and remembers them for `is_over_quota`.
    pub(super) fn over_quota(
        &self,
        database: &Measurement,
        claim: impl Fn(&str) -> Claim,
    ) -> Vec<Arc<str>> {
        // Even with nothing free, a key that holds little is not throttled, so that no key can lock out the others.
        let little = database.bytes / BLAMED_PART;
        let full = database
            .by_key
            .iter()
            .filter(|&(key, &own)| match database.free {
                Some(free) => own > little && own > claim(key).most_of(own + free),
                None => own > little.min(MAX_SPARED_BYTES),
            });
        let full = Vec::from_iter(full.map(|(key, _)| Arc::clone(key)));
        self.full().clone_from(&full);
        full
    }

    pub(super) fn blocked_jobs(&self) -> MutexGuard<'_, BTreeMap<JobId, (u64, Account)>> {
        self.blocked_jobs
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn full(&self) -> MutexGuard<'_, Vec<Arc<str>>> {
        self.full.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_is_over_quota_above_seven_eighths_until_results_are_deleted() {
        let results = Results::default();
        let beyond = |own: u64, is_contended| {
            let claim = |key: &str| Claim {
                key: key.into(),
                is_contended,
            };
            let database = Measurement {
                bytes: own + 100,
                by_key: [("ada".into(), own), ("ben".into(), 100)].into(),
                total: own + 100,
                free: Some(8_000 - own),
            };
            results.over_quota(&database, claim).join(" ")
        };
        assert_eq!(beyond(7_010, false), "");
        assert_eq!(beyond(7_010, true), "ada");
        assert!(results.is_over_quota("ada"));
        assert_eq!(beyond(7_000, true), "");
        assert!(!results.is_over_quota("ada"));
    }

    #[test]
    fn with_nothing_free_only_keys_that_hold_little_are_spared() {
        let over_quota = |sizes: &[u64]| {
            let keys = sizes.iter().enumerate();
            let database = Measurement {
                bytes: sizes.iter().sum(),
                by_key: keys
                    .map(|(at, own)| (at.to_string().into(), *own))
                    .collect(),
                ..Measurement::default()
            };
            Results::default()
                .over_quota(&database, |_| Claim::default())
                .len()
        };
        assert_eq!(over_quota(&[5_000]), 1, "the only key");
        assert_eq!(over_quota(&[1 << 30, MAX_SPARED_BYTES]), 1);
        assert_eq!(over_quota(&[MAX_SPARED_BYTES + 1; 300]), 300);
    }
}

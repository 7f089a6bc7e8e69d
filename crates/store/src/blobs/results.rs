//! Each API key's fair share of the database's storage quota, so that one key's results cannot fill the disk for all.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use quota::Claim;
use shared::ids::JobId;

use super::budget::{Exhausted, Measurement};
use super::usage::Account;

/// An API key is throttled for exceeding its storage share only if its data is more than 1/`BLAMED_PART` of the
/// database.
const BLAMED_PART: u64 = 64;

#[derive(Debug, Default)]
pub struct Results {
    /// The keys that had used up their share at the last check.
    full: Mutex<Vec<Arc<str>>>,
    /// The jobs that wait because a result file does not fit into the storage quota. Each has the file's size on disk,
    /// and the account of the API key whose quota the file counts against.
    blocked_jobs: Mutex<BTreeMap<JobId, (u64, Account)>>,
}

impl Results {
    /// Checks that a key may submit another job.
    pub fn check_share(&self, key: &str) -> Result<(), Exhausted> {
        match self.full().iter().any(|full| **full == *key) {
            true => Err(Exhausted::Jobs),
            false => Ok(()),
        }
    }

    /// Returns the API keys that have used up their share of the storage quota, and remembers them for `check_share`.
    pub(super) fn over_quota(
        &self,
        database: &Measurement,
        claim: impl Fn(&str) -> Claim,
    ) -> Vec<Arc<str>> {
        let free = database.free.unwrap_or_default();
        // Even with nothing free, a key that holds little is not throttled.
        let full = database.by_key.iter().filter(|&(key, &own)| {
            own > claim(key).most_of(own + free) && own > database.bytes / BLAMED_PART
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
                free: Some(8_000 - own),
            };
            results.over_quota(&database, claim).join(" ")
        };
        assert_eq!(beyond(7_010, false), "");
        assert_eq!(beyond(7_010, true), "ada");
        assert_eq!(results.check_share("ada"), Err(Exhausted::Jobs));
        assert_eq!(beyond(7_000, true), "");
        assert_eq!(results.check_share("ada"), Ok(()));
    }
}

//! What each key's results take of the budget, so that none fills it for all (`limits/shares`).
//!
//! The store does not say whose its bytes are. So they are counted for each job as they are written, from the start of the
//! server on.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use shared::ids::JobId;

use crate::limits::Claim;

/// Jobs that are counted. Beyond them those are forgotten that take no more than the mean.
const MAX_JOBS: usize = 1 << 16;

#[derive(Debug, Default)]
pub(crate) struct Results(Mutex<HashMap<JobId, Written>>);

#[derive(Debug)]
struct Written {
    key: Arc<str>,
    bytes: u64,
    /// When the job expires, if nothing more is written.
    until: Option<Instant>,
}

impl Results {
    /// A job that is kept for so long after its end has more of them.
    pub(crate) fn add(&self, job: JobId, key: &Arc<str>, bytes: u64, kept: Option<Duration>) {
        let mut jobs = self.jobs();
        let written = Written {
            key: Arc::clone(key),
            bytes: bytes + jobs.get(&job).map_or(0, |it| it.bytes),
            until: kept.and_then(|kept| Instant::now().checked_add(kept)),
        };
        jobs.insert(job, written);
        if jobs.len() > MAX_JOBS {
            let mean = jobs.values().map(|it| it.bytes).sum::<u64>() / MAX_JOBS as u64;
            jobs.retain(|_, it| it.bytes > mean);
        }
    }

    /// The job was deleted.
    pub(crate) fn forget(&self, job: JobId) {
        self.jobs().remove(&job);
    }

    /// The keys that have had their share, where all results take `stored` bytes and `free` are left.
    pub(super) fn beyond_share(
        &self,
        (stored, free): (u64, u64),
        claim: impl Fn(&str) -> Claim,
    ) -> Vec<Arc<str>> {
        let (mut jobs, now) = (self.jobs(), Instant::now());
        jobs.retain(|_, it| it.until.is_none_or(|until| until > now));
        let mut keys: BTreeMap<Arc<str>, u64> = BTreeMap::new();
        for written in jobs.values() {
            *keys.entry(Arc::clone(&written.key)).or_default() += written.bytes;
        }
        drop(jobs);
        // Short results take less on the disk than they count for.
        let part = (stored as f64 / keys.values().sum::<u64>() as f64).min(1.0);
        keys.retain(|key, bytes| {
            let own = (*bytes as f64 * part) as u64;
            own > claim(key).most_of(own + free)
        });
        keys.into_keys().collect()
    }

    fn jobs(&self) -> MutexGuard<'_, HashMap<JobId, Written>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_results_of_a_key_leave_an_eighth_to_others_until_some_are_deleted() {
        let results = Results::default();
        let beyond = |stored, has_rivals| {
            let claim = |key: &str| Claim {
                key: key.into(),
                has_rivals,
            };
            results
                .beyond_share((stored, 8_100 - stored), claim)
                .join(" ")
        };
        let job = |name| JobId::from_random([name; 16]);
        results.add(job(1), &"ben".into(), 100, None);
        results.add(job(2), &"ada".into(), 7_000, None);
        assert_eq!(beyond(7_100, true), "");
        results.add(job(2), &"ada".into(), 10, None);
        assert_eq!(beyond(7_110, true), "ada");
        assert_eq!(beyond(7_110, false), "");
        results.add(job(3), &"ben".into(), 9_000, Some(Duration::ZERO));
        assert_eq!(
            beyond(7_110, true),
            "ada",
            "what has expired counts no more"
        );
        results.forget(job(2));
        assert_eq!(beyond(7_110, true), "");
    }
}

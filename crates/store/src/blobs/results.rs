//! The quota of each key for jobs and results, so that one key cannot fill the disk for all.
//!
//! SQLite cannot attribute bytes to keys, so they are counted here per job, from the start of the server on. PostgreSQL
//! counts them itself.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use quota::Claim;
use shared::ids::JobId;

use super::budget::Exhausted;
use crate::blob_index::JobUsage;

/// The limit on jobs that are tracked individually. Above it, those of at most the mean size are merged per key.
const MAX_JOBS: usize = 1 << 16;
/// A key is throttled only if it holds more than 1/`BLAMED_PART` of the bytes of all jobs.
const BLAMED_PART: u64 = 64;

/// The size of a job without results.
const EMPTY_JOB_BYTES: u64 = 512;

#[derive(Debug, Default)]
pub struct Results {
    counted: Mutex<Counted>,
    /// The keys that had used up their share at the last check.
    full: Mutex<Vec<Arc<str>>>,
}

#[derive(Debug, Default)]
struct Counted {
    apart: HashMap<JobId, Written>,
    /// Merged groups of a key's small jobs from about the same time, each with its number of jobs.
    together: Vec<(Written, u64)>,
}

#[derive(Debug)]
struct Written {
    key: Arc<str>,
    bytes: u64,
    /// The job's expiry, unless more is written.
    until: Option<Instant>,
}

impl Counted {
    fn merge_small(&mut self) {
        let mean = self.apart.values().map(|it| it.bytes).sum::<u64>() / MAX_JOBS as u64;
        for (_, small) in self.apart.extract_if(|_, it| it.bytes <= mean) {
            let last = self.together.iter_mut().rfind(|it| it.0.key == small.key);
            match last.filter(|(_, jobs)| *jobs < MAX_JOBS as u64) {
                Some((written, jobs)) => {
                    written.bytes += small.bytes;
                    written.until = written.until.max(small.until);
                    *jobs += 1;
                }
                None => self.together.push((small, 1)),
            }
        }
    }

    /// Drops expired jobs, and returns the bytes of each key.
    fn bytes(&mut self) -> BTreeMap<Arc<str>, u64> {
        let now = Instant::now();
        let is_kept = |it: &Written| it.until.is_none_or(|until| until > now);
        self.apart.retain(|_, it| is_kept(it));
        self.together.retain(|(it, jobs)| is_kept(it) && *jobs > 0);
        let mut keys: BTreeMap<Arc<str>, u64> = BTreeMap::new();
        for written in self
            .apart
            .values()
            .chain(self.together.iter().map(|it| &it.0))
        {
            *keys.entry(Arc::clone(&written.key)).or_default() += written.bytes;
        }
        keys
    }
}

impl Results {
    /// Charges `bytes` more to a job, which is `kept` for that long after it ends.
    pub fn add(&self, job: JobId, key: &Arc<str>, bytes: u64, kept: Option<Duration>) {
        let mut counted = self.counted();
        let written = Written {
            key: Arc::clone(key),
            bytes: bytes + counted.apart.get(&job).map_or(0, |it| it.bytes),
            until: kept.and_then(|kept| Instant::now().checked_add(kept)),
        };
        counted.apart.insert(job, written);
        if counted.apart.len() > MAX_JOBS {
            counted.merge_small();
        }
    }

    /// Stops charging a job for `bytes` of deleted results.
    pub(super) fn subtract(&self, job: JobId, bytes: u64) {
        if let Some(written) = self.counted().apart.get_mut(&job) {
            written.bytes = written.bytes.saturating_sub(bytes).max(EMPTY_JOB_BYTES);
        }
    }

    /// Stops charging for a deleted job. For one in a merged group, the group's average is subtracted.
    pub fn forget(&self, job: JobId, key: &str) {
        let mut counted = self.counted();
        if counted.apart.remove(&job).is_some() {
            return;
        }
        let mut together = counted.together.iter_mut();
        if let Some((written, jobs)) = together.find(|(it, jobs)| *it.key == *key && *jobs > 0) {
            written.bytes -= written.bytes / *jobs;
            *jobs -= 1;
        }
    }

    /// Checks that a key may submit another job.
    pub fn check_share(&self, key: &str) -> Result<(), Exhausted> {
        match self.full().iter().any(|it| **it == *key) {
            true => Err(Exhausted::Jobs),
            false => Ok(()),
        }
    }

    /// Returns the bytes of each key's jobs, scaled so that their sum is at most `stored`.
    pub(super) fn by_key(&self, usage: JobUsage, stored: u64) -> BTreeMap<Arc<str>, u64> {
        let mut keys = match usage {
            JobUsage::File(_) => self.counted().bytes(),
            JobUsage::ByKey(keys) => keys,
        };
        // Short results take less space on disk than they are charged.
        let part = (stored as f64 / keys.values().sum::<u64>() as f64).min(1.0);
        for bytes in keys.values_mut() {
            *bytes = (*bytes as f64 * part) as u64;
        }
        keys
    }

    /// Returns and remembers the keys that have used up their share, given `stored` bytes of results and `free` bytes
    /// left.
    pub(super) fn over_quota(
        &self,
        usage: JobUsage,
        (stored, free): (u64, u64),
        claim: impl Fn(&str) -> Claim,
    ) -> Vec<Arc<str>> {
        let mut keys = self.by_key(usage, stored);
        // Even with nothing free, a key that holds little is not throttled.
        keys.retain(|key, own| {
            *own > claim(key).most_of(*own + free) && *own > stored / BLAMED_PART
        });
        let full: Vec<_> = keys.into_keys().collect();
        self.full().clone_from(&full);
        full
    }

    fn counted(&self) -> MutexGuard<'_, Counted> {
        self.counted.lock().unwrap_or_else(PoisonError::into_inner)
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
        let beyond = |stored, is_contended| {
            let claim = |key: &str| Claim {
                key: key.into(),
                is_contended,
            };
            results
                .over_quota(JobUsage::File(stored), (stored, 8_100 - stored), claim)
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
        assert_eq!(beyond(7_110, true), "ada", "expired jobs are not counted");
        results.forget(job(2), "ada");
        assert_eq!(beyond(7_110, true), "");
    }

    #[test]
    fn merging_small_jobs_preserves_total_usage() {
        let (results, key) = (Results::default(), "ada".into());
        let jobs = (0..200_000_u128).map(|it| JobId::from_random(it.to_le_bytes()));
        for job in jobs.clone() {
            results.add(job, &key, 10, None);
        }
        assert!(results.counted().apart.len() <= MAX_JOBS);
        assert_eq!(results.counted().bytes()[&key], 2_000_000);
        for job in jobs.skip(1) {
            results.forget(job, &key);
        }
        assert_eq!(results.counted().bytes()[&key], 10);
    }
}

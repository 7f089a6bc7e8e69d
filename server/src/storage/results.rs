//! What each key's jobs and their results take of the budget, so that none fills it for all (`limits/shares`).
//!
//! The store does not say whose its bytes are. So they are counted for each job as they are written, from the start of the
//! server on.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use shared::ids::JobId;

use super::budget::Exhausted;
use crate::limits::Claim;

/// Jobs that are counted apart. Beyond them those that take no more than the mean are counted together, for each key.
const MAX_JOBS: usize = 1 << 16;
/// A key is held back only once it has one in so many parts of what all jobs take.
const BLAMED_PART: u64 = 64;

#[derive(Debug, Default)]
pub(crate) struct Results {
    written: Mutex<HashMap<Subject, Written>>,
    /// The keys that have had their share, as of the last look.
    full: Mutex<Vec<Arc<str>>>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
enum Subject {
    Job(JobId),
    /// Small jobs of a key. Deleting one of them takes nothing off.
    Rest(Arc<str>),
}

#[derive(Debug)]
struct Written {
    key: Arc<str>,
    bytes: u64,
    /// When the job expires, if nothing more is written.
    until: Option<Instant>,
}

impl Results {
    /// A job that is kept for so long after its end takes more.
    pub(crate) fn add(&self, job: JobId, key: &Arc<str>, bytes: u64, kept: Option<Duration>) {
        let mut jobs = self.jobs();
        let written = Written {
            key: Arc::clone(key),
            bytes,
            until: kept.and_then(|kept| Instant::now().checked_add(kept)),
        };
        add(&mut jobs, Subject::Job(job), written);
        if jobs.len() > MAX_JOBS {
            let mean = jobs.values().map(|it| it.bytes).sum::<u64>() / MAX_JOBS as u64;
            let small: Vec<_> = jobs.extract_if(|_, it| it.bytes <= mean).collect();
            for (_, written) in small {
                add(&mut jobs, Subject::Rest(Arc::clone(&written.key)), written);
            }
        }
    }

    /// The job was deleted.
    pub(crate) fn forget(&self, job: JobId) {
        self.jobs().remove(&Subject::Job(job));
    }

    /// Whether a key may submit another job.
    pub(crate) fn check_share(&self, key: &str) -> Result<(), Exhausted> {
        match self.full().iter().any(|it| **it == *key) {
            true => Err(Exhausted::Jobs),
            false => Ok(()),
        }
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
            // Where nothing is free, who has little is not to blame.
            own > claim(key).most_of(own + free) && own > stored / BLAMED_PART
        });
        let full: Vec<_> = keys.into_keys().collect();
        self.full().clone_from(&full);
        full
    }

    fn jobs(&self) -> MutexGuard<'_, HashMap<Subject, Written>> {
        self.written.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn full(&self) -> MutexGuard<'_, Vec<Arc<str>>> {
        self.full.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn add(all: &mut HashMap<Subject, Written>, subject: Subject, mut written: Written) {
    if let Some(before) = all.get(&subject) {
        written.bytes += before.bytes;
        written.until = written.until.max(before.until);
    }
    all.insert(subject, written);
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

    #[test]
    fn very_many_small_jobs_count_as_much_as_one_large() {
        let (results, key) = (Results::default(), "ada".into());
        for number in 0..200_000_u128 {
            results.add(JobId::from_random(number.to_le_bytes()), &key, 10, None);
        }
        assert!(results.jobs().len() <= MAX_JOBS);
        let bytes = results.jobs().values().map(|it| it.bytes).sum::<u64>();
        assert_eq!(bytes, 2_000_000);
    }
}

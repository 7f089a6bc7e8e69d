//! Bounded per-job records, which evict the oldest job.

use indexmap::IndexMap;
use shared::ids::JobId;

const CAPACITY: usize = 64;

/// Returns the record of `job`, inserting a default one if needed. At capacity, that evicts the oldest job.
pub(super) fn entry<T: Default>(known: &mut IndexMap<JobId, T>, job: JobId) -> &mut T {
    if !known.contains_key(&job) && known.len() == CAPACITY {
        known.shift_remove_index(0);
    }
    known.entry(job).or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn oldest_job_record_is_evicted_first() {
        let job = |n: usize| JobId::from_random([u8::try_from(n).unwrap(); 16]);
        let mut known = IndexMap::default();
        for n in 0..=CAPACITY {
            *entry(&mut known, job(n)) = n;
        }
        assert_eq!(known.get(&job(0)), None);
        assert_eq!(known.get(&job(1)), Some(&1));
        assert_eq!(known.get(&job(CAPACITY)), Some(&CAPACITY));
    }
}

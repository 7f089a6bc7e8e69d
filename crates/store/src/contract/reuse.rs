//! Contract tests of jobs that start with the results of an earlier one.

use range_set_blaze::RangeSetBlaze;
use scheduler::{Delta, JobEnd};
use shared::ids::ShardIndex;

use super::samples::{StoreLocation, add_rows, collecting_job, delta, job_id, persist};
use crate::{ReusedRange, ReusedResults, Reusing};

fn reused(ranges: &[(u64, u64, u64)]) -> ReusedResults {
    let range = |&(from, to, count)| ReusedRange {
        job: job_id(1),
        from,
        to,
        count,
    };
    ReusedResults {
        ranges: ranges.iter().map(range).collect(),
    }
}

pub(crate) async fn reused_results_are_completed_shards_that_outlive_their_source(
    location: &impl StoreLocation,
) {
    let store = location.open();
    store.insert_job(collecting_job(1, 3)).await.unwrap();
    // The length of a value identifies its shard.
    add_rows(&*store, 1, 1, &[0], 1).await;
    add_rows(&*store, 1, 2, &[1], 2).await;
    add_rows(&*store, 1, 3, &[2], 3).await;
    let end = Delta {
        completed: RangeSetBlaze::new(),
        end: Some(JobEnd::Reduced),
        ..delta(job_id(1), 4, 0..=0)
    };
    persist(&*store, end).await.unwrap();

    let results = reused(&[(2, 0, 1), (0, 2, 2)]);
    let inserted = store.insert_reusing(collecting_job(2, 5), results).await;
    let Reusing::Unfinished(job) = inserted.unwrap() else {
        panic!("two shards are left")
    };
    assert_eq!(job.completed, RangeSetBlaze::from_iter([0, 2, 3]));
    store.remove_job(job_id(1)).await.unwrap();
    store.close().await.unwrap();
    drop(store);

    let store = location.open();
    let resumed = store.unfinished_jobs().await.unwrap().remove(0);
    assert_eq!(resumed.completed, job.completed);
    assert_eq!(resumed.stored.progress.completed, 3);
    assert_eq!(store.rows(job_id(2), ShardIndex(0)).await.unwrap().len(), 3);
    let arrivals = store.arrivals(job_id(2), 0).await.unwrap().into_iter();
    let arrivals = arrivals.map(|it| (it.position, it.shard.0, it.result.value.unwrap().len()));
    assert_eq!(Vec::from_iter(arrivals), [(1, 0, 3), (2, 2, 1), (3, 3, 2)]);
}

pub(crate) async fn unfinished_job_cannot_be_reused(location: &impl StoreLocation) {
    let store = location.open();
    store.insert_job(collecting_job(1, 3)).await.unwrap();
    add_rows(&*store, 1, 1, &[0], 1).await;
    let inserted = store.insert_reusing(collecting_job(2, 5), reused(&[(0, 0, 1)]));
    assert_eq!(inserted.await.unwrap(), Reusing::EarlierChanged);
    assert_eq!(store.job(job_id(2)).await.unwrap(), None);
}

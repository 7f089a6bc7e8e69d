use std::time::Duration;

use scheduler::{Delta, JobEnd};
use shared::ids::{Digest32, ShardIndex};
use shared::time::UnixMillis;

use super::samples::{StoreLocation, add_rows, all_jobs, call_job, delta, job_id, persist};
use crate::{JobRemoval, NewJob, Receipt, Store, StoreError, Stored};

async fn end(store: &dyn Store, number: u8, seq: u64, end: JobEnd) {
    let end = Delta {
        completed: Default::default(),
        end: Some(end),
        ..delta(job_id(number), seq, 0..=0)
    };
    persist(store, end).await.unwrap();
}

async fn usage(store: &dyn Store) -> u64 {
    let usage = store.job_usage().await.unwrap();
    usage
        .file_bytes
        .unwrap_or_else(|| usage.by_key.values().sum())
}

/// Returns the position and shard of each stored result.
async fn stored(store: &dyn Store, number: u8) -> Vec<(u64, u64)> {
    let arrivals = store.arrivals(job_id(number), 0).await.unwrap();
    arrivals
        .iter()
        .map(|it| (it.position, it.shard.0))
        .collect()
}

pub(crate) async fn program_is_stored_once_and_deleted_with_its_last_job(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    let (code, empty) = ("x".repeat(500_000), usage(&*store).await);
    for number in 1..=20 {
        store.insert_job(call_job(number, &code)).await.unwrap();
        end(&*store, number, 1, JobEnd::Cancelled).await;
    }
    // The jobs' items take 800 kB, and a copy of the code for each would take 10 MB.
    assert!((1_300_000..1_500_000).contains(&(usage(&*store).await - empty)));
    for number in 1..20 {
        store.remove_job(job_id(number)).await.unwrap();
    }
    drop(store);

    let store = location.open();
    let last = store.job(job_id(20)).await.unwrap().unwrap();
    assert_eq!(last.spec, call_job(20, &code).spec);
    store.remove_job(job_id(20)).await.unwrap();
    assert!(usage(&*store).await < empty + 100_000);
}

pub(crate) async fn acknowledged_results_are_deleted_with_their_files(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    let job = job_id(1);
    store.insert_job(call_job(1, "return item")).await.unwrap();
    let [own, shared, unplaced] = [&b"a"[..], b"b", b"c"].map(Digest32::of);
    for (shard, file) in [
        (Some(3), own),
        (Some(3), shared),
        (Some(2), shared),
        (None, unplaced),
    ] {
        let result = (job, shard.map(ShardIndex));
        store.add_result_file(result, file, 1).await.unwrap();
    }
    add_rows(&*store, 1, 1, &[3], 10).await;
    add_rows(&*store, 1, 2, &[0, 2], 10).await;
    let acknowledge = async |store: &dyn Store, owner: &str, seq| {
        let freed = store.acknowledge(job, owner.into(), Receipt::Through(seq));
        let mut orphans = store
            .remove_orphans(
                freed
                    .await
                    .unwrap()
                    .files
                    .into_iter()
                    .map(Stored::File)
                    .collect(),
                UnixMillis(0),
            )
            .await
            .unwrap();
        orphans.sort();
        orphans
    };
    assert_eq!(acknowledge(&*store, "another key", 3).await, []);
    assert_eq!(stored(&*store, 1).await, [(1, 3), (2, 0), (3, 2)]);

    assert_eq!(acknowledge(&*store, "", 2).await, [Stored::File(own)]);
    assert_eq!(acknowledge(&*store, "", 1).await, []);
    drop(store);
    let store = location.open();
    assert_eq!(store.receipt(job).await, Ok(Some(Receipt::Through(2))));
    assert_eq!(stored(&*store, 1).await, [(3, 2)]);
    let by_shard = store.rows(job, ShardIndex(0)).await;
    assert_eq!(
        by_shard,
        Err(StoreError::UnknownJob),
        "a part must not look whole"
    );
    assert_eq!(store.awaits_receipt(job).await, Ok(true));

    assert_eq!(
        acknowledge(&*store, "", u64::MAX).await,
        [Stored::File(shared)]
    );
    assert_eq!(store.receipt(job).await, Ok(Some(Receipt::Through(3))));
}

pub(crate) async fn a_job_outlives_its_acknowledged_results(location: &dyn StoreLocation) {
    let store = location.open();
    let (job, file, empty) = (job_id(1), Digest32::of(b"a"), usage(&*store).await);
    store.insert_job(call_job(1, "return item")).await.unwrap();
    store.add_result_file((job, None), file, 1).await.unwrap();
    let acknowledge = |seq| store.acknowledge(job, String::new(), Receipt::Through(seq));
    add_rows(&*store, 1, 1, &[0, 1], 200_000).await;
    assert!(!acknowledge(99).await.unwrap().is_complete);
    add_rows(&*store, 1, 2, &[2, 3], 10).await;
    assert_eq!(stored(&*store, 1).await, [(3, 2), (4, 3)]);
    end(&*store, 1, 3, JobEnd::Reduced).await;

    let freed = acknowledge(4).await.unwrap();
    assert_eq!((freed.is_complete, freed.files), (true, vec![file]));
    assert!(usage(&*store).await < empty + 20_000);
    let listed = all_jobs(&*store).await.remove(0);
    let items = listed.spec.program().unwrap().item_totals();
    assert_eq!((listed.progress.completed, items), (4, Some((4, 3))));
    assert_eq!(store.awaits_receipt(job).await, Ok(false));
}

pub(crate) async fn failed_job_keeps_files_until_its_last_result_is_acknowledged(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    for (number, ending) in [(1, JobEnd::Failed("why".into())), (2, JobEnd::Cancelled)] {
        let (job, file) = (job_id(number), Digest32::of(&[number]));
        store
            .insert_job(call_job(number, "return item"))
            .await
            .unwrap();
        let result = (job, Some(ShardIndex(1)));
        store.add_result_file(result, file, 1).await.unwrap();
        add_rows(&*store, number, 1, &[0, 1], 10).await;
        end(&*store, number, 2, ending).await;
        // Wait until the background cleanup has deleted the failed job's result rows. The sequence number of the job's
        // last result must still be available afterwards.
        let swept = async {
            while number == 1 && !stored(&*store, number).await.is_empty() {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
        };
        tokio::time::timeout(Duration::from_secs(120), swept)
            .await
            .unwrap();

        let acknowledge = |seq| store.acknowledge(job, String::new(), Receipt::Through(seq));
        let freed = acknowledge(1).await.unwrap();
        assert_eq!((freed.is_complete, freed.files), (false, Vec::new()));
        assert_eq!(
            store.is_result_file(file, crate::Viewer::Admin).await,
            Ok(true)
        );
        let freed = acknowledge(2).await.unwrap();
        assert_eq!((freed.is_complete, freed.files), (true, vec![file]));
    }
}

pub(crate) async fn only_results_that_await_acknowledgement_expire(location: &dyn StoreLocation) {
    let store = location.open();
    for number in 1..=3 {
        let job = NewJob {
            is_acknowledged: number != 2,
            ..call_job(number, "return item")
        };
        store.insert_job(job).await.unwrap();
        add_rows(&*store, number, 1, &[0], 10).await;
        if number != 3 {
            end(&*store, number, 2, JobEnd::Reduced).await;
        }
    }
    let abandoned = |before| store.abandoned_results(UnixMillis(before));
    assert_eq!(abandoned(0).await, Ok(Vec::new()));
    assert_eq!(
        abandoned(u64::MAX).await,
        Ok(vec![(job_id(1), String::new())])
    );
    for number in [1, 2] {
        let expired = store.acknowledge(job_id(number), String::new(), Receipt::Expired);
        expired.await.unwrap();
    }
    assert_eq!(store.receipt(job_id(1)).await, Ok(Some(Receipt::Expired)));
    assert_eq!(stored(&*store, 1).await, []);
    assert_eq!(stored(&*store, 2).await, [(1, 0)]);
    assert_eq!(abandoned(u64::MAX).await, Ok(Vec::new()));
}

pub(crate) async fn a_deleted_job_frees_its_quota_at_once(location: &dyn StoreLocation) {
    let store = location.open();
    let file = Digest32::of(b"a");
    store.insert_job(call_job(1, "return 1")).await.unwrap();
    let before = usage(&*store).await;
    store.insert_job(call_job(2, "return 2")).await.unwrap();
    store
        .add_result_file((job_id(2), None), file, 1)
        .await
        .unwrap();
    add_rows(&*store, 2, 1, &[0, 1, 2, 3], 1_000_000).await;
    end(&*store, 2, 2, JobEnd::Reduced).await;
    let removal = store.remove_job(job_id(2)).await.unwrap();
    assert!(matches!(removal, JobRemoval::Removed(_, files) if files == [file]));
    assert!(usage(&*store).await < before + 20_000);
    assert_eq!(
        store
            .remove_orphans(vec![Stored::File(file)], UnixMillis(0))
            .await,
        Ok(vec![Stored::File(file)])
    );
}

//! Tests of how many bytes count against each API key's storage quota. Both database backends must pass them.

use range_set_blaze::RangeSetBlaze;
use scheduler::{Delta, JobEnd};
use shared::ids::{ClientSessionId, Digest32};

use super::samples::{
    StoreLocation, add_rows, call_job, collecting_job, delta, job_id, persist, sharded_job, usage,
};
use super::scripts::report;
use super::timelines::part;
use crate::{
    IdempotencyKey, IdempotencyRecord, NewJob, Outcome, Receipt, ReusedRange, ReusedResults, Store,
    StoredResponse, TimelineSubject,
};

const LARGE_BYTES: usize = 100_000;

fn of_ada(job: NewJob) -> NewJob {
    NewJob {
        owner: "ada".into(),
        ..job
    }
}

/// Asserts that the storage usage of the API key "ada", divided by `LARGE_BYTES` and rounded down, is `count`, and that
/// the server's own key uses no storage.
async fn assert_large_values(store: &dyn Store, count: u64) {
    let used = usage(store, "ada").await;
    assert_eq!(used / LARGE_BYTES as u64, count, "{used} bytes");
    assert_eq!(usage(store, "").await, 0);
}

async fn end(store: &dyn Store, number: u8, seq: u64, end: JobEnd) {
    let end = Delta {
        completed: RangeSetBlaze::new(),
        end: Some(end),
        ..delta(job_id(number), seq, 0..=0)
    };
    persist(store, end).await.unwrap();
}

pub(crate) async fn cancelled_job_keeps_its_results_and_is_charged_for_them(
    location: &dyn StoreLocation,
) {
    for (number, ending, outcome) in [
        (1, JobEnd::Cancelled, Outcome::Cancelled),
        (2, JobEnd::Abandoned, Outcome::Abandoned),
    ] {
        let (store, job) = (location.open(), job_id(number));
        store
            .insert_job(of_ada(collecting_job(number, 3)))
            .await
            .unwrap();
        add_rows(&*store, number, 1, &[0, 2], LARGE_BYTES).await;
        end(&*store, number, 2, ending).await;
        drop(store);

        let store = location.open();
        assert_eq!(
            store.job(job).await.unwrap().unwrap().outcome,
            Some(outcome)
        );
        assert_eq!(store.arrivals(job, 0).await.unwrap().len(), 2);
        assert_large_values(&*store, 2).await;
        store.remove_job(job).await.unwrap();
        assert_large_values(&*store, 0).await;
    }
}

pub(crate) async fn jobs_and_their_reused_results_are_charged_until_deleted(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    store
        .insert_job(of_ada(collecting_job(1, 3)))
        .await
        .unwrap();
    add_rows(&*store, 1, 1, &[0, 1, 2], LARGE_BYTES).await;
    end(&*store, 1, 2, JobEnd::Reduced).await;
    assert_large_values(&*store, 3).await;

    let ranges = vec![ReusedRange {
        job: job_id(1),
        from: 0,
        to: 0,
        count: 2,
    }];
    let reusing = store.insert_reusing(of_ada(collecting_job(2, 5)), ReusedResults { ranges });
    reusing.await.unwrap();
    assert_large_values(&*store, 5).await;

    let code = "x".repeat(LARGE_BYTES);
    store.insert_job(of_ada(call_job(3, &code))).await.unwrap();
    add_rows(&*store, 3, 1, &[0, 1], LARGE_BYTES).await;
    assert_large_values(&*store, 8).await;
    store
        .acknowledge(job_id(3), "ada".into(), Receipt::Through(1))
        .await
        .unwrap();
    store.close().await.unwrap();
    drop(store);

    let store = location.open();
    assert_large_values(&*store, 7).await;
    store.remove_job(job_id(1)).await.unwrap();
    assert_large_values(&*store, 4).await;
}

pub(crate) async fn reports_timelines_and_idempotency_records_are_charged(
    location: &dyn StoreLocation,
) {
    let store = location.open();
    let (session, large) = (
        ClientSessionId::from_bytes([1; 16]),
        "x".repeat(LARGE_BYTES),
    );
    let report = report(session, "a", false);
    let report_bytes = 1024 + report.data.len() as u64;
    for _ in 0..2 {
        store.report_session(report.clone()).await.unwrap();
        assert_eq!(usage(&*store, "ada").await, report_bytes);
    }
    let timeline = part(TimelineSubject::Session(session), 1, &large);
    store.save_timelines(vec![timeline]).await.unwrap();
    assert_eq!(
        usage(&*store, "ada").await,
        report_bytes + LARGE_BYTES as u64
    );
    store.remove_session(session).await.unwrap();
    assert_eq!(usage(&*store, "ada").await, 0);

    let idempotency = Some(IdempotencyRecord {
        name: IdempotencyKey {
            owner: "ada".into(),
            route: "POST /api/jobs".into(),
            key: "one".into(),
        },
        response: StoredResponse {
            request: Digest32::of(b""),
            status: 201,
            body: large.clone(),
        },
    });
    store
        .insert_job(NewJob {
            idempotency,
            ..of_ada(sharded_job(1))
        })
        .await
        .unwrap();
    store.expire_responses().await.unwrap();
    assert_large_values(&*store, 1).await;
    for data in ["short", &large] {
        let timeline = part(TimelineSubject::Job(job_id(1)), 1, data);
        store.save_timelines(vec![timeline]).await.unwrap();
    }
    assert_large_values(&*store, 2).await;
    end(&*store, 1, 1, JobEnd::Cancelled).await;
    store.remove_job(job_id(1)).await.unwrap();
    assert_large_values(&*store, 1).await;
}

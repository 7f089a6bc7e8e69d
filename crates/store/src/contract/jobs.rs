use http_api::validation::parse_add;
use http_api::{JobVerdict, ShardError, TaskBrief};
use range_set_blaze::RangeSetBlaze;
use scheduler::{Delta, Ending, JobEnd};
use shared::ids::{JobId, ShardIndex};
use shared::job::JobSpec;
use shared::reduce::ReducerState;
use shared::wire::{Misses, ResultStatus, ShardResult};
use tokio::sync::oneshot;

use super::samples::{
    StoreLocation, collecting_job, delta, job_id, only_unfinished, persist, sharded_job,
};
use crate::jobs::Sharing;
use crate::{
    EndedJobs, NewJob, Outcome, Reopening, ReusedRange, ReusedResults, Store, StoreError, StoredJob,
};

fn add_job(number: u8) -> NewJob {
    NewJob {
        spec: parse_add(&serde_json::json!({"a": 2, "b": 40})).unwrap(),
        high_water: 1,
        ..sharded_job(number)
    }
}

fn result(value: &str) -> ShardResult {
    ShardResult {
        status: ResultStatus::Returned,
        duration_us: 1,
        value: Some(value.into()),
        details: None,
    }
}

/// Returns the reducer state after folding `count` results.
fn folded(spec: &JobSpec, count: usize) -> ReducerState {
    let mut state = ReducerState::default();
    for _ in 0..count {
        let reducer = spec.reducer().expect("the job has a reducer");
        reducer
            .fold(&mut state, 0, &result(r#"{"hits":1,"samples":2}"#))
            .unwrap();
    }
    state
}

async fn read(store: &dyn Store, job: JobId) -> StoredJob {
    store.job(job).await.unwrap().expect("the job is stored")
}

pub(crate) async fn jobs_round_trip(location: &dyn StoreLocation) {
    let store = location.open();
    for job in [sharded_job(2), add_job(1)] {
        store.insert_job(job.clone()).await.unwrap();
        let stored = read(&*store, job.job).await;
        assert_eq!((stored.job, stored.created_at), (job.job, job.created_at));
        assert_eq!(stored.spec, job.spec);
        assert_eq!(stored.progress.high_water, job.high_water);
        assert_eq!((stored.progress.seq, stored.progress.completed), (0, 0));
        assert_eq!(stored.outcome, None);
    }
    assert_eq!(store.job(job_id(9)).await, Ok(None));
    let order: Vec<_> = store.unfinished_jobs().await.unwrap();
    let order: Vec<_> = order.iter().map(|job| job.stored.job).collect();
    assert_eq!(order, [job_id(1), job_id(2)], "oldest first");
    for (seen, known) in [(3, 3), (2, 3), (5, 5)] {
        store.note_workers(job_id(2), seen).await.unwrap();
        assert_eq!(read(&*store, job_id(2)).await.workers, Some(known));
    }
}

pub(crate) async fn deltas_accumulate_and_survive_reopening(location: &dyn StoreLocation) {
    let job = sharded_job(1);
    let store = location.open();
    store.insert_job(job.clone()).await.unwrap();
    let state = folded(&job.spec, 10);
    let first = Delta {
        reducer_state: Some(state.clone()),
        ..delta(job.job, 1, 0..=9)
    };
    let second = Delta {
        failed_shards: 2,
        high_water: 300,
        is_paused: true,
        ..delta(job.job, 2, 20..=29)
    };
    persist(&*store, first).await.unwrap();
    persist(&*store, second).await.unwrap();
    store.close().await.unwrap();
    drop(store);

    let unfinished = only_unfinished(&*location.open()).await;
    let expected: RangeSetBlaze<u64> = [0..=9, 20..=29].into_iter().collect();
    assert_eq!(unfinished.completed, expected);
    let progress = unfinished.stored.progress;
    assert_eq!(
        (progress.seq, progress.completed, progress.failed_shards),
        (2, 20, 2)
    );
    assert_eq!((progress.high_water, progress.is_paused), (300, true));
    assert_eq!(
        progress.reducer_state,
        Some(state),
        "a delta without state keeps it"
    );
}

pub(crate) async fn repeated_delta_is_applied_once(location: &dyn StoreLocation) {
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let once = delta(job_id(1), 1, 0..=9);
    for _ in 0..3 {
        persist(&*store, once.clone()).await.unwrap();
    }
    let end = Delta {
        end: Some(JobEnd::Reduced),
        ..delta(job_id(1), 2, 10..=19)
    };
    for again in [end.clone(), once, end] {
        persist(&*store, again).await.unwrap();
    }
    assert_eq!(read(&*store, job_id(1)).await.progress.completed, 20);
}

pub(crate) async fn errors_accumulate_until_their_shards_are_retried(location: &dyn StoreLocation) {
    let job = job_id(1);
    let failing = |seq, shard: u64| {
        let message = format!("no city {shard}\0");
        let result = ShardResult::failed(shared::wire::ResultStatus::Threw, 1, message);
        Delta {
            errors: vec![ShardError::of(shard, &result, &"a".parse().unwrap())],
            skipped: RangeSetBlaze::from_iter([shard]),
            failed_shards: seq,
            ..delta(job, seq, shard..=shard)
        }
    };
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let end = Delta {
        failed_shards: 2,
        end: Some(JobEnd::Reduced),
        ..delta(job, 3, 20..=29)
    };
    for delta in [failing(1, 17), failing(1, 17), failing(2, 3), end] {
        persist(&*store, delta).await.unwrap();
    }
    store.close().await.unwrap();
    drop(store);

    let store = location.open();
    let mut expected = failing(2, 3).errors;
    expected[0].count = 2;
    assert_eq!(read(&*store, job).await.errors, expected);
    store.reopen_job(job).await.unwrap();
    assert_eq!(read(&*store, job).await.errors, []);
}

pub(crate) async fn misses_outlast_a_retry_and_a_reuse_but_a_verdict_does_not(
    location: &dyn StoreLocation,
) {
    let (job, store) = (job_id(1), location.open());
    let failed = ShardResult::failed(ResultStatus::Threw, 1, "no".into());
    let returned = ShardResult {
        status: ResultStatus::Returned,
        ..failed.clone()
    };
    let lacking = |seq, shard, path: &str, result: &ShardResult| {
        let misses = Misses {
            paths: [path.to_owned()].into(),
            ..Misses::default()
        };
        Delta {
            misses: vec![(shard, misses)],
            rows: vec![(ShardIndex(shard), result.clone())].into(),
            end: (shard == 1).then_some(JobEnd::Reduced),
            ..delta(job, seq, shard..=shard)
        }
    };
    let verdict = |stored: &StoredJob, doubt: Option<&str>| JobVerdict {
        record_id: stored.record.id(),
        doubt: doubt.map(str::to_owned),
    };
    store.insert_job(collecting_job(1, 2)).await.unwrap();
    persist(&*store, lacking(1, 0, "a", &returned))
        .await
        .unwrap();
    let early = verdict(&read(&*store, job).await, None);
    assert!(!store.judge(job, early.clone()).await.unwrap());
    persist(&*store, lacking(2, 1, "b\0", &failed))
        .await
        .unwrap();
    assert!(!store.judge(job, early).await.unwrap());
    let ended = read(&*store, job).await;
    assert_eq!(ended.record.examples, [(0, "a".into()), (1, "b\0".into())]);
    for doubt in [None, Some("why"), None] {
        assert!(store.judge(job, verdict(&ended, doubt)).await.unwrap());
    }
    store.close().await.unwrap();
    drop(store);

    let store = location.open();
    let stored = read(&*store, job).await.record.verdict;
    assert_eq!(stored, Some(verdict(&ended, Some("why"))));
    let (from, to, count) = (0, 0, 1);
    let ranges = vec![ReusedRange {
        job,
        from,
        to,
        count,
    }];
    let reusing = store.insert_reusing(collecting_job(2, 1), ReusedResults { ranges });
    reusing.await.unwrap();
    let inherited = read(&*store, job_id(2)).await.record;
    assert_eq!(
        (&inherited.misses, inherited.verdict),
        (&ended.record.misses, None)
    );
    let recorded = store.jobs_with_records(vec![job_id(3), job]).await;
    assert_eq!(recorded.unwrap(), [job]);
    store.reopen_job(job).await.unwrap();
    assert_eq!(read(&*store, job).await.record, ended.record);
}

pub(crate) async fn result_rows_are_paged_by_shard_without_duplicates(
    location: &dyn StoreLocation,
) {
    const LARGE: usize = 100_000;
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    store.insert_job(sharded_job(2)).await.unwrap();
    let row = |shard: u64| {
        (
            ShardIndex(shard),
            result(&format!("[{shard},\"{}\"]", "x".repeat(LARGE))),
        )
    };
    let rows = |job, seq, shards: &[u64]| Delta {
        completed: shards.iter().copied().collect(),
        rows: shards.iter().copied().map(row).collect(),
        ..delta(job_id(job), seq, 0..=0)
    };
    for (job, seq, shards) in [
        (1, 1, &[7, 5][..]),
        (2, 1, &[0]),
        (1, 2, &[6, 0, 4]),
        (1, 2, &[6, 0, 4]),
        (1, 3, &[1]),
    ] {
        persist(&*store, rows(job, seq, shards)).await.unwrap();
    }
    let mut found = Vec::new();
    let mut from = ShardIndex(0);
    loop {
        let page = store.rows(job_id(1), from).await.unwrap();
        let Some((last, _)) = page.last() else { break };
        assert!(page.len() <= 3, "a page is bounded");
        from = ShardIndex(last.0 + 1);
        found.extend(page);
    }
    let expected: Vec<_> = [0, 1, 4, 5, 6, 7].map(row).into();
    assert_eq!(found, expected);
    let unknown = store.rows(job_id(9), ShardIndex(0)).await;
    assert_eq!(unknown, Err(StoreError::UnknownJob));
}

pub(crate) async fn result_rows_are_paged_in_arrival_order(location: &dyn StoreLocation) {
    let store = location.open();
    let id = job_id(1);
    let job = NewJob {
        high_water: 10,
        ..collecting_job(1, 6)
    };
    store.insert_job(job).await.unwrap();
    let failed = ShardResult::failed(ResultStatus::Threw, 1, "no".into());
    let rows = |seq, rows: &[(u64, &ShardResult)], end| Delta {
        completed: rows.iter().map(|(shard, _)| *shard).collect(),
        rows: rows
            .iter()
            .map(|(shard, result)| (ShardIndex(*shard), (*result).clone()))
            .collect(),
        end,
        ..delta(id, seq, 0..=0)
    };
    let fine = result("1");
    persist(&*store, rows(1, &[(5, &fine), (3, &failed)], None))
        .await
        .unwrap();
    persist(&*store, rows(2, &[(0, &fine)], None))
        .await
        .unwrap();
    let arrived = async |store: &dyn Store, after| {
        let arrivals = store.arrivals(id, after).await.unwrap();
        let positions = arrivals
            .iter()
            .map(|it| (it.position, it.shard.0, it.result.has_returned()));
        positions.collect::<Vec<_>>()
    };
    let first = [(1, 3, false), (2, 5, true), (3, 0, true)];
    assert_eq!(arrived(&*store, 0).await, first);
    assert_eq!(arrived(&*store, 1).await, first[1..]);
    assert_eq!(arrived(&*store, 3).await, []);
    let last = rows(
        3,
        &[(1, &fine), (2, &fine), (4, &fine)],
        Some(JobEnd::Reduced),
    );
    persist(&*store, last).await.unwrap();
    assert_eq!(arrived(&*store, 4).await, [(5, 2, true), (6, 4, true)]);

    // A retried shard gets a new position, after all earlier ones.
    let Reopening::Reopened(reopened) = store.reopen_job(id).await.unwrap() else {
        panic!("a shard has failed");
    };
    let seq = reopened.stored.progress.seq;
    let kept = [
        (1, 0, true),
        (2, 1, true),
        (3, 2, true),
        (4, 4, true),
        (5, 5, true),
    ];
    assert_eq!(arrived(&*store, 0).await, kept);
    assert_eq!(arrived(&*store, 6).await, []);
    let again = rows(seq + 1, &[(3, &fine)], Some(JobEnd::Reduced));
    persist(&*store, again).await.unwrap();
    assert_eq!(arrived(&*store, 6).await, [(7, 3, true)]);
    assert_eq!(arrived(&*store, 4).await, [(5, 5, true), (7, 3, true)]);
    let unknown = store.arrivals(job_id(9), 0).await;
    assert_eq!(unknown, Err(StoreError::UnknownJob));
}

pub(crate) async fn cancelled_job_is_reopened_with_its_successful_rows(
    location: &dyn StoreLocation,
) {
    let (store, id) = (location.open(), job_id(1));
    let job = NewJob {
        high_water: 8,
        ..collecting_job(1, 20)
    };
    store.insert_job(job).await.unwrap();
    let row = |shard| match shard {
        1 => ShardResult::failed(ResultStatus::Threw, 1, "no".into()),
        _ => result("1"),
    };
    // Shard 3 was skipped, and shard 4 was still running.
    let cancel = Delta {
        completed: RangeSetBlaze::from_iter([0..=3, 5..=6]),
        rows: [0, 1, 2, 5, 6].map(|it| (ShardIndex(it), row(it))).into(),
        skipped: RangeSetBlaze::from_iter([3]),
        failed_shards: 2,
        high_water: 8,
        end: Some(JobEnd::Cancelled),
        ..delta(id, 1, 0..=0)
    };
    persist(&*store, cancel).await.unwrap();
    let Reopening::Reopened(reopened) = store.reopen_job(id).await.unwrap() else {
        panic!("shards are left");
    };
    assert_eq!(reopened.completed, RangeSetBlaze::from_iter([0, 2, 5, 6]));
    let progress = reopened.stored.progress;
    assert_eq!((progress.completed, progress.failed_shards), (4, 0));
}

pub(crate) async fn out_of_order_delta_is_rejected(location: &dyn StoreLocation) {
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    persist(&*store, delta(job_id(1), 1, 0..=0)).await.unwrap();
    let early = delta(job_id(1), 3, 2..=2);
    let rejected = persist(&*store, early.clone()).await;
    assert_eq!(rejected, Err(StoreError::Gap { stored: 1, seq: 3 }));
    persist(&*store, delta(job_id(1), 2, 1..=1)).await.unwrap();
    persist(&*store, early).await.unwrap();
    assert_eq!(only_unfinished(&*store).await.completed.len(), 3);
}

pub(crate) async fn delta_for_unknown_or_ended_job_is_rejected(location: &dyn StoreLocation) {
    let store = location.open();
    let unknown = persist(&*store, delta(job_id(1), 1, 0..=0)).await;
    assert_eq!(unknown, Err(StoreError::JobNotOpen));
    store.insert_job(sharded_job(1)).await.unwrap();
    let end = Delta {
        end: Some(JobEnd::Failed("over".into())),
        ..delta(job_id(1), 1, 0..=0)
    };
    persist(&*store, end).await.unwrap();
    let late = persist(&*store, delta(job_id(1), 2, 1..=1)).await;
    assert_eq!(late, Err(StoreError::JobNotOpen));
}

pub(crate) async fn every_outcome_round_trips_and_ends_the_job(location: &dyn StoreLocation) {
    let store = location.open();
    let state = folded(&sharded_job(2).spec, 1);
    for (number, end, outcome) in [
        (
            1,
            JobEnd::Single(result("42")),
            Outcome::Single(result("42")),
        ),
        (2, JobEnd::Reduced, Outcome::Reduced),
        (
            3,
            JobEnd::Failed("why".into()),
            Outcome::Failed("why".into()),
        ),
        (4, JobEnd::Cancelled, Outcome::Cancelled),
    ] {
        store.insert_job(sharded_job(number)).await.unwrap();
        let last = Delta {
            reducer_state: Some(state.clone()),
            end: Some(end),
            ..delta(job_id(number), 1, 0..=4)
        };
        persist(&*store, last).await.unwrap();
        let stored = read(&*store, job_id(number)).await;
        assert_eq!(stored.outcome, Some(outcome));
        assert_eq!(stored.progress.reducer_state, Some(state.clone()));
        assert_eq!(stored.progress.completed, 5);
    }
    assert_eq!(store.unfinished_jobs().await, Ok(Vec::new()));
}

pub(crate) async fn ended_jobs_are_counted_and_the_newest_are_listed(location: &dyn StoreLocation) {
    let store = location.open();
    assert_eq!(store.ended_jobs(2).await, Ok(EndedJobs::default()));
    let add = NewJob {
        spec: parse_add(&serde_json::json!({"a": 2, "b": 40})).unwrap(),
        ..sharded_job(1)
    };
    for (job, completed, end) in [
        (add, 0..=0, JobEnd::Single(result("42"))),
        (sharded_job(2), 0..=9, JobEnd::Reduced),
        (sharded_job(3), 0..=4, JobEnd::Failed("why".into())),
        (sharded_job(4), 0..=1, JobEnd::Cancelled),
    ] {
        let id = job.job;
        store.insert_job(job).await.unwrap();
        let last = Delta {
            failed_shards: 1,
            end: Some(end),
            ..delta(id, 1, completed)
        };
        persist(&*store, last).await.unwrap();
        // Each ends in a millisecond of its own, so that their order is known.
        tokio::time::sleep(std::time::Duration::from_millis(2)).await;
    }
    store.insert_job(sharded_job(5)).await.unwrap();
    let ended = store.ended_jobs(2).await.unwrap();
    assert_eq!((ended.done, ended.failed, ended.cancelled), (2, 1, 1));
    assert_eq!(ended.shards, 10 + 5 + 2, "an addition has no shards");
    let newest: Vec<_> = ended.newest.iter().map(|it| (it.job, it.ending)).collect();
    assert_eq!(
        newest,
        [(job_id(4), Ending::Cancelled), (job_id(3), Ending::Failed)]
    );
    let failed = &ended.newest[1];
    assert_eq!((failed.completed, failed.failed_shards), (5, 1));
    assert_eq!(failed.created_at, sharded_job(3).created_at);
    assert_eq!(failed.plan, sharded_job(3).spec.plan());
    assert_eq!(failed.task, TaskBrief::from(&sharded_job(3).spec));
    assert_eq!(failed.ended_at, read(&*store, job_id(3)).await.updated_at);
}

pub(crate) async fn queued_deltas_are_all_stored_in_order(location: &dyn StoreLocation) {
    const JOBS: u8 = 5;
    const DELTAS: u64 = 200;
    let store = location.open();
    for number in 0..JOBS {
        store.insert_job(sharded_job(number)).await.unwrap();
    }
    let (sender, mut outcomes) = tokio::sync::mpsc::unbounded_channel();
    for seq in 1..=DELTAS {
        for number in 0..JOBS {
            let sender = sender.clone();
            let done = Box::new(move |stored| drop(sender.send((number, seq, stored))));
            let shard = 2 * seq;
            let delta = Delta {
                high_water: 3 * DELTAS,
                ..delta(job_id(number), seq, shard..=shard)
            };
            store.persist(Box::new(delta), done);
        }
    }
    let mut last_seq = [0; JOBS as usize];
    for _ in 0..DELTAS * u64::from(JOBS) {
        let (number, seq, stored) = outcomes.recv().await.unwrap();
        assert_eq!(stored, Ok(Sharing::default()));
        assert_eq!(
            seq,
            last_seq[usize::from(number)] + 1,
            "outcomes arrive in order"
        );
        last_seq[usize::from(number)] = seq;
    }
    for job in store.unfinished_jobs().await.unwrap() {
        let expected: RangeSetBlaze<u64> = (1..=DELTAS).map(|seq| 2 * seq).collect();
        assert_eq!(job.completed, expected);
    }
}

pub(crate) async fn nothing_is_stored_after_closing(location: &dyn StoreLocation) {
    let store = location.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let before = {
        let (reply, receiver) = oneshot::channel();
        let done = Box::new(move |stored| drop(reply.send(stored)));
        store.persist(Box::new(delta(job_id(1), 1, 0..=0)), done);
        receiver
    };
    store.close().await.unwrap();
    let before = before.await.unwrap();
    assert_eq!(
        before,
        Ok(Sharing::default()),
        "earlier writes are committed"
    );
    assert_eq!(
        store.insert_job(sharded_job(2)).await,
        Err(StoreError::Closed)
    );
    let late = persist(&*store, delta(job_id(1), 2, 1..=1)).await;
    assert_eq!(late, Err(StoreError::Closed));
}

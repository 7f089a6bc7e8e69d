use std::sync::Arc;

use shared::ids::{ClientSessionId, ShardIndex};
use shared::time::UnixMillis;
use shared::wire::{ResultStatus, ShardResult};
use testkit::postgres::Postgres;

use super::*;
use crate::admin_actions::AdminActionStore;
use crate::blob_index::BlobIndex;
use crate::contract::samples::{
    add_rows, all_jobs, call_job, collecting_job, delta, entry, invite, job_id, named, persist,
    sharded_job,
};
use crate::contract::scripts::report;
use crate::invites::InviteStore;
use crate::jobs::JobStore;
use crate::postgres::PostgresStore;
use crate::receipts::{Receipt, ReceiptStore};
use crate::scripts::ScriptStore;
use crate::sqlite::SqliteStore;
use crate::workers::WorkerStore;
use crate::{ListScope, Store, Viewer, nobody};

/// Dumps the data that clients can read from a store, for comparison.
async fn snapshot(store: &dyn Store) -> String {
    let mut jobs = all_jobs(store).await;
    // The two databases track the high-water mark differently.
    jobs.iter_mut().for_each(|job| job.progress.high_water = 0);
    let mut snapshot = format!("{jobs:?}");
    for number in 1..=5 {
        snapshot += &format!("\n{:?}", store.receipt(job_id(number)).await);
        snapshot += &format!("\n{:?}", store.arrivals(job_id(number), 0).await);
        snapshot += &format!("\n{:?}", store.owner(job_id(number)).await);
    }
    for job in store.unfinished_jobs().await.unwrap() {
        snapshot += &format!("\n{:?}", job.completed);
    }
    snapshot += &format!("\n{:?}", store.invites(10).await.unwrap());
    snapshot += &format!("\n{:?}", store.knows_worker(named(1)).await);
    snapshot += &format!("\n{:?}", store.admin_actions().await.unwrap());
    for script in store
        .sessions(Viewer::Admin, ListScope::All, None, 10)
        .await
        .unwrap()
    {
        snapshot += &format!("\n{:?} {:?}", script.id, script.reports[0].data);
    }
    snapshot
}

#[tokio::test]
async fn data_round_trips_from_sqlite_through_postgres() {
    let postgres = Postgres::start();
    let url = postgres.create_database().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let store = SqliteStore::open(directory.path(), None, nobody()).unwrap();
    store.insert_job(sharded_job(1)).await.unwrap();
    persist(&store, delta(job_id(1), 1, 3..=9)).await.unwrap();
    store.insert_job(collecting_job(2, 6)).await.unwrap();
    let result = ShardResult::failed(ResultStatus::Threw, 1, "no".into());
    for (seq, shard) in [(1, 4), (2, 0), (3, 5)] {
        let rows = scheduler::Delta {
            rows: [(ShardIndex(shard), result.clone())].into(),
            ..delta(job_id(2), seq, shard..=shard)
        };
        persist(&store, rows).await.unwrap();
    }
    // Two call jobs share a program. One has a result left, and the other none.
    for (number, received) in [(4, 1), (5, 2)] {
        store
            .insert_job(call_job(number, "return item"))
            .await
            .unwrap();
        add_rows(&store, number, 1, &[0, 1], 10).await;
        let receipt = Receipt::Through(received);
        store
            .acknowledge(job_id(number), String::new(), receipt)
            .await
            .unwrap();
    }
    store
        .record_invite(invite("a", &["ABC"], &["one two"]))
        .await
        .unwrap();
    store
        .admit_worker(entry(named(1), b"own", Some(("a", false))))
        .await
        .unwrap();
    let script = ClientSessionId::from_bytes([1; 16]);
    store
        .report_session(report(script, "a", false))
        .await
        .unwrap();
    store.revoke_tokens(named(1), UnixMillis(7)).await.unwrap();
    let before = snapshot(&store).await;
    let usage_before = store.job_usage().await.unwrap().by_key;
    store.close().await.unwrap();
    drop(store);

    let run = |work: Box<dyn FnOnce() -> Result<Moved, MoveError> + Send>| {
        std::thread::spawn(work).join().unwrap()
    };
    let (from, to) = (directory.path().to_owned(), url.clone());
    let moved = run(Box::new(move || into_server(&from, &to))).unwrap();
    assert!(
        moved
            .to_string()
            .starts_with("Moved 4 jobs with 14 completed shards and 4 results")
    );
    let (from, to) = (directory.path().to_owned(), url.clone());
    let again = run(Box::new(move || into_server(&from, &to)));
    assert!(matches!(again, Err(MoveError::Taken)));

    let (home, to) = (tempfile::tempdir().unwrap(), url.clone());
    let data = home.path().to_owned();
    let opened = std::thread::spawn(move || PostgresStore::open(&to, &data, None, nobody()));
    let server: Arc<dyn Store> = Arc::new(opened.join().unwrap().unwrap());
    assert_eq!(snapshot(&*server).await, before);
    server.close().await.unwrap();
    drop(server);

    let file = home.path().join("cluster.db");
    let (from, to) = (url.clone(), file.clone());
    run(Box::new(move || into_file(&from, &to))).unwrap();
    let store = SqliteStore::open(home.path(), None, nobody()).unwrap();
    assert_eq!(snapshot(&store).await, before);
    assert_eq!(store.job_usage().await.unwrap().by_key, usage_before);
    let seq = store.job(job_id(5)).await.unwrap().unwrap().progress.seq;
    add_rows(&store, 5, seq + 1, &[2], 10).await;
    assert_eq!(store.arrivals(job_id(5), 0).await.unwrap()[0].position, 3);
}

#[test]
fn migration_converts_legacy_result_records() {
    let postgres = Postgres::start();
    let dump = include_str!("../../../../server/tests/released/postgres/82766a8.sql");
    let url = postgres.create_database().unwrap();
    postgres.sql(&url, dump).unwrap();
    let dir = tempfile::tempdir().unwrap();
    let moved = into_file(&url, &dir.path().join("cluster.db")).unwrap();
    assert!(moved.sums.results >= 200, "{moved}");

    let dir = tempfile::tempdir().unwrap();
    let file = Connection::open(dir.path().join("cluster.db")).unwrap();
    let fixture = include_str!("../../../../server/tests/fixtures/schema/v12.sql");
    file.execute_batch(fixture).unwrap();
    drop(file);
    let moved = into_server(dir.path(), &postgres.create_database().unwrap()).unwrap();
    assert_eq!(moved.sums.results, 40);
}

use std::time::Duration;

use rusqlite::params_from_iter;
use scheduler::{Delta, JobEnd};
use shared::ids::ShardIndex;
use shared::wire::{ResultStatus, ShardResult};
use tempfile::TempDir;

use super::*;
use crate::StoreError;
use crate::clock::Clock;
use crate::contract::samples::{delta, job_id, persist, sharded_job};
use crate::data_dir::DATABASE;
use crate::job_list::{JobListStore, ListScope};
use crate::jobs::JobStore;
use crate::sqlite::SqliteStore;

const DAY: Duration = Duration::from_secs(24 * 3600);
const ROWS: u64 = 3000;

fn open(directory: &TempDir, retention: Option<Duration>) -> SqliteStore {
    SqliteStore::open(directory.path(), retention, crate::nobody()).unwrap()
}

fn database(directory: &TempDir) -> Connection {
    let connection = Connection::open(directory.path().join(DATABASE)).unwrap();
    connection
        .pragma_update(None, "foreign_keys", true)
        .unwrap();
    connection
}

/// Stores a job that has collected [`ROWS`] rows of a KiB and ended.
async fn collected(store: &SqliteStore, number: u8, end: JobEnd) {
    store.insert_job(sharded_job(number)).await.unwrap();
    let row = |shard| {
        let result = ShardResult {
            status: ResultStatus::Returned,
            duration_us: 1,
            value: Some("x".repeat(1024)),
            details: None,
        };
        (ShardIndex(shard), result)
    };
    let rows = Delta {
        rows: (0..ROWS).map(row).collect(),
        ..delta(job_id(number), 1, 0..=ROWS - 1)
    };
    persist(store, rows).await.unwrap();
    let end = Delta {
        completed: Default::default(),
        end: Some(end),
        ..delta(job_id(number), 2, 0..=0)
    };
    persist(store, end).await.unwrap();
}

/// Returns the running time of a newly created store.
fn now() -> UnixMillis {
    Clock::start().running()
}

fn age(connection: &Connection, number: u8, age: Duration) {
    let ended = now().0 - u64::try_from(age.as_millis()).unwrap();
    let sql = "UPDATE job_states SET ended_ms = ?2 WHERE job = ?1";
    connection
        .execute(sql, params![job_id(number).as_bytes(), ended])
        .unwrap();
}

fn count(connection: &Connection, table: &str, number: u8) -> u64 {
    let column = if table == "jobs" { "id" } else { "job" };
    let sql = format!("SELECT count(*) FROM {table} WHERE {column} = ?1");
    connection
        .query_row(&sql, (job_id(number).as_bytes(),), |row| row.get(0))
        .unwrap()
}

/// Sweeps until nothing is left, like an idle writer, and returns the number of slices.
fn sweep_all(connection: &mut Connection, retention: Option<Duration>) -> u32 {
    let sweeper = Sweeper::new(retention);
    let mut slices = 0;
    while sweeper.slice(connection, now()).unwrap().has_more {
        slices += 1;
    }
    slices
}

#[tokio::test]
async fn jobs_past_retention_are_deleted_with_all_rows() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory, None);
    for number in [1, 2] {
        collected(&store, number, JobEnd::Reduced).await;
    }
    store.insert_job(sharded_job(3)).await.unwrap();
    let mut connection = database(&directory);
    age(&connection, 1, 3 * DAY + DAY / 24);
    age(&connection, 2, 3 * DAY - DAY / 24);
    age(&connection, 3, 100 * DAY);
    assert_eq!(sweep_all(&mut connection, None), 0, "kept for ever");

    let slices = sweep_all(&mut connection, Some(3 * DAY));
    assert!(slices >= 3, "{ROWS} rows in {slices} slices");
    for table in ["jobs", "job_states", "job_rows", "job_completed"] {
        assert_eq!(count(&connection, table, 1), 0, "{table}");
    }
    assert_eq!(count(&connection, "job_rows", 2), ROWS);
    assert!(store.job(job_id(2)).await.unwrap().is_some());
    assert_eq!(
        store.unfinished_jobs().await.unwrap().len(),
        1,
        "unfinished jobs never expire"
    );
}

#[tokio::test]
async fn expired_job_is_unknown_before_its_rows_are_gone() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory, None);
    collected(&store, 1, JobEnd::Reduced).await;
    let first = store.rows(job_id(1), ShardIndex(0)).await.unwrap();
    assert!(!first.is_empty());
    let mut connection = database(&directory);
    age(&connection, 1, 2 * DAY);
    let swept = Sweeper::new(Some(DAY))
        .slice(&mut connection, now())
        .unwrap();
    assert_eq!((swept.expired, swept.has_more), (1, true));
    assert!(count(&connection, "job_rows", 1) > 0, "there is more to do");
    assert_eq!(store.job(job_id(1)).await, Ok(None));
    assert_eq!(store.ended_jobs(10).await, Ok(Default::default()));
    let next = ShardIndex(first.len() as u64);
    assert_eq!(
        store.rows(job_id(1), next).await,
        Err(StoreError::UnknownJob),
        "half a result does not look whole"
    );
    let late = delta(job_id(1), 3, 0..=0);
    assert_eq!(persist(&store, late).await, Err(StoreError::JobNotOpen));
}

#[tokio::test]
async fn only_the_rows_of_failed_jobs_are_swept() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory, None);
    collected(&store, 1, JobEnd::Failed("why".into())).await;
    collected(&store, 2, JobEnd::Cancelled).await;
    collected(&store, 3, JobEnd::Reduced).await;
    let connection = database(&directory);
    // The writer thread sweeps without further requests.
    while count(&connection, "job_rows", 1) > 0 {
        std::thread::yield_now();
    }
    assert_eq!(count(&connection, "job_rows", 2), ROWS);
    assert_eq!(count(&connection, "job_rows", 3), ROWS);
    for number in [1, 2, 3] {
        let stored = store.job(job_id(number)).await.unwrap().unwrap();
        assert_eq!(stored.progress.completed, ROWS);
    }
}

#[tokio::test]
async fn busy_writer_still_sweeps() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory, None);
    collected(&store, 1, JobEnd::Failed("why".into())).await;
    store.insert_job(sharded_job(2)).await.unwrap();
    let connection = database(&directory);
    let mut seq = 0;
    while count(&connection, "job_rows", 1) > 0 {
        seq += 1;
        persist(&store, delta(job_id(2), seq, seq..=seq))
            .await
            .unwrap();
    }
    assert!(store.job(job_id(1)).await.unwrap().is_some());
}

#[tokio::test]
async fn freed_pages_are_used_again() {
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory, None);
    let mut connection = database(&directory);
    let pages = |connection: &Connection| -> u64 {
        connection
            .query_row("PRAGMA page_count", (), |row| row.get(0))
            .unwrap()
    };
    collected(&store, 1, JobEnd::Reduced).await;
    let once = pages(&connection);
    for number in 1..=5 {
        age(&connection, number, 2 * DAY);
        sweep_all(&mut connection, Some(DAY));
        collected(&store, number + 1, JobEnd::Reduced).await;
    }
    let after = pages(&connection);
    assert!(after <= once + once / 10, "{once} pages, then {after}");
}

#[tokio::test]
async fn the_file_shrinks_after_a_deletion() {
    use crate::archive::ArchiveStore;
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory, None);
    let size = || directory.path().join(DATABASE).metadata().unwrap().len();
    for number in 1..=3 {
        collected(&store, number, JobEnd::Reduced).await;
    }
    assert!(size() > 24 << 20, "{}", size());
    for number in 1..=3 {
        store.remove_job(job_id(number)).await.unwrap();
    }
    let shrunk = async {
        while size() > 17 << 20 {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), shrunk)
        .await
        .unwrap();
}

#[tokio::test]
async fn deleted_job_stays_a_cursor_while_the_file_shrinks() {
    use crate::archive::ArchiveStore;
    let directory = tempfile::tempdir().unwrap();
    let store = open(&directory, None);
    store.insert_job(sharded_job(1)).await.unwrap();
    for number in 2..=4 {
        collected(&store, number, JobEnd::Reduced).await;
    }
    let connection = database(&directory);
    let pages = || -> u64 {
        connection
            .query_row("PRAGMA page_count", (), |row| row.get(0))
            .unwrap()
    };
    let before = pages();
    for number in (2..=4).rev() {
        store.remove_job(job_id(number)).await.unwrap();
    }
    let shrunk = async {
        while pages() >= before {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), shrunk)
        .await
        .unwrap();
    for number in 2..=4 {
        let next_page = store
            .job_headers(
                crate::Viewer::Admin,
                ListScope::All,
                Some(job_id(number)),
                10,
            )
            .await
            .unwrap();
        assert_eq!(next_page.len(), 1, "after job {number}");
    }
}

#[test]
fn sweep_queries_use_their_indexes() {
    let directory = tempfile::tempdir().unwrap();
    drop(open(&directory, None));
    let connection = database(&directory);
    for (sql, index) in [
        (QUERIES.marked_jobs, "swept_jobs"),
        (QUERIES.expired_jobs, "kept_jobs"),
    ] {
        let mut statement = connection
            .prepare(&format!("EXPLAIN QUERY PLAN {sql}"))
            .unwrap();
        let bound = vec![1; statement.parameter_count()];
        let steps = statement
            .query_map(params_from_iter(bound), |row| {
                row.get::<_, String>("detail")
            })
            .unwrap();
        let plan: Vec<_> = steps.map(Result::unwrap).collect();
        assert_eq!(plan.len(), 1, "{plan:?}");
        assert!(plan[0].contains(index), "{plan:?}");
    }
}

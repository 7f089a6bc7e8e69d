use std::sync::Arc;

use rusqlite::Connection;
use shared::ids::Digest32;
use tempfile::TempDir;

use super::*;
use crate::Store;
use crate::admin_actions::AdminActionStore;
use crate::data_dir::DATABASE;
use crate::sqlite::SqliteStore;
use crate::workers::{Admission, Entry, WorkerStore};

/// A database with `MAX_WORKERS` ids, each last seen later than the one before.
struct Full {
    directory: TempDir,
    other: Connection,
}

impl Full {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        drop(SqliteStore::open(directory.path(), None, crate::nobody()).unwrap());
        let other = Connection::open(directory.path().join(DATABASE)).unwrap();
        let sql = format!(
            "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < {MAX_WORKERS}) \
             INSERT INTO workers (id, secret_digest, first_seen_ms, last_seen_ms) \
             SELECT printf('worker-%06d', i), zeroblob(32), i, i FROM n"
        );
        other.execute_batch(&sql).unwrap();
        Self { directory, other }
    }

    fn open(&self, is_here: IsHere) -> SqliteStore {
        SqliteStore::open(self.directory.path(), None, is_here).unwrap()
    }

    fn is_known(&self, worker: &WorkerId) -> bool {
        let sql = "SELECT 1 FROM workers WHERE id = ?1";
        let mut statement = self.other.prepare(sql).unwrap();
        statement.exists((worker.as_str(),)).unwrap()
    }

    fn count(&self) -> u64 {
        self.other
            .query_row("SELECT count(*) FROM workers", (), |row| row.get(0))
            .unwrap()
    }
}

fn name(number: u64) -> WorkerId {
    format!("worker-{number:06}").parse().unwrap()
}

fn newcomer(number: u64) -> Entry {
    Entry {
        worker: format!("newcomer-{number}").parse().unwrap(),
        secret: Digest32::of(b"own"),
        invite: None,
    }
}

#[tokio::test]
async fn worker_limit_evicts_least_recently_seen() {
    let full = Full::new();
    let store = full.open(crate::nobody());
    let sql = "UPDATE workers SET secret_digest = randomblob(32) WHERE id = 'worker-000001'";
    full.other.execute_batch(sql).unwrap();
    store.ban_worker(name(1)).await.unwrap().unwrap();
    // Worker 2 reconnects, which leaves worker 3 as the least recently seen that is not banned.
    store.note_visits(vec![name(2)]).await.unwrap();
    for number in 0..2 {
        let admitted = store.admit_worker(newcomer(number)).await;
        assert_eq!(admitted, Ok(Admission::Noted));
    }
    let known = [1, 2, 3, 4].map(|number| full.is_known(&name(number)));
    assert_eq!(known, [true, true, false, true], "the banned one stays");
    assert_eq!(full.count(), MAX_WORKERS + 1);
}

#[tokio::test]
async fn connected_workers_are_never_evicted() {
    let full = Full::new();
    let here = [name(1), name(3)];
    let store = full.open(Arc::new(move |worker| here.contains(worker)));
    for number in 0..4 {
        let admitted = store.admit_worker(newcomer(number)).await;
        assert_eq!(admitted, Ok(Admission::Noted));
    }
    let known = [1, 2, 3, 4, 5, 6, 7].map(|number| full.is_known(&name(number)));
    assert_eq!(known, [true, false, true, false, false, false, true]);
    assert_eq!(full.count(), MAX_WORKERS);
}

#[tokio::test]
async fn eviction_catches_up_after_skipping_many_connected_workers() {
    let full = Full::new();
    let here = |worker: &WorkerId| worker.as_str() <= "worker-002000";
    let store = full.open(Arc::new(here));
    for number in 0..2 {
        let admitted = store.admit_worker(newcomer(number)).await;
        assert_eq!(admitted, Ok(Admission::Noted));
    }
    let counts = [full.count(), MAX_WORKERS];
    assert_eq!(counts[0], counts[1], "2,000 were passed over in two steps");
    assert!(full.is_known(&name(2000)) && !full.is_known(&name(2001)));
}

#[tokio::test]
async fn returning_worker_updates_stale_last_seen_time() {
    let full = Full::new();
    let store = full.open(crate::nobody());
    let again = Entry {
        worker: name(1),
        secret: Digest32::from_bytes([0; 32]),
        invite: None,
    };
    assert_eq!(store.check_entry(again).await, Ok(Admission::Noted));
    store.close().await.unwrap();
    let sql = "SELECT last_seen_ms FROM workers WHERE id = 'worker-000001'";
    let last_seen: u64 = full.other.query_row(sql, (), |row| row.get(0)).unwrap();
    assert!(last_seen > MAX_WORKERS);
}

#[tokio::test]
async fn ban_keeps_only_the_most_recent_worker_ids() {
    let full = Full::new();
    let store = full.open(crate::nobody());
    let profile = store.ban_worker(name(5)).await.unwrap().unwrap();
    let kept = usize::try_from(crate::admin_actions::MAX_BANNED_NAMES).unwrap();
    assert_eq!(profile.workers.len(), kept);
    assert!(profile.workers.contains(&name(5)), "the banned id is kept");
    assert!(profile.workers.contains(&name(MAX_WORKERS)));
    assert_eq!(full.count(), crate::admin_actions::MAX_BANNED_NAMES);
    assert_eq!(store.admin_actions().await.unwrap().banned.len(), kept);
}

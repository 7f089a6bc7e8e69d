use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Instant;

use scheduler::Delta;
use shared::ids::WorkerSessionId;
use shared::time::UnixMillis;
use tempfile::TempDir;

use super::*;
use crate::admin_actions::MAX_UNKNOWN_REVOKED;
use crate::clock::Clock;
use crate::contract::samples::{delta, invite, job_id, only_unfinished, persist, sharded_job};
use crate::contract::{StoreLocation, contract_tests};
use crate::data_dir::{DATABASE, DataDirError};
use crate::jobs::JobStore;
use crate::{Outcome, SessionAction, StoreError};

struct TestDir(TempDir);

impl TestDir {
    fn new() -> Self {
        Self(tempfile::tempdir().unwrap())
    }

    fn database(&self) -> PathBuf {
        self.0.path().join(DATABASE)
    }
}

impl StoreLocation for TestDir {
    fn open(&self) -> Arc<dyn Store> {
        Arc::new(SqliteStore::open(self.0.path(), None, crate::nobody()).unwrap())
    }
}

contract_tests!(TestDir::new());

#[test]
fn data_files_have_owner_only_permissions() {
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join("data");
    let _store = SqliteStore::open(&directory, None, crate::nobody()).unwrap();
    let mode = |path: &Path| path.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&directory), 0o700);
    for entry in std::fs::read_dir(&directory).unwrap() {
        let path = entry.unwrap().path();
        assert_eq!(mode(&path), 0o600, "{}", path.display());
    }
}

#[test]
fn locked_data_directory_is_rejected() {
    let directory = TestDir::new();
    let _store = directory.open();
    let again = SqliteStore::open(directory.0.path(), None, crate::nobody());
    assert!(
        matches!(again, Err(OpenError::Directory(DataDirError::InUse(_)))),
        "{again:?}"
    );
}

#[test]
fn non_database_file_is_rejected_and_left_unchanged() {
    let directory = TestDir::new();
    let garbage =
        b"not a database, but long enough to be taken for the header of one ...".repeat(100);
    std::fs::write(directory.database(), &garbage).unwrap();
    let opened = SqliteStore::open(directory.0.path(), None, crate::nobody());
    assert!(matches!(opened, Err(OpenError::Damaged)), "{opened:?}");
    assert_eq!(std::fs::read(directory.database()).unwrap(), garbage);
}

#[tokio::test]
async fn damaged_job_does_not_affect_other_jobs() {
    let directory = TestDir::new();
    let store = directory.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    store.insert_job(sharded_job(2)).await.unwrap();
    Connection::open(directory.database())
        .unwrap()
        .execute(
            "UPDATE jobs SET spec = x'ff' WHERE id = ?1",
            (job_id(1).as_bytes(),),
        )
        .unwrap();
    assert_eq!(store.job(job_id(1)).await, Err(StoreError::Damaged));
    assert!(store.job(job_id(2)).await.unwrap().is_some());
}

/// Otherwise a follower of results can skip those that are committed between two of its statements.
#[tokio::test]
async fn a_read_does_not_see_commits_between_its_statements() {
    let directory = TestDir::new();
    let store = SqliteStore::open(directory.0.path(), None, crate::nobody()).unwrap();
    store.insert_job(sharded_job(1)).await.unwrap();
    let other = Connection::open(directory.database()).unwrap();
    let next = |connection: &Connection| arrivals::next_position(connection, job_id(1));
    let positions = store.read(move |connection| {
        let before = next(connection)?;
        let sql = "INSERT INTO job_arrivals (job, first, count) VALUES (?1, 1, 5)";
        other.execute(sql, (job_id(1).as_bytes(),))?;
        Ok((before, next(connection)?))
    });
    assert_eq!(positions.await, Ok((1, 1)));
    assert_eq!(store.read(next).await, Ok(6));
}

#[tokio::test]
async fn writes_fail_while_locked_and_then_recover() {
    let directory = TestDir::new();
    let store = directory.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let other = Connection::open(directory.database()).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    assert_eq!(
        store.insert_job(sharded_job(2)).await,
        Err(StoreError::Locked)
    );
    let rejected = persist(&*store, delta(job_id(1), 1, 0..=0)).await;
    assert_eq!(rejected, Err(StoreError::Locked));
    other.execute_batch("ROLLBACK").unwrap();
    store.insert_job(sharded_job(2)).await.unwrap();
    persist(&*store, delta(job_id(1), 1, 0..=0)).await.unwrap();
}

#[tokio::test]
async fn check_writable_detects_lock_without_pending_writes() {
    let directory = TestDir::new();
    let store = directory.open();
    let other = Connection::open(directory.database()).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    for _ in 0..2 {
        assert_eq!(store.check_writable().await, Err(StoreError::Locked));
    }
    other.execute_batch("ROLLBACK").unwrap();
    store.insert_job(sharded_job(1)).await.unwrap();
    assert_eq!(store.check_writable().await, Ok(()));
    store.close().await.unwrap();
    assert_eq!(store.check_writable().await, Err(StoreError::Closed));
    drop(store);
    directory.open();
}

#[tokio::test]
async fn full_write_queue_fails_immediately_with_busy() {
    let directory = TestDir::new();
    let store = directory.open();
    let other = Connection::open(directory.database()).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    let waiting: Vec<_> = (0..crate::queue::MAX_WAITING)
        .map(|_| store.check_writable())
        .collect();
    assert_eq!(store.check_writable().await, Err(StoreError::Busy));
    drop(waiting);
    let rejected = store.insert_job(sharded_job(1)).await;
    assert_eq!(
        rejected,
        Err(StoreError::Busy),
        "abandoned writes stay queued"
    );
    other.execute_batch("ROLLBACK").unwrap();
    persist(&*store, delta(job_id(1), 1, 0..=0))
        .await
        .unwrap_err();
    store.insert_job(sharded_job(1)).await.unwrap();
}

/// Before SQLite 3.51.3, a commit could be lost if two connections checkpointed the WAL at once.
#[test]
fn sqlite_version_has_the_wal_reset_fix() {
    assert!(rusqlite::version_number() >= 3_051_003);
}

#[tokio::test]
async fn full_disk_is_reported_and_keeps_stored_jobs() {
    let directory = TestDir::new();
    drop(SqliteStore::open(directory.0.path(), None, crate::nobody()).unwrap());
    let connection = connect(&directory.database()).unwrap();
    connection
        .pragma_update(None, "max_page_count", 20)
        .unwrap();
    schema::version(&connection).unwrap();
    let guard = FileGuard::of(DataDir(directory.0.path())).unwrap();
    let worker_ids = WorkerIds::new(crate::nobody());
    let writer_state = WriterState::new(ClockSaver::new(Clock::start()), worker_ids);
    let store = SqliteStore {
        writes: writer::start(connection, guard.clone(), writer_state, Sweeper::new(None)),
        readers: Pool::new(Readers {
            path: directory.database(),
            guard,
        }),
        clock: Clock::start(),
        _lock: DataDir(directory.0.path()).hold().unwrap(),
    };
    let mut stored = 0;
    let rejected = loop {
        match store.insert_job(sharded_job(stored)).await {
            Ok(()) => stored += 1,
            Err(error) => break error,
        }
    };
    assert_eq!(rejected, StoreError::Full);
    let unfinished = store.unfinished_jobs().await.unwrap();
    assert_eq!(unfinished.len(), usize::from(stored));
}

#[tokio::test]
async fn session_action_limit_evicts_earliest_expiry() {
    let directory = TestDir::new();
    let store = directory.open();
    let other = connect(&directory.database()).unwrap();
    let sql = "WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < ?1) \
               INSERT INTO session_orders (session, state, until_ms) \
               SELECT randomblob(16), 2, i FROM n";
    other.execute(sql, (crate::MAX_ADMIN_ACTIONS,)).unwrap();
    let session = WorkerSessionId::from_bytes([7; 16]);
    let ordered = store.set_session_action(session, SessionAction::End, UnixMillis(3));
    ordered.await.unwrap();
    let sessions = store.admin_actions().await.unwrap().sessions;
    assert_eq!(sessions.len(), crate::MAX_ADMIN_ACTIONS);
    let is_kept = |end| {
        sessions
            .iter()
            .any(|(_, _, until)| *until == UnixMillis(end))
    };
    assert!(!is_kept(1) && is_kept(2));
    assert!(sessions.iter().any(|(it, ..)| *it == session));
}

#[tokio::test]
async fn rejected_write_does_not_fail_its_batch() {
    let directory = TestDir::new();
    let store = directory.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let responses = [
        store.insert_job(sharded_job(2)),
        store.insert_job(sharded_job(1)),
        store.insert_job(sharded_job(3)),
    ];
    let [second, twice, third] = responses;
    assert_eq!(second.await, Ok(()));
    assert_eq!(twice.await, Err(StoreError::Rejected));
    assert_eq!(third.await, Ok(()));
}

/// The space and time that completing a sequence of shards took.
struct Taken {
    /// The stored size of the completed set at the end.
    set_bytes: u64,
    /// The peak size of the database and its WAL.
    file_bytes: u64,
    /// The duration of the slowest commit.
    slowest: Duration,
}

impl std::fmt::Display for Taken {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self {
            set_bytes,
            file_bytes,
            slowest,
        } = self;
        write!(
            f,
            "set {set_bytes} bytes, files {file_bytes} bytes at most, slowest commit {slowest:?}"
        )
    }
}

/// Completes `shards` in deltas of 500.
async fn complete(shards: &[u64]) -> Taken {
    let directory = TestDir::new();
    let store = directory.open();
    store.insert_job(sharded_job(1)).await.unwrap();
    let size = |name: &str| {
        let metadata = directory.0.path().join(name).metadata();
        metadata.map_or(0, |metadata| metadata.len())
    };
    let (mut file_bytes, mut slowest) = (0, Duration::ZERO);
    for (seq, step) in (1..).zip(shards.chunks(500)) {
        let delta = Delta {
            completed: step.iter().collect(),
            ..delta(job_id(1), seq, 0..=0)
        };
        let began = Instant::now();
        persist(&*store, delta).await.unwrap();
        slowest = slowest.max(began.elapsed());
        file_bytes = file_bytes.max(size("cluster.db") + size("cluster.db-wal"));
    }
    let set_bytes = Connection::open(directory.database())
        .unwrap()
        .query_row("SELECT sum(length(ranges)) FROM job_completed", (), |row| {
            row.get(0)
        })
        .unwrap();
    store.close().await.unwrap();
    drop(store);
    let completed = only_unfinished(&*directory.open()).await.completed;
    assert_eq!(completed, shards.iter().collect());
    Taken {
        set_bytes,
        file_bytes,
        slowest,
    }
}

/// Returns the numbers below `count` in a fixed pseudo-random order.
fn shuffled(count: u64) -> Vec<u64> {
    let mut numbers: Vec<_> = (0..count).collect();
    let mut state = 1_u64;
    for index in (1..numbers.len()).rev() {
        state = state
            .wrapping_mul(6_364_136_223_846_793_005)
            .wrapping_add(1_442_695_040_888_963_407);
        let other = (state >> 33) % (index as u64 + 1);
        numbers.swap(index, usize::try_from(other).unwrap());
    }
    numbers
}

/// Set `STORE_SHARDS` to measure with more shards.
#[tokio::test]
async fn completed_shards_take_bounded_space_in_any_order() {
    const FILES_BYTES: u64 = 6 * 1024 * 1024;
    let asked = std::env::var("STORE_SHARDS").ok();
    let count: u64 = asked.map_or(100_000, |asked| asked.parse().unwrap());
    let ordered: Vec<_> = (0..count).collect();
    let in_order = complete(&ordered).await;
    println!("{count} shards in order: {in_order}");
    assert!(in_order.set_bytes < 128 * 1024 && in_order.file_bytes < FILES_BYTES);
    // A random half of the shards is about the most fragmented set.
    let half = &shuffled(count)[..ordered.len() / 2];
    let scattered = complete(half).await;
    println!("half of them, scattered: {scattered}");
    assert!(scattered.set_bytes <= 2 * count + 128 * 1024);
    assert!(scattered.file_bytes <= 6 * count + FILES_BYTES);
}

#[tokio::test]
async fn revoking_unknown_invites_evicts_no_real_revocation() {
    let directory = TestDir::new();
    let store = directory.open();
    let far = UnixMillis(1 << 50);
    let revoke = async |jti: &str| store.revoke_invite(jti.into(), far).await;
    for jti in ["issued", "issued-later"] {
        store.record_invite(invite(jti, &[], &[])).await.unwrap();
    }
    assert_eq!(revoke("issued").await, Ok(true));
    let filled = Connection::open(directory.database()).unwrap().execute(
        "WITH RECURSIVE made_up(n) AS (SELECT 2 UNION ALL SELECT n + 1 FROM made_up WHERE n < ?1) \
         INSERT INTO revoked_invites SELECT 'made-up-' || n, ?2 FROM made_up",
        (MAX_UNKNOWN_REVOKED, far.0 + 1),
    );
    assert_eq!(filled, Ok(MAX_UNKNOWN_REVOKED - 1));
    assert_eq!(revoke("one-more").await, Ok(false));
    assert_eq!(revoke("made-up-2").await, Ok(true), "revoked already");
    assert_eq!(revoke("issued-later").await, Ok(true));
    let revoked = store.admin_actions().await.unwrap().revoked;
    assert_eq!(revoked.len(), MAX_UNKNOWN_REVOKED + 1);
    let is_revoked = |jti: &str| revoked.iter().any(|(it, _)| it == jti);
    assert!(is_revoked("issued") && is_revoked("issued-later"));
}

#[tokio::test]
async fn rejected_delta_spares_other_jobs_and_allows_failing_its_own() {
    let directory = TestDir::new();
    let store = directory.open();
    for job in 1..=8 {
        store.insert_job(sharded_job(job)).await.unwrap();
    }
    let poisoned = format!("{:032x}", u128::from_be_bytes(*job_id(3).as_bytes()));
    let poison = format!(
        "CREATE TRIGGER poison BEFORE UPDATE ON job_states \
         WHEN new.job = x'{poisoned}' AND new.outcome IS NULL \
         BEGIN SELECT RAISE(ABORT, 'poisoned'); END"
    );
    let other = Connection::open(directory.database()).unwrap();
    other.execute_batch(&poison).unwrap();
    let persisted: Vec<_> = (1..=8)
        .flat_map(|job| [(job, 1), (job, 2)])
        .map(|(job, seq)| (job, persist(&*store, delta(job_id(job), seq, seq..=seq))))
        .collect();
    for (job, stored) in persisted {
        let stored = stored.await;
        assert_eq!(stored.is_ok(), job != 3, "{job}: {stored:?}");
        assert!(stored.is_ok() || stored.unwrap_err().is_rejection());
    }
    let end = Delta {
        end: Some(scheduler::JobEnd::Failed("why".into())),
        completed: Default::default(),
        reducer_state: None,
        ..delta(job_id(3), 1, 1..=1)
    };
    assert_eq!(persist(&*store, end).await, Ok(()));
    let ended = store.job(job_id(3)).await.unwrap().unwrap();
    assert_eq!(ended.outcome, Some(Outcome::Failed("why".into())));
    assert_eq!(ended.progress.completed, 0);
}

#[tokio::test]
async fn large_idempotency_records_count_more_towards_the_limit() {
    use crate::{IdempotencyKey, IdempotencyRecord, NewJob, StoredResponse};
    let directory = TestDir::new();
    let store = directory.open();
    let name = |number: u8| IdempotencyKey {
        owner: String::new(),
        route: "POST /api/datasets".into(),
        key: number.to_string(),
    };
    for number in 1..=11 {
        let response = StoredResponse {
            request: shared::ids::Digest32::of(b""),
            status: 201,
            body: "1".repeat(10 << 20),
        };
        let name = name(number);
        let job = NewJob {
            idempotency: Some(IdempotencyRecord { name, response }),
            ..sharded_job(number)
        };
        store.insert_job(job).await.unwrap();
    }
    assert!(store.stored_response(name(1)).await.unwrap().is_none());
    assert!(store.stored_response(name(2)).await.unwrap().is_some());
}

#[tokio::test]
async fn charges_that_a_key_cannot_delete_expire() {
    use crate::contract::{scripts::report, timelines::part};
    use crate::{TimelineSubject, contract::samples::usage};

    let directory = tempfile::tempdir().unwrap();
    let store = SqliteStore::open(directory.path(), None, crate::nobody()).unwrap();
    let store: &dyn Store = &store;
    let [reported, unreported] =
        [1, 2].map(|number| shared::ids::ClientSessionId::from_bytes([number; 16]));
    store
        .report_session(report(reported, "a", false))
        .await
        .unwrap();
    let report_bytes = usage(store, "ada").await;
    let timelines = [(reported, "kept"), (unreported, "expired")];
    let timelines = timelines.map(|(id, data)| part(TimelineSubject::Session(id), 1, data));
    store.save_timelines(timelines.into()).await.unwrap();
    let database = Connection::open(directory.path().join(crate::data_dir::DATABASE)).unwrap();
    let age = "UPDATE session_timelines SET used_ms = 1; \
               INSERT INTO answers VALUES ('ada', 1, 'POST /api/files', 'one', x'', 201, '{}', 1)";
    database.execute_batch(age).unwrap();

    store.expire_sessions(UnixMillis(0)).await.unwrap();
    store.expire_responses().await.unwrap();
    assert_eq!(
        usage(store, "ada").await,
        report_bytes + "kept".len() as u64
    );
}

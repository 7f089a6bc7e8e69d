mod hosting;
mod released;
mod replication;

use std::sync::Arc;
use std::time::Duration;

use range_set_blaze::RangeSetBlaze;
use scheduler::{Claim, Delta, Ending, Granted, JobEnd};
use shared::ids::Digest32;
use shared::time::UnixMillis;
use tempfile::TempDir;
use testkit::postgres::Postgres;
use tokio::sync::oneshot;

use super::*;
use crate::StoreError;
use crate::admin_actions::AdminActionStore;
use crate::archive::ArchiveStore;
use crate::contract::samples::{
    all_jobs, collecting_job, delta, job_id, only_unfinished, persist, sharded_job, usage,
};
use crate::contract::{StoreLocation, run_contract};
use crate::invites::InviteStore;
use crate::jobs::{JobStore, NewJob, Sharing};
use crate::keys::KeyStore;
use crate::nodes::{CommonSetting, Mark, MessageCursor, NodeFigures, NodeStore, SharedJobEnd};

struct TestNode {
    url: String,
    directory: TempDir,
}

impl TestNode {
    fn new(postgres: &Postgres) -> Self {
        Self {
            url: postgres.create_database().unwrap(),
            directory: tempfile::tempdir().unwrap(),
        }
    }

    /// Creates a database from an SQL dump.
    fn with(postgres: &Postgres, dump: &str) -> Self {
        let own = Self::new(postgres);
        own.run(dump);
        own
    }

    fn connect(&self) -> PgConnection {
        blocking(|| Database::new(&self.url, "test").unwrap().connect().unwrap())
    }

    fn run(&self, sql: &str) {
        let mut connection = self.connect();
        blocking(|| connection.run(sql)).unwrap();
    }

    /// Returns the location of another node on the same database.
    fn another(&self) -> Self {
        Self {
            url: self.url.clone(),
            directory: tempfile::tempdir().unwrap(),
        }
    }

    fn try_open(&self) -> Result<PostgresStore, OpenError> {
        blocking(|| PostgresStore::open(&self.url, self.directory.path(), None, crate::nobody()))
    }
}

/// Runs blocking database calls off the test's runtime thread.
fn blocking<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    std::thread::scope(|scope| scope.spawn(work).join()).unwrap()
}

/// Polls until `condition` holds. The limit only stops a test that hangs.
async fn eventually(mut condition: impl AsyncFnMut() -> bool) {
    let start = std::time::Instant::now();
    while !condition().await {
        assert!(start.elapsed().as_secs() < 120, "the condition never held");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

impl StoreLocation for TestNode {
    fn open(&self) -> Arc<dyn Store> {
        Arc::new(self.try_open().unwrap())
    }
}

#[tokio::test]
async fn postgres_passes_the_store_contract() {
    let postgres = Postgres::start();
    run_contract!(TestNode::new(&postgres));
}

#[tokio::test]
async fn sweep_deletes_the_rows_of_a_failed_job_in_slices_and_the_job_once_it_expires() {
    let postgres = Postgres::start();
    let node = TestNode::new(&postgres);
    let store = node.try_open().unwrap();
    for number in [1, 2] {
        store.insert_job(sharded_job(number)).await.unwrap();
    }
    let end = Delta {
        completed: RangeSetBlaze::new(),
        end: Some(JobEnd::Failed("why".into())),
        ..delta(job_id(1), 1, 0..=0)
    };
    persist(&store, end).await.unwrap();
    // Insert the rows in an uncommitted transaction, so that the store's background cleanup cannot delete them before
    // the test does.
    let mut connection = node.connect();
    blocking(|| {
        let sql = "BEGIN; UPDATE job_states SET sweep = true WHERE outcome IS NOT NULL; \
                   INSERT INTO job_rows (job, shard, place, result) \
                   SELECT job, shard, shard + 1, 'x' FROM job_states, generate_series(0, 4999) shard";
        connection.run(sql).unwrap();
        let mut sweep_once = |expired_before| {
            let swept = sweep::slice(&mut connection, expired_before).unwrap();
            let [jobs, rows] = ["jobs", "job_rows"].map(|table| connection.count(table).unwrap());
            (swept.has_more, jobs, rows)
        };
        assert_eq!(sweep_once(None), (true, 2, 10_000 - 4096));
        assert_eq!(sweep_once(None), (true, 2, 5000));
        assert_eq!(sweep_once(Some(UnixMillis(0))), (false, 2, 5000));
        assert_eq!(sweep_once(Some(UnixMillis(u64::MAX))), (true, 1, 5000));
        assert_eq!(sweep_once(Some(UnixMillis(u64::MAX))), (false, 1, 5000));
    });
}

#[tokio::test]
async fn chunks_of_rejected_dataset_are_deleted() {
    use crate::blob_index::{BlobChunk, BlobIndex, Stored};
    let postgres = Postgres::start();
    let store = TestNode::new(&postgres).try_open().unwrap();
    let missing = vec![shared::ids::Digest32::of(b"missing")];
    let new = crate::contract::blob_index::dataset(1, missing.clone());
    let chunk = BlobChunk {
        stored: Stored::Dataset(new.dataset),
        part: 0,
        piece: 0,
    };
    store.put_chunk(chunk, vec![1]).await.unwrap();
    assert_eq!(store.add_dataset(new).await, Ok(missing));
    assert_eq!(store.get_chunk(chunk).await, Ok(None));
}

#[tokio::test]
async fn usage_per_key_follows_jobs_and_results_on_every_node() {
    use shared::wire::{ResultStatus, ShardResult};
    let postgres = Postgres::start();
    let first = TestNode::new(&postgres);
    let second = first.another();
    let [one, two] = [&first, &second].map(|it| it.try_open().unwrap());
    let job = NewJob {
        owner: "ada".into(),
        ..collecting_job(1, 40)
    };
    let empty = 512 + crate::records::encode_spec(&job.spec).len() as u64;
    one.insert_job(job).await.unwrap();
    one.insert_job(sharded_job(2)).await.unwrap();
    let others = usage(&two, "").await;
    assert_eq!(usage(&two, "ada").await, empty);

    let result = ShardResult::failed(ResultStatus::Threw, 1, "no".into());
    let row = 160 + crate::records::encode_result(&result).len() as u64;
    for shard in 0..40 {
        let delta = Delta {
            rows: [(shared::ids::ShardIndex(shard), result.clone())].into(),
            ..asking(shard + 1, shard..=shard, 0)
        };
        commit(&one, delta).await.unwrap();
    }
    assert_eq!(usage(&two, "ada").await, empty + 40 * row);
    two.beat(NodeFigures::default()).await.unwrap();
    assert_eq!(usage(&two, "ada").await, empty + 40 * row);
    let rows = postgres.sql(&first.url, "SELECT count(*) FROM cluster.job_usage");
    assert_eq!(rows.unwrap(), "2", "the heartbeat compacts the table");

    // Retrying the failed shards deletes their rows.
    two.reopen_job(job_id(1)).await.unwrap();
    assert_eq!(usage(&one, "ada").await, empty);
    let cancel = Delta {
        completed: RangeSetBlaze::new(),
        end: Some(JobEnd::Cancelled),
        ..asking(41, 0..=0, 0)
    };
    commit(&two, cancel).await.unwrap();
    two.remove_job(job_id(1)).await.unwrap();
    assert_eq!(
        (usage(&one, "ada").await, usage(&one, "").await),
        (0, others)
    );
}

/// Builds a delta that claims `wanted` shards.
fn asking(seq: u64, completed: std::ops::RangeInclusive<u64>, wanted: u64) -> Delta {
    Delta {
        claim: Some(Claim {
            wanted,
            ..Claim::default()
        }),
        ..delta(job_id(1), seq, completed)
    }
}

async fn commit(store: &PostgresStore, delta: Delta) -> Result<Sharing, StoreError> {
    let (reply, receiver) = oneshot::channel();
    let done = Box::new(move |stored| drop(reply.send(stored)));
    store.persist(Box::new(delta), done);
    receiver.await.unwrap()
}

fn shards(ranges: impl IntoIterator<Item = std::ops::RangeInclusive<u64>>) -> RangeSetBlaze<u64> {
    ranges.into_iter().collect()
}

#[tokio::test]
async fn nodes_share_a_job_and_the_last_commit_ends_it() {
    let postgres = Postgres::start();
    let first = TestNode::new(&postgres);
    let second = first.another();
    let (one, two) = (first.try_open().unwrap(), second.try_open().unwrap());
    let job = NewJob {
        high_water: 4,
        ..collecting_job(1, 20)
    };
    one.insert_job(job).await.unwrap();

    // A claim gets a part of the free shards, and a repeated claim gets the same ones.
    let other = two.unfinished_job(job_id(1)).await.unwrap().unwrap();
    assert_eq!(other.own.as_ref().unwrap().share.elsewhere.free, 16);
    let ask = Delta {
        completed: RangeSetBlaze::new(),
        ..asking(1, 0..=0, 100)
    };
    let granted = Sharing {
        granted: Some(Granted {
            shards: shards([4..=16]),
            free: 3,
            ..Granted::default()
        }),
        over: None,
    };
    for _ in 0..2 {
        assert_eq!(commit(&two, ask.clone()).await, Ok(granted.clone()));
    }
    assert_eq!(
        commit(&one, asking(1, 0..=3, 0)).await,
        Ok(Sharing::default())
    );
    assert_eq!(
        commit(&two, asking(2, 4..=16, 0)).await,
        Ok(Sharing::default())
    );

    let seen = one.unfinished_job(job_id(1)).await.unwrap().unwrap();
    assert_eq!(seen.completed, shards([0..=16]));
    let own = seen.own.unwrap();
    assert_eq!(
        (own.seq, own.share.completed, own.share.elsewhere.completed),
        (1, 4, 13)
    );
    let rest = Delta {
        completed: RangeSetBlaze::new(),
        ..asking(2, 0..=0, 100)
    };
    let granted = commit(&one, rest).await.unwrap().granted.unwrap();
    assert_eq!((granted.shards, granted.free), (shards([17..=19]), 0));
    let end = commit(&one, asking(3, 17..=19, 0)).await.unwrap();
    let over = SharedJobEnd {
        ending: Ending::Done,
        completed: 20,
        failed: 0,
    };
    assert_eq!(end.over, Some(over));
    // A delta after the end is told how the job ended.
    assert_eq!(
        commit(&two, asking(3, 4..=4, 0)).await.unwrap().over,
        Some(over)
    );
    assert!(two.unfinished_job(job_id(1)).await.unwrap().is_none());
}

#[tokio::test]
async fn expired_node_loses_its_shards_and_is_fenced() {
    let postgres = Postgres::start();
    let first = TestNode::new(&postgres);
    let (one, two) = (
        first.try_open().unwrap(),
        first.another().try_open().unwrap(),
    );
    one.insert_job(sharded_job(1)).await.unwrap();
    commit(&one, asking(1, 0..=4, 0)).await.unwrap();
    let free = async || {
        let job = two.unfinished_job(job_id(1)).await.unwrap().unwrap();
        job.own.unwrap().share.elsewhere.free
    };
    assert_eq!(free().await, 1_000_000 - 100);
    let since = std::time::Instant::now();
    while free().await == 1_000_000 - 100 {
        assert!(since.elapsed().as_secs_f64() < 3.0 * node::LEASE_SEC);
        two.beat(NodeFigures::default()).await.unwrap();
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert!(since.elapsed().as_secs_f64() > node::LEASE_SEC);
    assert_eq!(free().await, 1_000_000 - 5);
    assert!(!one.lost().is_cancelled());
    let late = commit(&one, asking(2, 5..=5, 0)).await;
    assert_eq!(late, Err(StoreError::Taken));
    assert!(one.lost().is_cancelled());
    assert_eq!(two.nodes().await.unwrap().len(), 1);

    // After a restart the node has no shards.
    drop(one);
    let again = first.try_open().unwrap();
    let own = again
        .unfinished_job(job_id(1))
        .await
        .unwrap()
        .unwrap()
        .own
        .unwrap();
    assert_eq!((own.seq, own.share.open), (0, RangeSetBlaze::new()));
    assert_eq!(own.share.elsewhere.completed, 5);
}

#[tokio::test]
async fn shards_of_migrated_worker_are_reserved_for_its_new_node() {
    let postgres = Postgres::start();
    let first = TestNode::new(&postgres);
    let (second, third) = (first.another(), first.another());
    let [one, two, three] = [&first, &second, &third].map(|it| it.try_open().unwrap());
    let job = NewJob {
        high_water: 10,
        ..collecting_job(1, 11)
    };
    one.insert_job(job).await.unwrap();
    let granted = async |store, seq, claim| {
        let delta = Delta {
            completed: RangeSetBlaze::new(),
            claim: Some(claim),
            ..delta(job_id(1), seq, 0..=0)
        };
        let granted = commit(store, delta).await.unwrap().granted.unwrap();
        (granted.shards, granted.pending, granted.free)
    };
    let none = RangeSetBlaze::new;
    commit(&one, asking(1, 0..=2, 0)).await.unwrap();

    // Shard 2 is completed, 3 and 4 are open on another node, and 10 is free.
    let held = |held| Claim {
        held,
        ..Claim::default()
    };
    let grant = granted(&two, 1, held(shards([2..=4, 10..=10]))).await;
    assert_eq!(grant, (shards([10..=10]), shards([3..=4]), 0));
    let change_feed = one.change_feed(Mark::default()).await.unwrap();
    assert_eq!(change_feed.changed[0].1.wanted, shards([3..=4]));

    let gives = Claim {
        gives: shards([3..=5]),
        ..Claim::default()
    };
    assert_eq!(granted(&one, 2, gives).await, (none(), none(), 1));
    let all = Claim {
        wanted: 100,
        ..Claim::default()
    };
    assert_eq!(granted(&three, 1, all).await, (shards([5..=5]), none(), 0));
    let grant = granted(&two, 2, held(shards([3..=4]))).await;
    assert_eq!(grant, (shards([3..=4]), none(), 0));
}

#[tokio::test]
async fn node_messages_reach_each_recipient_exactly_once() {
    let postgres = Postgres::start();
    let first = TestNode::new(&postgres);
    let (second, third) = (first.another(), first.another());
    let [one, two, three] = [&first, &second, &third].map(|it| it.try_open().unwrap());
    let (mark, _) = one.messages(MessageCursor::default()).await.unwrap();
    one.send_message(None, b"all".into()).await.unwrap();
    one.send_message(Some(three.node), b"three".into())
        .await
        .unwrap();
    two.doorbell().notified().await;
    let expected: [(_, &[&[u8]]); 3] = [
        (&one, &[]),
        (&two, &[b"all"]),
        (&three, &[b"all", b"three"]),
    ];
    for (store, bodies) in expected {
        let (next, messages) = store.messages(mark.clone()).await.unwrap();
        assert!(
            messages
                .iter()
                .map(|it| &it.body[..])
                .eq(bodies.iter().copied()),
            "{messages:?}"
        );
        assert!(messages.iter().all(|it| it.from == one.node));
        assert!(store.messages(next).await.unwrap().1.is_empty());
    }
}

#[tokio::test]
async fn secret_rotation_accepts_only_adjacent_steps() {
    let postgres = Postgres::start();
    let first = TestNode::new(&postgres);
    let second = first.another();
    let [one, two] = [&first, &second].map(|it| it.try_open().unwrap());
    let [old, new] = [b"old", b"new"].map(|it| Digest32::of(it));
    let steps = [
        (old, vec![]),
        (old, vec![new]),
        (new, vec![old]),
        (new, vec![]),
    ];
    let settings = |step: usize| {
        let (used, accepted) = steps[step].clone();
        vec![CommonSetting {
            name: "KEY".into(),
            used,
            accepted,
            is_mutual: true,
        }]
    };
    for step in 0..3 {
        assert_eq!(one.agree(settings(step)).await, Ok(None));
        if step < 2 {
            assert_eq!(two.agree(settings(step + 2)).await, Ok(Some("KEY".into())));
        }
        assert_eq!(two.agree(settings(step + 1)).await, Ok(None));
    }
}

#[tokio::test]
async fn change_feed_reports_other_nodes_changes() {
    let postgres = Postgres::start();
    let first = TestNode::new(&postgres);
    let one = first.try_open().unwrap();
    let alone = one.change_feed(Mark::default()).await.unwrap();
    assert!(alone.others.is_empty() && alone.unfinished.is_empty());
    let two = first.another().try_open().unwrap();
    two.insert_job(sharded_job(1)).await.unwrap();
    let change_feed = one.change_feed(alone.mark).await.unwrap();
    assert_eq!(change_feed.others.len(), 1);
    assert_eq!(change_feed.unfinished, [(job_id(1), false)]);
    let [(_, elsewhere)] = &change_feed.changed[..] else {
        panic!("{change_feed:?}");
    };
    assert_eq!((elsewhere.free, elsewhere.open), (1_000_000 - 100, 100));
    let quiet = one.change_feed(change_feed.mark).await.unwrap();
    let quiet = one.change_feed(quiet.mark).await.unwrap();
    assert_eq!((quiet.unfinished.len(), quiet.changed.len()), (1, 0));
    commit(&two, asking(1, 0..=4, 0)).await.unwrap();
    two.revoke_invite("a".into(), UnixMillis(1)).await.unwrap();
    let change_feed = one.change_feed(quiet.mark).await.unwrap();
    assert_eq!(change_feed.changed[0].1.completed, 5);
    assert_eq!(change_feed.admin_actions, quiet.admin_actions + 1);
}

#[tokio::test]
async fn commits_survive_postgres_kill_and_writes_resume() {
    let mut postgres = Postgres::start();
    let own = TestNode::new(&postgres);
    let store = own.try_open().unwrap();
    store.insert_job(sharded_job(1)).await.unwrap();
    for seq in 1..=5 {
        let stored = persist(&store, delta(job_id(1), seq, seq..=seq)).await;
        assert_eq!(stored, Ok(()));
    }
    postgres.kill().unwrap();
    let next = delta(job_id(1), 6, 6..=6);
    assert_eq!(persist(&store, next.clone()).await, Err(StoreError::Away));
    assert_eq!(store.check_writable().await, Err(StoreError::Away));
    postgres.restart().unwrap();
    while persist(&store, next.clone()).await.is_err() {
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(store.check_writable().await, Ok(()));
    let completed = only_unfinished(&store).await.completed;
    assert_eq!(completed.ranges().collect::<Vec<_>>(), [1..=6]);
}

/// The number of completed shards of the unfinished job in [`RELEASED`].
const DONE: u64 = 674;
/// A dump from commit 82766a8, the last release without shared databases. See `docs/dev/FORMATS.md`.
const RELEASED: &str = include_str!("../../../../server/tests/released/postgres/82766a8.sql");

#[tokio::test]
async fn schema_1_dump_migrates_without_data_loss() {
    let postgres = Postgres::start();
    let own = TestNode::with(&postgres, RELEASED);
    let store = own.try_open().unwrap();
    let jobs = all_jobs(&store).await;
    let seen: Vec<_> = jobs
        .iter()
        .map(|job| {
            (
                job.progress.completed,
                job.progress.failed_shards,
                job.outcome.is_some(),
            )
        })
        .collect();
    assert_eq!(
        seen,
        [
            (DONE, 0, false),
            (100, 2, true),
            (200, 0, true),
            (1, 0, true)
        ]
    );
    let rows = store
        .rows(jobs[2].job, shared::ids::ShardIndex(0))
        .await
        .unwrap();
    assert_eq!(rows.len(), 200);
    assert_eq!(
        jobs[3].outcome,
        store.job(jobs[3].job).await.unwrap().unwrap().outcome
    );

    // Its jobs count towards the quota until they are removed.
    let before = usage(&store, "").await;
    store.remove_job(jobs[2].job).await.unwrap();
    assert!(before - usage(&store, "").await > 200 * 160);

    // The unfinished job continues with its remaining shards and its reducer state.
    let going = only_unfinished(&store).await;
    assert_eq!(going.completed.len(), u128::from(DONE));
    let share = going.own.unwrap().share;
    assert_eq!(
        (share.elsewhere.free, share.elsewhere.completed),
        (3_000 - DONE, DONE)
    );
    let folded = going
        .stored
        .spec
        .reducer()
        .unwrap()
        .aggregate(&share.elsewhere.reducer_state);
    let sum: u64 = going.completed.iter().sum();
    assert_eq!(folded.fields[0].nearest, Some(sum as f64));

    let key = store.keys().await.unwrap().remove(0);
    assert_eq!(
        [key.name, key.owner],
        ["room-3"; 2],
        "a key keeps what it owns"
    );
    let invites = store.invites(10).await.unwrap();
    assert_eq!((invites.len(), invites[0].uses), (1, 1));
}

/// The server was killed with 30 of 1,000 shards completed, after a job of 20.
#[tokio::test]
async fn schema_2_dump_migrates_without_data_loss() {
    let postgres = Postgres::start();
    let own = TestNode::with(
        &postgres,
        include_str!("../../../../server/tests/released/postgres/721ac2c.sql"),
    );
    let store = own.try_open().unwrap();
    let going = only_unfinished(&store).await;
    assert_eq!(going.completed, shards([0..=29]));
    let elsewhere = going.own.unwrap().share.elsewhere;
    let folded = going
        .stored
        .spec
        .reducer()
        .unwrap()
        .aggregate(&elsewhere.reducer_state);
    assert_eq!(
        (elsewhere.free, folded.fields[0].nearest),
        (970, Some(435.0))
    );
    let ended = all_jobs(&store).await.remove(1);
    let rows = store.rows(ended.job, shared::ids::ShardIndex(0)).await;
    assert_eq!(rows.unwrap().len(), 20);

    // Additions by a later release do not prevent opening.
    own.run("INSERT INTO schema_additions VALUES (1000); ALTER TABLE job_parts ADD later int");
    let other = own.another().try_open().unwrap();
    assert_eq!(only_unfinished(&other).await.completed, shards([0..=29]));
}

#[tokio::test]
async fn the_schema_is_upgraded_only_when_no_older_node_is_running() {
    let postgres = Postgres::start();
    let own = TestNode::with(
        &postgres,
        include_str!("../../../../server/tests/released/postgres/721ac2c.sql"),
    );
    // The dump's node has a lease, and a connection under its name.
    own.run("UPDATE nodes SET seen = now() + interval '1 hour'");
    let mut older = own.connect();
    let rename = "SELECT set_config('application_name', 'cluster-server ' || encode(node, 'hex'), false) \
                  FROM nodes WHERE NOT retired";
    assert!(blocking(|| older.has(rename, &[])).unwrap());
    assert!(matches!(own.try_open(), Err(OpenError::InUse)));

    // Once it has been silent for longer than its lease, the upgrade fences it off.
    own.run("UPDATE nodes SET seen = now() - interval '1 hour'");
    let store = own.try_open().unwrap();
    assert_eq!(store.nodes().await.unwrap().len(), 1);
    let enter = "INSERT INTO nodes (node, folder, name, started_ms) VALUES ('a', 'b', 'c', 0)";
    let error = blocking(|| older.run(enter)).unwrap_err().to_string();
    assert!(error.contains("upgrade_this_server"), "{error}");
}

#[tokio::test]
async fn newer_postgres_schema_is_rejected() {
    let postgres = Postgres::start();
    let own = TestNode::new(&postgres);
    drop(own.try_open().unwrap());
    own.run("UPDATE schema_version SET version = 99");
    let rejected = own.try_open();
    assert!(matches!(rejected, Err(OpenError::Newer { found: 99, .. })));
}

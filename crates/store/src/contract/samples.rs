//! Sample values and helpers for the contract tests.

use std::sync::Arc;

use http_api::validation::{JobLimits, ProgramRequest, parse_run_js};
use range_set_blaze::RangeSetBlaze;
use scheduler::Delta;
use shared::ids::{Digest32, JobId, ShardIndex, WorkerId};
use shared::job::{InlineItems, JobSpec};
use shared::time::UnixMillis;
use shared::wire::{ResultStatus, ShardResult};
use tokio::sync::oneshot;

use crate::jobs::Sharing;
use crate::{
    Entry, EntryInvite, InviteRecord, InviteToken, ListScope, NewInvite, NewJob, Store, StoreError,
    StoredJob, UnfinishedJob, Viewer,
};

/// The location of a test database, which can be closed and opened again.
pub(crate) trait StoreLocation {
    fn open(&self) -> Arc<dyn Store>;
}

pub(crate) fn job_id(number: u8) -> JobId {
    JobId::from_random([number; 16])
}

/// Builds a job that keeps the result of each shard.
pub(crate) fn collecting_job(number: u8, shards: u64) -> NewJob {
    let body = serde_json::json!({
        "code": "return 1", "executionModel": "sharded", "reducer": {"type": "collect"},
        "shardConfig": {"totalUnits": shards, "unitsPerShard": 1},
    });
    NewJob {
        spec: parse_run_js(&body, &LIMITS, 1).unwrap(),
        ..sharded_job(number)
    }
}

/// Builds a job of four calls, whose client acknowledges their results.
pub(crate) fn call_job(number: u8, code: &str) -> NewJob {
    let items = InlineItems(vec!["7".repeat(10_000); 4].join("\n").into());
    let request =
        ProgramRequest::read_with_items(&serde_json::json!({"code": "1"}), Some(items), &LIMITS);
    let mut program = request
        .unwrap()
        .into_program(Default::default(), &LIMITS, 1)
        .unwrap();
    program.run.code = code.to_owned().into();
    NewJob {
        spec: JobSpec::Program(program.into()),
        is_acknowledged: true,
        ..sharded_job(number)
    }
}

/// Stores a result of `bytes` for each shard, as the job's delta `seq`.
pub(crate) async fn add_rows(
    store: &dyn Store,
    number: u8,
    seq: u64,
    shards: &[u64],
    bytes: usize,
) {
    let result = ShardResult {
        status: ResultStatus::Returned,
        duration_us: 1,
        value: Some("1".repeat(bytes)),
        details: None,
    };
    let rows = Delta {
        rows: shards
            .iter()
            .map(|it| (ShardIndex(*it), result.clone()))
            .collect(),
        completed: shards.iter().copied().collect(),
        ..delta(job_id(number), seq, 0..=0)
    };
    persist(store, rows).await.unwrap();
}

const LIMITS: JobLimits = JobLimits {
    max_code_bytes: 1024,
    max_args_bytes: 1024,
    default_timeout_ms: 0,
    max_collect_bytes: 1 << 20,
};

pub(crate) fn sharded_job(number: u8) -> NewJob {
    let body = serde_json::json!({
        "code": "return {hits: 1, samples: 2}", "executionModel": "sharded",
        "shardConfig": {"totalUnits": 1_000_000, "unitsPerShard": 1},
    });
    NewJob {
        job: job_id(number),
        owner: String::new(),
        idempotency: None,
        created_at: UnixMillis(1_000 + u64::from(number)),
        spec: parse_run_js(&body, &LIMITS, u64::MAX).unwrap(),
        high_water: 100,
        is_acknowledged: false,
    }
}

pub(crate) fn delta(job: JobId, seq: u64, completed: std::ops::RangeInclusive<u64>) -> Delta {
    Delta {
        job,
        seq,
        completed: std::iter::once(completed).collect(),
        skipped: RangeSetBlaze::new(),
        rows: [].into(),
        errors: Vec::new(),
        misses: Vec::new(),
        failure: None,
        failed_shards: 0,
        reducer_state: None,
        high_water: 100,
        is_paused: false,
        checked: None,
        incompatible: Vec::new(),
        claim: None,
        end: None,
    }
}

pub(crate) async fn persist(store: &dyn Store, delta: Delta) -> Result<(), StoreError> {
    let (reply, receiver) = oneshot::channel();
    let done = Box::new(move |stored| drop(reply.send(stored)));
    store.persist(Box::new(delta), done);
    let stored: Result<Sharing, StoreError> = receiver.await.expect("every delta gets an outcome");
    stored.map(|_| ())
}

pub(crate) async fn only_unfinished(store: &dyn Store) -> UnfinishedJob {
    let mut jobs = store.unfinished_jobs().await.unwrap();
    assert_eq!(jobs.len(), 1);
    jobs.remove(0)
}

pub(crate) fn entry(worker: WorkerId, secret: &[u8], invite: Option<(&str, bool)>) -> Entry {
    Entry {
        worker,
        secret: Digest32::of(secret),
        invite: invite.map(|(jti, is_limited)| EntryInvite {
            jti: jti.into(),
            is_limited,
            group: None,
        }),
    }
}

/// Builds an invite that is valid from second 1000 to 2000.
pub(crate) fn invite(jti: &str, codes: &[&str], phrases: &[&str]) -> NewInvite {
    let texts = |texts: &[&str]| texts.iter().map(|text| (*text).to_owned()).collect();
    NewInvite {
        record: InviteRecord {
            jti: jti.into(),
            issued_at_sec: 1000,
            expires_at_sec: 2000,
            label: None,
            max_uses: None,
            group: None,
            is_long_lived: false,
        },
        token: InviteToken(format!("token of {jti}")),
        codes: texts(codes),
        phrases: texts(phrases),
        max_kept: 3,
    }
}

pub(crate) fn named(number: u8) -> WorkerId {
    format!("worker-{number}").parse().unwrap()
}

/// Returns all jobs, newest first.
pub(crate) async fn all_jobs(store: &dyn Store) -> Vec<StoredJob> {
    let headers = store.job_headers(Viewer::Admin, ListScope::All, None, 100);
    let mut jobs = Vec::new();
    for header in headers.await.unwrap() {
        jobs.push(store.job(header.job).await.unwrap().unwrap());
    }
    jobs
}

/// Returns the bytes in the database that count against the storage quota of the API key `key`.
pub(crate) async fn usage(store: &dyn Store, key: &str) -> u64 {
    let usage = store.job_usage().await.unwrap();
    usage.by_key.get(key).copied().unwrap_or(0)
}

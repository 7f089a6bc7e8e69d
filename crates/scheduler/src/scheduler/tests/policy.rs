use shared::job::{OnShardError, Priority};

use super::*;
use crate::{Owner, QuotaExceeded};

fn with(on_shard_error: OnShardError) -> Policy {
    Policy {
        on_shard_error,
        ..Policy::default()
    }
}

/// Lets shard 0 succeed and three workers fail shard 1. Returns the last delta.
fn fail_one(bench: &mut Bench, policy: Policy, change: impl FnOnce(&mut JobOutline)) -> Delta {
    bench.submit_with(1, 2, |outline| {
        outline.policy = policy;
        change(outline);
    });
    let workers = [bench.join(1, 2), bench.join(2, 2), bench.join(3, 2)];
    let given = bench.given_ever(workers[0]);
    bench.results(workers[0], &given[..1]);
    let first = bench.delta();
    bench.commit(&first);
    bench.results_with_status(workers[0], &given[1..], ResultStatus::Threw);
    for _ in 2..=3 {
        let given = workers.map(|worker| (worker, bench.given(worker)));
        let (worker, given) = given.into_iter().find(|(_, it)| !it.is_empty()).unwrap();
        assert_eq!(shards(&given), [1]);
        bench.results_with_status(worker, &given, ResultStatus::Threw);
    }
    bench.delta()
}

#[test]
fn compile_error_fails_job_on_first_attempt() {
    for (kind, message) in [
        (JobKind::Program, "SyntaxError: Unexpected"),
        (JobKind::RunJs, "compile: SyntaxError: Unexpected"),
    ] {
        let mut bench = Bench::new();
        bench.submit_with(1, 2, |outline| outline.kind = kind);
        let worker = bench.join(1, 2);
        let given = bench.given(worker)[0];
        let mut refused = ShardResult::failed(ResultStatus::Threw, 1, message.into());
        let error = refused.details.as_mut().and_then(|it| it.error.as_mut());
        error.unwrap().stack = Some("job.js:3:7".into());
        let refused = refused.of_kind(shared::wire::FailureKind::Invalid);
        bench.step(results_of(worker, given, refused));
        let ended = JobEnd::Failed("SyntaxError in line 3, column 7: Unexpected".into());
        assert_eq!(bench.delta().end, Some(ended));
    }
}

#[test]
fn storage_quota_blocks_only_jobs_that_store_results() {
    let mut bench = Bench::new();
    bench.step(Event::ResultsFull(QuotaExceeded::Total(Vec::new())));
    bench.submit_with(1, 1, |outline| {
        outline.kind = JobKind::Program;
        outline.reducer = Some(Reducer::Collect(Collect { max_bytes: 1 << 20 }));
    });
    bench.submit_with(2, 1, |_| {});
    bench.join(1, 8);
    let progress = |bench: &Bench, name| {
        let job = JobId::from_random([name; 16]);
        bench.scheduler.job(job).unwrap().progress
    };
    assert_eq!(progress(&bench, 1).in_flight, 0);
    assert_eq!(
        progress(&bench, 1).blocked_reason,
        Some(BlockedReason::StorageQuota)
    );
    assert_eq!(progress(&bench, 2).in_flight, 1);
    bench.step(Event::ResultsFull(QuotaExceeded::For(vec![Owner(0)])));
    assert_eq!(progress(&bench, 1).in_flight, 0);
    bench.step(Event::ResultsFull(QuotaExceeded::For(vec![Owner(1)])));
    assert_eq!(progress(&bench, 1).in_flight, 1);
}

#[test]
fn only_the_per_key_quota_blocks_collecting_scripts() {
    for (quota_exceeded, in_flight) in [
        (QuotaExceeded::For(vec![Owner(0)]), 0),
        (QuotaExceeded::Total(vec![Owner(0)]), 0),
        (QuotaExceeded::Total(vec![Owner(1)]), 1),
    ] {
        let mut bench = Bench::new();
        bench.step(Event::ResultsFull(quota_exceeded));
        let job = bench.submit_with(1, 1, |outline| {
            outline.reducer = Some(Reducer::Collect(Collect { max_bytes: 1 << 20 }));
        });
        bench.join(1, 8);
        let progress = bench.scheduler.job(job).unwrap().progress;
        assert_eq!(progress.in_flight, in_flight);
    }
}

#[test]
fn fail_policy_ends_job_on_permanent_shard_failure() {
    let mut bench = Bench::new();
    let delta = fail_one(&mut bench, with(OnShardError::Fail), |_| {});
    let Some(JobEnd::Failed(text)) = &delta.end else {
        panic!("{:?}", delta.end);
    };
    assert!(
        text.starts_with("Shard 1 failed after 3/3 attempts: "),
        "{text}"
    );
    assert!(delta.completed.is_empty());
}

#[test]
fn skip_policy_leaves_out_the_failed_shard() {
    let mut bench = Bench::new();
    let delta = fail_one(&mut bench, with(OnShardError::Skip), |_| {});
    assert_eq!(delta.end, Some(JobEnd::Reduced));
    assert_eq!(delta.skipped, RangeSetBlaze::from_iter([1]));
    assert_eq!((delta.completed.len(), delta.failed_shards), (1, 1));
    let state = delta.reducer_state.unwrap();
    let hits = |state: &_| {
        let reducer = Reducer::Sum(Sum::of(["hits"]));
        reducer.aggregate(state).fields[0].nearest
    };
    assert_eq!(hits(&state), Some(0.0), "the hits of shard 0 alone");
}

#[test]
fn skipped_shard_stores_no_row() {
    let mut bench = Bench::new();
    let delta = fail_one(&mut bench, with(OnShardError::Skip), |outline| {
        outline.reducer = Some(Reducer::Collect(Collect {
            max_bytes: u64::MAX,
        }));
    });
    assert_eq!(delta.end, Some(JobEnd::Reduced));
    assert_eq!(delta.rows.len(), 0);
}

/// Joins with a credit of one attempt.
pub(super) fn join_narrow(bench: &mut Bench, name: u8) -> WorkerSessionId {
    let session = session(name);
    bench.step(Event::WorkerJoined {
        session,
        worker: worker(name),
        device: device(name),
        slots: 1,
        credit: 1,
    });
    session
}

/// Delivers and commits the held attempts. Returns the next attempt and its job.
fn next_turn(bench: &mut Bench, session: WorkerSessionId, held: &[Given]) -> (Vec<Given>, JobId) {
    bench.results(session, held);
    let mut jobs = bench.assigned_jobs();
    let mut given = bench.given(session);
    for delta in bench.deltas() {
        bench.commit(&delta);
        jobs.extend(bench.assigned_jobs());
        given.extend(bench.given(session));
    }
    assert_eq!((given.len(), jobs.len()), (1, 1));
    (given, jobs[0])
}

#[test]
fn jobs_are_served_in_proportion_to_priority() {
    let mut bench = Bench::new();
    let jobs = [(1, 1), (2, 3)].map(|(name, weight)| {
        bench.submit_with(name, 1_000, |outline| {
            outline.policy.priority = Priority::new(weight).unwrap();
        })
    });
    let alice = join_narrow(&mut bench, 1);
    let mut held = bench.given(alice);
    let mut turns = usize::from(bench.assigned_jobs() == [jobs[1]]);
    for _ in 0..79 {
        let job;
        (held, job) = next_turn(&mut bench, alice, &held);
        turns += usize::from(job == jobs[1]);
    }
    assert_eq!(turns, 60);
}

#[test]
fn submitting_more_jobs_gains_no_larger_share() {
    for shards in [1, 1_000] {
        let mut bench = Bench::new();
        for name in 1..=200 {
            bench.submit(name, shards);
        }
        let single = bench.submit_with(201, 1_000, |outline| outline.owner = Owner(1));
        let alice = join_narrow(&mut bench, 1);
        let mut held = bench.given(alice);
        let mut turns = 0;
        for _ in 0..40 {
            let job;
            (held, job) = next_turn(&mut bench, alice, &held);
            turns += usize::from(job == single);
        }
        assert_eq!(turns, 20, "{shards} shards");
    }
}

#[test]
fn a_key_with_long_shards_gets_no_more_slots_than_one_with_short_ones() {
    let mut bench = Bench::new();
    let long = bench.submit(1, 1_000);
    bench.submit_with(2, 1_000, |outline| outline.owner = Owner(1));
    let workers = [1, 2, 3, 4, 5, 6].map(|name| join_narrow(&mut bench, name));
    let is_long = |bench: &Bench, it| bench.scheduler.held_shards(it, 1)[0].job == long;
    for worker in workers.repeat(10) {
        if !is_long(&bench, worker) {
            bench.work(worker, &bench.held(worker));
        }
    }
    let taken = workers.into_iter().filter(|it| is_long(&bench, *it));
    assert_eq!(taken.count(), 3);
}

#[test]
fn new_job_enters_at_current_virtual_time() {
    let mut bench = Bench::new();
    let old = bench.submit(1, 1_000);
    let alice = join_narrow(&mut bench, 1);
    let mut held = bench.given(alice);
    for _ in 0..50 {
        (held, _) = next_turn(&mut bench, alice, &held);
    }
    bench.submit(2, 1_000);
    let mut of_old = 0;
    for _ in 0..20 {
        let job;
        (held, job) = next_turn(&mut bench, alice, &held);
        of_old += usize::from(job == old);
    }
    assert_eq!(of_old, 10, "they take turns");
}

#[test]
fn equal_jobs_are_served_in_submission_order() {
    let mut bench = Bench::new();
    let jobs = [9, 3, 7].map(|name| bench.submit(name, 1));
    let alice = join_narrow(&mut bench, 1);
    let mut order = bench.assigned_jobs();
    let mut held = bench.given(alice);
    for _ in 0..2 {
        let job;
        (held, job) = next_turn(&mut bench, alice, &held);
        order.push(job);
    }
    assert_eq!(order, jobs);
}

#[test]
fn unfollowed_job_yields_only_to_the_waiting_shards_of_its_owner() {
    for (other_owner, other_shards, gets_shards) in
        [(0, 1_000, false), (1, 1_000, true), (0, 1, true)]
    {
        let mut bench = Bench::new();
        let unfollowed = bench.submit_with(1, 1_000, |_| {});
        bench.submit_with(2, other_shards, |outline| {
            outline.owner = Owner(other_owner)
        });
        bench.step(Event::Unfollowed(vec![unfollowed]));
        bench.join(1, 4);
        bench.join(2, 4);
        let in_flight = bench.scheduler.job(unfollowed).unwrap().progress.in_flight;
        assert_eq!(in_flight > 0, gets_shards, "{other_owner}, {other_shards}");
    }
}

#[test]
fn worker_is_relieved_of_results_that_exceed_the_storage_quota() {
    let mut bench = Bench::new();
    let job = bench.submit_with(1, 1, |outline| {
        outline.reducer = Some(Reducer::Collect(Collect { max_bytes: 1 << 20 }));
    });
    let session = bench.join(1, 1);
    let in_flight = |bench: &Bench| bench.scheduler.job(job).unwrap().progress.in_flight;
    bench.step(Event::ResultsFull(QuotaExceeded::For(vec![Owner(0)])));
    assert_eq!(in_flight(&bench), 1);
    let status = Box::new(crate::WorkerStatus {
        warm: Vec::new(),
        loading: Vec::new(),
        files: Vec::new(),
        uploading: vec![job],
        memory_mb: u32::MAX,
        features: shared::features::FeatureSet::NONE,
        data_left: None,
    });
    bench.step(Event::WorkerStatus { session, status });
    assert_eq!(in_flight(&bench), 0);
    bench.step(Event::ResultsFull(QuotaExceeded::NOBODY));
    assert_eq!(in_flight(&bench), 1);
}

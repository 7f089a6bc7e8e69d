//! Progress and checkpoints of running shards.

use shared::job::{CheckRule, Redundancy};
use shared::wire::ShardUpdate;

use super::speculation::straggling;
use super::suspects::vanish;
use super::*;

fn update(
    bench: &mut Bench,
    session: WorkerSessionId,
    given: Given,
    progress: u16,
    has_checkpoint: bool,
) {
    let update = ShardUpdate {
        attempt: attempt(given.nonce, given.index),
        progress: Some(progress),
        has_checkpoint,
        printed: 0,
        lines: Vec::new(),
    };
    bench.step(Event::Update { session, update });
}

fn program(bench: &mut Bench, rule: CheckRule) -> JobId {
    bench.submit_with(1, 1, |it| {
        it.kind = JobKind::Program;
        it.redundancy = Redundancy { rule, digits: 0 };
    })
}

#[test]
fn rising_progress_delays_a_copy_until_the_hold_limit() {
    let (mut bench, alice, held, bob) = straggling();
    for progress in 1..=20 {
        update(&mut bench, alice, held[0], progress, false);
        bench.wait(250);
    }
    assert_eq!(bench.given_ever(bob), []);
    assert_eq!(
        Vec::from_iter(bench.scheduler.reported_progress().into_values()),
        [0.002]
    );
    update(&mut bench, alice, held[0], 9_000, false);
    bench.wait(1_000);
    assert_eq!(shards(&bench.given_ever(bob)), [19]);
}

#[test]
fn a_shard_that_stores_checkpoints_outlives_any_number_of_devices() {
    let mut bench = Bench::new();
    let job = program(&mut bench, CheckRule::None);
    for name in 1..=30 {
        let session = bench.join(name, 1);
        let given = bench.given(session);
        assert_eq!(shards(&given), [0], "device {name}");
        // Two of three are lost before their first checkpoint.
        update(&mut bench, session, given[0], 1, name % 3 == 0);
        vanish(&mut bench, session);
        assert!(bench.deltas().iter().all(|it| it.end.is_none()));
    }
    assert!(bench.scheduler.job(job).is_some());
}

#[test]
fn only_holders_access_checkpoints_and_last_attempt_restarts() {
    let mut bench = Bench::new();
    let (alice, bob) = (bench.join(1, 1), bench.join(2, 1));
    let job = program(&mut bench, CheckRule::None);
    let mut resumes = Vec::new();
    for _ in 0..3 {
        let (holder, other) = if bench.scheduler.holds(alice, job) {
            (alice, bob)
        } else {
            (bob, alice)
        };
        assert_eq!(bench.scheduler.checkpoint_access(other, job, 0), None);
        assert_eq!(bench.scheduler.checkpoint_access(holder, job, 1), None);
        let access = bench.scheduler.checkpoint_access(holder, job, 0).unwrap();
        resumes.push((access.device, access.may_resume));
        bench.results_with_status(holder, &bench.held(holder), ResultStatus::Threw);
    }
    assert_eq!(resumes, [(None, true), (None, true), (None, false)]);
}

#[test]
fn each_device_has_its_own_checkpoint_in_a_checked_job() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    let job = program(&mut bench, CheckRule::Quorum(2));
    let access = bench.scheduler.checkpoint_access(alice, job, 0).unwrap();
    assert_eq!(access.device, Some(device(1).profile));
}

#[test]
fn timed_out_attempt_with_new_checkpoint_may_resume() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    let job = program(&mut bench, CheckRule::None);
    for _ in 0..2 {
        let held = bench.held(alice);
        update(&mut bench, alice, held[0], 1, true);
        bench.results_with_status(alice, &held, ResultStatus::TimedOut);
        let access = bench.scheduler.checkpoint_access(alice, job, 0);
        assert!(access.unwrap().may_resume);
    }
}

fn printed(bench: &Bench, session: WorkerSessionId, given: Given) -> Option<u32> {
    let found = bench
        .scheduler
        .printed(session, attempt(given.nonce, given.index));
    found.map(|(_, _, lines)| lines)
}

#[test]
fn copies_of_a_shard_log_each_line_once() {
    let (mut bench, alice, held, bob) = straggling();
    let update = ShardUpdate {
        attempt: attempt(held[0].nonce, held[0].index),
        progress: None,
        has_checkpoint: false,
        printed: 2,
        lines: Vec::new(),
    };
    bench.step(Event::Update {
        session: alice,
        update,
    });
    bench.wait(400);
    let copy = bench.given_ever(bob)[0];
    assert_eq!(printed(&bench, bob, copy), Some(2));
    bench.results(alice, &held);
    assert_eq!(printed(&bench, bob, copy), None);
}

#[test]
fn revoked_attempt_logs_while_its_result_would_count() {
    let (mut bench, alice, held, _) = straggling();
    bench.step(Event::WorkerSilent { session: alice });
    assert_eq!(bench.held(alice), []);
    assert_eq!(printed(&bench, alice, held[0]), Some(0));
}

use shared::job::CheckRule;

use super::checks::checked;
use super::*;

/// Twenty shards of a tenth of a second, all done but the last one, which `alice` has; `bob` is idle.
pub(super) fn straggling() -> (Bench, WorkerSessionId, Vec<Given>, WorkerSessionId) {
    straggling_with(Policy::default())
}

fn straggling_with(policy: Policy) -> (Bench, WorkerSessionId, Vec<Given>, WorkerSessionId) {
    let mut bench = Bench::new();
    bench.run_us = 100_000;
    bench.submit_with(1, 20, |outline| outline.policy = policy);
    let alice = bench.join(1, 1);
    let mut held = bench.given(alice);
    while held.iter().all(|it| it.shard < 19) {
        let first = held.remove(0);
        bench.now += 100;
        held.extend(bench.work(alice, &[first]));
    }
    while held.len() > 1 {
        let first = held.remove(0);
        bench.now += 100;
        held.extend(bench.work(alice, &[first]));
    }
    assert_eq!(shards(&held), [19]);
    let bob = bench.join(2, 1);
    assert_eq!(bench.given(bob), []);
    (bench, alice, held, bob)
}

#[test]
fn a_straggler_gets_one_extra_attempt_and_the_first_result_counts() {
    let (mut bench, alice, held, bob) = straggling();
    bench.wait(300);
    assert_eq!(bench.given(bob), [], "not yet");
    bench.wait(300);
    let extra = bench.given(bob);
    assert_eq!((shards(&extra), extra[0].number), (vec![19], 2));
    let carol = bench.join(3, 1);
    bench.wait(4_000);
    assert_eq!(bench.given(carol), [], "one extra attempt");

    bench.results(bob, &extra);
    let delta = bench.delta();
    assert_eq!(delta.end, Some(JobEnd::Reduced));
    bench.commit(&delta);
    assert_eq!(bench.revoked(alice), [held[0].range()]);
}

#[test]
fn original_attempt_can_beat_its_speculative_copy() {
    let (mut bench, alice, held, bob) = straggling();
    bench.wait(600);
    let extra = bench.given(bob);
    bench.results(alice, &held);
    let delta = bench.delta();
    bench.commit(&delta);
    assert_eq!(bench.revoked(bob), [extra[0].range()]);
}

#[test]
fn failed_original_waits_for_its_speculative_copy() {
    let (mut bench, alice, held, bob) = straggling();
    bench.wait(600);
    let extra = bench.given(bob);
    bench.results_with_status(alice, &held, ResultStatus::Threw);
    assert_eq!(bench.given(alice), [], "bob has it");
    bench.results(bob, &extra);
    assert_eq!(bench.delta().failed_shards, 0);
}

#[test]
fn failed_copy_is_not_repeated_on_the_same_worker() {
    let (mut bench, _, _, bob) = straggling();
    bench.wait(600);
    let extra = bench.given(bob);
    bench.results_with_status(bob, &extra, ResultStatus::Threw);
    bench.wait(600);
    assert_eq!(bench.given_ever(bob), extra);
}

#[test]
fn paused_job_gets_no_speculative_copies() {
    let (mut bench, _, _, bob) = straggling();
    let job = bench.job.unwrap();
    let command = Command::Pause;
    bench.step(Event::Control { job, command });
    let paused = bench.delta();
    bench.commit(&paused);
    for _ in 0..10 {
        bench.wait(1_000);
        assert_eq!(bench.given(bob), []);
    }
    let command = Command::Resume;
    bench.step(Event::Control { job, command });
    assert_eq!(shards(&bench.given(bob)), [19]);
}

#[test]
fn no_shard_is_overdue_before_another_has_finished() {
    let mut bench = Bench::new();
    let [alice, bob, carol] = [1, 2, 3].map(|name| bench.join(name, 1));
    bench.submit(1, 2);
    bench.wait(10_000);
    assert_eq!(bench.given_ever(carol), []);
    bench.run_us = 10_000_000;
    bench.work(alice, &bench.held(alice));
    bench.wait(4_000);
    assert_eq!(shards(&bench.held(alice)), shards(&bench.held(bob)));
}

#[test]
fn long_job_copies_few_overdue_shards_at_once() {
    let mut bench = Bench::new();
    bench.submit(1, 400);
    let alice = bench.join(1, 8);
    let mut held = bench.given(alice);
    while held.len() > 8 || held.iter().all(|it| it.shard < 399) {
        let first = held.remove(0);
        bench.now += 1;
        held.extend(bench.work(alice, &[first]));
    }
    let helpers: Vec<_> = (2..=13).map(|name| bench.join(name, 1)).collect();
    // Wait for less than 5 s in total. After that, the scheduler could duplicate every shard merely because its worker
    // has had it for too long (see `hold_limit.rs`).
    for _ in 0..4 {
        bench.wait(1_000);
        bench.beat(alice, &held, Stage::Running);
    }
    let extra = helpers
        .iter()
        .filter(|it| !bench.given_ever(**it).is_empty());
    assert_eq!(extra.count(), 1, "of 20 slots");
}

#[test]
fn returned_shard_gets_an_idle_slot_before_a_copy_does() {
    let mut bench = Bench::new();
    bench.submit(1, 60);
    let (alice, bob) = (bench.join(1, 2), bench.join(2, 1));
    while let Some(&first) = bench.held(bob).first() {
        bench.now += 1;
        bench.work(bob, &[first]);
    }
    let (carol, returned) = (bench.join(3, 1), bench.held(alice).split_off(2));
    bench.now += 1_000;
    bench.refuse(alice, &returned, RejectionReason::ExpiredInQueue);
    assert_eq!(shards(&bench.held(bob)), [2, 3]);
    bench.wait(1_000);
    assert_eq!(shards(&bench.given_ever(carol)), [3]);
}

#[test]
fn slow_workers_do_not_trade_a_shard_that_waits_for_its_executor() {
    for rule in [CheckRule::None, CheckRule::Quorum(2)] {
        let mut bench = Bench::new();
        let fast = bench.join(1, 1);
        let slow = [2, 3, 4].map(|name| bench.join(name, 1));
        let earlier = bench.submit(1, 1_000);
        for tick in 1..=200 {
            bench.now += 100;
            bench.run_us = 100_000;
            bench.work(fast, &bench.held(fast)[..1]);
            for session in slow.into_iter().filter(|_| tick % 20 == 0) {
                bench.run_us = 2_000_000;
                bench.work(session, &bench.held(session)[..1]);
            }
        }
        let (job, command) = (earlier, Command::Cancel);
        bench.step(Event::Control { job, command });
        bench.commit(&bench.delta());
        bench.step(Event::WorkerLeft { session: fast });
        for session in slow {
            bench.beat(session, &[], Stage::Running);
            bench.report(session, |_| {});
        }

        bench.assigned.clear();
        bench.submit_with(2, 1, |outline| {
            outline.start_ms = 1_000;
            checked(rule)(outline);
        });
        let first = bench.assigned.clone();
        assert!(!first.is_empty());
        bench.wait(900);
        assert_eq!(bench.assigned, first, "{rule:?}");
    }
}

#[test]
fn speculation_can_be_disabled() {
    let (mut bench, _, _, bob) = straggling_with(Policy {
        speculation: false,
        ..Policy::default()
    });
    for _ in 0..10 {
        bench.wait(1_000);
        assert_eq!(bench.given(bob), []);
    }
}

#[test]
fn lost_speculative_copy_is_replaced() {
    let (mut bench, _, _, bob) = straggling();
    bench.wait(600);
    assert_eq!(shards(&bench.held(bob)), [19]);
    bench.step(Event::WorkerLeft { session: bob });
    let carol = bench.join(3, 1);
    bench.wait(600);
    assert_eq!(shards(&bench.held(carol)), [19]);
}

#[test]
fn shard_gets_one_more_copy_after_both_of_its_workers_have_vanished() {
    let (mut bench, alice, _, bob) = straggling();
    bench.wait(600);
    let [carol, dave] = [3, 4].map(|name| bench.join(name, 1));
    for session in [alice, bob] {
        bench.step(Event::WorkerDetached { session });
    }
    bench.wait(2_500);
    assert_eq!(shards(&bench.held(carol)), [19]);
    bench.step(Event::WorkerDetached { session: carol });
    bench.wait(2_500);
    assert_eq!(
        bench.given_ever(dave),
        [],
        "the shard may crash its workers"
    );
}

/// Two workers hold the last shard and send only heartbeats. A third is idle.
#[test]
fn timed_out_copy_moves_to_the_next_worker() {
    let (mut bench, alice, held, bob) = straggling();
    bench.wait(600);
    let extra = bench.given(bob);
    let carol = bench.join(3, 1);
    // The shard may just be long, so the next copy waits until it has run four times as long.
    for _ in 0..12 {
        bench.beat(alice, &held, Stage::Running);
        bench.beat(bob, &extra, Stage::Running);
        bench.wait(2_000);
    }
    let next = bench.held(carol);
    assert_eq!((shards(&next), next[0].number), (vec![19], 3));
    assert_eq!(bench.held(alice), held, "who began first goes on");
    bench.beat(bob, &extra, Stage::Running);
    assert_eq!(bench.revoked(bob), [extra[0].range()]);
    assert_eq!(bench.held(carol), next);
    bench.results(bob, &extra);
    assert_eq!(bench.delta().end, Some(JobEnd::Reduced), "the first result");
}

#[test]
fn hanging_copy_does_not_block_other_jobs_speculation() {
    let (mut bench, alice, _, bob) = straggling();
    bench.wait(600);
    for session in [alice, bob] {
        bench.step(Event::Credit { session, limit: 1 });
    }
    let other = bench.submit(2, 20);
    let carol = bench.join(3, 1);
    let mut last = bench.held(carol);
    while last.iter().all(|it| it.shard < 19) || last.len() > 1 {
        let first = last.remove(0);
        bench.now += 100;
        last.extend(bench.work(carol, &[first]));
    }
    let dave = bench.join(4, 1);
    let is_copied = |bench: &Bench| {
        let mut held = [bob, dave].into_iter();
        held.any(|it| {
            bench
                .scheduler
                .held_shards(it, 1)
                .iter()
                .any(|held| held.job == other)
        })
    };
    bench.wait(1_000);
    assert!(is_copied(&bench));
}

#[test]
fn copy_gives_way_to_another_key() {
    let (mut bench, _, _, bob) = straggling();
    bench.wait(600);
    let copy = bench.given(bob);
    let other = bench.submit_with(2, 1, |it| it.owner = crate::Owner(2));
    assert_eq!(bench.revoked(bob), [copy[0].range()]);
    assert!(bench.scheduler.holds(bob, other));
}

#[test]
fn a_suspect_shard_that_hangs_is_tried_alone_elsewhere() {
    let (mut bench, alice, _, bob) = straggling();
    bench.step(Event::WorkerDetached { session: alice });
    bench.wait(30_000);
    let alone = bench.held(bob);
    assert_eq!(shards(&alone), [19]);
    let carol = bench.join(3, 2);
    bench.wait(600);
    bench.beat(bob, &alone, Stage::Running);
    assert_eq!(shards(&bench.held(carol)), [19]);
    bench.submit(2, 10);
    assert_eq!(shards(&bench.held(carol)), [19], "nothing beside it");
}

use shared::job::OnShardError;
use shared::wire::{Rejected, RejectionReason};

use super::*;
use crate::candidates::{Active, Limits};
use crate::config::MAX_REFUSERS;
use crate::job::Job;
use crate::pending_shards::MAX_WAITING;
use crate::refusal::Refusal;

#[test]
fn a_failed_shard_is_tried_on_three_workers_and_then_folded_as_failed() {
    let mut bench = Bench::new();
    let workers = [bench.join(1, 1), bench.join(2, 1), bench.join(3, 1)];
    let job = bench.submit_with(1, 1, |outline| {
        outline.reducer = Some(Reducer::Sum(Sum::of(["exitCode"])));
    });
    let mut tried = Vec::new();
    for number in 1..=3 {
        let (worker, given) = workers
            .iter()
            .map(|worker| (*worker, bench.given(*worker)))
            .find(|(_, given)| !given.is_empty())
            .unwrap();
        assert_eq!(given[0].number, number);
        tried.push(worker);
        bench.results_with_status(worker, &given, ResultStatus::Threw);
        if number < 3 {
            assert_eq!(
                bench.disposed(worker),
                [(given[0].range(), Disposition::Stale)],
                "nothing durable rests on it"
            );
        }
    }
    tried.sort();
    assert_eq!(tried, workers);
    let delta = bench.delta();
    assert_eq!(
        (delta.failed_shards, &delta.end),
        (1, &Some(JobEnd::Reduced))
    );
    bench.commit(&delta);
    assert!(bench.has_ended(job));
}

#[test]
fn a_lone_worker_gets_its_failed_shard_again() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let first = bench.given(alice);
    bench.results_with_status(alice, &first, ResultStatus::TimedOut);
    let second = bench.given(alice);
    assert_eq!((second[0].shard, second[0].number), (0, 2));
}

#[test]
fn a_failed_shard_waits_for_a_busy_worker_that_has_not_tried_it() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let first = bench.given(alice);
    let bob = bench.join(2, 1);
    bench.submit_with(2, 1, |job| job.policy.speculation = false);
    assert_eq!(bench.given(bob).len(), 1);
    bench.step(Event::Credit {
        session: bob,
        limit: 1,
    });
    bench.results_with_status(alice, &first, ResultStatus::Threw);
    for _ in 0..40 {
        let held = bench.held(bob);
        bench.beat(bob, &held, Stage::Running);
        bench.wait(60_000);
    }
    assert_eq!(bench.given_ever(alice).len(), 1);
    bench.step(Event::WorkerLeft { session: bob });
    let again = bench.given(alice);
    assert_eq!(
        (again[0].shard, again[0].number),
        (0, 2),
        "nobody else is left"
    );
}

#[test]
fn a_failed_shard_does_not_wait_for_workers_that_refuse_its_job() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit_with(1, 1, |outline| {
        outline.policy.on_shard_error = OnShardError::Skip
    });
    let first = bench.given(alice);
    bench.refuse(alice, &first, RejectionReason::JobRefused);
    let bob = bench.join(2, 1);
    for _ in 0..2 {
        let given = bench.given(bob);
        bench.results_with_status(bob, &given, ResultStatus::Threw);
    }
    let last = bench.given(bob);
    assert_eq!(last[0].number, 4);
    bench.results_with_status(bob, &last, ResultStatus::Threw);
    assert_eq!(bench.delta().failed_shards, 1, "after three attempts");
}

/// Three workers are healthy, and one throws at once on every shard.
#[test]
fn broken_device_fails_no_shard_permanently() {
    let shards = 3 * MAX_WAITING as u64;
    let mut bench = Bench::new();
    let sick = bench.join(1, 1);
    let healthy = [bench.join(2, 1), bench.join(3, 1), bench.join(4, 1)];
    bench.submit(1, shards);
    let mut thrown = 0;
    while let Some(given) = next_unanswered(&mut bench, sick, &mut thrown) {
        bench.results_with_status(sick, &[given], ResultStatus::Threw);
    }
    assert!(
        (MAX_WAITING..=2 * MAX_WAITING).contains(&thrown),
        "it is not let through all of the job: {thrown}"
    );
    let mut last = None;
    while last.is_none() {
        bench.now += 1;
        while let Some(given) = next_unanswered(&mut bench, sick, &mut thrown) {
            bench.results_with_status(sick, &[given], ResultStatus::Threw);
        }
        for session in healthy {
            let held = bench.held(session);
            if let Some(first) = held.first() {
                bench.results(session, &[*first]);
                for delta in bench.deltas() {
                    last = delta.end.is_some().then_some(delta.failed_shards);
                    bench.commit(&delta);
                }
            }
        }
    }
    assert_eq!(last, Some(0));
    let broken = bench.given_ever(sick);
    assert!(broken.iter().all(|given| given.number == 1));
}

fn next_unanswered(
    bench: &mut Bench,
    session: WorkerSessionId,
    count: &mut usize,
) -> Option<Given> {
    let given = bench.given_ever(session).get(*count).copied();
    *count += usize::from(given.is_some());
    given
}

#[test]
fn the_only_worker_finishes_a_job_whose_first_shards_crash() {
    let mut bench = Bench::new();
    bench.run_us = 0;
    let alice = bench.join(1, 1);
    bench.submit_with(1, 10, |outline| {
        outline.policy.on_shard_error = OnShardError::Skip
    });
    let mut failed_shards = None;
    while let Some(&given) = bench.held(alice).first() {
        match given.shard < 5 {
            true => bench.results_with_status(alice, &[given], ResultStatus::ExecutorFailed),
            false => bench.results(alice, &[given]),
        }
        for delta in bench.deltas() {
            failed_shards = delta.end.is_some().then_some(delta.failed_shards);
            bench.commit(&delta);
        }
    }
    assert_eq!(failed_shards, Some(5));
}

#[test]
fn three_crashed_shards_in_a_row_leave_the_job_to_other_workers() {
    let mut bench = Bench::new();
    bench.run_us = 0;
    let alice = bench.join(1, 1);
    let bob = bench.join(2, 1);
    let job = bench.submit(1, 1000);
    for is_crash in [true, true, false, true, true, true] {
        let given = bench.held(alice);
        match is_crash {
            true => bench.results_with_status(alice, &given[..1], ResultStatus::ExecutorFailed),
            false => bench.results(alice, &given[..1]),
        }
        for delta in bench.deltas() {
            bench.commit(&delta);
        }
    }
    let rest = bench.held(alice);
    bench.refuse(alice, &rest, RejectionReason::ExpiredInQueue);
    assert_eq!(bench.held(alice), []);
    let rest = bench.held(bob);
    bench.refuse(bob, &rest, RejectionReason::JobRefused);
    let blocked_reason = |bench: &Bench| bench.scheduler.job(job).unwrap().progress.blocked_reason;
    assert_eq!(blocked_reason(&bench), Some(BlockedReason::Rejections));
    let carol = bench.join(3, 1);
    assert_ne!(bench.given(carol), []);
    assert_eq!(blocked_reason(&bench), None);
}

#[test]
fn oversized_results_do_not_count_as_crashes() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.join(2, 1);
    bench.submit(1, 100);
    for _ in 0..5 {
        let given = bench.held(alice);
        bench.results_with_status(alice, &given[..1], ResultStatus::ExecutorFailed);
    }
    assert_ne!(bench.held(alice), []);
}

#[test]
fn refused_attempts_are_given_again_without_blame() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let given = bench.given(alice);
    bench.refuse(alice, &given, RejectionReason::ExpiredInQueue);
    let again = bench.given(alice);
    assert_eq!((again[0].shard, again[0].number), (0, 2));
    assert_eq!(bench.disposed(alice), []);
}

#[test]
fn refusing_another_workers_attempt_is_ignored() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    let given = bench.given(alice);
    let bob = bench.join(2, 1);
    bench.refuse(bob, &given, RejectionReason::BadSignature);
    assert_eq!(bench.given(bob), []);
    assert_eq!(bench.scheduler.workers()[0].in_flight, 1);
}

#[test]
fn repeated_refusals_cause_exponential_backoff() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    for _ in 0..7 {
        let given = bench.given(alice);
        bench.refuse(alice, &given, RejectionReason::BadSignature);
    }
    for wait_ms in [1_000, 2_000, 4_000] {
        let given = bench.given(alice);
        assert_eq!(given.len(), 1);
        bench.refuse(alice, &given, RejectionReason::BadSignature);
        assert_eq!(bench.given(alice), []);
        bench.wait(wait_ms - 1);
        assert_eq!(bench.given(alice), []);
        bench.wait(1);
    }
}

#[test]
fn refusal_without_a_range_has_no_effect() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 1);
    bench.step(Event::Rejected {
        session: alice,
        rejections: vec![Rejected {
            range: None,
            reason: RejectionReason::Malformed,
        }],
    });
    assert_eq!(bench.effects, []);
    assert_eq!(bench.scheduler.workers()[0].in_flight, 1);
}

#[test]
fn a_worker_is_not_given_a_job_that_it_refused() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 5);
    let given = bench.given(alice);
    bench.refuse(alice, &given, RejectionReason::JobRefused);
    assert_eq!(bench.given(alice), []);
    let other = bench.submit(2, 1);
    assert_eq!(bench.given(alice).len(), 1);
    assert!(bench.scheduler.job(other).unwrap().progress.started);
    bench.step(Event::WorkerLeft { session: alice });
    let reloaded = bench.join(1, 8);
    assert_eq!(shards(&bench.given(reloaded)), [0], "of the other job");
    let bob = bench.join(2, 8);
    assert_eq!(shards(&bench.given(bob)), [0, 1, 2, 3, 4]);
}

#[test]
fn result_resets_the_refusal_count() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 10_000);
    let mut given = bench.given(alice);
    for _ in 0..3 {
        for _ in 0..7 {
            bench.refuse(alice, &given, RejectionReason::ContentUnavailable);
            given = bench.given(alice);
        }
        given = bench.work(alice, &given);
        assert_ne!(given, []);
    }
}

#[test]
fn refusers_beyond_the_limit_are_not_excluded() {
    let mut job = Job::new(sharded(1, 1), Millis(0));
    let name = |number: usize| -> WorkerId { format!("worker-{number}").parse().unwrap() };
    for number in 0..=MAX_REFUSERS {
        job.refused_by(&name(number));
    }
    let active = Active::default();
    let refusal = |number| {
        job.candidates(&active)
            .refusal(&name(number), Limits::NONE.resources)
    };
    assert_eq!(refusal(MAX_REFUSERS - 1), Some(Refusal::Declined));
    assert_eq!(refusal(MAX_REFUSERS), None);
}

//! Memory and data limits of workers, and time spent loading or uploading.

use super::*;
use crate::{Environment, WorkerStatus};

const MINUTE_MS: u64 = 60_000;

fn blocked(bench: &Bench, job: JobId) -> Option<BlockedReason> {
    bench.scheduler.job(job).unwrap().progress.blocked_reason
}

fn unfit(devices: usize, data_limit: usize, memory: usize, refused: usize) -> BlockedReason {
    BlockedReason::Unfit {
        devices,
        data_limit,
        language: (Language::Javascript, 0),
        gpu: 0,
        features: 0,
        memory,
        refused,
    }
}

/// Sends a heartbeat every 15 s. Returns the time until the attempts were revoked, if within `ms`.
fn revoked_after(
    bench: &mut Bench,
    session: WorkerSessionId,
    given: &[Given],
    ms: u64,
) -> Option<u64> {
    (1..=ms / 15_000).map(|beats| beats * 15_000).find(|_| {
        bench.wait(15_000);
        bench.beat(session, given, Stage::Running);
        !bench.revoked(session).is_empty()
    })
}

#[test]
fn a_job_waits_for_a_worker_with_enough_memory() {
    let mut bench = Bench::new();
    let small = bench.join(1, 1);
    bench.report(small, |it| it.memory_mb = 500);
    let job = bench.submit_with(1, 2, |it| it.memory_mb = 600);
    assert_eq!(bench.given(small), []);
    assert_eq!(blocked(&bench, job), Some(unfit(1, 0, 1, 0)));
    bench.report(small, |it| it.memory_mb = 600);
    assert_ne!(bench.given(small), []);
    assert!(bench.scheduler.holds(small, job));
}

#[test]
fn attempts_assigned_before_the_first_report_are_revoked_if_memory_is_short() {
    let mut bench = Bench::new();
    let job = bench.submit_with(1, 1, |it| it.memory_mb = 600);
    let small = bench.join(1, 1);
    let given = bench.given(small);
    bench.report(small, |it| it.memory_mb = 500);
    assert_eq!(bench.revoked(small), [given[0].range()]);
    assert!(!bench.scheduler.holds(small, job));
}

#[test]
fn a_retry_does_not_wait_for_a_worker_that_cannot_run_it() {
    let mut bench = Bench::new();
    let (large, small) = (bench.join(1, 1), bench.join(2, 1));
    bench.report(small, |it| it.memory_mb = 500);
    bench.submit_with(1, 1, |it| it.memory_mb = 600);
    let given = bench.given(large);
    bench.results_with_status(large, &given, ResultStatus::Threw);
    assert_eq!(shards(&bench.given(large)), [0]);
}

#[test]
fn the_blocked_reason_counts_each_device_once() {
    let mut bench = Bench::new();
    let [limited, refusing, small, stopped] = [1, 2, 3, 4].map(|name| bench.join(name, 1));
    bench.report(small, |it| it.memory_mb = 100);
    bench.report(stopped, |it| it.data_left = Some(0));
    bench.step(Event::Credit {
        session: stopped,
        limit: 0,
    });
    let job = bench.submit_with(1, 100, |it| it.memory_mb = 600);
    bench.refuse(limited, &bench.held(limited), RejectionReason::DataLimit);
    bench.refuse(refusing, &bench.held(refusing), RejectionReason::JobRefused);
    assert_eq!(blocked(&bench, job), Some(unfit(4, 2, 1, 1)));
    bench.report(refusing, |it| it.memory_mb = 100);
    assert_eq!(blocked(&bench, job), Some(unfit(4, 2, 1, 1)));
    for session in [limited, refusing, small] {
        bench.step(Event::WorkerLeft { session });
    }
    assert_eq!(blocked(&bench, job), Some(unfit(1, 1, 0, 0)));
}

#[test]
fn a_data_limit_excludes_only_the_refused_jobs_until_it_rises() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.report(alice, |it| it.data_left = Some(1_000));
    for name in 1..=20 {
        bench.submit(name, 1);
        let given = bench.given(alice);
        assert_eq!(given.len(), 1, "no backoff");
        bench.refuse(alice, &given, RejectionReason::DataLimit);
    }
    bench.report(alice, |it| it.data_left = Some(900));
    assert_eq!(bench.given(alice), []);
    bench.report(alice, |it| it.data_left = Some(901));
    assert_ne!(bench.given(alice), []);
}

#[test]
fn alternating_data_refusals_and_reports_end_in_a_backoff() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.report(alice, |it| it.data_left = Some(0));
    bench.submit(1, 1);
    for left in 1..100 {
        bench.refuse(alice, &bench.held(alice), RejectionReason::DataLimit);
        bench.report(alice, |it| it.data_left = Some(left));
    }
    assert_eq!(bench.given_ever(alice).len(), 8);
}

#[test]
fn the_remaining_data_is_known_only_if_every_worker_has_a_limit() {
    let mut bench = Bench::new();
    assert_eq!(bench.scheduler.data_left(), None);
    let (alice, bob) = (bench.join(1, 1), bench.join(2, 1));
    bench.report(alice, |it| it.data_left = Some(5));
    assert_eq!(bench.scheduler.data_left(), None);
    bench.report(bob, |it| it.data_left = Some(u64::MAX));
    assert_eq!(bench.scheduler.data_left(), Some((2, u64::MAX)));
    bench.step(Event::WorkerLeft { session: bob });
    assert_eq!(bench.scheduler.data_left(), Some((1, 5)));
}

#[test]
fn progress_counts_loading_devices_until_one_runs_the_job() {
    let mut bench = Bench::new();
    let (alice, bob) = (bench.join(1, 1), bench.join(2, 1));
    let job = bench.submit(1, 100);
    let loading = |bench: &Bench| bench.scheduler.job(job).unwrap().progress.loading;
    for session in [alice, bob] {
        bench.report(session, |it| it.loading = vec![Environment(1)]);
    }
    assert_eq!(loading(&bench), 2);
    bench.report(alice, |it| it.warm = vec![(Environment(1), 900)]);
    assert!(bench.effects.contains(&Effect::JobChanged { job }));
    assert_eq!(loading(&bench), 0);
}

#[test]
fn loading_and_uploading_do_not_count_as_run_time() {
    let excuses: [fn(&mut WorkerStatus); 2] = [
        |it| it.loading = vec![Environment(1)],
        |it| it.uploading = vec![sharded(1, 1).job],
    ];
    for excuse in excuses {
        for is_endless in [false, true] {
            let mut bench = Bench::new();
            let alice = bench.join(1, 1);
            bench.submit_with(1, 1, |it| it.timeout_ms = 1_000);
            let given = bench.given(alice);
            bench.report(alice, excuse);
            assert_eq!(
                revoked_after(&mut bench, alice, &given, 5 * MINUTE_MS),
                None
            );
            if !is_endless {
                bench.report(alice, |_| {});
            }
            let expected = 45_000 + if is_endless { 10 * MINUTE_MS } else { 0 };
            let after = revoked_after(&mut bench, alice, &given, 20 * MINUTE_MS);
            assert_eq!(after, Some(expected));
        }
    }
}

//! Tests that no device can stall a job: a randomised model of one faulty device among healthy ones, and single cases.

use shared::limits::BEAT_INTERVAL_MS;
use shared::wire::ShardUpdate;

use super::*;
use crate::model::rng::Rng;

const SCHEDULES: u64 = 300;
const TICK_MS: u64 = 250;
const FAULTY: u8 = 1;
const ENVIRONMENT: crate::Environment = crate::Environment(1);

/// A device with one slot that loads the job once, runs attempts in order, and stops those that are revoked.
struct Healthy {
    session: WorkerSessionId,
    loaded_at: Option<u64>,
    running: Option<(Given, u64)>,
}

impl Healthy {
    fn act(&mut self, bench: &mut Bench, start_ms: u64, run_ms: &[u64]) {
        let held = bench.held(self.session);
        if bench.now.is_multiple_of(BEAT_INTERVAL_MS) {
            bench.beat(self.session, &held, Stage::Running);
        }
        self.running.take_if(|(given, _)| !held.contains(given));
        if !held.is_empty() && self.loaded_at.is_none() {
            self.loaded_at = Some(bench.now + start_ms);
            bench.report(self.session, |status| status.loading = vec![ENVIRONMENT]);
        }
        if self.loaded_at == Some(bench.now) {
            let warm = vec![(ENVIRONMENT, start_ms as u32)];
            bench.report(self.session, |status| status.warm = warm);
        }
        if let Some((given, _)) = self.running.take_if(|(_, end)| *end <= bench.now) {
            bench.run_us = 1000 * run_ms[given.shard as usize];
            bench.work(self.session, &[given]);
        }
        if self.running.is_none() && self.loaded_at.is_some_and(|at| at <= bench.now) {
            let next = bench.held(self.session).first().copied();
            self.running = next.map(|given| (given, bench.now + run_ms[given.shard as usize]));
        }
    }
}

/// A simulated faulty device that returns a few results at most. Each test run enables a random subset of its faults.
struct Faulty {
    tricks: Vec<u64>,
    percent_active: u64,
    results_left: u64,
    progress: u16,
}

impl Faulty {
    fn act(&mut self, bench: &mut Bench, rng: &mut Rng) {
        let session = session(FAULTY);
        let (held, ever) = (bench.held(session), bench.given_ever(session));
        if self.results_left > 0 && !held.is_empty() {
            self.results_left -= 1;
            bench.run_us = rng.pick(&[1, 100_000, u64::MAX]);
            bench.work(session, &held[..1]);
            return;
        }
        if self.tricks.is_empty() || !rng.percent(self.percent_active) {
            return;
        }
        let job = bench.job.unwrap();
        match rng.pick(&self.tricks) {
            0 => bench.beat(session, &ever, Stage::Running),
            1 => bench.report(session, |status| status.loading = vec![ENVIRONMENT]),
            2 => bench.report(session, |status| status.warm = vec![(ENVIRONMENT, 0)]),
            3 => bench.report(session, |status| status.uploading = vec![job]),
            4 => bench.step(Event::WorkerSilent { session }),
            5 => {
                bench.step(Event::WorkerSilent { session });
                bench.step(Event::WorkerResponsive { session });
            }
            6 => {
                bench.step(Event::WorkerDetached { session });
                bench.resume(FAULTY, &ever, Stage::Running);
            }
            7 => bench.refuse(session, &held, RejectionReason::Interrupted),
            8 => {
                let limit = rng.pick(&[1, 4_096]);
                bench.step(Event::Credit { session, limit });
            }
            9 => {
                let slots = rng.pick(&[1, 4]);
                bench.step(Event::Slots { session, slots });
            }
            _ => {
                self.progress += 1;
                for given in held {
                    let update = ShardUpdate {
                        attempt: attempt(given.nonce, given.index),
                        progress: Some(self.progress),
                        has_checkpoint: false,
                        printed: 0,
                        lines: Vec::new(),
                    };
                    bench.step(Event::Update { session, update });
                }
            }
        }
    }
}

/// Runs a job on one faulty device and some healthy ones. Returns whether the job ends within the worst-case time that
/// `docs/SCHEDULING.md` promises.
fn ends_in_time(seed: u64) -> bool {
    let mut rng = Rng::new(seed);
    let mut bench = Bench::new();
    let (start_ms, usual_ms) = (rng.pick(&[0, 1_000]), rng.pick(&[250, 1_000, 4_000]));
    let mut run_ms = vec![usual_ms; rng.pick(&[1, 1, 2, 5, 20])];
    let longest_ms = usual_ms * rng.pick(&[1, 1, 1, 40]);
    let long_shard = rng.below(run_ms.len() as u64) as usize;
    run_ms[long_shard] = longest_ms;
    let mut faulty = Faulty {
        tricks: (0..11).filter(|_| rng.percent(35)).collect(),
        percent_active: rng.pick(&[5, 30, 100]),
        results_left: rng.pick(&[0, 0, 1, 3]),
        progress: rng.pick(&[0, 9_000]),
    };
    bench.join(FAULTY, rng.pick(&[1, 4]));
    let healthy = (2..=rng.pick(&[2, 4])).map(|name| {
        let session = bench.join(name, 1);
        bench.report(session, |_| {});
        Healthy {
            session,
            loaded_at: None,
            running: None,
        }
    });
    let mut healthy: Vec<Healthy> = healthy.collect();
    let job = bench.submit_with(1, run_ms.len() as u64, |job| job.start_ms = start_ms);

    // In a small job, the faulty device may get all shards. The scheduler then has no result from which to learn a
    // shard's run time, and assumes 6 s.
    let assumed_ms = if run_ms.len() < 20 { 6_000 } else { usual_ms };
    let hold_limit_ms = 5_000 + 4 * (start_ms + assumed_ms);
    let is_cut_short = longest_ms > 8 * usual_ms;
    let restarts_ms = if is_cut_short { 8 * longest_ms } else { 0 };
    let alone_ms = start_ms + run_ms.iter().sum::<u64>();
    let deadline = bench.now + alone_ms + hold_limit_ms + restarts_ms + 2_000;
    while bench.scheduler.job(job).is_some() && bench.now < deadline {
        faulty.act(&mut bench, &mut rng);
        for device in &mut healthy {
            device.act(&mut bench, start_ms, &run_ms);
        }
        bench.wait(TICK_MS);
    }
    bench.scheduler.job(job).is_none()
}

#[test]
fn job_ends_within_the_bound_whatever_one_device_does() {
    let schedules = crate::model::setting("MODEL_SCHEDULES", SCHEDULES);
    let late: Vec<u64> = (0..schedules).filter(|seed| !ends_in_time(*seed)).collect();
    assert!(late.is_empty(), "the job was held in schedules {late:?}");
}

#[test]
fn heartbeat_that_crosses_a_revocation_does_not_restore_the_attempt() {
    let mut bench = Bench::new();
    let alice = bench.join(1, 1);
    bench.submit(1, 4);
    let given = bench.given(alice);
    bench.step(Event::WorkerSilent { session: alice });
    let bob = bench.join(2, 1);
    bench.step(Event::WorkerResponsive { session: alice });
    assert_eq!(bench.revoked(alice), [given[1].range()]);
    // The worker `alice` sent this heartbeat before it learned that the attempt was revoked, so the heartbeat must not
    // give the attempt back to it.
    bench.beat(alice, &given[1..], Stage::Running);
    assert!(!bench.held(alice).contains(&given[1]));
    assert_eq!(shards(&bench.held(bob)), [0, 1]);
}

#[test]
fn returning_worker_does_not_stop_the_attempt_that_replaced_its_own() {
    let mut bench = Bench::new();
    let [alice, bob] = [1, 2].map(|name| bench.join(name, 1));
    bench.submit(1, 1);
    bench.step(Event::WorkerSilent { session: alice });
    bench.wait(1_000);
    bench.step(Event::WorkerResponsive { session: alice });
    assert_eq!(shards(&bench.held(alice)), [0]);
    assert_eq!(shards(&bench.held(bob)), [0]);
}

#[test]
fn slow_loader_keeps_a_call_for_seconds() {
    let mut bench = Bench::new();
    let [alice, bob] = [1, 2].map(|name| bench.join(name, 1));
    bench.report(bob, |_| {});
    bench.submit_with(1, 1, |job| job.start_ms = 1_000);
    bench.report(alice, |status| status.loading = vec![ENVIRONMENT]);
    bench.wait(12_000);
    assert_eq!(bench.given_ever(bob), []);
    bench.wait(2_000);
    assert_eq!(shards(&bench.held(bob)), [0]);
    assert_eq!(shards(&bench.held(alice)), [0], "both load");
}

#[test]
fn long_shard_of_a_suspended_page_is_copied_after_one_missed_heartbeat() {
    let mut bench = Bench::new();
    let [alice, bob, carol] = [1, 2, 3].map(|name| bench.join(name, 1));
    bench.submit(1, 2);
    for _ in 0..8 {
        bench.wait(BEAT_INTERVAL_MS);
        bench.beat(alice, &bench.held(alice), Stage::Running);
        bench.beat(bob, &bench.held(bob), Stage::Running);
    }
    bench.wait(BEAT_INTERVAL_MS);
    bench.beat(bob, &bench.held(bob), Stage::Running);
    assert_eq!(bench.given_ever(carol), []);
    bench.wait(10_000);
    assert_eq!(shards(&bench.held(carol)), shards(&bench.held(alice)));
}

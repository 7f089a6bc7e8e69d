//! Preemption: which attempts are stopped for whom, and what that costs their shards.

use shared::job::{CheckRule, Priority};
use shared::wire::{FULL_PROGRESS, ShardUpdate};

use super::*;
use crate::{Group, Owner};

const PATIENCE_MS: u64 = 30_000;

impl Bench {
    fn submit_as(&mut self, owner: u64, name: u8, shards: u64) -> JobId {
        self.submit_with(name, shards, |job| job.owner = Owner(owner))
    }

    /// Waits while all workers send heartbeats, and run the oldest attempts that they hold.
    fn keep_running(&mut self, ms: u64) {
        for _ in 0..ms / 1_000 {
            self.wait(1_000);
            for view in self.scheduler.workers() {
                let held = self.held(view.session);
                let (running, queued) = held.split_at(held.len().min(view.slots.into()));
                self.beat(view.session, running, Stage::Running);
                self.beat(view.session, queued, Stage::Queued);
            }
        }
    }

    /// Reports that this part of an attempt is done.
    fn report_progress(&mut self, session: WorkerSessionId, given: Given, done: f64) {
        let update = ShardUpdate {
            attempt: attempt(given.nonce, given.index),
            progress: Some((done * f64::from(FULL_PROGRESS)) as u16),
            has_checkpoint: false,
            printed: 0,
            lines: Vec::new(),
        };
        self.step(Event::Update { session, update });
    }

    /// Submits a job of another key, and finishes its shard as soon as that has a slot. Returns the seconds until then.
    fn wait_of_quick_job(&mut self, worker: WorkerSessionId, name: u8) -> u64 {
        let (began, job) = (self.now, self.submit_as(name.into(), name, 1));
        while self.slots_of(job) == 0 {
            self.keep_running(1_000);
        }
        self.work(worker, &[*self.held(worker).last().unwrap()]);
        assert_eq!(self.scheduler.job(job), None);
        (self.now - began) / 1_000
    }

    fn running_shards(&self, job: JobId) -> Vec<u64> {
        let running = self.scheduler.running(job, usize::MAX);
        let mut shards: Vec<u64> = running.iter().map(|it| it.shard.0).collect();
        shards.sort_unstable();
        shards
    }

    fn slots_of(&self, job: JobId) -> usize {
        self.running_shards(job).len()
    }

    fn wait_of(&self, job: JobId) -> Option<BlockedReason> {
        self.scheduler.job(job).unwrap().progress.blocked_reason
    }
}

/// Returns a worker of four slots, on all of which the job of owner 1 has run for a minute.
fn occupied() -> (Bench, WorkerSessionId, JobId) {
    let mut bench = Bench::new();
    let worker = bench.join(1, 4);
    let endless = bench.submit_as(1, 1, 100);
    bench.keep_running(60_000);
    (bench, worker, endless)
}

#[test]
fn a_waiting_key_gets_as_many_slots_as_it_can_use_up_to_its_share() {
    for (shards, expected) in [(1, 1), (2, 2), (100, 2)] {
        let (mut bench, _, endless) = occupied();
        let job = bench.submit_as(2, 2, shards);
        bench.keep_running(PATIENCE_MS - 1_000);
        assert_eq!(bench.slots_of(job), 0);
        bench.keep_running(1_000);
        assert_eq!(bench.slots_of(job), expected);
        bench.keep_running(300_000);
        assert_eq!(bench.slots_of(job), expected);
        assert_eq!(bench.slots_of(endless), 4 - expected);
    }
}

#[test]
fn a_higher_priority_gets_a_larger_share_but_not_the_last_slot() {
    let (mut bench, _, endless) = occupied();
    let job = bench.submit_with(2, 100, |job| {
        job.owner = Owner(2);
        job.policy.priority = Priority::new(100).unwrap();
    });
    bench.keep_running(10 * PATIENCE_MS);
    assert_eq!((bench.slots_of(job), bench.slots_of(endless)), (3, 1));
}

#[test]
fn jobs_of_one_key_do_not_preempt_each_other() {
    for is_paused in [false, true] {
        let (mut bench, _, endless) = occupied();
        // Another key's job, which needs nothing, keeps the reviews going.
        bench.submit_with(3, 1, |job| (job.owner, job.is_paused) = (Owner(2), true));
        if is_paused {
            let (job, command) = (endless, Command::Pause);
            bench.step(Event::Control { job, command });
            bench.commit(&bench.delta());
        }
        let job = bench.submit_as(1, 2, 1);
        bench.keep_running(3 * PATIENCE_MS);
        assert_eq!((bench.slots_of(job), bench.wait_of(job)), (0, None));
    }
}

#[test]
fn a_paused_job_and_a_removed_key_have_no_share() {
    let pause = |job| Event::Control {
        job,
        command: Command::Pause,
    };
    let remove = |_| Event::Keys(vec![Owner(2)]);
    for event in [pause, remove] {
        let (mut bench, worker, endless) = occupied();
        bench.step(event(endless));
        bench.deltas().iter().for_each(|delta| bench.commit(delta));
        bench.keep_running(2 * PATIENCE_MS);
        assert_eq!(bench.slots_of(endless), 4, "nobody waits yet");
        let job = bench.submit_as(2, 2, 100);
        bench.keep_running(PATIENCE_MS);
        assert_eq!(bench.slots_of(job), 4);
        for _ in 0..5 {
            let held = bench.held(worker);
            bench.work(worker, &held[..4]);
            assert_eq!(bench.slots_of(endless), 0);
        }
    }
}

#[test]
fn the_attempts_that_lose_the_least_work_are_stopped() {
    let mut bench = Bench::new();
    let endless = bench.submit_as(1, 1, 4);
    let workers = [1, 2, 3, 4].map(|name| {
        let worker = bench.join_with_credit(name, 1, 1);
        bench.keep_running(10_000);
        worker
    });
    bench.submit_as(2, 2, 2);
    bench.keep_running(PATIENCE_MS - 1_000);
    let second = bench.held(workers[1])[0];
    let update = ShardUpdate {
        attempt: attempt(second.nonce, second.index),
        progress: None,
        has_checkpoint: true,
        printed: 0,
        lines: Vec::new(),
    };
    let session = workers[1];
    bench.step(Event::Update { session, update });
    bench.keep_running(1_000);
    assert_eq!(bench.running_shards(endless), [0, 2]);
}

#[test]
fn only_workers_that_can_run_the_job_are_preempted() {
    let mut bench = Bench::new();
    let lab = Some(Group::named("lab"));
    bench.step(Event::WorkerJoined {
        session: session(1),
        worker: worker(1),
        device: DeviceIdentity {
            group: lab,
            ..device(1)
        },
        slots: 2,
        credit: 2,
    });
    let endless = bench.submit_as(1, 1, 100);
    bench.keep_running(10_000);
    bench.join(2, 8);
    let job = bench.submit_with(2, 1, |job| (job.owner, job.group) = (Owner(2), lab));
    let unfit = bench.submit_with(3, 9, |job| {
        (job.owner, job.group) = (Owner(3), Some(Group::named("office")));
    });
    bench.keep_running(PATIENCE_MS + 1_000);
    assert_eq!(bench.scheduler.holder(job), Some(&worker(1)));
    assert_eq!(bench.slots_of(endless), 9);
    assert_eq!(bench.wait_of(unfit), Some(BlockedReason::Group));
}

#[test]
fn a_checked_job_gets_a_slot_on_a_device_that_has_not_voted() {
    let mut bench = Bench::new();
    let workers = [bench.join(1, 2), bench.join(2, 2)];
    bench.submit_as(1, 1, 100);
    let job = bench.submit_with(2, 1, |job| {
        job.owner = Owner(2);
        job.redundancy.rule = CheckRule::Quorum(2);
    });
    let mut voters = Vec::new();
    for _ in 0..2 {
        bench.keep_running(PATIENCE_MS + 1_000);
        let voter = bench.scheduler.holder(job).expect("it has a slot").clone();
        let session = workers[usize::from(voter == worker(2))];
        let vote = *bench.held(session).last().unwrap();
        bench.work(session, &[vote]);
        voters.push(voter);
    }
    assert_ne!(voters[0], voters[1]);
    assert_eq!(bench.scheduler.job(job), None);
}

#[test]
fn python_on_webkit_is_not_preempted_but_javascript_is() {
    for (language, slots) in [(Language::Python, 0), (Language::Javascript, 1)] {
        let mut bench = Bench::new();
        bench.step(Event::WorkerJoined {
            session: session(1),
            worker: worker(1),
            device: DeviceIdentity {
                browser: "Safari 18".parse().ok(),
                ..device(1)
            },
            slots: 2,
            credit: 100,
        });
        bench.submit_with(1, 100, |job| job.language = language);
        let job = bench.submit_as(2, 2, 1);
        bench.keep_running(2 * PATIENCE_MS);
        assert_eq!(bench.slots_of(job), slots);
        let without_end = BlockedReason::OtherKeys { seconds: None };
        assert_eq!(bench.wait_of(job), (slots == 0).then_some(without_end));
    }
}

#[test]
fn a_worker_with_fewer_executors_than_slots_loses_an_attempt_that_really_runs() {
    let mut bench = Bench::new();
    let worker = bench.join(1, 4);
    bench.submit_as(1, 1, 100);
    let first = bench.held(worker);
    let job = bench.submit_as(2, 2, 1);
    for _ in 0..3 {
        bench.wait(10_000);
        bench.beat(worker, &first[..2], Stage::Running);
        bench.beat(worker, &first[2..], Stage::Queued);
    }
    let held = bench.held(worker);
    assert!(first[..2].contains(&held[0]) && !first.contains(&held[1]));
    let next = bench.scheduler.held_shards(worker, 2)[1];
    assert_eq!(next.job, job);
}

#[test]
fn a_preempted_shard_keeps_its_attempt_number_and_never_fails() {
    let mut bench = Bench::new();
    let worker = bench.join(1, 2);
    let job = bench.submit_with(1, 2, |job| job.timeout_ms = 3_600_000);
    for name in 2..12 {
        bench.submit_as(2, name, 1);
        bench.keep_running(PATIENCE_MS + 1_000);
        assert_eq!(bench.slots_of(job), 1);
        let quick = *bench.held(worker).last().unwrap();
        bench.work(worker, &[quick]);
        assert_eq!(bench.slots_of(job), 2);
    }
    let held = bench.held(worker);
    assert!(held.iter().all(|it| it.number == 1), "{held:?}");
    bench.results(worker, &held);
    let delta = bench.delta();
    assert_eq!((delta.failed_shards, delta.end), (0, Some(JobEnd::Reduced)));
    assert_eq!(bench.scheduler.workers()[0].strikes, 0);
}

#[test]
fn turns_double_if_there_are_more_keys_than_slots() {
    let mut bench = Bench::new();
    bench.join(1, 1);
    let jobs = [1, 2].map(|name| bench.submit_as(name.into(), name, 1));
    for (job, turn_ms) in jobs.iter().cycle().zip([30, 30, 60, 60, 120, 120, 240]) {
        let began = bench.now;
        while bench.slots_of(*job) == 1 {
            bench.keep_running(1_000);
        }
        // A stopped executor blocks its slot for two more seconds.
        let seconds = (bench.now - began) / 1_000;
        assert!((turn_ms..turn_ms + 12).contains(&seconds), "{seconds}");
    }
}

#[test]
fn a_suspect_shard_gets_a_whole_worker_although_another_key_loops_there() {
    let mut bench = Bench::new();
    bench.join(1, 2);
    let job = bench.submit_as(2, 2, 1);
    bench.submit_as(1, 1, 100);
    bench.join(2, 2);
    bench.step(Event::WorkerDetached {
        session: session(1),
    });
    bench.wait(31_000);
    assert!(bench.scheduler.jobs[&job].has_suspects());
    bench.keep_running(2 * PATIENCE_MS);
    assert_eq!(bench.slots_of(job), 1);
    assert_eq!(bench.held(session(2)).len(), 1);
}

#[test]
fn a_waiting_job_says_when_it_gets_a_slot() {
    let (mut bench, _, _) = occupied();
    let job = bench.submit_as(2, 2, 1);
    assert_eq!(bench.wait_of(job), None);
    for (ms, seconds) in [(3_000, 30), (10_000, 20), (10_000, 10)] {
        bench.keep_running(ms);
        let seconds = Some(seconds);
        assert_eq!(
            bench.wait_of(job),
            Some(BlockedReason::OtherKeys { seconds })
        );
    }
    bench.keep_running(7_000);
    assert_eq!(bench.wait_of(job), None);
}

#[test]
fn preemption_can_be_turned_off() {
    let mut bench = Bench::with(SchedulerConfig {
        preempt_after_ms: 0,
        ..SchedulerConfig::default()
    });
    bench.join(1, 4);
    bench.submit_as(1, 1, 100);
    let job = bench.submit_as(2, 2, 1);
    bench.keep_running(10 * PATIENCE_MS);
    let seconds = None;
    assert_eq!(
        bench.wait_of(job),
        Some(BlockedReason::OtherKeys { seconds })
    );
}

#[test]
fn a_job_is_stalled_after_two_minutes_without_a_result_unless_it_has_a_time_limit() {
    let (mut bench, worker, endless) = occupied();
    let is_stalled = |bench: &Bench, job| bench.scheduler.job(job).unwrap().is_stalled;
    assert!(!is_stalled(&bench, endless));
    bench.keep_running(61_000);
    assert!(is_stalled(&bench, endless));
    let first = bench.held(worker)[0];
    bench.work(worker, &[first]);
    assert!(!is_stalled(&bench, endless));

    let mut bench = Bench::new();
    bench.join(1, 4);
    let limited = bench.submit_with(1, 1, |job| job.timeout_ms = 3_600_000);
    bench.keep_running(600_000);
    assert!(!is_stalled(&bench, limited));
}

#[test]
fn a_loop_that_takes_turns_is_stalled_once_they_add_up_to_two_minutes() {
    let mut bench = Bench::new();
    bench.join(1, 1);
    let [job, _] = [1, 2].map(|name| bench.submit_as(name.into(), name, 1));
    bench.keep_running(180_000);
    assert!(!bench.scheduler.job(job).unwrap().is_stalled);
    bench.keep_running(60_000);
    assert!(bench.scheduler.job(job).unwrap().is_stalled);
}

#[test]
fn loading_for_another_key_does_not_count_for_the_attempts_that_run_on() {
    let (mut bench, worker, endless) = occupied();
    let environment = crate::Environment(2);
    bench.report(worker, |status| status.loading = vec![environment]);
    bench.keep_running(5_000);
    let uses = bench.scheduler.open_slot_uses(endless, Millis(bench.now));
    let times: Vec<_> = uses.map(|it| (it.loading_us, it.run_us)).collect();
    assert_eq!(times, [(0, 65_000_000); 4]);
}

/// Returns the slots of a key's urgent job, whose shards are long, after 100 slots have joined. The key also has a job of
/// short shards, and `other` describes the job of another key.
fn slots_of_urgent_job(other: impl FnOnce(&mut JobOutline)) -> usize {
    let mut bench = Bench::new();
    let first = bench.join(1, 2);
    let urgent = bench.submit_with(1, 10_000, |job| {
        job.policy.priority = Priority::new(9).unwrap();
    });
    bench.keep_running(60_000);
    bench.run_us = 60_000_000;
    bench.work(first, &bench.held(first)[..1]);
    bench.submit(2, 10_000);
    bench.submit_with(3, 10_000, |job| {
        job.owner = Owner(2);
        other(job);
    });
    bench.keep_running(1_000);
    for name in 2..102 {
        bench.join_with_credit(name, 1, 1);
    }
    bench.slots_of(urgent)
}

#[test]
fn a_key_that_wants_no_slots_leaves_the_priorities_of_another_intact() {
    let paused = slots_of_urgent_job(|job| job.is_paused = true);
    let without_devices = slots_of_urgent_job(|job| job.group = Some(Group::named("office")));
    assert!(
        paused >= 90 && without_devices >= 90,
        "{paused}, {without_devices}"
    );
}

#[test]
fn only_the_first_job_waits_behind_an_endless_loop() {
    for is_removed in [false, true] {
        let (mut bench, worker, endless) = occupied();
        if is_removed {
            bench.step(Event::Keys((2..6).map(Owner).collect()));
        }
        let waits = [2, 3, 4, 5].map(|name| {
            bench.keep_running(5_000);
            assert_eq!(bench.slots_of(endless), 4);
            bench.wait_of_quick_job(worker, name)
        });
        assert_eq!(waits, [30, 0, 0, 0]);
    }
}

#[test]
fn an_endless_loop_keeps_its_share() {
    let (mut bench, worker, endless) = occupied();
    bench.wait_of_quick_job(worker, 2);
    let job = bench.submit_as(3, 3, 100);
    for ms in [1_000, 10 * PATIENCE_MS] {
        bench.keep_running(ms);
        assert_eq!((bench.slots_of(job), bench.slots_of(endless)), (2, 2));
    }
}

#[test]
fn a_preempted_job_with_a_result_or_progress_is_not_taken_for_a_loop() {
    for has_result in [false, true] {
        let (mut bench, worker, _) = occupied();
        bench.wait_of_quick_job(worker, 2);
        let oldest = bench.held(worker)[0];
        bench.run_us = 90_000_000;
        match has_result {
            true => drop(bench.work(worker, &[oldest])),
            false => bench.report_progress(worker, oldest, 0.01),
        }
        bench.keep_running(5_000);
        assert_eq!(bench.wait_of_quick_job(worker, 3), 30);
    }
}

/// Returns the seconds after which a job that arrives at 60 s gets a slot, while the attempts in its way never end.
/// `progress` gives their reports at each second.
fn wait_behind_progress(slots: u16, progress: impl Fn(f64) -> Option<f64>) -> u64 {
    let mut bench = Bench::new();
    let worker = bench.join(1, slots);
    bench.submit_as(1, 1, slots.into());
    let attempts = bench.held(worker);
    let mut job = None;
    for second in 1..200 {
        bench.keep_running(1_000);
        if job.is_some_and(|it| bench.slots_of(it) > 0) {
            return second - 60;
        }
        for (given, done) in attempts
            .iter()
            .filter_map(|it| Some((*it, progress(second as f64)?)))
        {
            bench.report_progress(worker, given, done);
        }
        if second == 60 {
            job = Some(bench.submit_as(2, 2, 1));
        }
    }
    panic!("the job never got a slot");
}

#[test]
fn an_attempt_that_is_about_to_finish_is_spared_until_after_its_end() {
    for slots in [1, 4] {
        let steady = |second: f64| Some(second / 98.0);
        let coarse = |second: f64| Some((second / 9.8).floor() / 10.0);
        assert!(wait_behind_progress(slots, steady) > 38);
        assert!(wait_behind_progress(slots, coarse) > 38);
        assert_eq!(
            wait_behind_progress(slots, |second| Some(second / 120.0)),
            30
        );
    }
}

#[test]
fn false_progress_delays_a_preemption_by_at_most_fifteen_seconds() {
    for slots in [1, 4] {
        let always_nearly_done = |second: f64| Some(0.96 + second / 5_000.0);
        assert_eq!(wait_behind_progress(slots, always_nearly_done), 45);
        let stuck = |second: f64| (second == 5.0).then_some(0.99);
        assert_eq!(wait_behind_progress(slots, stuck), 30);
    }
}

//! Keys that share a fleet although some of their shards are long or endless.

use super::simulation::{DeviceSpec, Dynamics, JobSpec, Outcome, STATIC, Scenario, simulate_with};
use super::{clusters, device, of, run};

/// The default of `PREEMPT_AFTER_SEC`.
const PATIENCE: f64 = 30.0;
/// The time beyond that, and beyond its own loading and running, within which a key gets its first result.
const SLACK: f64 = 5.0;

fn looping(owner: u64) -> JobSpec {
    JobSpec {
        shards: 2_000,
        run: 1e9,
        ..of(owner)
    }
}

fn quick(owner: u64, submitted_at: f64) -> JobSpec {
    JobSpec {
        shards: 1,
        submitted_at,
        ..of(owner)
    }
}

fn fleets() -> Vec<Vec<DeviceSpec>> {
    let mut fleets = clusters().to_vec();
    fleets.push(vec![device(4, 4); 30]);
    fleets
}

fn slots(devices: &[DeviceSpec]) -> usize {
    devices.iter().map(|it| usize::from(it.slots)).sum()
}

fn delay(outcome: &Outcome, index: usize, job: JobSpec) -> f64 {
    let ended_at = outcome.ended_at[index].unwrap_or(f64::INFINITY);
    ended_at - job.submitted_at - job.start - job.run
}

#[test]
fn a_key_gets_a_result_soon_although_another_loops_on_every_slot() {
    for devices in fleets() {
        // With as many shards as slots, the other key's shard is first queued behind the loops.
        for shards in [2_000, slots(&devices) as u64] {
            for (start, submitted_at) in [(0.0, 0.2), (1.0, 8.0), (1.0, 600.0)] {
                let endless = JobSpec {
                    shards,
                    start,
                    ..looping(0)
                };
                let job = JobSpec {
                    start,
                    ..quick(1, submitted_at)
                };
                let outcome = run(&devices, &[endless, job], submitted_at + 100.0);
                let delay = delay(&outcome, 1, job);
                assert!(
                    (PATIENCE..PATIENCE + SLACK).contains(&delay),
                    "{delay} s for {job:?} beside {shards} loops on {devices:?}"
                );
            }
        }
    }
}

#[test]
fn a_key_keeps_the_share_that_it_got_back() {
    for devices in clusters().into_iter().filter(|it| slots(it) > 1) {
        for (shard_seconds, start) in [(0.1, 0.0), (0.5, 1.0), (20.0, 1.0), (100.0, 0.0)] {
            let busy = JobSpec {
                run: shard_seconds,
                start,
                submitted_at: 5.0,
                ..of(1)
            };
            let seconds = 300.0 + 20.0 * shard_seconds;
            let outcome = run(&devices, &[looping(0), busy], seconds);
            let used = outcome.completed[1] as f64 * shard_seconds / (seconds - 40.0);
            let share = (slots(&devices) / 2) as f64;
            assert!(
                (0.85 * share..share + 1.1).contains(&used),
                "{used} slots for {busy:?} on {devices:?}"
            );
        }
    }
}

#[test]
fn five_keys_with_shards_of_ten_minutes_waste_under_a_tenth() {
    // Some clusters differ only in their executors, which are cheap beside these shards.
    let is_plain = |it: &Vec<DeviceSpec>| it[0].executors == usize::from(it[0].slots);
    for devices in fleets().into_iter().filter(is_plain) {
        // With fewer slots than keys, each key's first shard takes turns until its length is known.
        let hours = if slots(&devices) < 5 { 24.0 } else { 2.0 };
        for gap in [0.0, 60.0, 290.0] {
            let jobs = [0, 1, 2, 3, 4].map(|owner| JobSpec {
                run: 600.0,
                submitted_at: 1.0 + gap * owner as f64,
                ..of(owner)
            });
            let outcome = run(&devices, &jobs, 3_600.0 * hours);
            let fleet_us = 3_600e6 * hours * slots(&devices) as f64;
            let wasted = outcome.wasted_us.iter().sum::<u64>() as f64 / fleet_us;
            let (completed, count) = (&outcome.completed, slots(&devices));
            println!("{count} slots, {hours} h, {gap} s apart: {wasted:.3}, {completed:?}");
            assert!(wasted < 0.1, "{wasted} on {devices:?}");
            assert!(completed.iter().all(|it| *it > 0), "{completed:?}");
        }
    }
}

#[test]
fn every_finite_shard_ends_in_a_class_with_more_keys_than_slots() {
    for devices in clusters().into_iter().filter(|it| slots(it) <= 2) {
        let long = JobSpec {
            run: 200.0,
            ..quick(0, 10.0)
        };
        let mut jobs = vec![long];
        jobs.extend((1..4).map(looping));
        jobs.extend((4..7).map(|owner| JobSpec {
            run: 5.0,
            ..of(owner)
        }));
        let outcome = run(&devices, &jobs, 20_000.0);
        assert!(outcome.ended_at[0].is_some(), "{outcome:?} on {devices:?}");
        assert!(outcome.completed[4..].iter().all(|it| *it > 10));
    }
}

#[test]
fn long_shards_get_their_part_of_one_slot_although_an_endless_one_has_longer_turns() {
    let long = JobSpec {
        shards: 40,
        run: 40.0,
        ..of(1)
    };
    let outcome = run(&[device(1, 1)], &[looping(0), long], 8.0 * 40.0 * 40.0);
    assert!(outcome.ended_at[1].is_some(), "{outcome:?}");
}

#[test]
fn a_newcomer_need_not_wait_for_the_long_turns_of_endless_shards() {
    let devices = [device(4, 4)];
    for submitted_at in [100.0, 1_000.0, 5_000.0] {
        let mut jobs = vec![quick(0, submitted_at)];
        jobs.extend((1..9).map(looping));
        let outcome = run(&devices, &jobs, submitted_at + 100.0);
        let delay = delay(&outcome, 0, jobs[0]);
        assert!(delay < PATIENCE + SLACK, "{delay} s at {submitted_at} s");
    }
}

#[test]
fn twenty_quick_jobs_end_within_minutes_beside_more_loops_than_slots() {
    let mut jobs: Vec<JobSpec> = (0..20).map(|it| quick(it, 5.0 + it as f64)).collect();
    jobs.extend((20..26).map(looping));
    let outcome = run(&[device(2, 2); 2], &jobs, 150.0);
    assert!(
        outcome.ended_at[..20].iter().all(Option::is_some),
        "{outcome:?}"
    );
}

#[test]
fn priorities_divide_the_share_of_a_key_whatever_another_key_does() {
    let one_loop = JobSpec {
        shards: 1,
        ..looping(1)
    };
    for other in [one_loop, looping(1), JobSpec { run: 5.0, ..of(1) }] {
        let ordinary = JobSpec { run: 1.0, ..of(0) };
        let urgent = JobSpec {
            priority: 9,
            run: 60.0,
            ..of(0)
        };
        let jobs = [ordinary, urgent, other].map(|it| JobSpec { start: 0.0, ..it });
        let scenario = Scenario {
            devices: vec![device(4, 4); 10],
            jobs: jobs.to_vec(),
            round_trip: 0.01,
            transfer: 0.0,
            limit: 1_200.0,
        };
        // Most devices join when the urgent job is known to be long.
        let joins_at = &|device| if device == 0 { 0.0 } else { 200.0 };
        let outcome = simulate_with(&scenario, Dynamics { joins_at, ..STATIC });
        let [ordinary, urgent] = [0, 1].map(|it| outcome.completed[it] as f64 * jobs[it].run);
        println!("{urgent} s for the urgent job, and {ordinary} s for the ordinary one");
        assert!(urgent > 9.0 * ordinary, "{outcome:?} beside {other:?}");
    }
}

#[test]
fn silent_long_shards_end_although_quick_jobs_keep_arriving() {
    for devices in clusters() {
        let long = JobSpec {
            shards: slots(&devices) as u64,
            run: 200.0,
            ..of(0)
        };
        let mut jobs = vec![long];
        jobs.extend((1..250).map(|it| quick(it % 30 + 1, 12.0 * it as f64)));
        let outcome = run(&devices, &jobs, 3_000.0);
        assert!(outcome.ended_at[0].is_some(), "{devices:?}");
    }
}

#[test]
fn a_class_waits_only_once_behind_a_loop() {
    for devices in fleets().into_iter().filter(|it| slots(it) > 1) {
        let mut jobs = vec![looping(0)];
        jobs.extend((1..10).map(|it| quick(it, 40.0 * it as f64)));
        let outcome = run(&devices, &jobs, 400.0);
        for (index, job) in jobs.iter().enumerate().skip(2) {
            let delay = delay(&outcome, index, *job);
            assert!(delay < SLACK, "{delay} s for {job:?} on {devices:?}");
        }
    }
}

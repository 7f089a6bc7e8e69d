//! Efficiency on uneven fleets, and rate and fair shares of jobs with a start cost, in simulated time.

mod classroom;
mod device;
mod fleets;
mod scripts;
mod sharing;
mod simulation;
mod uneven;
mod visits;

use simulation::{DeviceSpec, JobSpec, Outcome, Scenario, simulate};

/// More work than any test has time for.
const ENDLESS: JobSpec = JobSpec {
    owner: 0,
    priority: 1,
    shards: 1_000_000_000,
    run: 0.5,
    start: 1.0,
    submitted_at: 0.1,
};

fn device(slots: u16, executors: usize) -> DeviceSpec {
    DeviceSpec {
        speed: 1.0,
        slots,
        executors,
        leaves_at: None,
    }
}

fn of(owner: u64) -> JobSpec {
    JobSpec { owner, ..ENDLESS }
}

fn run(devices: &[DeviceSpec], jobs: &[JobSpec], limit: f64) -> Outcome {
    simulate(&Scenario {
        devices: devices.to_vec(),
        jobs: jobs.to_vec(),
        round_trip: 0.01,
        transfer: 0.0,
        limit,
    })
}

fn total(outcome: &Outcome) -> f64 {
    outcome.completed.iter().sum::<u64>() as f64
}

fn clusters() -> [Vec<DeviceSpec>; 7] {
    [
        vec![device(1, 1)],
        vec![device(1, 1); 2],
        vec![device(1, 2); 2],
        vec![device(1, 3); 2],
        vec![device(4, 4); 2],
        vec![device(8, 8), device(1, 1)],
        vec![device(1, 1); 10],
    ]
}

#[test]
fn three_jobs_keep_nine_tenths_of_the_rate_of_one() {
    for devices in clusters() {
        for (start, owners) in [(0.5, [0, 0, 0]), (1.0, [0, 1, 2]), (4.0, [0, 0, 1])] {
            let jobs = owners.map(|owner| JobSpec { start, ..of(owner) });
            let [one, three] = [&jobs[..1], &jobs].map(|jobs| run(&devices, jobs, 100.0 * start));
            let kept = total(&three) / total(&one);
            assert!(
                kept >= 0.9,
                "{kept} on {devices:?}, start {start}: {three:?}"
            );
        }
    }
}

#[test]
fn keys_and_priorities_get_their_shares_over_time() {
    let heavy = JobSpec {
        priority: 3,
        ..of(1)
    };
    let late = JobSpec {
        submitted_at: 500.0,
        ..of(1)
    };
    let cases = [
        (vec![of(0), of(1), of(2)], vec![0.333; 3]),
        (vec![of(0), of(0), of(1)], vec![0.25, 0.25, 0.5]),
        (vec![of(0), heavy], vec![0.25, 0.75]),
        (vec![of(1), heavy], vec![0.25, 0.75]),
        (vec![of(0), late], vec![0.75, 0.25]),
    ];
    let mut unfair = Vec::new();
    for devices in clusters() {
        for (jobs, expected) in &cases {
            let outcome = run(&devices, jobs, 1_000.0);
            let share = |completed: &u64| *completed as f64 / total(&outcome);
            let shares: Vec<f64> = outcome.completed.iter().map(share).collect();
            if shares
                .iter()
                .zip(expected)
                .any(|(a, b)| (a - b).abs() > 0.05)
            {
                unfair.push(format!("{shares:.3?} for {expected:?} on {devices:?}"));
            }
        }
    }
    assert!(unfair.is_empty(), "{unfair:#?}");
}

#[test]
fn a_fast_and_a_slow_device_serve_both_keys_in_turn() {
    let slow = DeviceSpec {
        speed: 0.3,
        ..device(1, 1)
    };
    let outcome = run(&[device(1, 1), slow], &[of(0), of(1)], 2_000.0);
    let share = outcome.completed[0] as f64 / total(&outcome);
    // With one device each, the shares would be 0.77 and 0.23.
    assert!((share - 0.5).abs() < 0.1, "{outcome:?}");
}

#[test]
fn a_short_job_does_not_wait_for_a_long_one() {
    let short = JobSpec {
        shards: 1,
        submitted_at: 60.0,
        ..of(1)
    };
    for devices in clusters() {
        let outcome = run(&devices, &[ENDLESS, short], 64.0);
        assert!(outcome.ended_at[1].is_some(), "{devices:?}");
    }
}

#[test]
fn a_classroom_finishes_close_to_the_ideal_time() {
    for (slots, first_leaver) in [(1, 0), (1, 2), (2, 1), (4, 1)] {
        let lesson = classroom::run(slots, first_leaver);
        assert_eq!(lesson.outcome.completed, [10_000; 2]);
        assert!(
            lesson.outcome.starts < 4 * 30 * usize::from(slots),
            "{lesson:?}"
        );
        assert!(
            lesson.seconds <= classroom::GOAL * lesson.ideal,
            "{lesson:?}"
        );
    }
}

#[test]
fn checkpoints_make_short_visits_useful_for_long_shards() {
    let [with, without] = [true, false].map(|it| visits::useful(it, 1));
    assert!(with >= visits::GOAL && without < 0.5, "{with} {without}");
}

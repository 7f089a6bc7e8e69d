//! Efficiency and cost of copies for the maps of a script, on twelve devices with two slots.

use std::f64::consts::TAU;

use super::fleets::draw;
use super::simulation::{DeviceSpec, Dynamics, JobSpec, STATIC, Scenario, simulate_with};

const ROUND_TRIP: f64 = 0.04;

/// The run times of one map's calls, and how much slower every third device is during it.
type Map = (Vec<f64>, f64);

fn maps(count: usize, calls: usize, seconds: f64, slowness: f64) -> Vec<Map> {
    vec![(vec![seconds; calls], slowness); count]
}

fn heavy_tail(seed: u64) -> Map {
    let normal = |it| (-2.0 * draw(seed, it).ln()).sqrt() * (TAU * draw(seed + 9, it)).cos();
    let calls = (0..480).map(|it| (1.4 * normal(it) - 1.8).exp().min(4.0));
    (calls.collect(), 1.0)
}

fn slowness(device: usize, map: &Map) -> f64 {
    if device % 3 == 1 { map.1 } else { 1.0 }
}

/// Gives each call, in order, to the slot that would finish it first.
fn ideal(map: &Map) -> f64 {
    let mut free = [0.0_f64; 24];
    for seconds in &map.0 {
        let finish = |slot: usize| (slot, free[slot] + seconds * slowness(slot / 2, map));
        let (slot, at) = (0..24)
            .map(finish)
            .min_by(|a, b| a.1.total_cmp(&b.1))
            .expect("there are slots");
        free[slot] = at;
    }
    free.into_iter().fold(0.0, f64::max) + 2.0 * ROUND_TRIP
}

/// Runs `earlier` and then `measured` in a warm session, and checks the latter's efficiency and share of wasted time.
#[track_caller]
fn check(earlier: &[Map], measured: &[Map], min_efficiency: f64, max_waste: f64) {
    check_with(None, earlier, measured, min_efficiency, max_waste);
}

/// With `max_start`, there is no session, and executors take up to that many seconds to start without reporting it.
/// Figures are means over the three choices of every third device.
#[track_caller]
fn check_with(
    max_start: Option<f64>,
    earlier: &[Map],
    measured: &[Map],
    min_efficiency: f64,
    max_waste: f64,
) {
    let runs = [0, 1, 2].map(|shift| run(shift, max_start, earlier, measured));
    let [efficiency, waste] = [0, 1].map(|it| runs.iter().map(|run| run[it]).sum::<f64>() / 3.0);
    assert!(
        efficiency >= min_efficiency && waste <= max_waste,
        "efficiency {efficiency:.2}, waste {waste:.3}"
    );
}

fn run(shift: usize, max_start: Option<f64>, earlier: &[Map], measured: &[Map]) -> [f64; 2] {
    // The last map receives the revocations of the one before.
    let all = [
        &maps(1, 96, 1.0, 1.0),
        earlier,
        measured,
        &maps(1, 1, 0.1, 1.0),
    ]
    .concat();
    let jobs = all.iter().map(|(calls, _)| JobSpec {
        owner: 0,
        priority: 1,
        shards: calls.len() as u64,
        run: 1.0,
        start: f64::from(max_start.is_none()),
        submitted_at: 0.1,
    });
    let scenario = Scenario {
        devices: vec![
            DeviceSpec {
                speed: 1.0,
                slots: 2,
                executors: 2,
                leaves_at: None
            };
            12
        ],
        jobs: jobs.collect(),
        round_trip: ROUND_TRIP,
        transfer: 0.0,
        limit: 1e5,
    };
    let factor = &|device, job: usize, shard| {
        let jitter = 0.95 + 0.1 * draw((job * 12 + device) as u64, shard);
        all[job].0[shard as usize] * slowness(device + shift, &all[job]) * jitter
    };
    let start = &|device, job: usize| max_start.unwrap_or(0.0) * draw(job as u64, device as u64);
    let outcome = simulate_with(
        &scenario,
        Dynamics {
            is_sequence: true,
            is_session: max_start.is_none(),
            factor,
            unreported_start: start,
            ..STATIC
        },
    );
    let ended_at = |job: usize| outcome.ended_at[job].expect("the job ends");
    let seconds = ended_at(all.len() - 2) - ended_at(earlier.len());
    let ideal = measured
        .iter()
        .map(|it| ideal(it) + max_start.unwrap_or(0.0));
    let sum = |times: &[u64]| times[earlier.len() + 1..].iter().sum::<u64>() as f64;
    [
        ideal.sum::<f64>() / seconds,
        sum(&outcome.wasted_us) / sum(&outcome.finished_us),
    ]
}

#[test]
fn equal_devices_get_no_copies_of_equal_calls() {
    check(&[], &maps(1, 240, 1.0, 1.0), 0.95, 0.0);
    check(&[], &maps(12, 48, 0.25, 1.0), 0.95, 0.0);
    check(&[], &maps(12, 30, 0.25, 1.0), 0.95, 0.0);
    check(&[], &maps(2, 10, 600.0, 1.0), 0.9, 0.0);
}

#[test]
fn long_calls_are_rarely_mistaken_for_slow_devices() {
    for seed in 0..5 {
        check(&[], &[heavy_tail(seed)], 0.85, 0.05);
        let two_kinds = |map: u64| {
            (0..48).map(move |it| {
                if draw(seed, 48 * map + it) < 0.1 {
                    5.0
                } else {
                    0.5
                }
            })
        };
        check(
            &[],
            &Vec::from_iter((0..50).map(|it| (two_kinds(it).collect(), 1.0))),
            0.85,
            0.05,
        );
    }
    for corner in [12, 24] {
        check(
            &[],
            &[([vec![0.02; 4_800], vec![3.0; corner]].concat(), 1.0)],
            0.85,
            0.05,
        );
    }
}

#[test]
fn slow_devices_help_where_they_can_and_are_left_out_elsewhere() {
    let long_map = maps(1, 192, 1.0, 5.0);
    check(&[], &long_map, 0.9, 0.15);
    check(&[], &maps(1, 2_000, 1.0, 5.0), 0.97, 0.01);
    check(&long_map, &maps(8, 32, 0.5, 5.0), 0.9, 0.15);
    check(&long_map, &maps(5, 10, 1.5, 5.0), 0.9, 0.15);
}

#[test]
fn estimates_follow_devices_that_slow_down_and_recover() {
    let slow = maps(20, 32, 0.5, 5.0);
    check(&[], &slow, 0.85, 0.15);
    check(&[], &maps(20, 10, 1.5, 5.0), 0.85, 0.15);
    check(&slow, &maps(30, 48, 0.5, 1.0), 0.85, 0.05);
}

#[test]
fn uneven_calls_do_not_distort_the_next_maps() {
    for seed in 0..3 {
        let corner = (
            [vec![0.1; 1_200], vec![2.0; 12 + 6 * seed as usize]].concat(),
            1.0,
        );
        // A losing copy may still block one slot when the next map starts.
        check(&[corner], &maps(2, 24, 4.0, 1.0), 0.8, 0.05);
        check(&[heavy_tail(seed)], &maps(2, 24, 4.0, 1.0), 0.9, 0.05);
        check(&[heavy_tail(seed)], &maps(20, 10, 1.5, 5.0), 0.8, 0.15);
    }
}

#[test]
fn slow_start_of_an_executor_is_not_taken_for_a_slow_device() {
    let long_map = maps(1, 192, 1.0, 5.0);
    check_with(Some(0.5), &[], &maps(12, 48, 0.25, 1.0), 0.9, 0.05);
    check_with(Some(0.5), &long_map, &maps(8, 32, 0.5, 5.0), 0.9, 0.15);
}

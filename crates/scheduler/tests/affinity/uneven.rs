//! Tests how efficiently a series of parallel `map` operations is scheduled when the function calls differ in length,
//! and the devices differ in speed or change their speed.

use super::fleets::draw;
use super::simulation::{DeviceSpec, Dynamics, JobSpec, STATIC, Scenario, simulate_with};

const ROUND_TRIP: f64 = 0.06;
const SLOTS: usize = 2;
const EVEN: [f64; 8] = [1.0; 8];
const SPREAD: [f64; 8] = [1.0, 1.3, 1.7, 2.2, 3.0, 4.0, 6.0, 10.0];

/// One parallel `map`: the run time of each function call in seconds, and the factor by which each device multiplies
/// it.
#[derive(Clone)]
struct Map {
    calls: Vec<f64>,
    slowness: Vec<f64>,
}

impl Map {
    fn new(calls: Vec<f64>, slowness: &[f64]) -> Self {
        let slowness = slowness.to_vec();
        Self { calls, slowness }
    }

    /// Returns how long this parallel `map` takes if each function call, in order, goes to the worker slot that would
    /// finish it first. This ideal schedule needs all run times in advance.
    fn ideal(&self) -> f64 {
        let mut free = vec![0.0; SLOTS * self.slowness.len()];
        for seconds in &self.calls {
            let finish = |slot: usize| (slot, free[slot] + seconds * self.slowness[slot / SLOTS]);
            let finishes = (0..free.len()).map(finish);
            let (slot, at) = finishes
                .min_by(|a, b| a.1.total_cmp(&b.1))
                .expect("there are slots");
            free[slot] = at;
        }
        free.into_iter().fold(0.0, f64::max) + 2.0 * ROUND_TRIP
    }

    /// Returns how long this parallel `map` takes under a reference scheduler that knows each device's speed and the
    /// mean time of a call, but not the times of individual calls.
    ///
    /// That scheduler plans again whenever a call ends, has no network delay between calls, and never runs a call
    /// twice.
    fn without_foresight(&self) -> f64 {
        let slots = SLOTS * self.slowness.len();
        let mean_call = mean(&self.calls);
        let usual = |slot: usize| mean_call * self.slowness[slot / SLOTS];
        let (mut ends, mut expected) = (vec![0.0; slots], vec![0.0_f64; slots]);
        let (mut now, mut next) = (0.0, 0);
        while next < self.calls.len() {
            let free_at = |slot: usize| {
                if ends[slot] <= now {
                    now
                } else {
                    expected[slot].max(now)
                }
            };
            let mut plan: Vec<f64> = (0..slots).map(free_at).collect();
            for _ in 0..self.calls.len() - next {
                let finishes = (0..slots).map(|slot| (slot, plan[slot] + usual(slot)));
                let (slot, at) = finishes
                    .min_by(|a, b| a.1.total_cmp(&b.1))
                    .expect("there are slots");
                plan[slot] = at;
                if ends[slot] <= now {
                    ends[slot] = now + self.calls[next] * self.slowness[slot / SLOTS];
                    (expected[slot], next) = (at, next + 1);
                }
            }
            let later = ends.iter().copied().filter(|end| *end > now);
            now = later.fold(f64::INFINITY, f64::min);
        }
        ends.into_iter().fold(0.0, f64::max) + 2.0 * ROUND_TRIP
    }
}

/// Returns a scenario with identical devices, and one job for each pair of shard count and submission time.
fn scenario(devices: usize, jobs: impl IntoIterator<Item = (usize, f64)>) -> Scenario {
    let device = DeviceSpec {
        speed: 1.0,
        slots: SLOTS as u16,
        executors: SLOTS,
        leaves_at: None,
    };
    let jobs = jobs.into_iter().map(|(shards, submitted_at)| JobSpec {
        owner: 0,
        priority: 1,
        shards: shards as u64,
        run: 1.0,
        start: 1.0,
        submitted_at,
    });
    Scenario {
        devices: vec![device; devices],
        jobs: jobs.collect(),
        round_trip: ROUND_TRIP,
        transfer: 0.0,
        limit: 1e6,
    }
}

/// Simulates the `stages`, each a list of parallel `map` operations, in order after a warm-up job. Returns each stage's
/// efficiency: its ideal duration divided by its simulated duration.
fn efficiencies<const STAGES: usize>(seed: u64, stages: [Vec<Map>; STAGES]) -> [f64; STAGES] {
    let devices = stages[0][0].slowness.len();
    let warm_up = Map::new(vec![1.0; 4 * SLOTS * devices], &vec![1.0; devices]);
    let maps = [vec![warm_up], stages.concat()].concat();
    let scenario = scenario(devices, maps.iter().map(|map| (map.calls.len(), 0.1)));
    // Rotate the devices' speeds by the seed, because the scheduler breaks ties by the order of the devices.
    let factor = &|device: usize, job: usize, shard: u64| {
        let overhead = 0.005 + 0.02 * draw(seed + (1_000 * job + 50 * device) as u64, shard);
        let slowness = maps[job].slowness[(device + seed as usize) % devices];
        maps[job].calls[shard as usize] * slowness
            + overhead * maps[job].calls[shard as usize].min(1.0)
    };
    let dynamics = Dynamics {
        is_sequence: true,
        is_session: true,
        factor,
        ..STATIC
    };
    let ended_at = simulate_with(&scenario, dynamics).ended_at;
    let mut last = 0;
    stages.map(|stage| {
        let began = ended_at[last].expect("the job ends");
        last += stage.len();
        stage.iter().map(Map::ideal).sum::<f64>() / (ended_at[last].expect("the job ends") - began)
    })
}

/// Returns the two jobs that the Python client makes of a `map` with 4,000 short calls and 48 long ones. The first job
/// has chunks of calls that shrink towards the end, three of which contain a long call. The second has the other 45
/// long calls.
fn slow_calls_among_fast_ones() -> Vec<Map> {
    let chunks = [
        (0.02, 64),
        (0.3, 150),
        (2.0, 3),
        (0.2, 30),
        (0.05, 60),
        (0.01, 130),
    ];
    let chunks = chunks.map(|(seconds, count)| vec![seconds; count]).concat();
    vec![Map::new(chunks, &EVEN), Map::new(vec![2.0; 45], &EVEN)]
}

fn every_device_differs(seed: u64, slowness: &[f64]) -> Vec<Map> {
    let calls = |map: u64| (0..40).map(move |call| 0.3 + 0.9 * draw(seed, 40 * map + call));
    Vec::from_iter((0..5).map(|map| Map::new(calls(map).collect(), slowness)))
}

fn devices_change_speed() -> Vec<Map> {
    let before = [1.0, 1.0, 1.0, 1.0, 1.0, 3.0, 3.0, 3.0];
    let after = [3.0, 3.0, 3.0, 1.0, 1.0, 1.0, 1.0, 1.0];
    let rounds = [before, after].map(|slowness| vec![Map::new(vec![1.0; 10], &slowness); 6]);
    rounds.concat()
}

/// Returns three lists of parallel `map` operations for a random set of devices. The calls' run times differ from list
/// to list, and about a third of the devices change their speed between lists.
fn random_stages(seed: u64) -> [Vec<Map>; 3] {
    let mut draws = 0;
    let mut between = |low: f64, high: f64| {
        draws += 1;
        low * (high / low).powf(draw(seed, draws))
    };
    let (devices, slowest) = (between(4.0, 24.0) as usize, between(2.0, 12.0));
    let mut slowness = vec![1.0; devices];
    [0, 1, 2].map(|stage| {
        for factor in &mut slowness {
            if stage == 0 || between(1.0, 8.0) < 2.0 {
                *factor = between(1.0, slowest);
            }
        }
        let calls = (between(0.5, 6.0) * (SLOTS * devices) as f64) as usize;
        let (shortest, ratio) = (between(0.2, 3.0), between(1.0, 10.0));
        let maps = (0..5).map(|_| {
            let calls = (0..calls).map(|_| between(shortest, ratio * shortest));
            Map::new(calls.collect(), &slowness)
        });
        maps.collect()
    })
}

fn mean(values: &[f64]) -> f64 {
    values.iter().sum::<f64>() / values.len() as f64
}

#[test]
fn estimates_recover_from_what_earlier_maps_taught() {
    let runs = (0..32).map(|seed| {
        let differing = every_device_differs(seed, &SPREAD);
        efficiencies(
            seed,
            [
                slow_calls_among_fast_ones(),
                differing,
                devices_change_speed(),
            ],
        )
    });
    let runs: Vec<[f64; 3]> = runs.collect();
    let means = [0, 1, 2].map(|stage| mean(&Vec::from_iter(runs.iter().map(|run| run[stage]))));
    println!("efficiencies: {means:.3?}");
    assert!(
        means[0] >= 0.9 && means[1] >= 0.85 && means[2] >= 0.8,
        "{means:?}"
    );
}

/// Two jobs of long calls arrive while a job of short calls is still running, so the scheduler still expects short run
/// times. It must not conclude that the first devices to run a long call are slow.
#[test]
fn devices_that_first_meet_longer_calls_are_not_taken_for_slow_ones() {
    let chunks = slow_calls_among_fast_ones().remove(0).calls;
    let seconds = Vec::from_iter((0..16).map(|seed| {
        let split_at = 14.9 + 0.005 * seed as f64;
        let jobs = [
            (64, 0.1),
            (chunks.len(), 10.0),
            (15, split_at),
            (30, split_at + 0.1),
        ];
        let factor = &|device: usize, job: usize, shard: u64| {
            let jitter = 1.0 + 0.02 * draw(seed + 50 * device as u64, shard);
            jitter * [1.0, chunks[shard as usize], 2.0, 2.0][job]
        };
        let dynamics = Dynamics {
            is_session: true,
            factor,
            ..STATIC
        };
        let ended_at = simulate_with(&scenario(EVEN.len(), jobs), dynamics).ended_at;
        ended_at.into_iter().flatten().fold(0.0, f64::max) - split_at
    }));
    // The 45 long calls take 2 s each, and fit into three waves on the available slots. A total of more than 7 s means
    // that the scheduler needed a fourth wave.
    let with_fourth_round = seconds.iter().filter(|seconds| **seconds > 7.0).count();
    assert!(with_fourth_round <= 1, "{seconds:.1?}");
}

#[test]
fn random_fleets_with_changing_speeds_stay_efficient() {
    let runs = (0..16).flat_map(|seed| efficiencies(seed, random_stages(seed)));
    let efficiency = mean(&Vec::from_iter(runs));
    println!("efficiency: {efficiency:.3}");
    assert!(efficiency >= 0.86, "{efficiency}");
}

#[test]
fn learned_speeds_come_close_to_known_ones() {
    let runs = (0..16).map(|seed| {
        let maps = every_device_differs(seed, &SPREAD);
        let total = |time: fn(&Map) -> f64| maps.iter().map(time).sum::<f64>();
        let reference = total(Map::ideal) / total(Map::without_foresight);
        let [_, learned] = efficiencies(seed, [every_device_differs(seed + 100, &SPREAD), maps]);
        (learned, reference)
    });
    let (learned, reference): (Vec<f64>, Vec<f64>) = runs.unzip();
    let (learned, reference) = (mean(&learned), mean(&reference));
    println!("efficiency: {learned:.3}, with known speeds: {reference:.3}");
    assert!(learned >= 0.95 * reference, "{learned} {reference}");
}

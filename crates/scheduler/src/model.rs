//! Model test: the scheduler in a simulated cluster, against a naive reference.
//!
//! A schedule is a random cluster history in virtual time. Devices join, disconnect, return, freeze, reload,
//! refuse, lie, report arbitrary executors and limits, and leave; commits are slow, fail, are rejected or have
//! an unknown outcome; the server restarts. Invariants I1, I2, I3, I7, I9 and I11 of `ARCHITECTURE.md` are checked after
//! each step. Then the faults stop and every job must end (I5), also beside other owners' endless shards (I10).
//!
//! A schedule is determined by its seed. Add a failing seed as a line of `tests/seeds.txt`, which is always
//! run. `MODEL_FIRST_SEED` and `MODEL_SCHEDULES` select other seeds, and `MODEL_LOG` prints every event and
//! effect.

mod checks;
mod device;
pub(crate) mod jobs;
pub(crate) mod rng;
mod servers;
mod store;
mod world;

use std::panic::{AssertUnwindSafe, catch_unwind};

use world::World;

/// Random schedules that are run besides the kept ones.
const SCHEDULES: u64 = 3_000;

/// Interval between the seeds that the determinism test runs twice.
const REPEAT_EVERY: u64 = 50;

const KEPT_SEEDS: &str = include_str!("../tests/seeds.txt");

#[test]
fn regression_seeds_keep_invariants() {
    let seeds = KEPT_SEEDS
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    for seed in seeds {
        for has_reports in [false, true] {
            run_with(seed.parse().unwrap(), has_reports);
        }
    }
}

#[test]
fn random_schedules_keep_invariants() {
    let first = setting("MODEL_FIRST_SEED", 1);
    let seeds = first..first + setting("MODEL_SCHEDULES", SCHEDULES);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let failed: Vec<u64> = std::thread::scope(|scope| {
        let runs: Vec<_> = (0..threads)
            .map(|nth| {
                let own = seeds.clone().skip(nth).step_by(threads);
                scope.spawn(|| own.filter(|seed| has_failed(*seed)).collect::<Vec<_>>())
            })
            .collect();
        runs.into_iter()
            .flat_map(|run| run.join().unwrap())
            .collect()
    });
    assert!(
        failed.is_empty(),
        "add these seeds to crates/scheduler/tests/seeds.txt: {failed:?}"
    );
}

#[test]
fn the_same_seed_gives_the_same_trace() {
    for seed in (1..setting("MODEL_SCHEDULES", SCHEDULES)).step_by(REPEAT_EVERY as usize) {
        assert_eq!(run(seed), run(seed), "schedule {seed}");
    }
}

/// Includes commits whose response is lost, so that the same delta is sent twice.
#[test]
fn shards_count_once_however_many_servers_share_them() {
    let first = setting("MODEL_FIRST_SEED", 1);
    for seed in first..first + setting("MODEL_SCHEDULES", SCHEDULES) {
        let run = catch_unwind(|| servers::Cluster::new(seed).run());
        assert!(run.is_ok(), "schedule {seed} of several servers");
    }
}

pub(crate) fn setting(name: &str, default: u64) -> u64 {
    std::env::var(name).map_or(default, |text| text.parse().unwrap())
}

fn has_failed(seed: u64) -> bool {
    catch_unwind(AssertUnwindSafe(|| run(seed))).is_err()
}

/// Runs a schedule to its end. Returns a digest of all effects.
fn run(seed: u64) -> [u8; 32] {
    run_with(seed, true)
}

fn run_with(seed: u64, has_reports: bool) -> [u8; 32] {
    let mut world = World::new(seed, has_reports);
    world.live();
    world.settle_down();
    world.trace()
}

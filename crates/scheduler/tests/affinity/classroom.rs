//! A classroom: 30 devices whose speeds differ tenfold, of which a third leave halfway, and two users' jobs.

use super::simulation::{DeviceSpec, JobSpec, Outcome, Scenario, simulate};

/// The most that the work may take, as a multiple of the ideal.
pub(crate) const GOAL: f64 = 1.15;

const DEVICES: usize = 30;
const SHARDS: u64 = 10_000;
/// Shard run time on the median device, in seconds.
const RUN: f64 = 1.0;
const START: f64 = 5.0;
const ROUND_TRIP: f64 = 0.05;
/// 10 KB at 20 Mbit/s.
const TRANSFER: f64 = 10e3 * 8.0 / 20e6;

#[derive(Debug)]
pub(crate) struct Lesson {
    /// The total work divided by the speed that was available, in seconds.
    pub(crate) ideal: f64,
    /// The time until both jobs had ended; infinite if one never did.
    pub(crate) seconds: f64,
    pub(crate) outcome: Outcome,
}

/// Every third device leaves, beginning with number `first_leaver`. Each holds only one executor per slot.
pub(crate) fn run(slots: u16, first_leaver: usize) -> Lesson {
    let speed = |index: usize| 10_f64.powf(index as f64 / (DEVICES - 1) as f64 - 0.5);
    let leaves = |index: usize| index % 3 == first_leaver;
    // Those that leave are there for half of the ideal time.
    let available = (0..DEVICES).map(|it| speed(it) * if leaves(it) { 0.5 } else { 1.0 });
    let ideal = 2.0 * SHARDS as f64 * RUN / (available.sum::<f64>() * f64::from(slots));
    let devices = (0..DEVICES).map(|index| DeviceSpec {
        speed: speed(index),
        slots,
        executors: slots.into(),
        leaves_at: leaves(index).then_some(ideal / 2.0),
    });
    let jobs = (0..2).map(|owner| JobSpec {
        owner,
        priority: 1,
        shards: SHARDS,
        run: RUN,
        start: START,
        submitted_at: 0.0,
    });
    let outcome = simulate(&Scenario {
        devices: devices.collect(),
        jobs: jobs.collect(),
        round_trip: ROUND_TRIP,
        transfer: TRANSFER,
        limit: 10.0 * ideal,
    });
    let ends = outcome
        .ended_at
        .iter()
        .map(|at| at.unwrap_or(f64::INFINITY));
    Lesson {
        ideal,
        seconds: ends.fold(0.0, f64::max),
        outcome,
    }
}

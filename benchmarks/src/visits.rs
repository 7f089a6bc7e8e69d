//! Benchmarks long-running shards on simulated devices that stay connected only briefly. The scheduler is real, and
//! time is simulated, so the figures do not depend on this machine.

#[allow(dead_code, reason = "the scheduler's tests use the rest")]
#[path = "../../crates/scheduler/tests/affinity/device.rs"]
mod device;
#[path = "../../crates/scheduler/tests/affinity/visits.rs"]
mod scenario;
#[allow(dead_code, reason = "the scheduler's tests use the rest")]
#[path = "../../crates/scheduler/tests/affinity/simulation.rs"]
mod simulation;

use crate::report::Figure;
use crate::setting::Setting;

/// Simulates long shards on short visits. Each sample has different visit lengths.
pub(crate) fn run(setting: &Setting) -> Vec<Figure> {
    let useful = |has_checkpoints| {
        let seeds = 1..=setting.pick(5, 1) as u32;
        seeds
            .map(|seed| 100.0 * scenario::useful(has_checkpoints, seed))
            .collect()
    };
    vec![
        Figure::high("visits: useful time with checkpoints", "%", useful(true))
            .goal(100.0 * scenario::GOAL),
        Figure::baseline("visits: useful time without", "%", useful(false)),
    ]
}

//! 30 simulated devices: two users' jobs against the ideal time, and long shards on short visits. The scheduler is real,
//! and time is simulated, so the figures do not depend on this machine.

#[path = "../../crates/scheduler/tests/affinity/device.rs"]
mod device;
#[path = "../../crates/scheduler/tests/affinity/classroom.rs"]
mod lesson;
#[path = "../../crates/scheduler/tests/affinity/simulation.rs"]
mod simulation;
#[path = "../../crates/scheduler/tests/affinity/visits.rs"]
mod visits;

use anyhow::{Result, ensure};

use crate::report::Figure;
use crate::setting::Setting;

/// Simulates the classroom. In each sample, a different third of the devices leaves.
pub(crate) fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let lessons: Vec<_> = (0..setting.pick(3, 1))
        .map(|third| lesson::run(1, third))
        .collect();
    for lesson in &lessons {
        ensure!(lesson.seconds.is_finite(), "a job did not end: {lesson:?}");
    }
    let samples = |of: fn(&lesson::Lesson) -> f64| lessons.iter().map(of).collect();
    Ok(vec![
        Figure::baseline("classroom: ideal", "s", samples(|it| it.ideal)),
        Figure::low("classroom: both jobs", "s", samples(|it| it.seconds)),
        Figure::low(
            "classroom: executors started",
            "starts",
            samples(|it| it.outcome.starts as f64),
        ),
        Figure::low(
            "classroom: both jobs / ideal",
            "times",
            samples(|it| it.seconds / it.ideal),
        )
        .goal(lesson::GOAL),
    ])
}

/// Simulates long shards on short visits. Each sample has different visit lengths.
pub(crate) fn long_shards(setting: &Setting) -> Vec<Figure> {
    let useful = |has_checkpoints| {
        let seeds = 1..=setting.pick(5, 1) as u32;
        seeds
            .map(|seed| 100.0 * visits::useful(has_checkpoints, seed))
            .collect()
    };
    vec![
        Figure::high("visits: useful time with checkpoints", "%", useful(true))
            .goal(100.0 * visits::GOAL),
        Figure::baseline("visits: useful time without", "%", useful(false)),
    ]
}

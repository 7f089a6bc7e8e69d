//! The phases of a command, and the time that each takes.

use std::sync::{LazyLock, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, Result};

/// A shorter phase only found that its work had been done before.
const SHORTEST_SHOWN: Duration = Duration::from_secs(1);

static FIRST_START: LazyLock<Instant> = LazyLock::new(Instant::now);
/// The start, duration and name of each phase that has ended. Starts count from [`FIRST_START`].
static ENDED: Mutex<Vec<(Duration, Duration, String)>> = Mutex::new(Vec::new());

/// Runs one step of several and says how long it took.
pub(crate) fn step<T>(name: &str, work: impl FnOnce() -> Result<T>) -> Result<T> {
    println!("== {name}");
    let start = FIRST_START.elapsed();
    let outcome = work();
    let duration = FIRST_START.elapsed() - start;
    println!("== {name}: {:.1} s", duration.as_secs_f64());
    let mut ended = ENDED.lock().expect("no holder panics");
    ended.push((start, duration, name.into()));
    outcome.with_context(|| format!("step failed: {name}"))
}

/// Prints a table of all steps so far, in the order in which they started. Some of them overlap.
pub(crate) fn print() {
    let mut ended = ENDED.lock().expect("no holder panics");
    ended.sort();
    println!("{:>10}{:>10}  Phase", "Start", "Duration");
    for (start, duration, name) in ended.iter().filter(|it| it.1 >= SHORTEST_SHOWN) {
        let [start, duration] = [start, duration].map(Duration::as_secs);
        println!("{start:8} s{duration:8} s  {name}");
    }
}

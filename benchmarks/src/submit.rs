//! A job of 10⁹ shards must cost what one of ten costs, to submit and to cancel.

use std::time::{Duration, Instant};

use anyhow::Result;
use testkit::{ServerProcess, process_stat};

use crate::echo::{self, FrameSizes};
use crate::job;
use crate::physical::Database;
use crate::report::{Figure, grouped, median};
use crate::setting::Setting;

const SIZES: [u64; 3] = [10, 1_000_000, 1_000_000_000];
/// Approximate sizes of a submission and its response, including headers.
const EXCHANGE: FrameSizes = FrameSizes { up: 600, down: 400 };
/// Noise margin for memory in KiB: the allocator grows in larger chunks than a job needs.
const PIECE: f64 = 16.0;

/// Measurements for jobs of one size.
#[derive(Default)]
struct Costs {
    submit_ms: Vec<f64>,
    cancel_ms: Vec<f64>,
    /// Memory per job, averaged over each round.
    kib: Vec<f64>,
}

/// Interleaves the job sizes, so that background load affects all of them alike.
pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), 1)?.start()?;
    // Warm up.
    server.api().add(1, 1)?;
    let (rounds, count) = setting.pick((5, 20), (1, 2));
    let baseline = setting.directory()?;
    let database = Database::create(baseline.path())?;
    let mut sizes = SIZES.map(|shards| (shards, Costs::default()));
    let mut bare = Vec::new();
    for _ in 0..rounds {
        for (shards, costs) in &mut sizes {
            round(&server, *shards, count, costs)?;
        }
        bare.push(bare_ms(&database, count).await?);
    }
    let what = "as many bytes there and back, and a commit of one row";
    let mut all = vec![Figure::baseline(what, "ms", bare)];
    all.extend(sizes.into_iter().flat_map(figures));
    Ok(all)
}

/// Returns the baseline for a submission: one round trip and one commit.
async fn bare_ms(database: &Database, count: u32) -> Result<f64> {
    let round_trips = echo::round_trips(1, EXCHANGE, Duration::from_millis(100)).await?;
    let commits = (0..count).map(|_| database.commit_ms());
    Ok(1e3 / round_trips + median(&commits.collect::<Result<Vec<_>>>()?))
}

/// Submits `count` jobs and cancels them.
fn round(server: &ServerProcess, shards: u64, count: u32, costs: &mut Costs) -> Result<()> {
    let api = server.api();
    let before = process_stat::resident_bytes(server.id())?;
    let mut jobs = Vec::new();
    for _ in 0..count {
        let started = Instant::now();
        jobs.push(api.submit(&job::trivial(shards)?)?);
        costs.submit_ms.push(started.elapsed().as_secs_f64() * 1e3);
    }
    let grown = process_stat::resident_bytes(server.id())?.saturating_sub(before);
    costs.kib.push(grown as f64 / 1024.0 / f64::from(count));
    for job in jobs {
        let started = Instant::now();
        api.cancel(&job)?;
        costs.cancel_ms.push(started.elapsed().as_secs_f64() * 1e3);
    }
    Ok(())
}

fn figures((shards, costs): (u64, Costs)) -> [Figure; 3] {
    let what = |what| format!("{} shards: {what}", grouped(shards as f64));
    let memory = Figure::low(what("memory"), "KiB", costs.kib);
    [
        Figure::low(what("submit"), "ms", costs.submit_ms).goal(20.0),
        memory.goal(1_000.0).margin(PIECE),
        Figure::low(what("cancel"), "ms", costs.cancel_ms).goal(10.0),
    ]
}

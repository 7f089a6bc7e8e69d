//! `bench`: measures the server against physical baselines of the same run.

mod browser;
mod calls;
mod checks;
mod cluster;
mod cold_start;
mod data;
mod echo;
mod fleet;
mod hybrid;
mod job;
mod languages;
mod latency;
mod memory;
mod native;
mod nodes;
mod overload;
mod physical;
mod plain_pyodide;
mod python_script;
mod rates;
mod report;
mod restart;
mod setting;
mod shell;
mod sweeps;
mod timeline;
mod traffic;
mod visits;

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::{Result, bail};
use clap::{Parser, Subcommand, ValueEnum};
use testkit::artifacts::root;
use testkit::process::stop_signal;

use report::{Figure, Report, Section};
use setting::{Engine, Setting};

/// Measures the cluster against baselines of the same run.
#[derive(Debug, Parser)]
#[command(
    name = "bench",
    bin_name = "cargo xtask bench",
    args_conflicts_with_subcommands = true
)]
struct Args {
    /// What to measure; everything if nothing is named.
    #[arg(value_enum)]
    parts: Vec<Part>,
    /// Try everything briefly; the figures mean nothing.
    #[arg(long)]
    smoke: bool,
    /// Where the report goes, instead of target/bench.json, or target/bench-part.json if not everything was
    /// measured.
    #[arg(long, value_name = "FILE")]
    json: Option<PathBuf>,
    /// Where servers keep their data, instead of the folder for temporary files. It must be on a disk.
    #[arg(long, value_name = "FOLDER")]
    disk: Option<PathBuf>,
    /// The server to measure, instead of the one built beside this program.
    #[arg(long, value_name = "PROGRAM")]
    server: Option<PathBuf>,
    /// A directory with Pyodide's scientific wheels. Without it, `native` and `cold` use the wheels of the tests.
    #[arg(long, value_name = "DIRECTORY")]
    wheels: Option<PathBuf>,
    /// The browser of `native`.
    #[arg(long, value_enum, default_value_t)]
    browser: Engine,
    /// GiB of the large data set.
    #[arg(long, value_name = "N", default_value_t = 1)]
    gib: u64,
    /// Also what takes ten times as long.
    #[arg(long)]
    long: bool,
    #[command(subcommand)]
    helper: Option<Helper>,
}

#[derive(Debug, Subcommand)]
enum Helper {
    /// A baseline, as a process of its own.
    #[command(hide = true)]
    EchoServer(echo::ServerArgs),
}

/// What can be measured, in the order in which it is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Part {
    /// An addition, from the request to its sum.
    Latency,
    /// Another client beside slow senders, half-open sockets, floods, and twice what a server bears.
    Overload,
    /// An idle worker, and a shard that is with one.
    Memory,
    /// Shards a second, by the size of the job.
    Load,
    /// Shards a second, by the number of workers.
    Workers,
    /// Shards a second, by the size of their results.
    Results,
    /// Bytes per shard, with shards of one second.
    Traffic,
    /// Shards a second whose results other devices confirm.
    Checks,
    /// The reducers `top` and `first` beside `sum`, and a grid beside a CSV file.
    Sweeps,
    /// Servers that share a database.
    Nodes,
    /// Starting again with much to remember.
    Restart,
    /// Real tabs: rates, efficiency, verification, and what a volunteer feels.
    Browser,
    /// A dozen JavaScript programs as a body and as a module, against a plain Web Worker.
    Javascript,
    /// The efficiency of the oldest supported Chromium.
    Oldest,
    /// The `Math` of checked jobs, against the engine's own.
    Math,
    /// The timeline of a million shards on 1,000 devices: its size, and the time to open it.
    Timeline,
    /// People's data: on its way in, to the devices, and back.
    Data,
    /// Programs in Python and compiled ones, beside the same without a cluster.
    Languages,
    /// A compiled program and scripts over many files, against GNU parallel and `xargs`.
    Shell,
    /// `ClusterExecutor` on two tabs, against Dask and a process pool.
    Calls,
    /// Twelve uneven and unreliable tabs, against Dask and the ideal schedule.
    Fleet,
    /// Unchanged scripts under `run --hybrid`, against plain Python and the ideal schedule.
    Hybrid,
    /// Plain Python, NumPy, scikit-learn and pandas on one tab, against one native thread and unmodified Pyodide.
    Native,
    /// The first scikit-learn job of a device, and its second.
    Cold,
    /// Long shards on simulated devices that visit briefly, with checkpoints and without.
    Visits,
}

impl Part {
    async fn measure(self, setting: &Setting) -> Result<Vec<Figure>> {
        match self {
            Self::Latency => latency::run(setting).await,
            Self::Overload => overload::run(setting).await,
            Self::Memory => memory::run(setting).await,
            Self::Load => rates::by_shards(setting).await,
            Self::Workers => rates::by_workers(setting).await,
            Self::Results => rates::by_result_size(setting).await,
            Self::Traffic => traffic::run(setting).await,
            Self::Checks => checks::run(setting).await,
            Self::Sweeps => sweeps::run(setting).await,
            Self::Nodes => nodes::run(setting).await,
            Self::Restart => restart::run(setting).await,
            Self::Browser => browser::run(setting).await,
            Self::Javascript => browser::run_javascript(setting).await,
            Self::Oldest => browser::run_oldest(setting).await,
            Self::Math => browser::run_math(setting).await,
            Self::Timeline => timeline::run(setting).await,
            Self::Data => data::run(setting).await,
            Self::Languages => languages::run(setting).await,
            Self::Shell => shell::run(setting).await,
            Self::Calls => calls::run(setting).await,
            Self::Fleet => fleet::run(setting).await,
            Self::Hybrid => hybrid::run(setting).await,
            Self::Native => native::run(setting).await,
            Self::Cold => cold_start::run(setting).await,
            Self::Visits => Ok(visits::run(setting)),
        }
    }

    fn name(self) -> String {
        let value = self.to_possible_value().expect("no part is hidden");
        value.get_name().to_owned()
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let args = Args::parse();
    match &args.helper {
        Some(Helper::EchoServer(echo)) => echo::serve(echo).await,
        None => tokio::select! {
            // Poll for signals first, so that the handlers are installed before any benchmark starts.
            biased;
            // Dropping the benchmark's future stops its processes and removes its directories.
            stopped = stop_signal() => stopped.and_then(|()| bail!("stopped before the end")),
            measured = measure(&args) => measured,
        },
    }
}

#[expect(clippy::print_stdout, reason = "the report is the program's output")]
#[expect(
    clippy::print_stderr,
    reason = "progress and errors are not part of the report"
)]
async fn measure(args: &Args) -> Result<()> {
    let disk = args.disk.clone().unwrap_or_else(std::env::temp_dir);
    let mut setting = Setting::new(args.smoke, args.server.clone(), disk)?;
    (setting.gib, setting.is_long) = (args.gib, args.long);
    setting.wheels.clone_from(&args.wheels);
    setting.engine = args.browser;
    let mut report = Report::begin(&root(), args.smoke);
    println!("{}\n", report.heading());
    let part_file = || root().join("target/bench-part.json");
    let mut file = args.json.clone().unwrap_or_else(part_file);
    let failed = measure_parts(&parts(args), &setting, &mut report, &file).await?;
    if args.json.is_none() && args.parts.is_empty() && !args.smoke && failed.is_empty() {
        let whole = root().join("target/bench.json");
        std::fs::rename(&file, &whole)?;
        file = whole;
    }
    if !report.sections.is_empty() {
        eprintln!("The report is in {}.", file.display());
    }
    if !failed.is_empty() {
        bail!("could not measure {}", failed.join(", "));
    }
    Ok(())
}

/// Runs the parts in order, continuing after failures. Returns the names of those that failed.
#[expect(clippy::print_stdout, reason = "the report is the program's output")]
#[expect(
    clippy::print_stderr,
    reason = "progress and errors are not part of the report"
)]
async fn measure_parts(
    parts: &[Part],
    setting: &Setting,
    report: &mut Report,
    file: &Path,
) -> Result<Vec<String>> {
    let mut failed = Vec::new();
    for part in parts {
        let name = part.name();
        eprintln!("measuring: {name}");
        let began = Instant::now();
        match part.measure(setting).await {
            Ok(figures) => {
                let seconds = began.elapsed().as_secs_f64();
                let section = Section {
                    name,
                    seconds,
                    figures,
                };
                println!("{}", section.markdown());
                report.sections.push(section);
                report.write(file)?;
            }
            Err(error) => {
                eprintln!("{name} failed: {error:#}");
                failed.push(name);
            }
        }
    }
    Ok(failed)
}

fn parts(args: &Args) -> Vec<Part> {
    if !args.parts.is_empty() {
        return args.parts.clone();
    }
    Part::value_variants().to_vec()
}

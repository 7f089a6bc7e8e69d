//! `cargo xtask fuzz`: runs libFuzzer with ten million inputs on each parser of untrusted input.
//!
//! Coverage comes from the `sancov` pass of the stable compiler. The instrumented binaries are built
//! separately from all others; `dev/fuzz/coverage.sh` lists the instrumented crates.

use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use build_pages::host;

use crate::tools;

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Targets to fuzz, named as in `dev/fuzz/src/targets/` (default: all).
    targets: Vec<String>,
    /// Number of inputs per target.
    #[arg(long, default_value_t = 10_000_000)]
    inputs: u64,
    /// Time limit per target, in minutes.
    #[arg(long)]
    minutes: Option<u64>,
    /// Save inputs that reached new code to `dev/fuzz/corpus/`, which every test run replays.
    #[arg(long)]
    keep: bool,
}

/// Dependencies that fuzzing never calls, which are built as quickly as possible.
const UNUSED: [&str; 26] = [
    "aho-corasick",
    "brotli-decompressor",
    "clap_builder",
    "clap_complete",
    "clap_mangen",
    "sdk",
    "crypto-bigint",
    "installer",
    "hyper",
    "libsqlite3-sys",
    "png",
    "procfs",
    "procfs-core",
    "regex-automata",
    "regex-syntax",
    "rsa",
    "rust_xlsxwriter",
    "rustls",
    "scheduler",
    "schemars",
    "tokio",
    "tokio-postgres",
    "tracing-subscriber",
    "tungstenite",
    "ureq",
    "zopfli",
];
/// The memory limit of the whole process, in MiB. The targets check the memory per input themselves.
const MOST_MEMORY: &str = "-rss_limit_mb=1024";
/// Timeout per input, in seconds.
const MOST_TIME: &str = "-timeout=5";
/// Makes libFuzzer mutate fast inputs more often than slow ones.
const FAST_FIRST: &str = "-entropic_scale_per_exec_time=1";

/// The parser of compiled programs, which runs in tabs and is fuzzed outside libFuzzer.
const MODULES: &str = "modules";

/// Builds the fuzzer and runs each target. It stops at the first failure and names the directory with the
/// input.
pub(crate) fn run(args: &Args) -> Result<()> {
    let (modules, named): (Vec<_>, _) = args.targets.iter().cloned().partition(|it| it == MODULES);
    if !modules.is_empty() || args.targets.is_empty() {
        tools::step(MODULES, || {
            let script = tools::root().join("dev/fuzz/tests/modules.mjs");
            let inputs = args.inputs.to_string();
            tools::run(Command::new("node").arg(script).arg(inputs))
        })?;
    }
    if named.is_empty() && !modules.is_empty() {
        return Ok(());
    }
    let target = tools::target_dir()?.join("fuzz");
    tools::step("fuzzer", || build(&target))?;
    let program = target.join(host()?).join("debug/fuzz");
    for name in targets(&named)? {
        tools::step(&name, || fuzz(args, &program, &name, &target.join(&name)))?;
    }
    Ok(())
}

/// Builds the fuzzer optimised, which is ten times faster, but not as a release, which would also build the
/// pages.
fn build(target: &Path) -> Result<()> {
    let package = ["build", "--locked", "--package=fuzz", "--features=engine"];
    let mut cargo = tools::cargo(package)?;
    let unused = UNUSED.map(|name| format!("package.{name}.opt-level=0"));
    // Overflows are still checked everywhere.
    let all = [
        "opt-level=2",
        "debug=false",
        "incremental=false",
        "package.'*'.overflow-checks=true",
    ];
    for setting in all.into_iter().chain(unused.iter().map(String::as_str)) {
        cargo.arg(format!("--config=profile.dev.{setting}"));
    }
    // With an explicit target, build scripts and macros are not instrumented.
    cargo.args(["--target", &host()?, "--target-dir"]);
    let wrapper = tools::root().join("dev/fuzz/coverage.sh");
    tools::run(cargo.arg(target).env("RUSTC_WRAPPER", wrapper))
}

/// Returns the named fuzz targets, or all of them if none is named.
fn targets(named: &[String]) -> Result<Vec<String>> {
    let mut all = Vec::new();
    for entry in std::fs::read_dir(tools::root().join("dev/fuzz/src/targets"))? {
        let path = entry?.path();
        all.extend(
            path.file_stem()
                .map(|name| name.to_string_lossy().into_owned()),
        );
    }
    all.sort();
    let unknown = named.iter().find(|name| !all.contains(name));
    ensure!(
        unknown.is_none(),
        "unknown fuzz target; choose from: {}",
        all.join(", ")
    );
    Ok(if named.is_empty() {
        all
    } else {
        named.to_vec()
    })
}

fn fuzz(args: &Args, program: &Path, name: &str, directory: &Path) -> Result<()> {
    let [inputs, fewest] = ["inputs", "fewest"].map(|name| directory.join(name));
    std::fs::create_dir_all(&inputs)?;
    let start = || {
        let mut fuzzer = Command::new(program);
        fuzzer.current_dir(directory).env("FUZZ_TARGET", name);
        fuzzer
    };
    let mut fuzzer = start();
    fuzzer.env("FUZZ_FOLDER", &inputs).arg(&inputs);
    fuzzer.args([MOST_MEMORY, MOST_TIME, FAST_FIRST, "-print_final_stats=1"]);
    fuzzer.arg(format!("-runs={}", args.inputs));
    if let Some(minutes) = args.minutes {
        fuzzer.arg(format!("-max_total_time={}", 60 * minutes));
    }
    tools::run(&mut fuzzer)?;
    if !args.keep {
        return Ok(());
    }
    // Minimises the corpus without losing coverage.
    let _ = std::fs::remove_dir_all(&fewest);
    std::fs::create_dir_all(&fewest)?;
    tools::run(start().arg("-set_cover_merge=1").args([&fewest, &inputs]))?;
    tools::run(start().env("FUZZ_KEEP", &fewest))
}

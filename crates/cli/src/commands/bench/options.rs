//! The flags of `cluster bench`, and their validation.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use crate::connection::settings::ServerArgs;
use crate::flags;

use super::sizing::Calibration;
use crate::terminal::failure::Failure;

#[derive(Debug, clap::Args)]
#[command(mut_args = flags::optional_value)]
pub(crate) struct BenchArgs {
    /// What to measure: local, cluster or both [default: both]
    #[arg(long)]
    mode: Option<String>,
    /// Comma-separated benchmark names, or suite for all in one job [default: each separately]
    #[arg(long, value_name = "NAMES")]
    pub(super) benchmarks: Option<String>,
    /// Runs per job; the median is reported [default: 1]
    #[arg(long, value_name = "N")]
    runs: Option<String>,
    /// Multiplier for the units of every job [default: 1]
    #[arg(long, value_name = "FACTOR")]
    scale: Option<String>,
    /// 1 to size jobs with a calibration run, 0 to use the preset sizes [default: 1]
    #[arg(long, value_name = "0|1")]
    calibrate: Option<String>,
    /// With --calibrate 1, the target duration of one run of all jobs, including calibration [default: 75]
    #[arg(long, value_name = "SECONDS")]
    target_suite_seconds: Option<String>,
    /// Fraction of a preset's units in the calibration run, rounded up to a recorded checksum if there is one [default: 0.02]
    #[arg(long, value_name = "FRACTION")]
    calibration_fraction: Option<String>,
    /// Minimum units in the calibration run [default: 1000]
    #[arg(long, value_name = "N")]
    min_calibration_units: Option<String>,
    /// sharded, or single to compare one thread with one thread [default: sharded]
    #[arg(long, value_name = "MODEL")]
    cluster_execution: Option<String>,
    /// Snippet to run instead of the built-in suite
    #[arg(long, value_name = "PATH")]
    pub(super) script: Option<String>,
    /// Presets to use instead of the built-in ones
    #[arg(long, value_name = "PATH")]
    pub(super) preset_file: Option<String>,
    /// Read CLIENT_API_KEY from this file
    #[arg(long, value_name = "PATH")]
    pub(super) env_file: Option<String>,
    /// Interval between job status requests, in milliseconds [default: 700]
    #[arg(long, value_name = "N")]
    poll_ms: Option<String>,
    /// Time limit for one job, in milliseconds [default: 600000]
    #[arg(long, value_name = "N")]
    timeout_ms: Option<String>,
    /// Print JSON instead of tables, or also write it to this file
    #[arg(long, value_name = "PATH")]
    pub(super) json: Option<String>,
    /// Print Markdown instead of tables, or also write it to this file
    #[arg(long, value_name = "PATH")]
    pub(super) md: Option<String>,
    #[command(flatten)]
    pub(super) server: ServerArgs,
}

/// The validated flags of `cluster bench`.
#[derive(Debug)]
pub(super) struct Options {
    /// Whether this machine is measured.
    pub(super) is_local: bool,
    /// Whether a cluster is measured.
    pub(super) is_cluster: bool,
    /// Whether jobs are sharded instead of run once.
    pub(super) is_sharded: bool,
    /// Runs per job.
    pub(super) runs: u32,
    /// Multiplier for the units of every job.
    pub(super) scale: f64,
    /// Job size calibration; `None` to use the preset sizes.
    pub(super) calibration: Option<Calibration>,
    /// Interval between job status requests.
    pub(super) poll: Duration,
    /// Time limit for one job.
    pub(super) limit: Duration,
}

impl Options {
    pub(super) fn read(args: &BenchArgs) -> Result<Self, Failure> {
        let mode = one_of("mode", args.mode.as_deref(), &["both", "local", "cluster"])?;
        let execution = one_of(
            "cluster-execution",
            args.cluster_execution.as_deref(),
            &["sharded", "single"],
        )?;
        let calibration = Calibration {
            seconds: positive(
                "target-suite-seconds",
                args.target_suite_seconds.as_deref(),
                75.0,
                1e6,
            )?,
            fraction: positive(
                "calibration-fraction",
                args.calibration_fraction.as_deref(),
                0.02,
                1.0,
            )?,
            min_units: positive(
                "min-calibration-units",
                args.min_calibration_units.as_deref(),
                1000,
                u32::MAX,
            )?
            .into(),
        };
        Ok(Self {
            is_local: mode != "cluster",
            is_cluster: mode != "local",
            is_sharded: execution == "sharded",
            runs: positive("runs", args.runs.as_deref(), 1, 1000)?,
            scale: positive("scale", args.scale.as_deref(), 1.0, 10_000.0)?,
            calibration: switch("calibrate", args.calibrate.as_deref())?.then_some(calibration),
            poll: millis("poll-ms", args.poll_ms.as_deref(), 700)?,
            limit: millis("timeout-ms", args.timeout_ms.as_deref(), 600_000)?,
        })
    }
}

/// Parses a flag whose value is one of `words`. The first word is the default.
fn one_of(name: &str, text: Option<&str>, words: &[&'static str]) -> Result<&'static str, Failure> {
    let Some(typed) = text else {
        return Ok(words[0]);
    };
    let found = words.iter().find(|word| word.eq_ignore_ascii_case(typed));
    found
        .copied()
        .ok_or_else(|| Failure::message(format!("--{name} must be one of: {}", words.join(", "))))
}

fn switch(name: &str, text: Option<&str>) -> Result<bool, Failure> {
    match text {
        None | Some("1" | "true") => Ok(true),
        Some("0" | "false") => Ok(false),
        Some(_) => Err(Failure::message(format!("--{name} must be 1 or 0"))),
    }
}

fn millis(name: &str, text: Option<&str>, default: u32) -> Result<Duration, Failure> {
    let millis: u32 = positive(name, text, default, u32::MAX)?;
    Ok(Duration::from_millis(millis.into()))
}

/// The type of a numeric flag, with its name for error messages.
trait Number: FromStr + PartialOrd + Default + Display + Copy + Into<f64> {
    const KIND: &'static str;
}

impl Number for u32 {
    const KIND: &'static str = "integer";
}

impl Number for f64 {
    const KIND: &'static str = "number";
}

fn positive<N: Number>(name: &str, text: Option<&str>, default: N, max: N) -> Result<N, Failure> {
    let Some(typed) = text else {
        return Ok(default);
    };
    let is_too_much = |number: f64| number.is_finite() && number > max.into();
    if typed.parse().is_ok_and(is_too_much) {
        return Err(Failure::message(format!("--{name} must be {max} at most")));
    }
    let number = typed.parse().ok();
    let number = number.filter(|number| *number > N::default() && *number <= max);
    number.ok_or_else(|| Failure::message(format!("--{name} must be a positive {}", N::KIND)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(flags: &[&str]) -> Result<Options, Failure> {
        #[derive(clap::Parser)]
        struct Cli {
            #[command(flatten)]
            args: BenchArgs,
        }
        let flags = flags.chunks(2).map(|pair| pair.join("="));
        let cli: Cli = clap::Parser::parse_from(["bench".to_owned()].into_iter().chain(flags));
        Options::read(&cli.args)
    }

    #[test]
    fn bench_flags_have_the_documented_defaults() {
        let options = read(&[]).unwrap();
        assert!(options.is_local && options.is_cluster && options.is_sharded);
        assert_eq!((options.runs, options.scale), (1, 1.0));
        assert_eq!(options.poll, Duration::from_millis(700));
        assert_eq!(options.limit, Duration::from_secs(600));
        let calibration = options.calibration.unwrap();
        assert_eq!((calibration.seconds, calibration.fraction), (75.0, 0.02));
        assert_eq!(calibration.min_units, 1000);
    }

    #[test]
    fn bench_flags_override_defaults() {
        let options = read(&["--mode", "LOCAL", "--cluster-execution", "single"]).unwrap();
        assert!(options.is_local && !options.is_cluster && !options.is_sharded);
        let options = read(&["--mode", "cluster", "--calibrate", "0", "--scale", ".5"]).unwrap();
        assert!(!options.is_local && options.is_cluster && options.calibration.is_none());
        assert_eq!(options.scale, 0.5);
    }

    #[test]
    fn invalid_bench_flags_are_rejected() {
        for (flags, message) in [
            (
                ["--mode", "remote"],
                "--mode must be one of: both, local, cluster",
            ),
            (["--runs", "0"], "--runs must be a positive integer"),
            (["--runs", "1.5"], "--runs must be a positive integer"),
            (["--runs", "99999999999"], "--runs must be 1000 at most"),
            (["--scale", "1e300"], "--scale must be 10000 at most"),
            (["--scale", "-1"], "--scale must be a positive number"),
            (["--scale", "NaN"], "--scale must be a positive number"),
            (["--scale", "inf"], "--scale must be a positive number"),
            (["--calibrate", "maybe"], "--calibrate must be 1 or 0"),
            (
                ["--poll-ms", "true"],
                "--poll-ms must be a positive integer",
            ),
            (
                ["--cluster-execution", "auto"],
                "--cluster-execution must be one of: sharded, single",
            ),
        ] {
            match read(&flags) {
                Err(Failure::Message(text)) => assert_eq!(text, message),
                other => panic!("{flags:?}: {other:?}"),
            }
        }
    }
}

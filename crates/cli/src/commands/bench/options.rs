//! What the flags of `cluster bench` mean.

use std::fmt::Display;
use std::str::FromStr;
use std::time::Duration;

use clap::Command;

use super::sizing::Calibration;
use crate::entry::flag;
use crate::failure::Failure;
use crate::typed::Typed;

/// The flags.
pub(super) fn command() -> Command {
    Command::new("bench")
        .about("Measures this machine and a cluster with the same jobs")
        .arg(flag("mode", "local, cluster or both [default: both]"))
        .arg(flag(
            "benchmarks",
            "Names, separated by commas, or suite for all in one job [default: each by itself]",
        ))
        .arg(flag(
            "runs",
            "Runs of each job; the middle one counts [default: 1]",
        ))
        .arg(flag(
            "scale",
            "Multiplies the units of every job [default: 1]",
        ))
        .arg(flag(
            "calibrate",
            "1 to find out how large jobs must be, 0 to take them as the presets say [default: 1]",
        ))
        .arg(flag(
            "target-suite-seconds",
            "With --calibrate 1, what one run of all jobs shall take, trials included [default: 75]",
        ))
        .arg(flag(
            "calibration-fraction",
            "The part of a preset's units that is tried first, or a little more if its sums are recorded [default: 0.02]",
        ))
        .arg(flag(
            "min-calibration-units",
            "Units that are tried first at least [default: 1000]",
        ))
        .arg(flag(
            "cluster-execution",
            "sharded, or single to compare one thread with one thread [default: sharded]",
        ))
        .arg(flag("script", "Another script than the built-in suite"))
        .arg(flag("preset-file", "Other presets than the built-in ones"))
        .arg(flag("env-file", "Take CLIENT_API_KEY from this file"))
        .arg(flag(
            "poll-ms",
            "Time between looks at a job [default: 700]",
        ))
        .arg(flag(
            "timeout-ms",
            "How long one job may take [default: 600000]",
        ))
        .arg(flag(
            "json",
            "Print JSON instead, or write it to this file beside",
        ))
        .arg(flag(
            "md",
            "Print Markdown instead, or write it to this file beside",
        ))
}

/// How to measure.
#[derive(Debug)]
pub(super) struct Options {
    /// Whether this machine is measured.
    pub(super) is_local: bool,
    /// Whether a cluster is measured.
    pub(super) is_cluster: bool,
    /// Whether jobs are cut into shards, or run as a whole.
    pub(super) is_sharded: bool,
    /// How many times each job runs.
    pub(super) runs: u32,
    /// What the units of all jobs are multiplied by.
    pub(super) scale: f64,
    /// How to find the size of a job; `None` to take it as its preset says.
    pub(super) calibration: Option<Calibration>,
    /// Time between looks at a job in the cluster.
    pub(super) poll: Duration,
    /// How long one job may take.
    pub(super) limit: Duration,
}

impl Options {
    pub(super) fn read(args: &Typed) -> Result<Self, Failure> {
        let mode = one_of(args, "mode", &["both", "local", "cluster"])?;
        let execution = one_of(args, "cluster-execution", &["sharded", "single"])?;
        let calibration = Calibration {
            seconds: positive(args, "target-suite-seconds", 75.0, 1e6)?,
            fraction: positive(args, "calibration-fraction", 0.02, 1.0)?,
            min_units: positive(args, "min-calibration-units", 1000, u32::MAX)?.into(),
        };
        Ok(Self {
            is_local: mode != "cluster",
            is_cluster: mode != "local",
            is_sharded: execution == "sharded",
            runs: positive(args, "runs", 1, 1000)?,
            scale: positive(args, "scale", 1.0, 10_000.0)?,
            calibration: switch(args, "calibrate")?.then_some(calibration),
            poll: millis(args, "poll-ms", 700)?,
            limit: millis(args, "timeout-ms", 600_000)?,
        })
    }
}

/// One of some words; the first of them unless it was typed.
fn one_of(args: &Typed, name: &str, words: &[&'static str]) -> Result<&'static str, Failure> {
    let Some(typed) = args.flag(name) else {
        return Ok(words[0]);
    };
    let found = words.iter().find(|word| word.eq_ignore_ascii_case(typed));
    found
        .copied()
        .ok_or_else(|| Failure::message(format!("--{name} must be one of: {}", words.join(", "))))
}

fn switch(args: &Typed, name: &str) -> Result<bool, Failure> {
    match args.flag(name) {
        None | Some("1" | "true") => Ok(true),
        Some("0" | "false") => Ok(false),
        Some(_) => Err(Failure::message(format!("--{name} must be 1 or 0"))),
    }
}

fn millis(args: &Typed, name: &str, default: u32) -> Result<Duration, Failure> {
    let millis: u32 = positive(args, name, default, u32::MAX)?;
    Ok(Duration::from_millis(millis.into()))
}

/// A kind of number that flags hold.
trait Number: FromStr + PartialOrd + Default + Display + Copy + Into<f64> {
    const KIND: &'static str;
}

impl Number for u32 {
    const KIND: &'static str = "integer";
}

impl Number for f64 {
    const KIND: &'static str = "number";
}

fn positive<N: Number>(args: &Typed, name: &str, default: N, most: N) -> Result<N, Failure> {
    let Some(typed) = args.flag(name) else {
        return Ok(default);
    };
    let is_too_much = |number: f64| number.is_finite() && number > most.into();
    if typed.parse().is_ok_and(is_too_much) {
        return Err(Failure::message(format!("--{name} must be {most} at most")));
    }
    let number = typed.parse().ok();
    let number = number.filter(|number| *number > N::default() && *number <= most);
    number.ok_or_else(|| Failure::message(format!("--{name} must be a positive {}", N::KIND)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(flags: &[&str]) -> Result<Options, Failure> {
        let program = Command::new("cluster").subcommand(command());
        let line = ["cluster", "bench"].iter().chain(flags);
        let typed = Typed::read(program, line.map(Into::into));
        Options::read(&typed.unwrap().unwrap())
    }

    #[test]
    fn defaults_are_those_of_the_old_harness() {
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
    fn flags_say_otherwise() {
        let options = read(&["--mode", "LOCAL", "--cluster-execution", "single"]).unwrap();
        assert!(options.is_local && !options.is_cluster && !options.is_sharded);
        let options = read(&["--mode", "cluster", "--calibrate", "0", "--scale", ".5"]).unwrap();
        assert!(!options.is_local && options.is_cluster && options.calibration.is_none());
        assert_eq!(options.scale, 0.5);
    }

    #[test]
    fn what_makes_no_sense_is_refused() {
        for (flags, complaint) in [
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
                Err(Failure::Message(text)) => assert_eq!(text, complaint),
                other => panic!("{flags:?}: {other:?}"),
            }
        }
    }
}

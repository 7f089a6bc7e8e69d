//! `cluster bench`: times the same jobs on this machine and on a cluster.

mod cluster;
mod job;
mod local;
mod numbers;
mod options;
mod outputs;
mod presets;
#[cfg(test)]
mod recorded;
mod report;
mod sizing;
mod table;

use crate::commands::bench::outputs::Outputs;
use crate::terminal::failure::Failure;
use crate::terminal::interrupt;
use crate::terminal::progress::Progress;
use cluster::Cluster;
use job::{Job, Side, Size};
use local::Local;
pub(super) use options::BenchArgs;
use options::Options;
use presets::Preset;
use report::{Failed, Measured, Report, Row};

pub(super) fn run(args: &BenchArgs) -> Result<(), Failure> {
    let options = Options::read(args)?;
    let code = presets::script(args.script.as_deref())?;
    let chosen = presets::select(args.preset_file.as_deref(), args.benchmarks.as_deref())?;
    let outputs = Outputs::read(args.json.as_deref(), args.md.as_deref())?;
    interrupt::notice()?;
    let mut bench = Bench {
        sides: sides(args, &options)?,
        options,
        code,
        progress: Progress::new(),
    };
    let mut measured = Measured::default();
    let ended = bench.measure_all(chosen, &mut measured);
    bench.progress.clear();
    let report = Report::new(&bench.sides, measured);
    write_report(&outputs, &report, ended)
}

/// Writes the report, and fails if any benchmark failed or had a wrong sum.
fn write_report(
    outputs: &Outputs,
    report: &Report,
    ended: Result<(), Failure>,
) -> Result<(), Failure> {
    let mut errors = report.errors();
    if !report.is_empty() {
        errors.extend(outputs.write(report));
    }
    errors.extend(ended.err().map(Failure::into_text));
    match errors.is_empty() {
        true => Ok(()),
        false => Err(Failure::message(errors.join("\n"))),
    }
}

/// Opens the sides to measure, with the local one first.
fn sides(args: &BenchArgs, options: &Options) -> Result<Vec<Box<dyn Side>>, Failure> {
    let mut sides: Vec<Box<dyn Side>> = Vec::new();
    let mut is_sharded = options.is_sharded;
    if options.is_cluster {
        let cluster = Cluster::open(args.server.client_from(args.env_file.as_deref())?, options)?;
        is_sharded = cluster.is_sharded();
        sides.push(Box::new(cluster));
    }
    if options.is_local {
        sides.insert(0, Box::new(Local::start(is_sharded, options.limit)?));
    }
    Ok(sides)
}

struct Bench {
    options: Options,
    code: String,
    sides: Vec<Box<dyn Side>>,
    progress: Progress,
}

impl Bench {
    /// Measures the presets in order. Continues after a failed one, unless Ctrl-C was pressed or a side cannot recover.
    fn measure_all(
        &mut self,
        presets: Vec<Preset>,
        measured: &mut Measured,
    ) -> Result<(), Failure> {
        let share = 1.0 / presets.len() as f64;
        let mut is_ready = true;
        for preset in presets {
            if !is_ready {
                self.sides.iter_mut().try_for_each(|side| side.recover())?;
            }
            let name = preset.name.clone();
            let row = self.measure(preset, share);
            is_ready = row.is_ok();
            match row {
                Ok(row) => measured.rows.push(row),
                Err(failure) => {
                    interrupt::check()?;
                    let why = failure.into_text();
                    measured.failed.push(Failed { name, why });
                }
            }
        }
        Ok(())
    }

    /// Runs a benchmark on every side. `share` is its fraction of the total time budget.
    fn measure(&mut self, preset: Preset, share: f64) -> Result<Row, Failure> {
        let (size, trial) = match &self.options.calibration {
            None => (Size::of_preset(&preset, self.options.scale), None),
            Some(calibration) => {
                let seconds = calibration.seconds * self.options.scale * share;
                let (sides, progress) = (&mut self.sides, &self.progress);
                let found = calibration.size(&preset, seconds, &self.code, sides, progress)?;
                (found.0, Some(found.1))
            }
        };
        let job = Job {
            code: &self.code,
            preset: &preset,
            size,
        };
        // The sides alternate, so that temporary background load affects both.
        let mut runs = vec![Vec::new(); self.sides.len()];
        for run in 1..=self.options.runs {
            for (side, outcomes) in self.sides.iter_mut().zip(&mut runs) {
                interrupt::check()?;
                let (name, of) = (&preset.name, self.options.runs);
                self.progress
                    .say(&format!("{} {name}, run {run} of {of}", side.name()));
                outcomes.push(side.run(&job, &self.progress)?);
            }
        }
        Ok(Row {
            preset,
            size,
            trial,
            runs,
        })
    }
}

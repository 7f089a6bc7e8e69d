//! The benchmark report, as tables and as JSON.

use indicatif::HumanCount;
use serde_json::{Map, Value, json};

use super::job::{Outcome, Side, Size};
use super::numbers::Numbers;
use super::presets::Preset;
use super::sizing::Trial;
use super::table::Table;

/// The measurements, and the sides on which they were taken.
#[derive(Debug)]
pub(super) struct Report {
    sides: Vec<SideInfo>,
    measured: Measured,
}

/// The benchmarks that finished and those that failed.
#[derive(Debug, Default)]
pub(super) struct Measured {
    pub(super) rows: Vec<Row>,
    pub(super) failed: Vec<Failed>,
}

/// A benchmark without a result.
#[derive(Debug)]
pub(super) struct Failed {
    pub(super) name: String,
    pub(super) why: String,
}

/// The name and description of a side.
#[derive(Debug)]
struct SideInfo {
    name: &'static str,
    about: String,
}

/// The measurements of one benchmark.
#[derive(Debug)]
pub(super) struct Row {
    pub(super) preset: Preset,
    pub(super) size: Size,
    /// The first calibration run, if the size was calibrated.
    pub(super) trial: Option<Trial>,
    /// The runs of each side, indexed like the report's sides.
    pub(super) runs: Vec<Vec<Outcome>>,
}

impl Row {
    /// Returns the seconds of each run on a side.
    fn times(&self, side: usize) -> impl Iterator<Item = f64> {
        // The clocks have millisecond resolution, and the times are used as divisors.
        self.runs[side].iter().map(|run| run.seconds.max(0.001))
    }

    /// Returns the median duration of the runs on a side.
    fn seconds(&self, side: usize) -> f64 {
        let mut seconds: Vec<f64> = self.times(side).collect();
        seconds.sort_by(f64::total_cmp);
        let (low, high) = ((seconds.len() - 1) / 2, seconds.len() / 2);
        f64::midpoint(seconds[low], seconds[high])
    }

    /// Returns the cluster's speedup over the local machine, from the medians.
    fn speedup(&self) -> f64 {
        self.seconds(0) / self.seconds(1)
    }

    /// Returns the speedup of each pair of a local run and a cluster run.
    fn speedups(&self) -> impl Iterator<Item = f64> {
        let pairs = self.times(0).zip(self.times(1));
        pairs.map(|(local, cluster)| local / cluster)
    }

    /// Returns the sums to compare, grouped by job size: the calibration run, then the measured runs.
    fn numbers(&self, sides: &[SideInfo]) -> Vec<Numbers<'_>> {
        let trial = self.trial.iter();
        let trial = trial.map(|trial| (trial.units, trial.outcomes.chunks(1).collect()));
        let runs: Vec<&[Outcome]> = self.runs.iter().map(Vec::as_slice).collect();
        let all = trial.chain([(self.size.units, runs)]);
        all.map(|(units, runs)| Numbers {
            recorded: self.preset.recorded.get(&units),
            jobs: named(sides, runs),
        })
        .collect()
    }

    /// Returns a message for each sum that differs from its expected value.
    fn errors(&self, sides: &[SideInfo]) -> Vec<String> {
        if self.preset.random {
            return Vec::new();
        }
        let numbers = self.numbers(sides).into_iter();
        let differences = numbers.flat_map(|numbers| numbers.differences());
        differences
            .map(|difference| format!("{}: {difference}", self.preset.name))
            .collect()
    }

    fn verdict(&self, sides: &[SideInfo]) -> &'static str {
        let mut numbers = self.numbers(sides);
        numbers.retain(Numbers::are_compared);
        if self.preset.random {
            "random"
        } else if !self.errors(sides).is_empty() {
            "DIFFERENT"
        } else if numbers.is_empty() {
            "not compared"
        } else if numbers.iter().any(|numbers| numbers.recorded.is_some()) {
            "same, as recorded"
        } else {
            "same"
        }
    }
}

/// Pairs the sums of each run with the name of its side.
fn named<'a>(
    sides: &[SideInfo],
    runs: Vec<&'a [Outcome]>,
) -> Vec<(&'static str, &'a Map<String, Value>)> {
    let runs = sides.iter().zip(runs);
    runs.flat_map(|(side, runs)| runs.iter().map(|run| (side.name, &run.sums)))
        .collect()
}

impl Report {
    /// Builds the report. With two `sides`, the local one must come first.
    pub(super) fn new(sides: &[Box<dyn Side>], measured: Measured) -> Self {
        let infos = sides.iter().map(|side| SideInfo {
            name: side.name(),
            about: side.about(),
        });
        Self {
            sides: infos.collect(),
            measured,
        }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.measured.rows.is_empty() && self.measured.failed.is_empty()
    }

    /// Returns a message for each wrong sum and each failed benchmark.
    pub(super) fn errors(&self) -> Vec<String> {
        let rows = self.measured.rows.iter();
        let wrong = rows.flat_map(|row| row.errors(&self.sides));
        let failed = self.measured.failed.iter().map(|failed| failed.why.clone());
        wrong.chain(failed).collect()
    }

    /// Renders the tables as plain text or Markdown.
    pub(super) fn text(&self, is_markdown: bool) -> String {
        let mut parts = self.tables(is_markdown);
        let failed = self.measured.failed.iter();
        let failed: Vec<&str> = failed.map(|failed| failed.name.as_str()).collect();
        if !failed.is_empty() {
            parts.push(format!("Failed: {}\n", failed.join(", ")));
        }
        parts.join("\n")
    }

    fn tables(&self, is_markdown: bool) -> Vec<String> {
        let mut parts: Vec<String> = Vec::new();
        if self.measured.rows.is_empty() {
            return parts;
        }
        let mut add = |title: &str, about: &str, table: &Table| {
            parts.push(match is_markdown {
                true => format!("## {title}\n\n{about}\n\n{}", table.markdown()),
                false => format!("{title}\n{about}\n\n{}", table.plain()),
            });
        };
        for (index, side) in self.sides.iter().enumerate() {
            let title = format!("{} SUMMARY", side.name.to_uppercase());
            add(&title, &side.about, &self.summary(index));
        }
        if self.sides.len() == 2 {
            let about = "speedup: how many times as fast the cluster is as this machine; short jobs mostly show how long one takes to begin";
            add("CLUSTER VS LOCAL", about, &self.comparison());
        }
        parts
    }

    fn summary(&self, side: usize) -> Table {
        let spread = self.spread(["least", "most"]);
        let header = [&["family", "units", "seconds a job"], &spread[..]].concat();
        let mut table = Table::new(&[&header[..], &["jobs/minute", "units/second"]].concat());
        for row in &self.measured.rows {
            let seconds = row.seconds(side);
            let mut cells = vec![
                row.preset.name.clone(),
                HumanCount(row.size.units).to_string(),
                format!("{seconds:.3}"),
            ];
            cells.extend(self.spread(ends(row.times(side)).map(|end| format!("{end:.3}"))));
            cells.push(format!("{:.1}", 60.0 / seconds));
            cells.push(HumanCount((row.size.units as f64 / seconds) as u64).to_string());
            table.row(cells);
        }
        table
    }

    fn comparison(&self) -> Table {
        let spread = self.spread(["least", "most"]);
        let header = [&["family", "local s", "cluster s", "speedup"], &spread[..]].concat();
        let mut table = Table::new(&[&header[..], &["numbers"]].concat());
        let mut all = [0.0, 0.0];
        for row in &self.measured.rows {
            let seconds = [row.seconds(0), row.seconds(1)];
            all = [all[0] + seconds[0], all[1] + seconds[1]];
            let mut cells = compared(&row.preset.name, seconds);
            cells.extend(self.spread(ends(row.speedups()).map(factor)));
            cells.push(row.verdict(&self.sides).to_owned());
            table.row(cells);
        }
        if self.measured.rows.len() > 1 {
            let mut cells = compared("all", all);
            cells.resize(header.len() + 1, String::new());
            table.row(cells);
        }
        table
    }

    /// Returns the minimum and maximum `cells` if any job ran more than once, and otherwise none.
    fn spread<T>(&self, cells: [T; 2]) -> Vec<T> {
        let has_spread = self.measured.rows.iter().any(|row| row.runs[0].len() > 1);
        cells.into_iter().filter(|_| has_spread).collect()
    }

    pub(super) fn json(&self) -> Value {
        let sides = self
            .sides
            .iter()
            .map(|side| (side.name.to_owned(), side.about.as_str().into()));
        let rows = self.measured.rows.iter().map(|row| self.json_row(row));
        let failed = self.measured.failed.iter();
        let failed = failed.map(|failed| json!({"name": failed.name, "why": failed.why}));
        json!({
            "sides": sides.collect::<Map<_, _>>(),
            "benchmarks": rows.collect::<Vec<_>>(),
            "failed": failed.collect::<Vec<_>>(),
        })
    }

    fn json_row(&self, row: &Row) -> Value {
        let Size {
            units,
            units_per_shard,
        } = row.size;
        let mut json = json!({
            "name": row.preset.name, "totalUnits": units, "unitsPerShard": units_per_shard,
        });
        for (index, side) in self.sides.iter().enumerate() {
            let seconds = row.seconds(index);
            let runs: Vec<f64> = row.runs[index].iter().map(|run| run.seconds).collect();
            json[side.name] = json!({
                "secondsPerJob": seconds,
                "jobsPerMinute": 60.0 / seconds,
                "unitsPerSecond": units as f64 / seconds,
                "runs": runs,
                "sums": row.runs[index][0].sums,
            });
        }
        if self.sides.len() == 2 {
            json["speedup"] = row.speedup().into();
        }
        json["numbers"] = row.verdict(&self.sides).into();
        json
    }
}

fn compared(name: &str, [local, cluster]: [f64; 2]) -> Vec<String> {
    vec![
        name.to_owned(),
        format!("{local:.3}"),
        format!("{cluster:.3}"),
        factor(local / cluster),
    ]
}

fn factor(speedup: f64) -> String {
    format!("{speedup:.2}x")
}

/// Returns the minimum and maximum.
fn ends(numbers: impl Iterator<Item = f64>) -> [f64; 2] {
    numbers.fold([f64::INFINITY, 0.0], |[least, most], number| {
        [least.min(number), most.max(number)]
    })
}

#[cfg(test)]
mod tests {
    use super::super::presets;
    use super::*;

    /// Builds a report for `primes` from the (seconds, prime count) of each local and cluster run.
    fn report(runs: [&[(f64, u64)]; 2], units: u64) -> Report {
        let preset = presets::select(None, Some("primes")).unwrap().remove(0);
        let outcome = |&(seconds, count): &(f64, u64)| {
            let mut sums = preset.recorded[&90_000].clone();
            sums.insert("primeCount".into(), count.into());
            Outcome { seconds, sums }
        };
        let runs = runs.map(|runs| runs.iter().map(outcome).collect()).into();
        let size = Size {
            units,
            units_per_shard: 10,
        };
        let sides = ["local", "cluster"].map(|name| SideInfo {
            name,
            about: format!("the {name} one"),
        });
        Report {
            sides: sides.into(),
            measured: Measured {
                rows: vec![Row {
                    preset,
                    size,
                    trial: None,
                    runs,
                }],
                failed: Vec::new(),
            },
        }
    }

    #[test]
    fn report_shows_each_sides_speed_and_the_speedup() {
        let report = report([&[(3.0, 5963)], &[(0.75, 5963)]], 90_000);
        assert_eq!(
            report.text(false),
            "\
LOCAL SUMMARY
the local one

family   units  seconds a job  jobs/minute  units/second
primes  90,000          3.000         20.0        30,000

CLUSTER SUMMARY
the cluster one

family   units  seconds a job  jobs/minute  units/second
primes  90,000          0.750         80.0       120,000

CLUSTER VS LOCAL
speedup: how many times as fast the cluster is as this machine; short jobs mostly show how long one takes to begin

family  local s  cluster s  speedup            numbers
primes    3.000      0.750    4.00x  same, as recorded
"
        );
        assert!(report.text(true).contains("## CLUSTER VS LOCAL\n"));
        assert_eq!(report.json()["benchmarks"][0]["speedup"], 4.0);
        assert!(report.errors().is_empty());
    }

    #[test]
    fn several_runs_report_median_minimum_and_maximum() {
        let local = [(9.0, 5963), (2.0, 5963), (3.0, 5963)];
        let cluster = [(1.5, 5963), (1.0, 5963), (0.5, 5963)];
        let text = report([&local, &cluster], 90_000).text(false);
        let rows: Vec<&str> = text.lines().filter(|line| line.contains("  ")).collect();
        assert_eq!(
            rows,
            [
                "family   units  seconds a job  least   most  jobs/minute  units/second",
                "primes  90,000          3.000  2.000  9.000         20.0        30,000",
                "family   units  seconds a job  least   most  jobs/minute  units/second",
                "primes  90,000          1.000  0.500  1.500         60.0        90,000",
                "family  local s  cluster s  speedup  least   most            numbers",
                "primes    3.000      1.000    3.00x  2.00x  6.00x  same, as recorded",
            ]
        );
    }

    #[test]
    fn mismatched_sums_are_reported() {
        let wrong = report([&[(1.0, 5963)], &[(1.0, 5963), (1.0, 5964)]], 90_000);
        let error = "primes: primeCount is 5964 (cluster), not 5963 (recorded)";
        assert_eq!(wrong.errors(), [error]);
        let wrong = report([&[(1.0, 7)], &[(1.0, 8)]], 90_001);
        let error = "primes: primeCount is 8 (cluster), not 7 (local)";
        assert_eq!(wrong.errors(), [error]);
        assert_eq!(wrong.json()["benchmarks"][0]["numbers"], "DIFFERENT");
    }
}

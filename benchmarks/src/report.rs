//! The benchmark report: figures with their spread, as Markdown and as JSON.

use std::fmt::Write;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result};
use serde::Serialize;

/// The results of one benchmark run.
#[derive(Debug, Clone, Serialize)]
#[serde(rename_all = "camelCase")]
pub(crate) struct Report {
    /// The output of `git describe`.
    pub(crate) commit: String,
    pub(crate) started_at: String,
    pub(crate) cores: usize,
    /// The one-minute load average before the run; above 1, the machine was not idle. `None` without `/proc/loadavg`.
    pub(crate) load_before: Option<f64>,
    /// Whether this was a smoke test, whose figures are meaningless.
    pub(crate) is_smoke: bool,
    pub(crate) sections: Vec<Section>,
}

/// The figures of one benchmark part.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct Section {
    pub(crate) name: String,
    pub(crate) seconds: f64,
    pub(crate) figures: Vec<Figure>,
}

/// One measured quantity with its samples.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub(crate) struct Figure {
    pub(crate) what: String,
    pub(crate) unit: String,
    pub(crate) wish: Direction,
    /// The value that the median must reach or must not exceed, depending on `wish`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) goal: Option<f64>,
    pub(crate) samples: Vec<f64>,
}

/// The direction in which a figure is better.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Direction {
    High,
    Low,
    /// A baseline, which is neither better nor worse.
    None,
}

impl Figure {
    /// Creates a figure for which higher is better.
    pub(crate) fn high(what: impl Into<String>, unit: &str, samples: Vec<f64>) -> Self {
        Self::new(what, unit, samples, Direction::High)
    }

    /// Creates a figure for which lower is better.
    pub(crate) fn low(what: impl Into<String>, unit: &str, samples: Vec<f64>) -> Self {
        Self::new(what, unit, samples, Direction::Low)
    }

    /// Creates a reference figure for others to be compared with.
    pub(crate) fn baseline(what: impl Into<String>, unit: &str, samples: Vec<f64>) -> Self {
        Self::new(what, unit, samples, Direction::None)
    }

    fn new(what: impl Into<String>, unit: &str, samples: Vec<f64>, wish: Direction) -> Self {
        Self {
            what: what.into(),
            unit: unit.into(),
            wish,
            goal: None,
            samples,
        }
    }

    pub(crate) fn goal(mut self, goal: f64) -> Self {
        self.goal = Some(goal);
        self
    }

    /// Returns the minimum, median and maximum.
    pub(crate) fn spread(&self) -> [f64; 3] {
        let sorted = sorted(&self.samples);
        [0.0, 0.5, 1.0].map(|share| percentile(&sorted, share))
    }

    fn cells(&self) -> Vec<String> {
        let [least, median, most] = self.spread();
        let mut cells = vec![self.what.clone(), self.unit.clone()];
        cells.extend([median, least, most].map(readable));
        cells.push(self.verdict(median).unwrap_or_default());
        cells
    }

    fn verdict(&self, median: f64) -> Option<String> {
        let goal = self.goal?;
        let (sign, is_held) = match self.wish {
            Direction::High => ('≥', median >= goal),
            Direction::Low => ('≤', median <= goal),
            Direction::None => return None,
        };
        let verdict = match is_held {
            // A negative difference of two times is measurement noise.
            _ if median < 0.0 => "unclear",
            true => "held",
            false => "missed",
        };
        Some(format!("{sign} {}: {verdict}", readable(goal)))
    }
}

impl Report {
    /// Starts an empty report for the current time, this machine and the repository in `root`.
    pub(crate) fn begin(root: &Path, is_smoke: bool) -> Self {
        Self {
            commit: commit(root).unwrap_or_else(|| "unknown".into()),
            started_at: httpdate::fmt_http_date(std::time::SystemTime::now()),
            cores: std::thread::available_parallelism().map_or(1, usize::from),
            load_before: load(),
            is_smoke,
            sections: Vec::new(),
        }
    }

    pub(crate) fn write(&self, path: &Path) -> Result<()> {
        if let Some(directory) = path.parent() {
            std::fs::create_dir_all(directory)?;
        }
        let text = serde_json::to_string_pretty(self)?;
        std::fs::write(path, text).with_context(|| path.display().to_string())
    }

    /// Returns the report's Markdown heading.
    pub(crate) fn heading(&self) -> String {
        let load = self.load_before;
        format!(
            "## {}, commit {}, {} cores, load {} before{}",
            self.started_at,
            self.commit,
            self.cores,
            load.map_or_else(|| "unknown".into(), |load| format!("{load:.1}")),
            if self.is_smoke { ", a smoke test" } else { "" },
        )
    }
}

impl Section {
    pub(crate) fn markdown(&self) -> String {
        let head = ["what", "unit", "median", "least", "most", "goal"];
        let rows: Vec<_> = self.figures.iter().map(Figure::cells).collect();
        format!(
            "`cargo xtask bench {}` ({:.0} s)\n\n{}",
            self.name,
            self.seconds,
            table(&head, &rows)
        )
    }
}

/// Renders a padded Markdown table. The first two columns are left-aligned, the others right-aligned.
pub(crate) fn table(head: &[&str], rows: &[Vec<String>]) -> String {
    const WORDS: usize = 2;
    let head: Vec<String> = head.iter().map(|&cell| cell.to_owned()).collect();
    let all = || std::iter::once(&head).chain(rows);
    let widths: Vec<usize> = (0..head.len())
        .map(|column| {
            let widths = all().map(|row| row[column].chars().count());
            widths.max().unwrap_or(0).max(2)
        })
        .collect();
    let mut text = String::new();
    for (number, row) in all().enumerate() {
        for (column, (cell, width)) in row.iter().zip(&widths).enumerate() {
            let written = if column < WORDS {
                write!(text, "| {cell:<width$} ")
            } else {
                write!(text, "| {cell:>width$} ")
            };
            written.expect("writing to a String cannot fail");
        }
        text.push_str("|\n");
        if number == 0 {
            for (column, width) in widths.iter().enumerate() {
                let line = "-".repeat(width - 1);
                text.push_str(&if column < WORDS {
                    format!("| {line}- ")
                } else {
                    format!("| {line}: ")
                });
            }
            text.push_str("|\n");
        }
    }
    text
}

/// Formats a number with about three significant digits, or from 1,000 on with thousands separators.
pub(crate) fn readable(number: f64) -> String {
    let size = number.abs();
    if size >= 1000.0 {
        grouped(number)
    } else if size >= 100.0 || size == 0.0 {
        format!("{number:.0}")
    } else if size >= 10.0 {
        format!("{number:.1}")
    } else if size >= 1.0 {
        format!("{number:.2}")
    } else {
        format!("{number:.3}")
    }
}

/// Formats a number as an integer with thousands separators.
pub(crate) fn grouped(number: f64) -> String {
    let digits = shared::digits::grouped(number.abs().round_ties_even() as u64);
    let sign = if number < 0.0 { "-" } else { "" };
    format!("{sign}{digits}")
}

pub(crate) fn median(samples: &[f64]) -> f64 {
    percentile(&sorted(samples), 0.5)
}

pub(crate) fn geometric_mean(ratios: &[f64]) -> f64 {
    (ratios.iter().map(|it| it.ln()).sum::<f64>() / ratios.len() as f64).exp()
}

fn sorted(samples: &[f64]) -> Vec<f64> {
    let mut sorted = samples.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted
}

/// Returns the value below which `share` (0 to 1) of the sorted samples lie.
pub(crate) fn percentile(sorted: &[f64], share: f64) -> f64 {
    let last = sorted.len().saturating_sub(1);
    sorted
        .get((last as f64 * share).round() as usize)
        .copied()
        .unwrap_or(f64::NAN)
}

fn commit(root: &Path) -> Option<String> {
    let mut git = Command::new("git");
    git.args(["describe", "--always", "--dirty"]);
    let output = git.current_dir(root).output().ok()?;
    let name = String::from_utf8(output.stdout).ok()?;
    (!name.trim().is_empty()).then(|| name.trim().to_owned())
}

fn load() -> Option<f64> {
    let text = std::fs::read_to_string("/proc/loadavg").ok()?;
    text.split_whitespace().next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short_and_large_ones_are_grouped() {
        let written = [0.0, 0.0123, 1.234, 56.78, 999.4, 1_234_567.8, -4321.0].map(readable);
        let expected = ["0", "0.012", "1.23", "56.8", "999", "1,234,568", "-4,321"];
        assert_eq!(written, expected);
    }

    #[test]
    fn goal_verdict_follows_figure_direction() {
        let samples = vec![3.0, 1.0, 2.0];
        let high = Figure::high("rate", "1/s", samples.clone()).goal(2.0);
        let low = Figure::low("time", "s", samples).goal(1.5);
        assert_eq!(high.spread(), [1.0, 2.0, 3.0]);
        assert_eq!(high.cells()[5], "≥ 2.00: held");
        assert_eq!(low.cells()[5], "≤ 1.50: missed");
    }

    #[test]
    fn negative_time_gives_unclear_verdict() {
        let rest = Figure::low("rest", "ms", vec![-0.9]).goal(2.0);
        assert_eq!(rest.cells()[5], "≤ 2.00: unclear");
    }

    #[test]
    fn columns_are_aligned() {
        let rows = [vec!["a shard".into(), "µs".into(), "1.25".into()]];
        let expected =
            "| what    | unit |    n |\n| ------- | ---- | ---: |\n| a shard | µs   | 1.25 |\n";
        assert_eq!(table(&["what", "unit", "n"], &rows), expected);
    }
}

//! Comparison with an earlier run, ignoring run-to-run noise.
//!
//! It compares medians and the typical deviation from them, so an outlier neither fakes a change nor hides
//! one.

use std::fmt::Write;
use std::path::Path;

use anyhow::{Result, ensure};

use crate::report::{Direction, Figure, Report, median, readable, table};

/// Relative difference between the medians of two runs that counts as noise. It applies even if each run's samples
/// agree closely, because background load changes slowly.
const NOISE: f64 = 0.25;
/// The highest load average of an idle machine.
const QUIET: f64 = 1.0;
/// Minimum number of samples to estimate their spread.
const MIN_SAMPLES: usize = 3;

/// Reads an earlier report, and rejects one from a smoke test.
pub(crate) fn read(file: &Path) -> Result<Report> {
    let report = Report::read(file)?;
    ensure!(
        !report.is_smoke,
        "{} is of a smoke test, whose figures mean nothing",
        file.display()
    );
    Ok(report)
}

/// Renders a table of the changed figures, then lists those that could not be compared.
pub(crate) fn changes(old: &Report, new: &Report) -> String {
    let mut findings = Findings::default();
    for section in &new.sections {
        match old.sections.iter().find(|it| it.name == section.name) {
            Some(before) => findings.compare(&section.name, &before.figures, &section.figures),
            None => findings.alone.push(format!("{}: everything", section.name)),
        }
    }
    let against = format!("Against {} of {}", old.commit, old.started_at);
    format!("{against}: {}{}", findings.markdown(), warning(old, new))
}

/// Returns a warning if the machine was busy before either run, which distorts times beyond any margin.
fn warning(old: &Report, new: &Report) -> &'static str {
    let is_busy = |report: &Report| report.load_before.is_some_and(|load| load > QUIET);
    if is_busy(old) || is_busy(new) {
        "\nThe machine was busy before one of the runs: times may differ by that alone.\n"
    } else {
        ""
    }
}

#[derive(Default)]
struct Findings {
    judged: usize,
    changed: Vec<Vec<String>>,
    not_judged: Vec<String>,
    /// Figures that only one of the reports has.
    alone: Vec<String>,
}

impl Findings {
    fn compare(&mut self, section: &str, old: &[Figure], new: &[Figure]) {
        let name = |figure: &Figure| format!("{section}: {}", figure.what);
        for after in new {
            match old.iter().find(|before| before.is_same_quantity(after)) {
                Some(before) if can_judge(before, after) => {
                    self.judged += 1;
                    if differ(before, after) {
                        self.changed.push(row(name(after), before, after));
                    }
                }
                Some(_) => self.not_judged.push(name(after)),
                None => self.alone.push(name(after)),
            }
        }
        let gone = |before: &&Figure| !new.iter().any(|after| after.is_same_quantity(before));
        self.alone.extend(old.iter().filter(gone).map(name));
    }

    fn markdown(&self) -> String {
        let (changed, judged) = (self.changed.len(), self.judged);
        let mut text = format!("{changed} of {judged} figures changed beyond noise.\n");
        if changed > 0 {
            let head = ["what", "unit", "before", "after", "change", ""];
            text += &format!("\n{}", table(&head, &self.changed));
        }
        let few = format!("Not judged, with fewer than {MIN_SAMPLES} samples");
        text + &list(&few, &self.not_judged) + &list("Only in one of both reports", &self.alone)
    }
}

fn list(heading: &str, names: &[String]) -> String {
    let mut text = String::new();
    if !names.is_empty() {
        write!(text, "\n{heading}:\n\n- {}\n", names.join("\n- "))
            .expect("writing to a String cannot fail");
    }
    text
}

fn can_judge(before: &Figure, after: &Figure) -> bool {
    let has_enough = |figure: &Figure| figure.samples.len() >= MIN_SAMPLES;
    after.margin.is_some() || has_enough(before) && has_enough(after)
}

/// Whether the medians differ by more than the figure's margin or, without one, by more than `NOISE` plus both runs'
/// deviations.
fn differ(before: &Figure, after: &Figure) -> bool {
    let [old, new] = [before, after].map(|figure| median(&figure.samples));
    let usual = || NOISE * old.abs().min(new.abs()) + deviation(before) + deviation(after);
    (new - old).abs() > after.margin.unwrap_or_else(usual)
}

/// Returns the median absolute deviation.
fn deviation(figure: &Figure) -> f64 {
    let middle = median(&figure.samples);
    let deviations = figure.samples.iter().map(|sample| (sample - middle).abs());
    median(&deviations.collect::<Vec<_>>())
}

fn row(name: String, before: &Figure, after: &Figure) -> Vec<String> {
    let [old, new] = [before, after].map(|figure| median(&figure.samples));
    let verdict = match after.wish {
        Direction::None => "",
        Direction::High if new > old => "better",
        Direction::Low if new < old => "better",
        Direction::High | Direction::Low => "worse",
    };
    let change = if old == 0.0 {
        String::new()
    } else {
        format!("{:+.0} %", 100.0 * (new - old) / old)
    };
    vec![
        name,
        after.unit.clone(),
        readable(old),
        readable(new),
        change,
        verdict.into(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::report::Section;

    fn report(figures: Vec<Figure>) -> Report {
        Report {
            commit: "abc".into(),
            started_at: "then".into(),
            cores: 2,
            load_before: None,
            is_smoke: false,
            sections: vec![Section {
                name: "load".into(),
                seconds: 1.0,
                figures,
            }],
        }
    }

    fn time(samples: &[f64]) -> Figure {
        Figure::low("time", "ms", samples.to_vec())
    }

    #[test]
    fn noise_is_not_reported_as_change() {
        let pairs: [[&[f64]; 2]; 4] = [
            // Low spread, and a slightly slower second run.
            [&[10.0, 10.1, 10.0], &[12.0, 12.1, 12.0]],
            // High spread, so that three samples per run may not overlap by chance.
            [&[10.0, 14.0, 12.0], &[15.0, 22.0, 17.0]],
            // One outlier.
            [&[10.0, 11.0, 10.5], &[10.0, 90.0, 11.0]],
            [&[0.0, 0.0, 0.0], &[0.0, 0.0, 0.0]],
        ];
        for [old, new] in pairs {
            assert!(!differ(&time(old), &time(new)), "{old:?} {new:?}");
            assert!(!differ(&time(new), &time(old)), "{new:?} {old:?}");
        }
    }

    #[test]
    fn doubled_time_is_a_change_despite_outliers() {
        let pairs: [[&[f64]; 2]; 3] = [
            [&[10.0, 11.0, 10.5], &[20.0, 22.0, 21.0]],
            [&[10.0, 60.0, 10.5], &[20.0, 120.0, 21.0]],
            [
                &[10.0, 12.0, 14.0, 9.0, 70.0],
                &[20.0, 24.0, 28.0, 18.0, 140.0],
            ],
        ];
        for [old, new] in pairs {
            assert!(differ(&time(old), &time(new)), "{old:?} {new:?}");
            assert!(differ(&time(new), &time(old)), "{new:?} {old:?}");
        }
    }

    #[test]
    fn explicit_margin_replaces_noise_estimate() {
        let memory = |kib| Figure::low("memory", "KiB", vec![kib]).margin(16.0);
        assert!(!differ(&memory(0.6), &memory(9.0)));
        assert!(differ(&memory(100.0), &memory(117.0)));
        assert!(can_judge(&memory(1.0), &memory(1.0)));
    }

    #[test]
    fn smoke_report_is_rejected_for_comparison() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let mut old = report(vec![time(&[1.0])]);
        old.write(file.path()).unwrap();
        assert_eq!(
            read(file.path()).unwrap().sections[0].figures,
            old.sections[0].figures
        );
        old.is_smoke = true;
        old.write(file.path()).unwrap();
        assert!(read(file.path()).is_err());
    }

    #[test]
    fn comparison_warns_about_busy_machine() {
        let quiet = report(Vec::new());
        let busy = Report {
            load_before: Some(3.0),
            ..quiet.clone()
        };
        assert!(!changes(&quiet, &quiet).contains("busy"));
        assert!(changes(&quiet, &busy).contains("busy") && changes(&busy, &quiet).contains("busy"));
    }

    #[test]
    fn incomparable_figures_are_listed() {
        let figure = |what: &str, samples: &[f64]| Figure::low(what, "ms", samples.to_vec());
        let old = report(vec![
            time(&[1.0; 3]),
            figure("once", &[1.0]),
            figure("gone", &[1.0]),
        ]);
        let new = report(vec![
            time(&[2.0; 3]),
            figure("once", &[9.0]),
            figure("fresh", &[1.0]),
        ]);
        let expected = "Against abc of then: 1 of 1 figures changed beyond noise.

| what       | unit | before | after | change |       |
| ---------- | ---- | -----: | ----: | -----: | ----: |
| load: time | ms   |   1.00 |  2.00 | +100 % | worse |

Not judged, with fewer than 3 samples:

- load: once

Only in one of both reports:

- load: fresh
- load: gone
";
        assert_eq!(changes(&old, &new), expected);
    }
}

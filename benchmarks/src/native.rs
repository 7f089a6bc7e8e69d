//! Unchanged Python on one one-thread tab, against one native thread, and plain Python also against unmodified Pyodide.
//! The workloads are in `clients/python/benchmarks/native.py`.

use anyhow::Result;
use serde::Deserialize;
use testkit::BrowserKind;
use testkit::artifacts::{python_client_directory, target_dir};

use crate::browser::Cluster;
use crate::plain_pyodide::PlainPyodide;
use crate::python_script;
use crate::report::{Figure, geometric_mean, median};
use crate::setting::Setting;

/// The most that any workload may take, as a multiple of the native time.
const GOAL: f64 = 4.5;
/// The most that plain Python may take in the geometric mean, relative to unmodified Pyodide.
const INTERPRETER_GOAL: f64 = 0.55;

/// A group of `native.py`, with the most that its geometric mean may take as a multiple of the native time. A group that
/// needs no package also has the file of its programs.
type Group = (&'static str, f64, Option<&'static str>);

const GROUPS: [Group; 5] = [
    ("linear algebra", 3.0, None),
    ("large arrays", 3.0, None),
    ("library calls", 1.3, None),
    ("plain Python", 0.35, Some("plain_programs.py")),
    ("idiomatic Python", 0.7, Some("idiomatic_programs.py")),
];

/// The seconds of each run, on both sides.
#[derive(Deserialize)]
struct Workload {
    name: String,
    group: String,
    native: Vec<f64>,
    device: Vec<f64>,
    /// The device's first run, which is not among the others.
    first: f64,
}

impl Workload {
    /// Returns the device's times as multiples of the native one.
    fn ratios(&self) -> Vec<f64> {
        let native = median(&self.native);
        self.device.iter().map(|it| it / native).collect()
    }
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let kind = setting.engine.browser();
    let cluster = Cluster::start_scientific_in(setting, kind, 1).await?;
    let venv = python_client_directory(&target_dir()?);
    let workloads: Vec<Workload> = python_script::run(setting, &cluster, &venv, "native.py", &[])?;
    cluster.close().await?;
    let mut figures = Vec::new();
    for (group, goal, file) in GROUPS {
        let members = Vec::from_iter(workloads.iter().filter(|it| it.group == group));
        if members.is_empty() {
            continue;
        }
        for workload in &members {
            let what = format!("{}: device / native", workload.name);
            figures.push(Figure::low(what, "times", workload.ratios()).goal(GOAL));
        }
        let ratios = Vec::from_iter(members.iter().map(|it| median(&it.ratios())));
        figures.push(mean(group, "native", &ratios).goal(goal));
        if let Some(file) = file {
            let ratios = Vec::from_iter(members.iter().map(|it| it.first / median(&it.native)));
            figures.push(mean(&format!("{group}, first calls"), "native", &ratios).goal(goal));
            figures.extend(beside_pyodide(kind, group, file, &members).await?);
        }
    }
    Ok(figures)
}

fn mean(group: &str, baseline: &str, ratios: &[f64]) -> Figure {
    let what = format!("{group}, geometric mean: device / {baseline}");
    Figure::low(what, "times", vec![geometric_mean(ratios)])
}

async fn beside_pyodide(
    kind: BrowserKind,
    group: &str,
    file: &str,
    workloads: &[&Workload],
) -> Result<Vec<Figure>> {
    let pyodide = PlainPyodide::start(kind, file).await?;
    let (mut figures, mut ratios) = (Vec::new(), Vec::new());
    for workload in workloads {
        let (name, native) = (&workload.name, median(&workload.native));
        let mut theirs = Vec::new();
        for _ in 0..=workload.device.len() {
            theirs.push(pyodide.time(&name.replace(' ', "_")).await? / native);
        }
        // As on the device, the first run does not count.
        theirs.remove(0);
        ratios.push(median(&workload.ratios()) / median(&theirs));
        let what = format!("{name}: unmodified Pyodide / native");
        figures.push(Figure::baseline(what, "times", theirs));
    }
    pyodide.close().await?;
    figures.push(mean(group, "unmodified Pyodide", &ratios).goal(INTERPRETER_GOAL));
    Ok(figures)
}

//! Unchanged Python on one one-thread tab, against one native thread, and plain Python also against unmodified Pyodide.
//! The workloads are in `clients/python/benchmarks/native.py`.

use anyhow::Result;
use serde::Deserialize;
use testkit::artifacts::{python_client_directory, target_dir};

use crate::browser::Cluster;
use crate::plain_pyodide::PlainPyodide;
use crate::python_script;
use crate::report::{Figure, geometric_mean, median};
use crate::setting::Setting;

/// The most that any workload may take, and linear algebra in the geometric mean, as multiples of the native time.
const GOAL: f64 = 4.5;
const LINEAR_ALGEBRA_GOAL: f64 = 3.0;
/// The most that plain Python may take in the geometric mean, relative to unmodified Pyodide.
const INTERPRETER_GOAL: f64 = 0.55;

/// The seconds of each run, on both sides.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Workload {
    name: String,
    is_linear_algebra: bool,
    is_plain: bool,
    native: Vec<f64>,
    device: Vec<f64>,
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start_scientific(setting, 1).await?;
    let venv = python_client_directory(&target_dir()?);
    let workloads: Vec<Workload> = python_script::run(setting, &cluster, &venv, "native.py", &[])?;
    cluster.close().await?;
    let (mut figures, mut linear_algebra) = (Vec::new(), Vec::new());
    let (plain, scientific): (Vec<_>, Vec<_>) = workloads.into_iter().partition(|it| it.is_plain);
    for workload in scientific {
        let native = median(&workload.native);
        let ratios: Vec<f64> = workload.device.iter().map(|it| it / native).collect();
        linear_algebra.extend(workload.is_linear_algebra.then(|| median(&ratios)));
        let what = format!("{}: device / native", workload.name);
        figures.push(Figure::low(what, "times", ratios).goal(GOAL));
    }
    if !linear_algebra.is_empty() {
        let mean = geometric_mean(&linear_algebra);
        let what = "linear algebra, geometric mean: device / native";
        figures.push(Figure::low(what, "times", vec![mean]).goal(LINEAR_ALGEBRA_GOAL));
    }
    figures.extend(beside_pyodide(&plain).await?);
    Ok(figures)
}

async fn beside_pyodide(workloads: &[Workload]) -> Result<Vec<Figure>> {
    let pyodide = PlainPyodide::start().await?;
    let (mut figures, mut to_native, mut to_pyodide) = (Vec::new(), Vec::new(), Vec::new());
    for workload in workloads {
        let (name, native) = (&workload.name, median(&workload.native));
        let mut theirs = Vec::new();
        for _ in 0..=workload.device.len() {
            theirs.push(pyodide.time(&name.replace(' ', "_")).await? / native);
        }
        // As on the device, the first run does not count.
        theirs.remove(0);
        let ours: Vec<f64> = workload.device.iter().map(|it| it / native).collect();
        to_native.push(median(&ours));
        to_pyodide.push(median(&ours) / median(&theirs));
        figures.push(Figure::low(format!("{name}: device / native"), "times", ours).goal(GOAL));
        figures.push(Figure::baseline(
            format!("{name}: unmodified Pyodide / native"),
            "times",
            theirs,
        ));
    }
    pyodide.close().await?;
    let mean = |what, ratios: &[f64]| {
        let what = format!("plain Python, geometric mean: device / {what}");
        Figure::low(what, "times", vec![geometric_mean(ratios)])
    };
    figures.push(mean("native", &to_native));
    figures.push(mean("unmodified Pyodide", &to_pyodide).goal(INTERPRETER_GOAL));
    Ok(figures)
}

//! Unchanged scientific Python on one one-thread tab, against one native thread. The workloads are in
//! `clients/python/benchmarks/native.py`.

use anyhow::Result;
use serde::Deserialize;
use testkit::artifacts::{python_client_directory, target_dir};

use crate::browser::Cluster;
use crate::python_script;
use crate::report::{Figure, geometric_mean, median};
use crate::setting::Setting;

/// The most that any workload may take, and linear algebra in the geometric mean, as multiples of the native time.
const GOAL: f64 = 4.5;
const LINEAR_ALGEBRA_GOAL: f64 = 3.0;

/// The seconds of each run, on both sides.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Workload {
    name: String,
    is_linear_algebra: bool,
    native: Vec<f64>,
    device: Vec<f64>,
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start_scientific(setting, 1).await?;
    let venv = python_client_directory(&target_dir()?);
    let workloads: Vec<Workload> = python_script::run(setting, &cluster, &venv, "native.py", &[])?;
    cluster.close().await?;
    let (mut figures, mut linear_algebra) = (Vec::new(), Vec::new());
    for workload in workloads {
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
    Ok(figures)
}

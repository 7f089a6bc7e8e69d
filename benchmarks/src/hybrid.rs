//! Benchmarks unmodified Python scripts under `run --hybrid`, which shares work between local processes and devices.
//!
//! Their times are compared with plain Python and with an ideal schedule. The scenarios are in
//! `clients/python/benchmarks/hybrid.py` and `classroom.py`.

mod computing;

use anyhow::Result;
use serde::Deserialize;
use testkit::artifacts::{python_client_directory, target_dir};

use crate::fleet;
use crate::report::Figure;
use crate::setting::Setting;

#[derive(Deserialize)]
struct Output {
    /// Run times under `run --hybrid`, as multiples of the run time under plain Python.
    times: Vec<Measured>,
    /// Efficiencies: the time of the ideal schedule divided by the measured time.
    shares: Vec<Measured>,
}

#[derive(Deserialize)]
struct Measured {
    title: String,
    samples: Vec<f64>,
    goal: f64,
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let venv = python_client_directory(&target_dir()?);
    let output: Output = fleet::run_with_tabs(setting, &venv, "hybrid.py", 2).await?;
    let classroom: Output = fleet::run_with_tabs(setting, &venv, "classroom.py", 6).await?;
    let times = output
        .times
        .into_iter()
        .map(|row| Figure::low(row.title, "of plain Python", row.samples).goal(row.goal));
    let shares = output
        .shares
        .into_iter()
        .chain(classroom.shares)
        .map(|row| Figure::high(row.title, "of ideal", row.samples).goal(row.goal));
    let computing = computing::run(setting, &venv).await?;
    Ok(computing.into_iter().chain(times).chain(shares).collect())
}

//! The gain of a script on one core from seven equally fast devices, with calls that really compute. The simulated
//! machines and the workloads are in `clients/python/benchmarks/computing.py`.

use std::path::Path;

use anyhow::Result;
use serde::Deserialize;

use crate::browser::Cluster;
use crate::python_script;
use crate::report::{Figure, geometric_mean};
use crate::setting::Setting;

const TITLE: &str = "eight machines";
const DEVICES: usize = 7;
const SPEED_UP: &str = "times as fast";

#[derive(Deserialize)]
struct Output {
    workloads: Vec<Workload>,
    /// The CPU time with which the harness switches between machines, as a share of one core.
    harness_share: f64,
}

#[derive(Deserialize)]
struct Workload {
    title: String,
    alone_seconds: f64,
    /// The speed-up with a native process on each machine.
    native: f64,
    first: Run,
    later: Run,
}

#[derive(Deserialize)]
struct Run {
    speed_up: f64,
    /// The speed-up that the client's last line gives.
    estimate: f64,
}

pub(super) async fn run(setting: &Setting, venv: &Path) -> Result<Vec<Figure>> {
    let cluster = Cluster::start_scientific(setting, setting.pick(DEVICES, 1)).await?;
    cluster.cpu_at_rest().await?;
    let groups = std::iter::once(cluster.server.id()).chain(cluster.browser_ids());
    let groups: Vec<String> = groups.map(|id| id.to_string()).collect();
    let arguments: Vec<&str> = groups.iter().map(String::as_str).collect();
    let output = python_script::run(setting, &cluster, venv, "computing.py", &arguments)?;
    cluster.close().await?;
    Ok(figures(&output))
}

fn figures(output: &Output) -> Vec<Figure> {
    let all = &output.workloads;
    if all.is_empty() {
        return Vec::new();
    }
    let mut figures = Vec::new();
    for workload in all {
        let title = |what| format!("{TITLE}: {}, {what}", workload.title);
        figures.extend([
            Figure::baseline(title("alone"), "s", vec![workload.alone_seconds]),
            Figure::high(title("first run"), SPEED_UP, vec![workload.first.speed_up]),
            Figure::baseline(
                title("estimate of the first run"),
                SPEED_UP,
                vec![workload.first.estimate],
            ),
            Figure::high(title("later run"), SPEED_UP, vec![workload.later.speed_up]),
            Figure::baseline(
                title("estimate of the later run"),
                SPEED_UP,
                vec![workload.later.estimate],
            ),
            Figure::baseline(title("native processes"), SPEED_UP, vec![workload.native]),
        ]);
    }
    let title = |what| format!("{TITLE}: {what}");
    let mean =
        |of: fn(&Workload) -> f64| vec![geometric_mean(&all.iter().map(of).collect::<Vec<_>>())];
    let runs = all.iter().flat_map(|it| [&it.first, &it.later]);
    let boldest = runs.map(|it| it.estimate / it.speed_up).fold(0.0, f64::max);
    figures.extend([
        Figure::high(
            title("geometric mean of first runs"),
            SPEED_UP,
            mean(|it| it.first.speed_up),
        )
        .goal(2.5),
        Figure::high(
            title("geometric mean of later runs"),
            SPEED_UP,
            mean(|it| it.later.speed_up),
        )
        .goal(3.4),
        Figure::baseline(
            title("geometric mean of native processes"),
            SPEED_UP,
            mean(|it| it.native),
        ),
        Figure::low(
            title("highest estimate"),
            "of the real speed-up",
            vec![boldest],
        )
        .goal(1.15),
        Figure::baseline(
            title("the harness's own CPU time"),
            "% of a core",
            vec![100.0 * output.harness_share],
        ),
    ]);
    figures
}

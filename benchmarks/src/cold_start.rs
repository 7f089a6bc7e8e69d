//! The cost of starting a job with pandas and scikit-learn: on a new device, in a later job, and after a restart of the
//! browser. The browser's CPU time is compared with that of a native process that runs the same program.
//!
//! The jobs have no session, so each starts an interpreter. `--server` measures an earlier release in the same way.

use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};
use http_api::RunRequest;
use shared::language::Language;
use testkit::artifacts::{python_client_directory, target_dir, venv_program};

use crate::browser::{Cluster, JOB_LIMIT};
use crate::data::{client, submit};
use crate::job::sum_of;
use crate::report::{Figure, median};
use crate::setting::Setting;

const DEVICES: usize = 3;
const RATIO: &str = "times native";

const FIT: &str = "import pandas as pd
from sklearn.ensemble import RandomForestRegressor
from sklearn.linear_model import LinearRegression
def run():
    sums = pd.DataFrame({'key': [0, 1, 1], 'value': [0, 2, 5]}).groupby('key').value.sum()
    RandomForestRegressor(2).fit([[0], [1]], sums)
    return {'n': round(LinearRegression().fit([[0], [1]], sums).coef_[0])}
";
const WITHOUT_PACKAGES: &str = "def run():\n    return {'n': 7}";

/// The elapsed seconds until a job's result, and the browser's CPU seconds until it rests again.
#[derive(Clone, Copy)]
struct Cost {
    elapsed: f64,
    cpu: f64,
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    // The tests' environment is installed without bytecode, which a user's has. This run writes it.
    tokio::task::block_in_place(|| native_cpu(setting))?;
    let (mut costs, mut native) = (Vec::new(), Vec::new());
    for _ in 0..setting.pick(DEVICES, 1) {
        let mut cluster = Cluster::start_scientific(setting, 1).await?;
        cluster.rejoin(1).await?;
        let first = measure(setting, &cluster, 1).await?;
        let later = measure(setting, &cluster, 1).await?;
        cluster.rejoin(1).await?;
        let restarted = measure(setting, &cluster, 1).await?;
        cluster.close().await?;

        let mut cluster = Cluster::start_scientific(setting, 1).await?;
        cluster.rejoin(2).await?;
        let two_slots = measure(setting, &cluster, 2).await?;
        cluster.close().await?;
        costs.push([first, later, restarted, two_slots]);
        native.push(tokio::task::block_in_place(|| native_cpu(setting))?);
    }
    let elapsed =
        |what, at: usize| Figure::low(what, "s", costs.iter().map(|it| it[at].elapsed).collect());
    let ratio = |what, cpu: fn(&[Cost; 4]) -> f64, goal| {
        let ratios = costs.iter().map(|it| cpu(it) / median(&native));
        let figure = Figure::low(what, RATIO, ratios.collect());
        if setting.is_smoke {
            figure
        } else {
            figure.goal(goal)
        }
    };
    Ok(vec![
        elapsed("first scikit-learn job of a new device", 0),
        elapsed("the same job again, in a new interpreter", 1),
        elapsed("first job of a new device with two slots", 3),
        ratio(
            "CPU time of the first slot of a first visit",
            |it| it[0].cpu,
            14.0,
        ),
        ratio(
            "CPU time of its second slot",
            |it| it[3].cpu - it[0].cpu,
            3.0,
        ),
        ratio("CPU time of a later job", |it| it[1].cpu, 2.0),
        ratio(
            "CPU time after a restart of the browser",
            |it| it[2].cpu,
            2.5,
        ),
        Figure::baseline("CPU time of native Python", "s", native.clone()),
    ])
}

async fn measure(setting: &Setting, cluster: &Cluster, shards: u64) -> Result<Cost> {
    let packages = vec!["pandas".into(), "scikit-learn".into()];
    let request = RunRequest {
        language: Some(Language::Python),
        code: Some(setting.pick(FIT, WITHOUT_PACKAGES).into()),
        packages: setting.pick(packages, Vec::new()),
        units: Some(shards),
        units_per_shard: Some(1),
        reducer: Some(sum_of(&["n"])),
        ..RunRequest::default()
    };
    let (before, started) = (cluster.cpu_at_rest().await?, Instant::now());
    let job = submit(&client(cluster.server.base())?, &request)?;
    let result = cluster.server.api().result(&job, JOB_LIMIT).await?;
    let elapsed = started.elapsed().as_secs_f64();
    ensure!(result["aggregate"]["n"] == 7 * shards, "{result}");
    let cpu = cluster.cpu_at_rest().await? - before;
    Ok(Cost { elapsed, cpu })
}

fn native_cpu(setting: &Setting) -> Result<f64> {
    let venv = python_client_directory(&target_dir()?);
    let program = setting.pick(FIT, WITHOUT_PACKAGES);
    let code = format!("{program}\nrun()\nimport time\nprint(time.process_time())");
    let output = Command::new(setting.pick(venv_program(&venv, "python"), "python3".into()))
        .args(["-c", &code])
        .env_remove("PYTHONDONTWRITEBYTECODE")
        .envs(["OPENBLAS_NUM_THREADS", "OMP_NUM_THREADS"].map(|name| (name, "1")))
        .output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "native Python failed: {errors}");
    Ok(String::from_utf8(output.stdout)?.trim().parse()?)
}

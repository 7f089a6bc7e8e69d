//! Python calls on two one-thread tabs, against Dask and `ProcessPoolExecutor` with two processes. The
//! workloads are in `clients/python/benchmarks/calls.py`.

use std::collections::BTreeMap;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use testkit::artifacts::{dask_directory, root, target_dir};

use crate::browser::Cluster;
use crate::report::{Figure, median};
use crate::setting::{KEY, Setting};

/// The script's name for each workload, its title, and the most that it may take as a multiple of Dask's time.
const WORKLOADS: [(&str, &str, f64); 5] = [
    ("tiny", "10,000 tiny calls in one map", 0.04),
    ("sequential", "30 calls in sequence", 1.0),
    ("generations", "20 generations of 40 calls of 1 ms", 1.0),
    ("compute", "60 calls of 40 ms", 2.8),
    ("buffers", "60 calls with 250 KB in and out", 2.0),
];

/// Seconds of each run, by workload and backend.
type Times = BTreeMap<String, BTreeMap<String, Vec<f64>>>;

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start(setting).await?;
    cluster.show().await?;
    cluster.use_one_thread_each().await?;
    let mut times = tokio::task::block_in_place(|| measure(setting, cluster.server.base()))?;
    cluster.close().await?;
    let mut figures = Vec::new();
    for (name, title, goal) in WORKLOADS {
        let mut backends = times.remove(name).context(name)?;
        let ours = backends.remove("cluster").context("the cluster's times")?;
        let pool = backends.remove("pool").context("the pool's times")?;
        figures.push(Figure::baseline(
            format!("{title}: ProcessPoolExecutor"),
            "s",
            pool,
        ));
        figures.push(Figure::low(format!("{title}: two tabs"), "s", ours.clone()));
        if let Some(dask) = backends.remove("dask") {
            let ratios = ours.iter().map(|it| it / median(&dask)).collect();
            figures.push(Figure::baseline(format!("{title}: Dask"), "s", dask));
            figures
                .push(Figure::low(format!("{title}: two tabs / Dask"), "times", ratios).goal(goal));
        }
    }
    Ok(figures)
}

/// Runs `calls.py`. A smoke test omits Dask, which the tests do not install.
fn measure(setting: &Setting, server: &str) -> Result<Times> {
    let client = root().join("clients/python");
    let python = setting.pick(
        dask_directory(&target_dir()?).join("bin/python"),
        "python3".into(),
    );
    let output = Command::new(&python)
        .arg(client.join("benchmarks/calls.py"))
        .args(["cluster", "pool", setting.pick("dask", "--brief")])
        .env("PYTHONPATH", client.join("src"))
        .env("CLUSTER_HOST", server)
        .env("CLIENT_API_KEY", KEY)
        .output()
        .with_context(|| {
            format!(
                "cannot run {}; use `cargo xtask bench calls`",
                python.display()
            )
        })?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "calls.py failed: {errors}");
    Ok(serde_json::from_slice(&output.stdout)?)
}

//! `ClusterExecutor` on two one-thread tabs, against Dask and `ProcessPoolExecutor` with two processes. The
//! workloads are in `clients/python/benchmarks/calls.py`.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use testkit::artifacts::{dask_directory, target_dir};

use crate::browser::Cluster;
use crate::python_script;
use crate::report::{Figure, median};
use crate::setting::Setting;

/// The script's name for each workload, and its title.
const WORKLOADS: [(&str, &str); 5] = [
    ("tiny", "10,000 tiny calls in one map"),
    ("sequential", "30 calls in sequence"),
    ("generations", "20 generations of 40 calls of 1 ms"),
    ("compute", "60 calls of 40 ms"),
    ("buffers", "60 calls with 250 KB in and out"),
];

/// Seconds of each run, by workload and backend.
type Times = BTreeMap<String, BTreeMap<String, Vec<f64>>>;

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start(setting).await?;
    cluster.show().await?;
    cluster.use_one_thread_each().await?;
    let venv = dask_directory(&target_dir()?);
    let backends: &[&str] = setting.pick(&["cluster", "pool", "dask"], &["cluster", "pool"]);
    let mut times: Times = python_script::run(setting, &cluster, &venv, "calls.py", backends)?;
    cluster.close().await?;
    let mut figures = Vec::new();
    for (name, title) in WORKLOADS {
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
            figures.push(Figure::low(
                format!("{title}: two tabs / Dask"),
                "times",
                ratios,
            ));
        }
    }
    Ok(figures)
}

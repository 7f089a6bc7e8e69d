//! The cost of a row that throws, against one that returns.

use std::process::Command;
use std::time::Instant;

use anyhow::{Result, ensure};
use testkit::artifacts::program;

use super::Cluster;
use crate::report::Figure;
use crate::setting::{KEY, Setting};

pub(super) async fn run(setting: &Setting, cluster: &Cluster) -> Result<Figure> {
    cluster.show().await?;
    let directory = setting.directory()?;
    let rows = setting.pick(10_000, 10);
    std::fs::write(directory.path().join("rows.ndjson"), "1\n".repeat(rows))?;
    let seconds = |statement: &str| {
        std::fs::write(
            directory.path().join("row.js"),
            format!("export default () => {{ {statement} }};"),
        )?;
        let mut map = Command::new(program("cluster")?);
        map.args(["map", "row.js", "--input", "rows.ndjson"])
            .envs([
                ("CLUSTER_HOST", cluster.server.base()),
                ("CLIENT_API_KEY", KEY),
            ])
            .current_dir(&directory);
        let started = Instant::now();
        let output = tokio::task::block_in_place(|| map.output())?;
        let lines = String::from_utf8_lossy(&output.stdout).lines().count();
        ensure!(lines == rows, "{}", String::from_utf8_lossy(&output.stderr));
        Ok(started.elapsed().as_secs_f64())
    };
    let ratios = (0..setting.pick(3, 1))
        .map(|_| Ok(seconds("throw new Error('bad row')")? / seconds("return 'good row'")?));
    Ok(Figure::low(
        "a row that throws, against one that returns",
        "times",
        ratios.collect::<Result<_>>()?,
    )
    .goal(2.0))
}

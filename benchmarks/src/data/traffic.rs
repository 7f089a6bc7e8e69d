//! Bytes sent to workers in addition to their items.

use anyhow::{Result, ensure};
use http_api::RunRequest;
use testkit::native_worker::trivial_kernel;

use super::{ITEM_BYTES, client, dataset, submit, write_items};
use crate::cluster::{Cluster, LIMIT, WorkerGroup};
use crate::report::Figure;
use crate::setting::Setting;

const WORKERS: usize = 2;

pub(super) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let group = WorkerGroup {
        count: WORKERS,
        slots: 2,
        kernel: Some(trivial_kernel()),
    };
    let cluster = Cluster::start(server, &group).await?;
    let count = setting.pick(500_000, 1_000);
    let file = directory.path().join("items.ndjson");
    write_items(&file, count)?;
    let client = client(cluster.server.base())?;
    let request = RunRequest {
        code: Some("return 1".into()),
        items: Some(dataset(&client, &std::fs::read(file)?)?),
        ..RunRequest::default()
    };
    let before = cluster.received_bytes();
    let job = submit(&client, &request)?;
    let state = cluster.api().ended(&job, LIMIT).await?;
    ensure!(state["result"]["failed"] == 0, "{state}");
    let received = cluster.received_bytes() - before;
    cluster.stop().await?;
    let items = (count * ITEM_BYTES as u64) as f64;
    let what = "bytes to workers, of those of the items that they compute";
    Ok(vec![
        Figure::low(what, "times", vec![received / items]).goal(1.1),
    ])
}

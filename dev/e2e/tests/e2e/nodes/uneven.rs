//! A node whose only device is slow does not hold up a job.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::Result;
use testkit::native_worker::Kernel;
use testkit::postgres::Postgres;
use tokio::sync::Semaphore;
use tokio::task::block_in_place;

use super::{Nodes, counting, steady_kernel};
use crate::cluster::JOB_LIMIT;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn idle_device_takes_over_from_a_slow_one_on_another_node() -> Result<()> {
    const SHARDS: u64 = 4;
    let postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let [slow_base, fast_base] = [0, 1].map(|it| nodes.servers[it].base().to_owned());
    let api = nodes.servers[0].api();
    let (invite, steady) = (api.invite()?, steady_kernel(Duration::from_millis(200)));
    // The slow device finishes nothing until the job has ended.
    let gate = Arc::new(Semaphore::new(0));
    let (waited, quick) = (Arc::clone(&gate), Arc::clone(&steady));
    let stuck: Kernel = Arc::new(move |run, shard| {
        block_in_place(|| {
            let _ = tokio::runtime::Handle::current().block_on(waited.acquire());
            quick(run, shard)
        })
    });
    nodes.add_worker(&slow_base, &invite, 1, stuck)?;
    let fast = nodes.add_worker(&fast_base, &invite, 1, steady)?;
    nodes.wait_for_heartbeats().await?;

    let result = api.result(&api.run_js(&counting(SHARDS))?, JOB_LIMIT).await;
    gate.close();
    assert_eq!(result?["aggregate"]["hits"], SHARDS);
    assert_eq!(fast.computed.load(Ordering::Relaxed), SHARDS);
    nodes.end().await
}

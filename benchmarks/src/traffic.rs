//! Traffic per shard at a realistic pace.
//!
//! Trivial shards travel in batches of 1,024 under one signature. Shards of a second travel one or two at a time, and
//! each assignment carries a whole signature, so this is the figure to plan bandwidth with.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use shared::wire::ShardResult;
use testkit::native_worker::trivial_kernel;

use crate::cluster::{Cluster, Crew};
use crate::report::Figure;
use crate::setting::Setting;

const SHARD_TIME: Duration = Duration::from_secs(1);

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.folder()?;
    let server = setting.server(directory.path(), 1)?.start()?;
    let trivial = trivial_kernel();
    let crew = Crew {
        count: 1,
        slots: 1,
        kernel: Some(Arc::new(move |run, shard| {
            tokio::task::block_in_place(|| std::thread::sleep(SHARD_TIME));
            ShardResult {
                duration_us: 1_000 * u64::try_from(SHARD_TIME.as_millis()).unwrap_or_default(),
                ..trivial(run, shard)
            }
        })),
    };
    let cluster = Cluster::start(server, &crew).await?;
    let job = cluster.measure(setting.pick(40, 2)).await?;
    cluster.stop().await?;
    let directions = [("to the worker", job.down), ("to the server", job.up)];
    let figures = directions.into_iter().flat_map(|(direction, volume)| {
        let figure = |unit, total: f64| {
            Figure::low(
                format!("shards of 1 s: {direction}"),
                unit,
                vec![total / job.shards],
            )
        };
        [
            figure("bytes/shard", volume.bytes),
            figure("messages/shard", volume.frames),
        ]
    });
    Ok(figures.collect())
}

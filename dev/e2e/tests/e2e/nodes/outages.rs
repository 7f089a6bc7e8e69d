//! Database outages for all nodes or for one. Devices stay connected and every result is exact.

use std::sync::atomic::Ordering;
use std::time::Duration;

use anyhow::{Context, Result};
use testkit::postgres::{Postgres, USER};
use tokio::net::{TcpListener, UnixStream};

use super::{AWAY, Nodes, PROPAGATION_TIME, SERVERS, counting, steady_kernel, until};
use crate::cable::{Cable, Old};
use crate::cluster::JOB_LIMIT;

const SHARDS: u64 = 30_000;

/// Starts a TCP relay to the database's Unix socket, and returns its address.
async fn over_tcp(postgres: &Postgres) -> Result<String> {
    let (listener, socket) = (
        TcpListener::bind(("127.0.0.1", 0)).await?,
        postgres.socket(),
    );
    let base = format!("http://{}", listener.local_addr()?);
    tokio::spawn(async move {
        while let Ok((mut server, _)) = listener.accept().await {
            if let Ok(mut database) = UnixStream::connect(&socket).await {
                tokio::spawn(async move {
                    tokio::io::copy_bidirectional(&mut server, &mut database).await
                });
            }
        }
    });
    Ok(base)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn job_survives_database_kill_disconnect_and_partition() -> Result<()> {
    let mut postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let cable = Cable::to(&over_tcp(&postgres).await?).await?;
    let (database, _) = nodes.url.split_once("host=").context("a folder")?;
    let (_, port) = cable.base().rsplit_once(':').context("a port")?;
    let url = format!("{database}host=127.0.0.1&port={port}&user={USER}");
    nodes.servers[0].stop()?;
    nodes.servers[0].set_up(|setup| setup.env("DATABASE_URL", url));
    nodes.servers[0].restart()?;
    let api = nodes.servers[1].api();
    let (invite, mut counters) = (api.invite()?, Vec::new());
    for node_index in 0..SERVERS {
        let base = nodes.servers[node_index].base().to_owned();
        counters.push(nodes.add_worker(
            &base,
            &invite,
            1,
            steady_kernel(Duration::from_millis(1)),
        )?);
    }
    let job = api.run_js(&counting(SHARDS))?;
    let path = format!("/api/jobs/{job}");
    let has_tenths = async |tenths: u64| {
        let completed = |state: &serde_json::Value| state["task"]["shards"]["completed"].as_u64();
        until(&api, &path, |state| {
            completed(state) > Some(tenths * SHARDS / 10)
        })
        .await
    };

    has_tenths(1).await?;
    postgres.kill()?;
    // The outage lasts longer than the node timeout.
    tokio::time::sleep(AWAY).await;
    postgres.restart()?;
    has_tenths(4).await?;
    postgres.end_connections()?;
    has_tenths(5).await?;
    for counters in &counters {
        assert_eq!(
            counters.joins.load(Ordering::Relaxed),
            1,
            "a device was lost"
        );
    }

    cable.cut();
    let servers = |count: usize| {
        move |list: &serde_json::Value| list["nodes"].as_array().is_some_and(|it| it.len() == count)
    };
    until(&api, "/api/nodes", servers(SERVERS - 1)).await?;
    cable.mend(Old::GoOn);
    until(&api, "/api/nodes", servers(SERVERS)).await?;
    assert_eq!(
        api.result(&job, JOB_LIMIT).await?["aggregate"]["hits"],
        SHARDS
    );
    nodes.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn job_survives_lossy_failover_and_connection_exhaustion() -> Result<()> {
    let mut postgres = Postgres::start();
    let mut nodes = Nodes::without_workers(&postgres)?;
    let api = nodes.servers[0].api();
    let invite = api.invite()?;
    for node_index in 0..SERVERS {
        let base = nodes.servers[node_index].base().to_owned();
        nodes.add_worker(&base, &invite, 1, steady_kernel(Duration::from_millis(1)))?;
    }
    let job = api.run_js(&counting(SHARDS))?;
    let path = format!("/api/jobs/{job}");
    let completed =
        |state: &serde_json::Value| state["task"]["shards"]["completed"].as_u64().unwrap_or(0);
    until(&api, &path, |state| completed(state) > 0).await?;
    postgres.make_standby()?;
    let kept = completed(&api.job(&job)?);
    until(&api, &path, |state| completed(state) > kept + SHARDS / 20).await?;
    postgres.fail_over()?;
    tokio::time::sleep(PROPAGATION_TIME * 2).await;

    postgres.kill()?;
    postgres.start_again_with(&["--max_connections=2", "--superuser_reserved_connections=0"])?;
    tokio::time::sleep(PROPAGATION_TIME * 3).await;
    postgres.kill()?;
    postgres.restart()?;
    let has_ended =
        |state: &serde_json::Value| state["status"] == "done" || state["status"] == "failed";
    until(&api, &path, has_ended).await?;
    assert_eq!(
        api.result(&job, JOB_LIMIT).await?["aggregate"]["hits"],
        SHARDS
    );
    nodes.end().await
}

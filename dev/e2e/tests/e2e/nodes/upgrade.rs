//! Rolling upgrade during a job, behind a real nginx configured as in `docs/SCALING.md`.

use std::fs;
use std::net::TcpStream;
use std::process::Command;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use testkit::machine::run_on_machine;
use testkit::postgres::Postgres;
use testkit::process::OwnedProcess;
use testkit::{ApiClient, artifacts};
use tokio::runtime::Runtime;

use super::{Nodes, SERVERS, counting, steady_kernel, until};
use crate::cluster::{JOB_LIMIT, KEY};

const GUIDE: &str = include_str!("../../../../../docs/SCALING.md");
/// The environment variable with the path of an earlier server binary to upgrade from.
const EARLIER: &str = "EARLIER_SERVER";
/// The address of the guide's nginx.
const FRONT: &str = "http://127.0.0.1";
const SHARDS: u64 = 60_000;
const SHARD_TIME: Duration = Duration::from_micros(500);
/// The work that a device may lose per move: it keeps computing until it learns that its node is draining.
const MAX_LOST: Duration = Duration::from_millis(500);
/// The timeout for a tenth of the job, which normally takes three seconds.
const PROGRESS_TIMEOUT: Duration = Duration::from_secs(40);

/// Returns the guide's nginx configuration, with the test nodes' addresses.
fn site(nodes: &Nodes) -> Result<String> {
    let block = GUIDE.split("```nginx\n").nth(1);
    let block = block.and_then(|rest| rest.split("```").next());
    let block = block.context("the guide has a block for nginx")?;
    let (mut lines, mut servers) = (Vec::new(), nodes.servers.iter());
    for line in block.lines() {
        if !line.trim_start().starts_with("server 10.0.0.") {
            lines.push(line.to_owned());
        } else if let Some(server) = servers.next() {
            lines.push(format!("server {};", server.address()?));
        }
    }
    ensure!(servers.next().is_none(), "the guide has too few servers");
    let site = lines.join("\n");
    Ok(format!(
        "events {{}}\nhttp {{\naccess_log off;\n{site}\n}}\n"
    ))
}

async fn upgrade() -> Result<()> {
    let postgres = Postgres::start();
    let mut nodes = Nodes::set_up(&postgres, |setup| match std::env::var_os(EARLIER) {
        Some(program) => setup.binary(program.into()),
        None => setup,
    })?;
    fs::write("/etc/nginx/nginx.conf", site(&nodes)?)?;
    let mut nginx = Command::new("nginx");
    let _nginx = OwnedProcess::spawn(nginx.args(["-g", "daemon off;"]))?;
    while TcpStream::connect(("127.0.0.1", 80)).is_err() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let api = ApiClient::new(FRONT, KEY);
    until(&api, "/api/nodes", |list| list["nodes"].is_array()).await?;

    let invite = api.invite()?;
    let counters =
        (0..SERVERS).map(|_| nodes.add_worker(FRONT, &invite, 1, steady_kernel(SHARD_TIME)));
    let counters = counters.collect::<Result<Vec<_>>>()?;
    let id = api.run_js(&counting(SHARDS))?;
    let completed = || {
        let state = api.job(&id).ok()?;
        state["task"]["shards"]["completed"].as_u64()
    };
    for node_index in 0..SERVERS {
        let (before, since) = (completed().unwrap_or(0), Instant::now());
        while completed().is_none_or(|now| now < before + SHARDS / 10) {
            ensure!(
                since.elapsed() < PROGRESS_TIMEOUT,
                "no progress: {:?}",
                api.get("/api/nodes")
            );
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        let ended = nodes.setup(node_index)?.arg("drain").run_until_exit()?;
        ensure!(ended.status.success(), "{ended:?}");
        ensure!(ended.stdout.starts_with("Drained: "), "{ended:?}");
        let program = artifacts::program("cluster-server")?;
        nodes.servers[node_index].set_up(|setup| setup.binary(program));
        nodes.servers[node_index].restart()?;
    }
    let result = api.result(&id, JOB_LIMIT).await?;
    ensure!(result["aggregate"]["hits"] == SHARDS, "{result}");
    let computed: u64 = counters
        .iter()
        .map(|it| it.computed.load(Ordering::Relaxed))
        .sum();
    let lost = SHARD_TIME * u32::try_from(computed - SHARDS)?;
    // In the worst case, every device is on the drained node each time.
    let moves = u32::try_from(SERVERS * SERVERS)?;
    ensure!(lost < MAX_LOST * moves, "{lost:?} of work was lost");
    nodes.end().await
}

#[test]
fn rolling_upgrade_behind_nginx_loses_little_work() {
    run_on_machine(&["nginx", "nginx-common"], || {
        Runtime::new().unwrap().block_on(upgrade()).unwrap();
    });
}

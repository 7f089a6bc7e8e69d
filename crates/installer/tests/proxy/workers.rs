//! Tests of worker connections while the operator reloads Caddy for another site.

use std::fs;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use installer::changes::Changes;
use installer::proxy::{self, Mode};
use serde_json::json;
use testkit::artifacts::{self, program};
use testkit::machine::run_on_machine;
use testkit::native_worker::{
    WorkerCounters, WorkerOptions, run_worker, signing_key, trivial_kernel,
};
use testkit::{ApiClient, ServerProcess, ServerSetup};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::site::DOMAIN;
use crate::{caddy, find, wanted};

const KEY: &str = "000102030405060708090a0b0c0d0e0f";
const WORKERS: u64 = 2_000;
/// So many that the job lasts while everybody comes back.
const SHARDS: u64 = 400_000;
const LIMIT: Duration = Duration::from_secs(500);

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn workers_reconnect_after_old_caddy_reloads() {
    run_on_machine(&["caddy"], || reload_with_workers(true));
}

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn workers_stay_connected_when_newer_caddy_reloads() {
    run_on_machine(&["caddy"], || {
        let newer = artifacts::newer_caddy().unwrap();
        fs::copy(newer, "/usr/bin/caddy").unwrap();
        reload_with_workers(false);
    });
}

/// Reloads Caddy in the middle of a job. Workers are cut off and all come back, or none notices; nothing that one has
/// computed is lost.
fn reload_with_workers(cuts: bool) {
    let mut hosts = fs::read_to_string("/etc/hosts").unwrap();
    hosts.push_str(&format!("\n127.0.0.1 {DOMAIN}\n"));
    fs::write("/etc/hosts", hosts).unwrap();
    let server = serve();
    let _caddy = caddy::start(&format!("http://{DOMAIN} {{\n}}\n"));
    let site = crate::site::Site::plain("127.0.0.1:80".parse().unwrap());
    site.wait_for("/", |response| response.status == 200);
    let wanted = wanted(Mode::Auto);
    proxy::install(&wanted, &find(&wanted), &mut Changes::new()).unwrap();
    site.wait_for("/cluster/readyz", |response| {
        response.head.contains("nosniff")
    });

    let runtime = tokio::runtime::Runtime::new().unwrap();
    runtime.block_on(work(&format!("http://{DOMAIN}/cluster"), cuts));
    drop(server);
}

fn serve() -> ServerProcess {
    let directory = std::path::Path::new("/srv/cluster");
    fs::create_dir_all(directory).unwrap();
    let setup = ServerSetup::new(program("cluster-server").unwrap(), directory, KEY).unwrap();
    let setup = setup
        .port(18080)
        .env("BASE_PATH", "/cluster")
        .env("TRUST_PROXY", "1");
    // All of them come from one address.
    let setup = setup.env("WS_MAX_CONNECTIONS_PER_IP", WORKERS.to_string());
    setup.env("API_RATE_LIMIT_MAX", "1000000").start().unwrap()
}

async fn work(base: &str, cuts: bool) {
    let api = ApiClient::new(base, KEY);
    let invite = api.invite().unwrap()["inviteToken"]
        .as_str()
        .unwrap()
        .to_owned();
    let signing_key = signing_key(base).unwrap();
    let stop = CancellationToken::new();
    let mut workers = JoinSet::new();
    let counters: Vec<Arc<WorkerCounters>> = (0..WORKERS).map(|_| Arc::default()).collect();
    for (index, counters) in counters.iter().enumerate() {
        let options = WorkerOptions {
            base: base.into(),
            invite: invite.clone(),
            signing_key: signing_key.clone(),
            name: format!("native-{index}"),
            slots: 1,
            kernel: Some(trivial_kernel()),
        };
        workers.spawn(run_worker(options, Arc::clone(counters), stop.clone()));
    }
    api.joined(WORKERS, LIMIT).await.unwrap();
    let sum = |count: fn(&WorkerCounters) -> &AtomicU64| -> u64 {
        let counts = counters.iter().map(|it| count(it).load(Ordering::Relaxed));
        counts.sum()
    };
    let job = api
        .run_js(&json!({
            "code": "return {hits: 785, samples: __BRAIN__.units}",
            "executionModel": "sharded", "allowDowngrade": false,
            "shardConfig": {"totalUnits": SHARDS, "unitsPerShard": 1},
            "reducer": {"type": "sum", "fields": ["hits", "samples"]},
        }))
        .unwrap();
    while sum(|it| &it.computed) < SHARDS / 20 {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let joined = sum(|it| &it.joins);
    let mut reload = Command::new("caddy");
    let reloaded = reload
        .args(["reload", "--force", "--config", "/etc/caddy/Caddyfile"])
        .env("NAME", DOMAIN)
        .status();
    assert!(reloaded.unwrap().success());
    let in_between = sum(|it| &it.computed);
    assert!(in_between < SHARDS, "the job was over before the reload");

    let result = api.result(&job, LIMIT).await.unwrap();
    assert_eq!(
        result["aggregate"],
        json!({"hits": SHARDS * 785, "samples": SHARDS})
    );
    let expected = if cuts { joined + WORKERS } else { joined };
    while sum(|it| &it.joins) < expected {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let (computed, joins) = (sum(|it| &it.computed), sum(|it| &it.joins));
    eprintln!(
        "{WORKERS} workers; reloaded after {in_between} of {SHARDS} shards; {computed} computed; {joined} joins \
         before, {joins} in all"
    );
    assert!(cuts || joins == joined, "a worker was disconnected");
    stop.cancel();
    while let Some(ended) = workers.join_next().await {
        ended.unwrap().unwrap();
    }
}

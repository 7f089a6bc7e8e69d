//! Several nodes on one PostgreSQL database. They are stopped, killed, and suspended until the others time
//! them out; every node still returns exact results.

mod checks;
mod commands;
mod dashboard;
mod everywhere;
mod groups;
mod limits;
mod moving;
mod oldest_browsers;
mod outages;
mod rotation;
mod sweeps;
mod uneven;
mod upgrade;

use std::fs;
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use tempfile::TempDir;
use testkit::native_worker::{
    Kernel, WorkerCounters, WorkerOptions, returned, run_worker, signing_key,
};
use testkit::postgres::Postgres;
use testkit::{ApiClient, Browser, BrowserKind, ServerProcess, ServerSetup, WorkerTab};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::cluster::{JOB_LIMIT, setup, sharded};
use crate::crash::{REDUCTIONS, Rng, SubmittedJob, kernel};

const SERVERS: usize = 3;
/// The number of node failures, each preceded by new jobs.
const KILLS: u64 = 6;
const PAUSE: Duration = Duration::from_millis(100);
/// Longer than the node timeout.
const AWAY: Duration = Duration::from_secs(7);
/// The usual time in which a change on one node reaches the others.
const PROPAGATION_TIME: Duration = Duration::from_secs(1);

/// Several nodes on one database, and their native workers.
struct Nodes {
    servers: Vec<ServerProcess>,
    workers: Vec<JoinHandle<Result<()>>>,
    stop: CancellationToken,
    url: String,
    /// Declared last, so that the directories are removed after the servers have exited.
    data: Vec<TempDir>,
}

impl Nodes {
    fn start(postgres: &Postgres) -> Result<Self> {
        let mut nodes = Self::without_workers(postgres)?;
        nodes.join()?;
        Ok(nodes)
    }

    fn without_workers(postgres: &Postgres) -> Result<Self> {
        Self::set_up(postgres, |setup| setup)
    }

    /// Starts the nodes with custom settings and no workers.
    fn set_up(postgres: &Postgres, change: impl Fn(ServerSetup) -> ServerSetup) -> Result<Self> {
        let url = postgres.create_database()?;
        let (mut servers, mut data) = (Vec::new(), Vec::new());
        for number in 0..SERVERS {
            let directory = TempDir::with_prefix("cluster-node-")?;
            if number > 0 {
                let first: &TempDir = &data[0];
                fs::copy(
                    first.path().join("secrets.env"),
                    directory.path().join("secrets.env"),
                )?;
            }
            let setup = setup(&directory)?
                .env("DATABASE_URL", &url)
                .env("TRUST_PROXY", "1");
            servers.push(change(setup.env("RECLAIM_SEC", "1")).start()?);
            data.push(directory);
        }
        Ok(Self {
            servers,
            workers: Vec::new(),
            stop: CancellationToken::new(),
            url,
            data,
        })
    }

    /// Returns the base configuration of one node.
    fn setup(&self, node_index: usize) -> Result<ServerSetup> {
        Ok(setup(&self.data[node_index])?.env("DATABASE_URL", &self.url))
    }

    /// Adds one worker to each node.
    fn join(&mut self) -> Result<()> {
        let invite = self.servers[0].api().invite()?;
        for node_index in 0..SERVERS {
            let base = self.servers[node_index].base().to_owned();
            self.add_worker(&base, &invite, 2, kernel())?;
        }
        Ok(())
    }

    /// Starts a worker named `native-N`, and returns its counters.
    fn add_worker(
        &mut self,
        base: &str,
        invite: &Value,
        slots: u16,
        kernel: Kernel,
    ) -> Result<Arc<WorkerCounters>> {
        let options = WorkerOptions {
            base: base.into(),
            invite: invite["inviteToken"].as_str().unwrap_or_default().into(),
            signing_key: signing_key(base)?,
            name: format!("native-{}", self.workers.len()),
            slots,
            kernel: Some(kernel),
        };
        let counters = Arc::<WorkerCounters>::default();
        let running = run_worker(options, Arc::clone(&counters), self.stop.clone());
        self.workers.push(tokio::spawn(running));
        Ok(counters)
    }

    /// Waits until every node has seen a heartbeat from all nodes.
    async fn wait_for_heartbeats(&self) -> Result<()> {
        for server in &self.servers {
            let has_beaten = |node: &Value| node["url"] != "";
            until(&server.api(), "/api/nodes", |list| {
                let nodes = list["nodes"].as_array();
                nodes.is_some_and(|it| it.len() == SERVERS && it.iter().all(has_beaten))
            })
            .await?;
        }
        tokio::time::sleep(PROPAGATION_TIME).await;
        Ok(())
    }

    fn api(&self, rng: &mut Rng) -> ApiClient {
        self.servers[rng.below(SERVERS as u64) as usize].api()
    }

    async fn end(self) -> Result<()> {
        self.stop.cancel();
        for worker in self.workers {
            worker.await??;
        }
        Ok(())
    }
}

/// Returns a kernel that takes `time` per shard and reports one hit.
fn steady_kernel(time: Duration) -> Kernel {
    Arc::new(move |_, _| {
        std::thread::sleep(time);
        returned(r#"{"hits":1,"samples":1}"#.into(), time)
    })
}

/// Returns a job whose shards each report one hit, on a tab or with [`steady_kernel`].
fn counting(shards: u64) -> Value {
    sharded("return {hits: 1, samples: 1}", shards, 1)
}

/// Polls `path` until the response satisfies `is_wanted`, and returns the time taken.
pub(crate) async fn until(
    api: &ApiClient,
    path: &str,
    is_wanted: impl Fn(&Value) -> bool,
) -> Result<Duration> {
    let since = Instant::now();
    loop {
        // A restarting node does not listen for a moment.
        let state = api.get(path).map_or(Value::Null, |response| response.body);
        if is_wanted(&state) {
            return Ok(since.elapsed());
        }
        ensure!(since.elapsed() < JOB_LIMIT, "{path} stays {state}");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn results_stay_exact_through_node_failures() -> Result<()> {
    let postgres = Postgres::start();
    let mut nodes = Nodes::start(&postgres)?;
    let mut rng = Rng(7);
    let mut jobs = Vec::new();
    for round in 0..KILLS {
        for reduction in REDUCTIONS {
            // A restarting node rejects requests for a moment, so try another, as a client would.
            let submitted = (0..20).find_map(|_| {
                let job = SubmittedJob::submit(&nodes.api(&mut rng), round, reduction);
                job.inspect_err(|_| std::thread::sleep(PAUSE)).ok()
            });
            jobs.push(submitted.context("no server takes jobs")?);
        }
        tokio::time::sleep(Duration::from_millis(rng.below(700))).await;
        let node_index = rng.below(SERVERS as u64) as usize;
        if round == 1 {
            nodes.servers[node_index].stop()?;
            nodes.servers[node_index].restart()?;
        } else if round == KILLS / 2 {
            tokio::task::block_in_place(|| nodes.servers[node_index].freeze(AWAY))?;
        } else {
            nodes.servers[node_index].kill()?;
            nodes.servers[node_index].restart()?;
        }
    }
    for job in &jobs {
        let api = nodes.api(&mut rng);
        until(&api, &format!("/api/jobs/{}", job.id), |state| {
            state["status"] == "done"
        })
        .await?;
        job.check(&api.result(&job.id, JOB_LIMIT).await?)?;
    }
    let api = nodes.api(&mut rng);
    until(&api, "/api/nodes", |list| {
        list["nodes"]
            .as_array()
            .is_some_and(|it| it.len() == SERVERS)
    })
    .await?;
    nodes.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn job_controls_and_keys_propagate_between_nodes() -> Result<()> {
    let postgres = Postgres::start();
    let nodes = Nodes::start(&postgres)?;
    let [one, two, three] = [0, 1, 2].map(|node_index| nodes.servers[node_index].api());
    let id = one.run_js(&json!({
        "code": "return {n: 1}", "args": {"salt": 1}, "reducer": {"type": "sum", "fields": ["n"]},
        "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": 100_000_000, "unitsPerShard": 1},
    }))?;
    let path = format!("/api/jobs/{id}");
    let completed = |state: &Value| state["task"]["shards"]["completed"].as_u64().unwrap_or(0);
    until(&three, &path, |state| completed(state) > 100).await?;
    // Each node has one worker with two slots.
    let holds_slots_elsewhere = |keys: &Value| keys["slots"][0]["held"].as_u64() > Some(2);
    until(&one, "/api/keys", holds_slots_elsewhere).await?;

    two.post(&format!("{path}/pause"), &json!({}))?;
    for api in [&one, &three] {
        until(api, &path, |state| state["controlState"] == "paused").await?;
    }
    three.post(&format!("{path}/resume"), &json!({}))?;
    let before = completed(&one.job(&id)?);
    until(&one, &path, |state| completed(state) > before + 100).await?;
    one.cancel(&id)?;
    for api in [&two, &three] {
        until(api, &path, |state| state["controlState"] == "cancelled").await?;
    }

    // A key created on one node works on the others, until any node deletes it.
    let key = one.post("/api/keys", &json!({"name": "room", "role": "read"}))?;
    let key = key.body["key"].as_str().context("a key")?;
    let guest = ApiClient::new(nodes.servers[1].base(), key);
    until(&guest, "/api/jobs", |response| response["jobs"].is_array()).await?;
    three.delete("/api/keys/room")?;
    until(&guest, "/api/jobs", |response| response["jobs"].is_null()).await?;
    nodes.end().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn devices_process_a_dataset_uploaded_to_another_node() -> Result<()> {
    let postgres = Postgres::start();
    let nodes = Nodes::without_workers(&postgres)?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::join(&browser, &nodes.servers[0].api().invite_url()?).await?;
    let items: Vec<Value> = (0..3_000).map(|n| json!({"n": n})).collect();
    let dataset = nodes.servers[1]
        .api()
        .post("/api/datasets", &json!(items))?;
    let dataset = dataset.body["dataset"]
        .as_str()
        .context("a dataset")?
        .to_owned();
    // The dataset was uploaded to node 1, so submit through the other two.
    for asked in [0, 2] {
        let api = nodes.servers[asked].api();
        let job = api.post(
            "/api/jobs/run",
            &json!({"code": "return item.n * 2", "items": dataset}),
        )?;
        let job = job.body["jobId"]
            .as_str()
            .with_context(|| format!("{job:?}"))?;
        let path = format!("/api/jobs/{job}");
        until(&api, &path, |state| state["status"] == "done").await?;
        let results = nodes.servers[1]
            .api()
            .get(&format!("{path}/results?format=json"))?;
        let results = results.body.as_array().context("a list")?.clone();
        let sum: u64 = results
            .iter()
            .filter_map(|it| it["value"].as_u64().or_else(|| it.as_u64()))
            .sum();
        assert_eq!(
            (results.len(), sum),
            (3_000, 2_999 * 3_000),
            "{:?}",
            results.first()
        );
    }
    let since = Instant::now();
    while tab.done_count().await? == 0 {
        ensure!(since.elapsed() < JOB_LIMIT, "the tab has done nothing");
        tokio::time::sleep(PAUSE).await;
    }
    browser.close().await
}

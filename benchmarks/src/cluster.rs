//! A server with native workers, and measurements of a job on it.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use testkit::native_worker::{
    Kernel, Traffic, WorkerCounters, WorkerOptions, run_worker, signing_key,
};
use testkit::process_stat::CpuTime;
use testkit::{ApiClient, ServerProcess};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::job;

pub(crate) const LIMIT: Duration = Duration::from_secs(600);
/// Interval between API calls while a job runs.
const CALL_EVERY: Duration = Duration::from_millis(10);
/// Number of workers that join at the same time.
const WAVE: usize = 256;

/// A server and its native workers.
pub(crate) struct Cluster {
    pub(crate) server: ServerProcess,
    counters: Vec<Arc<WorkerCounters>>,
    workers: JoinSet<Result<()>>,
    stop: CancellationToken,
}

/// The configuration of a group of native workers.
#[derive(Clone)]
pub(crate) struct WorkerGroup {
    pub(crate) count: usize,
    pub(crate) slots: u16,
    /// `None` for workers that accept shards but never run them.
    pub(crate) kernel: Option<Kernel>,
}

/// Measurements of one job.
#[derive(Debug)]
pub(crate) struct Measured {
    pub(crate) shards: f64,
    pub(crate) seconds: f64,
    pub(crate) server_cpu: f64,
    /// API response times during the job, sorted.
    pub(crate) api_ms: Vec<f64>,
    pub(crate) up: Volume,
    pub(crate) down: Volume,
}

/// Frames and bytes of one direction.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Volume {
    pub(crate) frames: f64,
    pub(crate) bytes: f64,
}

impl Cluster {
    /// Starts the workers, and waits until all have joined.
    pub(crate) async fn start(server: ServerProcess, group: &WorkerGroup) -> Result<Self> {
        let invite = server.api().invite()?["inviteToken"]
            .as_str()
            .context("a token")?
            .to_owned();
        Self::start_with(server, group, &invite, "").await
    }

    /// Like [`Self::start`], but with an existing invite, and with `names` in the workers' names to keep them unique.
    pub(crate) async fn start_with(
        server: ServerProcess,
        group: &WorkerGroup,
        invite: &str,
        names: &str,
    ) -> Result<Self> {
        let signing_key = signing_key(server.base())?;
        let mut cluster = Self {
            server,
            counters: Vec::new(),
            workers: JoinSet::new(),
            stop: CancellationToken::new(),
        };
        for index in 0..group.count {
            let options = WorkerOptions {
                base: cluster.server.base().to_owned(),
                invite: invite.to_owned(),
                signing_key: signing_key.clone(),
                name: format!("native-{names}{index}"),
                slots: group.slots,
                kernel: group.kernel.clone(),
            };
            let counters = Arc::<WorkerCounters>::default();
            cluster.counters.push(counters.clone());
            let worker = run_worker(options, counters, cluster.stop.clone());
            cluster.workers.spawn(worker);
            if (index + 1) % WAVE == 0 || index + 1 == group.count {
                cluster.all_joined().await?;
            }
        }
        Ok(cluster)
    }

    async fn all_joined(&self) -> Result<()> {
        let deadline = Instant::now() + LIMIT;
        let is_in = |worker: &Arc<WorkerCounters>| worker.joins.load(Ordering::Relaxed) > 0;
        while !self.counters.iter().rev().take(WAVE).all(is_in) {
            ensure!(Instant::now() < deadline, "not all workers could join");
            tokio::time::sleep(Duration::from_millis(2)).await;
        }
        Ok(())
    }

    pub(crate) fn api(&self) -> ApiClient {
        self.server.api()
    }

    /// Runs a trivial job and checks its result.
    pub(crate) async fn measure(&self, shards: u64) -> Result<Measured> {
        let request = job::trivial(shards)?;
        self.measure_job(shards, |api| api.submit(&request)).await
    }

    /// Like [`Self::measure`], but with the redundancy rule `rule`.
    pub(crate) async fn measure_checked(&self, shards: u64, rule: &str) -> Result<Measured> {
        let request = job::checked(shards, rule);
        let submit = |api: &ApiClient| {
            let accepted = api.post("/api/jobs/run", &request)?;
            let id = accepted.body["jobId"].as_str().context("an id")?;
            Ok(id.to_owned())
        };
        self.measure_job(shards, submit).await
    }

    async fn measure_job(
        &self,
        shards: u64,
        submit: impl Fn(&ApiClient) -> Result<String>,
    ) -> Result<Measured> {
        let api = self.api();
        let (up, down) = (self.volume(|it| &it.sent), self.volume(|it| &it.received));
        let cpu = CpuTime::of(self.server.id())?;
        let started = Instant::now();
        let id = submit(&api)?;
        let calls = tokio::task::spawn_blocking({
            let (api, id) = (api.clone(), id.clone());
            move || follow(&api, &id)
        });
        let api_ms = calls.await??;
        let seconds = started.elapsed().as_secs_f64();
        job::check(shards, &api.result(&id, LIMIT).await?)?;
        Ok(Measured {
            shards: shards as f64,
            seconds,
            server_cpu: CpuTime::of(self.server.id())?.seconds_since(&cpu),
            api_ms,
            up: self.volume(|it| &it.sent).since(up),
            down: self.volume(|it| &it.received).since(down),
        })
    }

    /// Stops the workers and the server.
    pub(crate) async fn stop(mut self) -> Result<()> {
        self.stop.cancel();
        while let Some(worker) = self.workers.join_next().await {
            worker??;
        }
        ensure!(self.server.stop()?.success(), "the server stops in order");
        Ok(())
    }

    /// Returns the total bytes that the workers have received.
    pub(crate) fn received_bytes(&self) -> f64 {
        self.volume(|it| &it.received).bytes
    }

    fn volume(&self, direction: impl Fn(&WorkerCounters) -> &Traffic) -> Volume {
        let sum = |count: fn(&Traffic) -> u64| {
            let counts = self.counters.iter().map(|worker| count(direction(worker)));
            counts.sum::<u64>() as f64
        };
        Volume {
            frames: sum(|it| it.frames.load(Ordering::Relaxed)),
            bytes: sum(|it| it.bytes.load(Ordering::Relaxed)),
        }
    }
}

impl Volume {
    fn since(self, before: Self) -> Self {
        Self {
            frames: self.frames - before.frames,
            bytes: self.bytes - before.bytes,
        }
    }
}

/// Polls a job until it is done. Returns the sorted response times in milliseconds.
fn follow(api: &ApiClient, job: &str) -> Result<Vec<f64>> {
    let deadline = Instant::now() + LIMIT;
    let mut times = Vec::new();
    loop {
        let asked = Instant::now();
        let state = api.job(job)?;
        times.push(asked.elapsed().as_secs_f64() * 1e3);
        if is_done(&state)? {
            break;
        }
        ensure!(
            Instant::now() < deadline,
            "not done after {LIMIT:?}: {state}"
        );
        std::thread::sleep(CALL_EVERY);
    }
    times.sort_by(f64::total_cmp);
    Ok(times)
}

/// Whether a job is done. A failed job is an error.
pub(crate) fn is_done(state: &Value) -> Result<bool> {
    ensure!(
        state["status"] != json!("failed"),
        "the job failed: {state}"
    );
    Ok(state["status"] == json!("done"))
}

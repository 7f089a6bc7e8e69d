//! Several nodes on PostgreSQL against one server on SQLite, with the same job and worker count on one
//! machine.

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;
use testkit::native_worker::trivial_kernel;
use testkit::postgres::Postgres;
use testkit::process_stat::CpuTime;

use crate::cluster::{Cluster, LIMIT, WorkerGroup};
use crate::job;
use crate::report::Figure;
use crate::setting::Setting;

const SHARDS: u64 = 4_000_000;
/// Total number of workers across all nodes. The goals were set for this number.
const WORKERS: usize = crate::rates::WORKERS;
/// Each configuration's label and its number of PostgreSQL nodes; 0 means one server on SQLite.
const SIDES: [(&str, usize); 4] = [
    ("one server with a file", 0),
    ("one server", 1),
    ("2 servers", 2),
    ("4 servers", 4),
];
/// Goals: one node's rate as a percentage of SQLite's, four nodes' CPU per shard as a percentage of one node's, and
/// transactions per million shards.
const KEPT_PERCENT: f64 = 70.0;
const COST_PERCENT: f64 = 115.0;
const TRANSACTIONS: f64 = 500.0;
/// Failover goal: five seconds to detect a dead node, plus two.
const HEALED_SECONDS: f64 = 7.0;

/// Nodes that each have an equal share of the workers.
struct Nodes {
    clusters: Vec<Cluster>,
    directories: Vec<TempDir>,
}

/// Measurements of one job.
struct Run {
    rate: f64,
    /// CPU microseconds per shard, summed over all nodes.
    cpu_us: f64,
    transactions: f64,
}

impl Nodes {
    async fn start(setting: &Setting, database: Option<&str>, count: usize) -> Result<Self> {
        let mut nodes = Self {
            clusters: Vec::new(),
            directories: Vec::new(),
        };
        let mut servers = Vec::new();
        for number in 0..count {
            let directory = setting.directory()?;
            if let Some(first) = nodes.directories.first() {
                let secrets = "secrets.env";
                fs::copy(first.path().join(secrets), directory.path().join(secrets))?;
            }
            let mut setup = setting.server(directory.path(), WORKERS)?;
            if let Some(url) = database {
                setup = setup.env("DATABASE_URL", url);
            }
            servers.push(setup.start().with_context(|| format!("server {number}"))?);
            nodes.directories.push(directory);
        }
        let invite = servers[0].api().invite()?;
        let invite = invite["inviteToken"]
            .as_str()
            .context("a token")?
            .to_owned();
        for (server, number) in servers.into_iter().zip(0..) {
            let group = WorkerGroup {
                count: WORKERS / count,
                slots: 1,
                kernel: Some(trivial_kernel()),
            };
            let names = format!("{number}-");
            let cluster = Cluster::start_with(server, &group, &invite, &names).await?;
            nodes.clusters.push(cluster);
        }
        Ok(nodes)
    }

    async fn run(&self, shards: u64, postgres: Option<(&Postgres, &str)>) -> Result<Run> {
        let committed = |of: Option<(&Postgres, &str)>| match of {
            Some((postgres, url)) => postgres.transactions(url),
            None => Ok(0),
        };
        let cpu: Vec<CpuTime> = self.cpu()?;
        let before = committed(postgres)?;
        let started = Instant::now();
        let api = self.clusters[0].api();
        let id = api.submit(&job::trivial(shards)?)?;
        job::check(shards, &api.result(&id, LIMIT).await?)?;
        let seconds = started.elapsed().as_secs_f64();
        let spent = self.cpu()?.into_iter().zip(&cpu);
        let spent: f64 = spent.map(|(now, before)| now.seconds_since(before)).sum();
        // PostgreSQL publishes a session's transaction count only after the session has been idle briefly.
        tokio::time::sleep(Duration::from_secs(1)).await;
        Ok(Run {
            rate: shards as f64 / seconds,
            cpu_us: 1e6 * spent / shards as f64,
            transactions: (committed(postgres)? - before) as f64 * 1e6 / shards as f64,
        })
    }

    fn cpu(&self) -> Result<Vec<CpuTime>> {
        let clusters = self.clusters.iter();
        clusters.map(|it| CpuTime::of(it.server.id())).collect()
    }

    async fn stop(self) -> Result<()> {
        for cluster in self.clusters {
            cluster.stop().await?;
        }
        Ok(())
    }
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let Some(postgres) = Postgres::start_durable() else {
        return Ok(Vec::new());
    };
    let shards = setting.pick(SHARDS, 10_000);
    let mut sides = Vec::new();
    for (label, count) in SIDES.into_iter().take(setting.pick(4, 2)) {
        let url = (count > 0)
            .then(|| postgres.create_database())
            .transpose()?;
        let nodes = Nodes::start(setting, url.as_deref(), count.max(1)).await?;
        nodes.run(shards / 10, None).await?;
        sides.push((label, url, nodes, Vec::new()));
    }
    // Interleave the configurations, because the machine's speed varies. The idle ones use about 1 % of it.
    for _ in 0..setting.pick(5, 1) {
        for (_, url, nodes, runs) in &mut sides {
            runs.push(
                nodes
                    .run(shards, url.as_deref().map(|url| (&postgres, url)))
                    .await?,
            );
        }
    }
    let (mut figures, mut rates, mut costs) = (Vec::new(), Vec::new(), Vec::new());
    for (label, url, nodes, runs) in sides {
        nodes.stop().await?;
        let of = |value: fn(&Run) -> f64| runs.iter().map(value).collect::<Vec<f64>>();
        rates.push(of(|run| run.rate));
        costs.push(of(|run| run.cpu_us));
        figures.push(Figure::high(label, "shards/s", of(|run| run.rate)));
        figures.push(Figure::low(
            format!("{label}: server"),
            "µs a shard",
            of(|run| run.cpu_us),
        ));
        if url.is_some() {
            let what = format!("{label}: transactions");
            let figure = Figure::low(what, "a million shards", of(|run| run.transactions));
            figures.push(figure.goal(TRANSACTIONS));
        }
    }
    let percent =
        |part: &[f64], whole: &[f64]| part.iter().zip(whole).map(|(a, b)| 100.0 * a / b).collect();
    let kept = percent(&rates[1], &rates[0]);
    figures.push(Figure::high("one server, of one with a file", "%", kept).goal(KEPT_PERCENT));
    if let (Some(four), Some(one)) = (costs.get(3), costs.get(1)) {
        figures.push(
            Figure::low("a shard at 4 servers, of one", "%", percent(four, one)).goal(COST_PERCENT),
        );
        let healed = heal(setting, &postgres).await?;
        let figure = Figure::low("until a dead server's work goes on", "s", vec![healed]);
        figures.push(figure.goal(HEALED_SECONDS));
    }
    Ok(figures)
}

/// Kills one of two nodes in the middle of a job. Returns the seconds until the other node has dropped it from the node
/// list.
async fn heal(setting: &Setting, postgres: &Postgres) -> Result<f64> {
    let url = postgres.create_database()?;
    let mut nodes = Nodes::start(setting, Some(&url), 2).await?;
    let api = nodes.clusters[1].api();
    let id = api.submit(&job::trivial(SHARDS)?)?;
    api.completed(&id, SHARDS / 10, LIMIT).await?;
    nodes.clusters[0].server.kill()?;
    let killed = Instant::now();
    let is_known = |count: usize| {
        let nodes = api.get("/api/nodes").ok();
        let nodes = nodes.and_then(|it| it.body["nodes"].as_array().map(Vec::len));
        nodes == Some(count)
    };
    while !is_known(1) {
        ensure!(
            killed.elapsed() < LIMIT,
            "the dead server is never given up"
        );
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    let healed = killed.elapsed().as_secs_f64();
    job::check(SHARDS, &api.result(&id, LIMIT).await?)?;
    Ok(healed)
}

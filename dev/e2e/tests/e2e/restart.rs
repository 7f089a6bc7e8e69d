//! `kill -9` of the server in mid-job: the tabs come back by themselves, and nothing is lost or
//! counted twice.

use anyhow::Result;
use serde_json::json;
use testkit::kernels::pi_hits;
use testkit::postgres::Postgres;
use testkit::{ApiClient, BrowserKind, ServerSetup, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, pi_script, sharded};

/// Console messages of Chromium and Firefox about an unreachable server.
const AWAY: &[&str] = &[
    "ERR_CONNECTION_REFUSED",
    "WebSocket connection to",
    "ERR_CONNECTION_RESET",
    "Firefox can’t establish a connection to the server",
    "was interrupted while the page was loading",
];

#[tokio::test(flavor = "multi_thread")]
async fn job_survives_two_server_kills_in_chromium() -> Result<()> {
    survives_two_kills(BrowserKind::Chromium, "1").await
}

#[cfg(feature = "webkit")]
#[tokio::test(flavor = "multi_thread")]
async fn job_survives_two_server_kills_in_webkit() -> Result<()> {
    survives_two_kills(BrowserKind::WebKit, "1").await
}

async fn survives_two_kills(kind: BrowserKind, reclaim_sec: &str) -> Result<()> {
    let settings = |setup: ServerSetup| setup.env("RECLAIM_SEC", reclaim_sec);
    let mut cluster = Cluster::start_in(kind, settings).await?;
    let tabs = cluster.join_two().await?;
    let (units, per_shard) = (80_000_000, 100_000);
    // Slow the shards down, so that the first tab to reconnect cannot finish the job before the second.
    let code = format!(
        "await new Promise(done => setTimeout(done, 20)); {}",
        pi_script()?
    );
    let job = cluster.api().run_js(&sharded(&code, units, per_shard))?;
    let mut before = 0;
    for _ in 0..2 {
        before = completed_more(&cluster.api(), &job, before).await?;
        cluster.server.kill()?;
        cluster.server.restart()?;
        let kept = shards_done(&cluster.api(), &job)?;
        assert!(
            kept >= before,
            "{before} shards were shown as done, {kept} are left"
        );
        for tab in &tabs {
            tab.wait_for_state(&["idle", "running"], JOB_LIMIT).await?;
        }
        cluster.api().joined(2, JOB_LIMIT).await?;
    }
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let hits = pi_hits(0, units);
    assert_eq!(
        result["aggregate"],
        json!({"hits": hits, "samples": units}),
        "{result}"
    );
    assert_eq!(result["completedShards"], units / per_shard);
    check_tabs(&tabs)?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn acknowledged_jobs_and_results_survive_a_kill() -> Result<()> {
    let mut cluster = Cluster::start().await?;
    let waiting = cluster.api().add(2, 40)?;
    cluster.server.kill()?;
    cluster.server.restart()?;
    assert_eq!(cluster.api().job(&waiting)?["status"], "queued");
    let tab = cluster.join().await?;
    assert_eq!(cluster.api().result(&waiting, JOB_LIMIT).await?, json!(42));
    cluster.server.kill()?;
    cluster.server.restart()?;
    assert_eq!(cluster.api().job(&waiting)?["result"], json!(42));
    check_tabs(&[tab])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn sigterm_exits_cleanly_and_loses_nothing() -> Result<()> {
    let mut cluster = Cluster::start_with(|setup| setup.env("RECLAIM_SEC", "1")).await?;
    let tabs = cluster.join_two().await?;
    let units = 40_000_000;
    let job = cluster
        .api()
        .run_js(&sharded(&pi_script()?, units, 100_000))?;
    let before = completed_more(&cluster.api(), &job, 0).await?;
    let status = cluster.server.stop()?;
    assert!(status.success(), "{status}");
    cluster.server.restart()?;
    assert!(shards_done(&cluster.api(), &job)? >= before);
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let hits = pi_hits(0, units);
    assert_eq!(result["aggregate"], json!({"hits": hits, "samples": units}));
    check_tabs(&tabs)?;
    cluster.close().await
}

/// Waits until 40 more shards than `before` are completed, and returns the new count.
async fn completed_more(api: &ApiClient, job: &str, before: u64) -> Result<u64> {
    let state = api.completed(job, before + 40, JOB_LIMIT).await?;
    assert_eq!(
        state["status"], "running",
        "too quick to be killed: {state}"
    );
    Ok(state["task"]["shards"]["completed"].as_u64().unwrap())
}

fn shards_done(api: &ApiClient, job: &str) -> Result<u64> {
    let state = api.job(job)?;
    Ok(state["task"]["shards"]["completed"].as_u64().unwrap())
}

fn check_tabs(tabs: &[WorkerTab]) -> Result<()> {
    tabs.iter().try_for_each(|tab| tab.check_console(AWAY))
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn job_survives_two_server_kills() -> Result<()> {
        survives_two_kills(BrowserKind::Firefox, "1").await
    }
}

mod postgres {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn job_survives_server_and_database_kills() -> Result<()> {
        let mut postgres = Postgres::start();
        let url = postgres.create_database()?;
        let mut cluster = Cluster::start_with(|setup| {
            let setup = setup.env("DATABASE_URL", &url);
            setup.env("RECLAIM_SEC", "1")
        })
        .await?;
        let tabs = cluster.join_two().await?;
        let (units, per_shard) = (80_000_000, 100_000);
        let job = cluster
            .api()
            .run_js(&sharded(&pi_script()?, units, per_shard))?;
        let before = completed_more(&cluster.api(), &job, 0).await?;
        cluster.server.kill()?;
        cluster.server.restart()?;
        assert!(shards_done(&cluster.api(), &job)? >= before);
        completed_more(&cluster.api(), &job, before).await?;
        postgres.kill()?;
        let away = cluster.api().post("/api/jobs", &json!({"a": 1, "b": 2}))?;
        assert_eq!(away.status, 503, "{away:?}");
        postgres.restart()?;
        let result = cluster.api().result(&job, JOB_LIMIT).await?;
        let hits = pi_hits(0, units);
        assert_eq!(result["aggregate"], json!({"hits": hits, "samples": units}));
        assert_eq!(result["completedShards"], units / per_shard);
        check_tabs(&tabs)?;
        cluster.close().await
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn job_survives_two_server_kills_with_default_reclaim_time() -> Result<()> {
        survives_two_kills(BrowserKind::Chromium, "15").await
    }
}

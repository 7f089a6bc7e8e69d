//! A real tab behind a link that is slow or keeps breaking, and the bytes that cross it under a data limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use shared::rng::{ShardRandom, shard_state};
use testkit::WorkerTab;
use testkit::page::LIMIT;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;

use crate::cluster::{Cluster, JOB_LIMIT, text};
use crate::filter::SOCKET;
use crate::volunteers::{set, until};

const MB: u64 = 1_000_000;

#[derive(Debug, Default)]
struct Link {
    /// A connection is closed once it has carried this many bytes in one direction; 0 for never.
    break_bytes: u64,
    /// The rates towards the server and from it, in bytes a second; 0 for no limit.
    uplink_rate: u64,
    downlink_rate: u64,
    /// Held for each chunk that has a rate, so that connections share it. A test holds it to stop the link.
    wire: Mutex<()>,
    carried: AtomicU64,
    sockets: AtomicU64,
}

impl Link {
    /// Opens a tab that joins through this link.
    async fn join(self, cluster: &Cluster) -> Result<(Arc<Self>, WorkerTab)> {
        let (link, server) = (Arc::new(self), cluster.server.address()?);
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let base = format!("http://{}", listener.local_addr()?);
        let shared = Arc::clone(&link);
        tokio::spawn(async move {
            while let Ok((mut near, _)) = listener.accept().await {
                let link = Arc::clone(&shared);
                tokio::spawn(async move {
                    let mut far = TcpStream::connect(server).await?;
                    let ((from_tab, to_tab), (from_server, to_server)) =
                        (near.split(), far.split());
                    tokio::select! {
                        ended = link.carry(from_tab, to_server, link.uplink_rate) => ended,
                        ended = link.carry(from_server, to_tab, link.downlink_rate) => ended,
                    }
                });
            }
        });
        let invite = cluster.api().invite_url()?;
        let invite = invite.replace(cluster.server.base(), &base);
        let tab = WorkerTab::open(&cluster.browser, &invite).await?;
        tab.start().await?;
        cluster.api().joined(1, JOB_LIMIT).await?;
        link.carried.store(0, Ordering::Relaxed);
        Ok((link, tab))
    }

    async fn carry(
        &self,
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
        rate: u64,
    ) -> std::io::Result<()> {
        let (mut buffer, mut total) = (vec![0; 1 << 14], 0);
        loop {
            let read = from.read(&mut buffer).await?;
            total += read as u64;
            if read == 0 || (1..total).contains(&self.break_bytes) {
                return Ok(());
            }
            let is_socket = buffer[..read].starts_with(SOCKET.as_bytes());
            self.sockets.fetch_add(is_socket.into(), Ordering::Relaxed);
            if let Some(ms) = (1000 * read as u64).checked_div(rate) {
                let _wire = self.wire.lock().await;
                tokio::time::sleep(Duration::from_millis(ms)).await;
            }
            self.carried.fetch_add(read as u64, Ordering::Relaxed);
            to.write_all(&buffer[..read]).await?;
        }
    }
}

fn submit(cluster: &Cluster, body: &Value) -> Result<String> {
    let created = cluster.api().post("/api/jobs/run", body)?.body;
    Ok(text(&created, "jobId")?.to_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn file_and_result_cross_a_link_that_keeps_breaking() -> Result<()> {
    let cluster = Cluster::start().await?;
    let link = Link {
        break_bytes: 12 * MB,
        ..Link::default()
    };
    let (link, _tab) = link.join(&cluster).await?;
    let file = json!("x".repeat(40 * MB as usize - 2));
    let hash = cluster.api().post("/api/files", &file)?.body["hash"].clone();
    let echo = json!({"code": "return files.a.bytes()", "files": {"a": hash}});
    let job = submit(&cluster, &echo)?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    assert_eq!(result["returnValue"], json!({"$file": hash}));
    let carried = link.carried.load(Ordering::Relaxed);
    assert!(carried <= 2 * 52 * MB, "{carried}");
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn device_stays_connected_while_its_result_takes_several_heartbeats() -> Result<()> {
    let cluster = Cluster::start_with(|setup| {
        setup
            .env("WS_HEARTBEAT_INTERVAL_MS", "5000")
            .env("WS_HEARTBEAT_TIMEOUT_MS", "2000")
    })
    .await?;
    let link = Link {
        uplink_rate: 70_000,
        ..Link::default()
    };
    let (link, _tab) = link.join(&cluster).await?;
    let job = submit(&cluster, &json!({"code": "return 'x'.repeat(900000)"}))?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    assert_eq!(text(&result, "returnValue")?.len(), 900_000);
    assert_eq!(link.sockets.load(Ordering::Relaxed), 1);
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn results_in_frames_stay_within_the_data_limit() -> Result<()> {
    let cluster = Cluster::start().await?;
    let (link, tab) = Link::default().join(&cluster).await?;
    set(tab.page(), "data-cap", "5").await?;
    let numbers = json!(Vec::from_iter(0..100));
    let dataset = cluster.api().post("/api/datasets?format=json", &numbers)?;
    let items = &dataset.body["dataset"];
    let code = "return 'x'.repeat(650000)";
    let job = submit(&cluster, &json!({"code": code, "items": items}))?;
    crate::sessions::waiting_reason(&cluster.api(), &job, "data").await?;
    let carried = link.carried.load(Ordering::Relaxed);
    assert!((4 * MB..=6 * MB).contains(&carried), "{carried}");
    cluster.close().await
}

/// Submits more work than a test has time for: large results, results in frames, and files to download.
fn submit_transfers(cluster: &Cluster) -> Result<()> {
    let api = cluster.api();
    let dataset = api.post("/api/datasets?format=json", &json!(Vec::from_iter(0..100)))?;
    for code in [
        "return new Uint8Array(5e6).fill(item)",
        "return 'x'.repeat(650000)",
    ] {
        submit(
            cluster,
            &json!({"code": code, "items": dataset.body["dataset"]}),
        )?;
    }
    for number in 0..4 {
        let file = api.upload(vec![number; 4 * MB as usize])?;
        submit(
            cluster,
            &json!({"code": "return files.a.size", "files": {"a": file}}),
        )?;
    }
    Ok(())
}

/// Waits for a status that the runtime has sent since, and returns its "Data today" in bytes.
async fn next_count(tab: &WorkerTab) -> Result<u64> {
    let uptime = json!(tab.page().text("#uptime").await?);
    let has_changed = format!("document.querySelector('#uptime').textContent !== {uptime}");
    tab.page().wait_until(&has_changed).await?;
    let shown = tab.page().text("#traffic").await?;
    let (number, unit) = shown.split_once(' ').context("a unit")?;
    Ok((number.parse::<f64>()? * if unit == "MB" { 1e6 } else { 1e3 }) as u64)
}

/// `--env SEED=…` tries another order.
#[tokio::test(flavor = "multi_thread")]
async fn data_limit_holds_through_changes_pauses_and_reloads() -> Result<()> {
    let seed = std::env::var("SEED").map_or(Ok(1), |it| it.parse())?;
    let mut random = ShardRandom::new(shard_state(seed, 0));
    let mut below = |end: u64| u64::from(random.next_u32()) % end;
    let cluster = Cluster::start().await?;
    let link = Link {
        uplink_rate: 5 * MB / 2,
        downlink_rate: 4 * MB,
        ..Link::default()
    };
    let (link, tab) = link.join(&cluster).await?;
    let (page, carried) = (tab.page(), || link.carried.load(Ordering::Relaxed));
    let press = async |id: &str| {
        page.evaluate(&format!("document.getElementById('{id}').click()"))
            .await
    };
    submit_transfers(&cluster)?;
    // The link stands still until a new limit has reached the runtime, so that the outcome does not depend on the load.
    let set_limit = async |bytes: u64| -> Result<u64> {
        let _stopped = link.wire.lock().await;
        set(page, "data-cap", &(bytes as f64 / 1e6).to_string()).await?;
        next_count(&tab).await?;
        Ok(bytes.max(carried()))
    };
    // The first limit finds transfers that began without one.
    until(|| Ok(carried() > 2 * MB)).await?;
    let mut allowed = set_limit(3 * MB).await?;
    let mut steps = Vec::new();
    for round in 0..4 {
        for step in [0, 1 + (round + seed) % 3, below(4)] {
            tokio::time::sleep(Duration::from_millis(below(1000))).await;
            steps.push((step, allowed, carried()));
            assert!(carried() <= allowed + MB, "seed {seed}: {steps:?}");
            match step {
                0 => {
                    // The server offers a returned job again only if more data is left than then.
                    allowed = set_limit(carried() + (10 + 6 * steps.len() as u64) * MB).await?;
                    let goal = carried() + MB + below(2 * MB);
                    until(|| Ok(carried() > goal)).await?;
                }
                1 => allowed = set_limit((carried() + MB).saturating_sub(below(3 * MB))).await?,
                2 => {
                    for id in ["pause-0", "stop", "resume"] {
                        press(id).await?;
                    }
                }
                _ => {
                    page.reload().await?;
                    tab.wait_for_start().await?;
                    press("start").await?;
                    tab.wait_for_state(&["idle", "running", "paused"], LIMIT)
                        .await?;
                }
            }
        }
    }
    allowed = set_limit(0).await?;
    let mut before = 0;
    while carried() > before + MB / 10 {
        before = carried();
        next_count(&tab).await?;
        next_count(&tab).await?;
    }
    let (shown, carried) = (next_count(&tab).await?, carried());
    let seen = format!(
        "seed {seed}: {shown} shown, {carried} carried, {allowed} allowed, after {steps:?}"
    );
    assert!(carried <= allowed + MB && carried <= shown + MB, "{seen}");
    // Each step may end a window of uploads, and downloads whose bytes in flight are an estimate.
    assert!(shown <= carried + steps.len() as u64 * MB, "{seen}");
    cluster.close().await
}

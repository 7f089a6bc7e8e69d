//! A real tab behind a link that is slow or keeps breaking, and the bytes that cross it under a data limit.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use anyhow::Result;
use serde_json::{Value, json};
use testkit::WorkerTab;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::cluster::{Cluster, JOB_LIMIT, text};
use crate::filter::SOCKET;

const MB: u64 = 1_000_000;

#[derive(Debug, Default)]
struct Link {
    /// A connection is closed once it has carried this many bytes in one direction; 0 for never.
    break_bytes: u64,
    /// The rate towards the server, in bytes a second; 0 for no limit.
    uplink_rate: u64,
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
                        ended = link.carry(from_server, to_tab, 0) => ended,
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
            self.carried.fetch_add(read as u64, Ordering::Relaxed);
            if let Some(ms) = (1000 * read as u64).checked_div(rate) {
                tokio::time::sleep(Duration::from_millis(ms)).await;
            }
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
    let set_limit = "{ const field = document.querySelector('#data-cap'); field.value = 5; \
                     field.dispatchEvent(new Event('change', { bubbles: true })) }";
    tab.page().evaluate(set_limit).await?;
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

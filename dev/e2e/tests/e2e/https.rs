//! A tab works over HTTPS and `wss` with a certificate from ACME, and stays connected while it is renewed.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::json;
use tempfile::TempDir;
use testkit::pebble::Pebble;
use testkit::{ApiClient, Browser, BrowserKind, ServerProcess, WorkerTab};

use crate::cluster::{JOB_LIMIT, KEY, setup, single};

/// The certificate lifetime. Renewal is due after two thirds of it.
const LIFETIME: Duration = Duration::from_secs(15);

/// Returns the metric lines that count WebSocket handshakes.
fn upgrades(api: &ApiClient) -> Result<Vec<String>> {
    let metrics = api.text("/metrics/prometheus")?;
    let lines = metrics.lines().filter(|line| line.contains("/ws/worker"));
    Ok(lines.map(str::to_owned).collect())
}

fn certificates(server: &ServerProcess) -> usize {
    server.log().matches("TLS certificate loaded").count()
}

async fn wait_for_certificate(server: &ServerProcess, number: usize) -> Result<()> {
    let deadline = Instant::now() + JOB_LIMIT;
    while certificates(server) < number {
        ensure!(Instant::now() < deadline, "no certificate {number}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tab_runs_jobs_over_wss_before_and_after_a_renewal() -> Result<()> {
    let (pebble, data) = (Pebble::start(LIFETIME)?, TempDir::new()?);
    let setup = setup(&data)?.env("LOG_LEVEL", "info");
    let server = pebble.configure(setup, "lan.test").start()?;
    // The server's own tests verify the chain.
    let flags = ["--ignore-certificate-errors"];
    let browser = Browser::launch_with(BrowserKind::Chromium, &flags, &[]).await?;
    wait_for_certificate(&server, 1).await?;

    let api = ApiClient::new(format!("http://{}", server.address()?), KEY);
    let invite = api.invite_url()?;
    assert!(invite.starts_with("https://lan.test:"));
    let tab = WorkerTab::join(&browser, &invite).await?;
    assert_eq!(tab.page().evaluate("isSecureContext").await?, json!(true));
    // Larger than a TLS record and than the socket's buffers.
    let job = single("return 'x'.repeat(500000)");
    let run = async || -> Result<()> {
        let result = api.result(&api.run_js(&job)?, JOB_LIMIT).await?;
        assert_eq!(result["returnValue"].as_str().map(str::len), Some(500_000));
        Ok(())
    };
    run().await?;
    let before = upgrades(&api)?;
    assert!(
        matches!(&before[..], [line] if line.contains("101")),
        "{before:?}"
    );

    wait_for_certificate(&server, certificates(&server) + 1).await?;
    run().await?;
    assert_eq!(upgrades(&api)?, before);
    tab.check_console(&[])?;
    browser.close().await
}

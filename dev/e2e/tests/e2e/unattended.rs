//! Devices that nobody watches: "Start automatically", and what must still stop them.

mod endurance;
mod screen;

use std::path::Path;

use anyhow::Result;
use serde_json::json;
use tempfile::TempDir;
use testkit::page::LIMIT;
use testkit::{Browser, Page, artifacts};

use crate::cluster::{Cluster, INVITE_SECRET, text};
use crate::error_pages::change_signing_key;
use crate::layers::copy;

const IS_WORKING: &str = "['idle', 'running'].includes(document.body.dataset.state)";
const WAITS_FOR_START: &str =
    "document.getElementById('explanation').textContent.startsWith('Nothing runs until')";

/// Starts a cluster whose pages are in a directory of their own, which it returns too.
async fn upgradable_cluster() -> Result<(Cluster, TempDir)> {
    let pages = TempDir::new()?;
    copy(&artifacts::root().join("dist"), pages.path())?;
    let cluster = Cluster::start_with(|setup| {
        let setup = setup
            .env("ASSETS_DIR", pages.path())
            .env("RECLAIM_SEC", "1");
        setup.env("WORKER_INVITE_SECRET", INVITE_SECRET)
    });
    Ok((cluster.await?, pages))
}

/// Restarts the server with a changed worker page, and returns a condition that holds in that page.
fn upgrade(cluster: &mut Cluster, pages: &Path, release: u64) -> Result<String> {
    cluster.server.stop()?;
    let path = pages.join("worker.html");
    let html = std::fs::read_to_string(&path)?;
    std::fs::write(
        path,
        html.replace("<main", &format!("<main data-release-{release}")),
    )?;
    cluster.server.restart()?;
    Ok(format!(
        "document.querySelector('[data-release-{release}]')"
    ))
}

/// Joins in the browser's lasting profile, with "Start automatically".
async fn set_up(browser: &Browser, invite: &str) -> Result<Page> {
    let page = browser.open(invite).await?;
    page.wait_until(WAITS_FOR_START).await?;
    page.click("#auto-start").await?;
    page.click("#start").await?;
    page.wait_until(IS_WORKING).await?;
    Ok(page)
}

fn worker_url(cluster: &Cluster) -> String {
    format!("{}/worker", cluster.server.base())
}

#[tokio::test(flavor = "multi_thread")]
async fn device_returns_after_a_failed_load_and_an_upgrade_and_keeps_its_pause() -> Result<()> {
    let (mut cluster, pages) = upgradable_cluster().await?;
    let page = set_up(&cluster.browser, &cluster.api().invite_url()?).await?;
    page.click("#darken").await?;
    page.call("Network.enable", json!({})).await?;
    page.call("Network.setBlockedURLs", json!({"urls": ["*.wasm"]}))
        .await?;
    page.reload().await?;
    page.wait_until("document.body.dataset.state === 'blocked'")
        .await?;
    page.call("Network.setBlockedURLs", json!({"urls": []}))
        .await?;
    page.wait_until(IS_WORKING).await?;

    let is_new = upgrade(&mut cluster, pages.path(), 1)?;
    page.wait_until_within(2 * LIMIT, &format!("{is_new} && {IS_WORKING}"))
        .await?;
    assert_eq!(
        page.text("#dark-status").await?,
        "Waiting for work \u{b7} 0"
    );
    page.click("#dark-view").await?;

    page.click("#pause-0").await?;
    cluster.browser.restart().await?;
    let page = cluster.browser.open(cluster.server.base()).await?;
    page.wait_until("document.body.dataset.state === 'paused'")
        .await?;
    page.click("#leave").await?;
    page.reload().await?;
    page.wait_until(WAITS_FOR_START).await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn admin_action_another_invite_and_another_key_need_a_person() -> Result<()> {
    let (mut cluster, _pages) = upgradable_cluster().await?;
    let api = cluster.api();
    let invite = api.invite_url()?;
    let page = set_up(&cluster.browser, &invite).await?;
    let workers = api.joined(1, LIMIT).await?;
    let worker = text(&workers["workers"][0], "workerId")?;
    api.post(&format!("/api/workers/{worker}/disconnect"), &json!({}))?;
    page.wait_until("document.body.dataset.state === 'dismissed'")
        .await?;
    // The tab's invite is still valid, but counts only if it is opened again.
    page.reload().await?;
    page.wait_until("document.getElementById('headline').textContent === 'A new invite is needed'")
        .await?;
    page.goto(&invite).await?;
    page.wait_until(WAITS_FOR_START).await?;
    page.click("#start").await?;
    page.wait_until(IS_WORKING).await?;

    page.goto(&api.invite_url()?).await?;
    page.wait_until(WAITS_FOR_START).await?;

    cluster.server.stop()?;
    change_signing_key(&cluster)?;
    cluster.server.restart()?;
    let page = cluster.browser.open(&worker_url(&cluster)).await?;
    page.wait_until("document.getElementById('headline').textContent.includes('key has changed')")
        .await?;
    page.goto(&cluster.api().invite_url()?).await?;
    page.wait_until(WAITS_FOR_START).await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_crashes_back_off() -> Result<()> {
    let cluster = Cluster::start().await?;
    let page = set_up(&cluster.browser, &cluster.api().invite_url()?).await?;
    // A page that crashes gets no `pagehide` event.
    page.run_before_load(
        "addEventListener('pagehide', (event) => event.stopImmediatePropagation(), true)",
    )
    .await?;
    for expected_ms in [0, 0, 0, 30_000, 60_000, 120_000] {
        page.reload().await?;
        assert_eq!(page.evaluate("autoStart.backoffMs()").await?, expected_ms);
    }
    page.wait_until(
        "document.getElementById('explanation').textContent.includes('crashed several times')",
    )
    .await?;
    page.click("#start").await?;
    page.wait_until(IS_WORKING).await?;
    cluster.close().await
}

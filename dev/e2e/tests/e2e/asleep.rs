//! Hidden tabs, and tabs that the browser suspends.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use serde_json::{Value, json};
use testkit::page::LIMIT;
use testkit::{ApiClient, Page, WorkerTab};

use crate::cluster::{Cluster, single};

/// A script that counts the Web Locks held in this browser profile.
const LOCKS: &str = "navigator.locks.query().then(it => it.held.length)";

/// Simulates the tab becoming `hidden` or `visible`.
async fn set_visibility(page: &Page, visibility: &str) -> Result<()> {
    let change = format!(
        "Object.defineProperty(document, 'visibilityState', \
         {{value: '{visibility}', configurable: true}}); \
         document.dispatchEvent(new Event('visibilitychange')); 0"
    );
    page.evaluate(&change).await?;
    Ok(())
}

/// Dispatches a `freeze` or `resume` lifecycle event. A real freeze would be flaky: on a busy machine it can stop the
/// page before its message is sent.
async fn dispatch_lifecycle(page: &Page, event: &str) -> Result<()> {
    let change = format!("document.dispatchEvent(new Event('{event}')); 0");
    page.evaluate(&change).await?;
    Ok(())
}

/// Waits until the only worker's metrics satisfy `predicate`.
async fn wait_for_worker(api: &ApiClient, predicate: impl Fn(&Value) -> bool) -> Result<()> {
    let deadline = Instant::now() + LIMIT;
    loop {
        let metrics = api.get("/api/metrics/cluster")?.body;
        let worker = &metrics["workers"]["workers"][0];
        if predicate(worker) {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "{worker}");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tab_visibility_is_reported_to_the_server() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    for visibility in ["hidden", "visible"] {
        set_visibility(tab.page(), visibility).await?;
        let predicate = |worker: &Value| worker["capabilities"]["visibility"] == visibility;
        wait_for_worker(&cluster.api(), predicate).await?;
    }
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn frozen_tab_returns_its_shards_and_resumes_later() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = cluster.join().await?;
    let job = cluster.api().run_js(&single("for (;;);"))?;
    let runs = |count: u64| move |worker: &Value| worker["inFlightCount"] == count;
    wait_for_worker(&cluster.api(), runs(1)).await?;
    tab.wait_for_state(&["running"], LIMIT).await?;
    dispatch_lifecycle(tab.page(), "freeze").await?;
    wait_for_worker(&cluster.api(), runs(0)).await?;
    assert_eq!(cluster.api().job(&job)?["error"], json!(null));
    dispatch_lifecycle(tab.page(), "resume").await?;
    wait_for_worker(&cluster.api(), runs(1)).await?;
    let is_shown = "document.querySelector('#explanation').innerText.includes('to sleep')";
    tab.page().wait_until(is_shown).await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn joined_tab_holds_a_web_lock_against_freezing() -> Result<()> {
    let cluster = Cluster::start().await?;
    let invite = cluster.api().invite_url()?;
    let first = WorkerTab::open(&cluster.browser, &invite).await?;
    let second = WorkerTab::open_beside(&cluster.browser, &first, &invite).await?;
    assert_eq!(first.page().evaluate(LOCKS).await?, 0);
    first.start().await?;
    second.start().await?;
    first.wait_for_state(&["left"], LIMIT).await?;
    assert_eq!(first.page().evaluate(LOCKS).await?, 1, "only one tab works");
    second.page().click("#leave").await?;
    second.wait_for_state(&["left"], LIMIT).await?;
    assert_eq!(first.page().evaluate(LOCKS).await?, 0);
    cluster.close().await
}

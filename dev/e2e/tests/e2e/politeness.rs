//! Throttling of a volunteer's device, and how quickly it takes effect.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::page::LIMIT;
use testkit::{ApiClient, WorkerTab};

use crate::cluster::{Cluster, single};
use crate::spinning::frees_the_cpu;

/// A script that reports three CPU cores and exposes the wake lock as `lock`.
const DEVICE: &str = "Object.defineProperty(navigator, 'hardwareConcurrency', {value: 3}); \
    const request = navigator.wakeLock.request.bind(navigator.wakeLock); \
    navigator.wakeLock.request = async (kind) => (globalThis.lock = await request(kind)); \
    globalThis.set = (id, value) => { \
        const field = document.getElementById(id); \
        field[field.type === 'checkbox' ? 'checked' : 'value'] = value; \
        field.dispatchEvent(new Event('change', {bubbles: true})); \
    };";

/// The CPU time that a job may still use after the volunteer refuses it.
const REFUSED: Duration = Duration::from_millis(2_500);
/// The CPU time that a job may still use after the volunteer leaves.
const LEFT: Duration = Duration::from_secs(1);

/// Longer than the sandbox's response deadline, whenever in its cycle the block starts.
const BUSY_ELSEWHERE: Duration = Duration::from_secs(4);

async fn join(cluster: &Cluster) -> Result<WorkerTab> {
    let page = cluster.browser.open_isolated("about:blank").await?;
    page.run_before_load(DEVICE).await?;
    let tab = WorkerTab::follow(page, &cluster.api().invite_url()?).await?;
    tab.start().await?;
    Ok(tab)
}

fn slots(api: &ApiClient) -> Result<Option<u64>> {
    Ok(api.workers()?["totalSlots"].as_u64())
}

/// Waits until the server reports `count` slots.
async fn has_slots(api: &ApiClient, count: u64) -> Result<()> {
    let deadline = Instant::now() + LIMIT;
    while slots(api)? != Some(count) {
        ensure!(Instant::now() < deadline, "not {count}: {}", api.workers()?);
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn volunteer_settings_apply_immediately() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = join(&cluster).await?;
    let (api, page) = (cluster.api(), tab.page());
    has_slots(&api, 3).await?;
    for threads in [1, 2, 3] {
        page.evaluate(&format!("set('threads', {threads})")).await?;
        has_slots(&api, threads).await?;
    }
    page.evaluate("set('awake', true)").await?;
    page.wait_until("globalThis.lock?.released === false")
        .await?;
    page.evaluate("set('awake', false)").await?;
    page.wait_until("lock.released").await?;
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn refusing_a_job_or_leaving_frees_the_cpu() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = join(&cluster).await?;
    let page = tab.page();
    for (limit, button) in [(REFUSED, "#jobs [name=refuse]"), (LEFT, "#leave")] {
        let job = cluster.api().run_js(&single("for (;;);"))?;
        page.wait_until(&format!("document.getElementById('job-{job}')"))
            .await?;
        let asked = page.click(button);
        let freed = frees_the_cpu(&cluster.browser, limit, asked).await;
        freed.context(button)?;
        assert_ne!(cluster.api().job(&job)?["status"], json!("done"));
    }
    tab.check_console(&[])?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn busy_device_reduces_its_slots() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tab = join(&cluster).await?;
    let api = cluster.api();
    api.run_js(&single("for (;;);"))?;
    tab.wait_for_state(&["running"], LIMIT).await?;
    let deadline = Instant::now() + 4 * LIMIT;
    while slots(&api)? == Some(3) {
        ensure!(Instant::now() < deadline, "{}", api.workers()?);
        tab.page().block_frame(BUSY_ELSEWHERE).await?;
    }
    has_slots(&api, 2).await?;
    tab.check_console(&[])?;
    cluster.close().await
}

//! The main paths of a device at an insecure origin, which is what a phone gets from an invite on a LAN. Browsers withhold
//! `crypto.subtle`, locks, the storage quota, the memory and the battery there.

use anyhow::Result;
use serde_json::json;
use testkit::WorkerTab;

use crate::cluster::Cluster;
use crate::command_line::cluster as command;
use crate::volunteers::until;
use crate::{languages, pi, sessions};

#[tokio::test(flavor = "multi_thread")]
async fn tabs_join_reload_and_leave() -> Result<()> {
    pi::reload_and_close(Cluster::start().await?.at_insecure_origin()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn files_are_cached() -> Result<()> {
    sessions::download_once(sessions::start().await?.at_insecure_origin()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn memory_and_data_limits_hold() -> Result<()> {
    sessions::reach_limits(sessions::start().await?.at_insecure_origin()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn python_runs_and_is_cached() -> Result<()> {
    languages::run_python_on_two_visits(Cluster::start().await?.at_insecure_origin()).await
}

#[tokio::test(flavor = "multi_thread")]
async fn operator_learns_that_plain_http_costs_slots() -> Result<()> {
    let cluster = Cluster::start().await?.at_insecure_origin();
    let page = cluster.browser.open_isolated("about:blank").await?;
    page.run_before_load("Object.defineProperty(navigator, 'hardwareConcurrency', {value: 4})")
        .await?;
    let tab = WorkerTab::follow(page, &cluster.invite_url()?).await?;
    tab.start().await?;
    let api = cluster.api();
    let job = json!({"code": "await new Promise(() => setInterval(() => {}, 1000))", "requires": {"memoryMb": 1500}});
    api.post("/api/jobs/run", &job)?;
    until(|| Ok(api.workers()?["workers"][0]["handicaps"][0]["kind"] == "memory-hidden")).await?;
    let listed = command(&cluster.server, &["workers"]).await?.stdout;
    assert!(
        listed.contains("plain HTTP hides how much memory") && listed.contains("--https"),
        "{listed}"
    );
    assert!(!listed.contains("JIT"), "{listed}");
    assert_eq!(tab.page().text("#no-jit").await?, "");
    cluster.close().await
}

#[cfg(feature = "webkit")]
#[tokio::test(flavor = "multi_thread")]
async fn missing_jit_is_reported_in_webkit() -> Result<()> {
    use testkit::{Browser, BrowserKind};

    let cluster = Cluster::start().await?;
    let webkit = Browser::launch_with(BrowserKind::WebKit, &[], &[("JSC_useJIT", "0")]).await?;
    let tab = WorkerTab::join(&webkit, &cluster.invite_url()?).await?;
    let is_shown = "document.querySelector('#no-jit').textContent.includes('JIT')";
    tab.page().wait_until(is_shown).await?;
    until(|| Ok(cluster.api().workers()?["workers"][0]["handicaps"][0]["kind"] == "no-jit"))
        .await?;
    webkit.close().await?;
    cluster.close().await
}

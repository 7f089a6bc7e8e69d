//! A device is one device in any number of tabs, also over plain HTTP, which has no Web Locks.

use anyhow::Result;
use testkit::page::LIMIT;
use testkit::{BrowserKind, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, single};
use crate::dashboard::shows;
use crate::volunteers::{set, until};

async fn latest_tab_takes_over_with_the_devices_cores_pause_and_name(
    kind: BrowserKind,
) -> Result<()> {
    let cluster = Cluster::start_in(kind, |setup| setup).await?;
    let api = cluster.api();
    let invite = api.invite_url()?.replace("127.0.0.1", "lan.test");
    let first = WorkerTab::follow(cluster.browser.open("about:blank").await?, &invite).await?;
    first.start().await?;
    set(first.page(), "threads", "1").await?;
    first.page().click("#pause-0").await?;
    until(|| Ok(api.workers()?["workers"][0]["ownPause"] == "manual")).await?;

    let second = WorkerTab::open_beside(&cluster.browser, &first, &invite).await?;
    second.page().click("#start").await?;
    second.wait_for_state(&["paused"], LIMIT).await?;
    shows(first.page(), "#headline", "Another tab has taken over").await?;
    set(first.page(), "device-name", "Kitchen").await?;
    second.page().click("#resume").await?;
    until(|| {
        let list = api.workers()?;
        let worker = &list["workers"][0];
        let is_one = list["count"] == 1 && list["totalSlots"] == 1;
        Ok(is_one && worker["deviceName"] == "Kitchen" && worker["ownPause"].is_null())
    })
    .await?;
    let job = api.run_js(&single("return 7"))?;
    assert_eq!(api.result(&job, JOB_LIMIT).await?["returnValue"], 7);
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn chromium_works_in_one_tab() -> Result<()> {
    latest_tab_takes_over_with_the_devices_cores_pause_and_name(BrowserKind::Chromium).await
}

mod oldest_browsers {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn firefox_works_in_one_tab() -> Result<()> {
        latest_tab_takes_over_with_the_devices_cores_pause_and_name(BrowserKind::OldestFirefox)
            .await
    }
}

//! Worker page responsiveness: load time on a slow phone, and input latency under full load.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;
use shared::plan::Sharding;
use testkit::Page;

use super::Cluster;
use crate::job;
use crate::report::Figure;
use crate::setting::Setting;

/// Lighthouse's "slow 4G": round trip in milliseconds, then download and upload in bytes per second.
const SLOW_4G: (f64, f64, f64) = (150.0, 1_600.0 * 1024.0 / 8.0, 750.0 * 1024.0 / 8.0);
/// CPU throttling factor that emulates an old phone.
const CPU_SLOWDOWN: u32 = 4;
const BETWEEN_TAPS: Duration = Duration::from_millis(100);

/// A script that measures the milliseconds from navigation to the first paint, and to an enabled Start button.
const FIRST_VISIT: &str = "new Promise((done) => {
    const paint = () => performance.getEntriesByName('first-contentful-paint')[0]?.startTime;
    const look = () => {
        const start = document.querySelector('#start');
        if (paint() && start && !start.disabled) done([paint(), performance.now()]);
        else setTimeout(look, 5);
    };
    look();
})";

/// A script that records each tap's latency, from the input event to the next painted frame.
const LISTEN: &str = "globalThis.taps = []; addEventListener('pointerdown', (event) => {
    requestAnimationFrame(() => setTimeout(() => taps.push(performance.now() - event.timeStamp)));
}, true)";

pub(super) async fn run(setting: &Setting, cluster: &Cluster) -> Result<Vec<Figure>> {
    let mut figures = first_visits(cluster, setting.pick(5, 1)).await?;
    figures.push(taps(cluster, setting.pick(60, 2)).await?);
    Ok(figures)
}

/// Measures first page loads on an emulated slow phone.
async fn first_visits(cluster: &Cluster, count: usize) -> Result<Vec<Figure>> {
    let invite = cluster.api().invite_url()?;
    let (mut paints, mut starts) = (Vec::new(), Vec::new());
    for _ in 0..count {
        let page = cluster.devices[0]
            .browser
            .open_isolated("about:blank")
            .await?;
        slow_down(&page).await?;
        page.goto(&invite).await?;
        let times = page.evaluate(FIRST_VISIT).await?;
        paints.push(times[0].as_f64().context("a time")?);
        starts.push(times[1].as_f64().context("a time")?);
        page.close().await?;
    }
    Ok(vec![
        Figure::low("first visit of a slow phone: first paint", "ms", paints).goal(1_000.0),
        Figure::low("first visit of a slow phone: ready to start", "ms", starts),
    ])
}

async fn slow_down(page: &Page) -> Result<()> {
    let (latency, down, up) = SLOW_4G;
    page.call("Network.enable", json!({})).await?;
    let network = json!({
        "offline": false, "latency": latency, "downloadThroughput": down, "uploadThroughput": up,
    });
    page.call("Network.emulateNetworkConditions", network)
        .await?;
    let throttling = json!({"rate": CPU_SLOWDOWN});
    page.call("Emulation.setCPUThrottlingRate", throttling)
        .await?;
    Ok(())
}

/// Measures input latency while every slot of every device is busy.
async fn taps(cluster: &Cluster, count: usize) -> Result<Figure> {
    let api = cluster.api();
    let code =
        "const end = performance.now() + 500; while (performance.now() < end); return {n: 1}";
    let sharding = Sharding::new(1_000_000, 1)?;
    let id = api.submit(&job::in_shards(code, sharding, job::sum_of(&["n"])))?;
    let tab = &cluster.devices[0].tab;
    tab.wait_for_state(&["running"], Duration::from_secs(30))
        .await?;
    let page = tab.page();
    page.evaluate(LISTEN).await?;
    for _ in 0..count {
        // Click on an empty corner of the page.
        page.click_at(3.0, 3.0).await?;
        tokio::time::sleep(BETWEEN_TAPS).await;
    }
    page.wait_until(&format!("taps.length >= {count}")).await?;
    let latencies: Vec<f64> = serde_json::from_value(page.evaluate("taps").await?)?;
    api.cancel(&id)?;
    let what = "a tap on a page at work is answered and painted";
    Ok(Figure::low(what, "ms", latencies).goal(100.0))
}

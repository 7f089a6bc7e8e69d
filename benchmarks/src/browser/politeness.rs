//! CPU usage of a device at each time share that its volunteer can allow.

use std::time::Duration;

use anyhow::Result;
use shared::plan::Sharding;

use super::{Cluster, set};
use crate::job;
use crate::report::Figure;
use crate::setting::Setting;

const SHARES: [u32; 3] = [100, 50, 25];
/// Time for a new time share to take effect.
const SETTLE: Duration = Duration::from_secs(2);
const WINDOW: Duration = Duration::from_secs(5);

/// Measures the first device with one thread, after disconnecting the others.
pub(super) async fn run(setting: &Setting, cluster: &Cluster) -> Result<Vec<Figure>> {
    let api = cluster.api();
    let code =
        "let x = 1; for (let i = 0; i < 60e6; i++) x = Math.imul(x, 1664525) + 1 | 0; return {x}";
    let sharding = Sharding::new(1_000_000, 1)?;
    let id = api.submit(&job::in_shards(code, sharding, job::sum_of(&["x"])))?;
    for other in &cluster.devices[1..] {
        other.tab.page().click("#leave").await?;
    }
    let device = &cluster.devices[0];
    set(&device.tab, "threads", 1).await?;
    let mut figures = Vec::new();
    for share in SHARES {
        set(&device.tab, "duty", share).await?;
        tokio::time::sleep(setting.pick(SETTLE, Duration::ZERO)).await;
        let mut parts = Vec::new();
        for _ in 0..setting.pick(3, 1) {
            let window = setting.pick(WINDOW, Duration::from_millis(100));
            parts.push(100.0 * device.browser.cpu_share(window).await?);
        }
        let what = format!("what a device of one thread uses at {share} % of the time");
        figures.push(Figure::low(what, "% of a CPU core", parts));
    }
    api.cancel(&id)?;
    Ok(figures)
}

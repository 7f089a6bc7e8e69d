//! Smoke test of an installed server: two volunteers compute an exact sum.

use std::fs;
use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::kernels::pi_hits;
use testkit::{ApiClient, Browser, BrowserKind, WorkerTab, artifacts};

const UNITS: u64 = 20_000_000;
const JOB_LIMIT: Duration = Duration::from_secs(180);

/// Runs the pi example on two tabs and checks the exact result.
pub(crate) async fn compute(api: &ApiClient) -> Result<()> {
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let invite = api.invite_url()?;
    for _ in 0..2 {
        WorkerTab::join(&browser, &invite).await?;
    }
    let job = api.run_js(&json!({
        "code": fs::read_to_string(artifacts::root().join("examples/pi-sharded.js"))?,
        "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": UNITS, "unitsPerShard": 100_000},
        "reducer": {"type": "sum", "fields": ["hits", "samples"]},
    }))?;
    let result = api.result(&job, JOB_LIMIT).await?;
    let expected = json!({"hits": pi_hits(0, UNITS), "samples": UNITS});
    ensure!(result["aggregate"] == expected, "{result}");
    browser.close().await
}

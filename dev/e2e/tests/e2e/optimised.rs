//! Job code runs as fast as page code: the sandbox does not inhibit the engine's optimisations.

use anyhow::Result;
use serde_json::json;
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT};

/// Flags that let scripts query V8's optimisation state.
const FLAGS: &[&str] = &["--js-flags=--allow-natives-syntax"];

/// A script that calls a function far more often than TurboFan needs to optimise it, with pauses for the compiler
/// thread.
const CODE: &str = "
    const hot = (n) => { let x = 1; for (let i = 0; i < n; i++) x = Math.floor(x + i) | 0; return x };
    let isCompiled = false;
    for (let round = 0; round < 400 && !isCompiled; round++) {
        for (let call = 0; call < 100; call++) hot(10000);
        await new Promise((done) => setTimeout(done, 5));
        isCompiled = %ActiveTierIsTurbofan(hot);
    }
    return {isCompiled, isMathFast: %HasFastProperties(Math)}";

#[tokio::test(flavor = "multi_thread")]
async fn job_code_reaches_turbofan_and_math_stays_fast() -> Result<()> {
    let cluster = Cluster::start().await?;
    let browser = Browser::launch_with(BrowserKind::Chromium, FLAGS, &[]).await?;
    let tab = WorkerTab::join(&browser, &cluster.api().invite_url()?).await?;
    let shards = json!({
        "code": CODE, "executionModel": "sharded", "allowDowngrade": false,
        "shardConfig": {"totalUnits": 4, "unitsPerShard": 1}, "reducer": {"type": "collect"},
    });
    let job = cluster.api().run_js(&shards)?;
    let result = cluster.api().result(&job, JOB_LIMIT).await?;
    let shards = result["aggregate"].as_array().unwrap();
    assert_eq!(shards.len(), 4, "{result}");
    for shard in shards {
        let expected = json!({"isCompiled": true, "isMathFast": true});
        assert_eq!(shard["returnValue"], expected, "{shard}");
    }
    tab.check_console(&[])?;
    browser.close().await?;
    cluster.close().await
}

//! Cancelling jobs that never terminate: the tabs are notified and their devices become free.

use anyhow::{Result, ensure};
use serde_json::json;
use testkit::page::LIMIT;

use crate::cluster::{Cluster, JOB_LIMIT, sharded};
use crate::spinning::wait_for_idle_cpu;

const SHARDS: u64 = 8;

#[tokio::test(flavor = "multi_thread")]
async fn cancelling_an_endless_job_frees_its_tabs() -> Result<()> {
    let cluster = Cluster::start().await?;
    let tabs = cluster.join_two().await?;
    let api = cluster.api();
    for is_for_all in [false, true] {
        let endless = api.run_js(&sharded("for (;;) {}", 1_000_000, 1))?;
        for tab in &tabs {
            tab.wait_for_state(&["running"], LIMIT).await?;
        }
        let action = if is_for_all {
            "stop-all".into()
        } else {
            format!("{endless}/cancel")
        };
        let response = api.post(&format!("/api/jobs/{action}"), &json!({}))?;
        ensure!(response.status == 200, "{response:?}");
        for tab in &tabs {
            tab.wait_for_state(&["idle"], LIMIT).await?;
        }
        wait_for_idle_cpu(&cluster.browser).await?;

        let next = api.run_js(&sharded("return {hits: 1, samples: 1}", SHARDS, 1))?;
        let result = api.result(&next, JOB_LIMIT).await?;
        let sum = json!({"hits": SHARDS, "samples": SHARDS});
        assert_eq!(result["aggregate"], sum);
    }
    for tab in &tabs {
        tab.check_console(&[])?;
    }
    cluster.close().await
}

//! Trial runs and the sandbox against the shared vectors of the executor protocol.
//! `worker-wasm/src/runtime/protocol_vectors.rs` checks the worker's runtime against the same file.

use std::fs;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::artifacts;

use crate::cluster::Cluster;

const VECTORS: &str = include_str!("../../../../shared/testdata/executor.json");

/// A script that runs a case as a trial, and records the messages between `trial.js` and the real executor.
const RECORD: &str = r"async (script, { request, shard }) => {
    const { runShard } = await import(script);
    const { postMessage } = MessagePort.prototype;
    const seen = {};
    MessagePort.prototype.postMessage = function (message, transfer) {
        if (message?.load) {
            const { totalShards, totalUnits, seed } = message.load;
            Object.assign(seen, { load: { totalShards, totalUnits, seed }, row: [...message.table] });
            const { onmessage } = this;
            this.onmessage = (event) => {
                if (/^\d/.test(event.data)) seen.reply = event.data.replace(/^(\d+\t\d\t)\d+/, (_, head) => head + 0);
                onmessage(event);
            };
        }
        postMessage.call(this, message, transfer);
    };
    const { ok, returnValue, logs, error } = JSON.parse(await runShard(request, { shard }));
    MessagePort.prototype.postMessage = postMessage;
    return JSON.stringify({ ...seen, result: { ok, returnValue, logs, error: error && error.message } });
}";

#[tokio::test(flavor = "multi_thread")]
async fn trial_runs_and_the_sandbox_match_the_vectors() -> Result<()> {
    let cluster = Cluster::start().await?;
    let base = cluster.server.base();
    let page = cluster.browser.open(&format!("{base}/client")).await?;
    let assets = fs::read_dir(artifacts::root().join("dist"))?.flatten();
    let mut names = assets.filter_map(|entry| entry.file_name().into_string().ok());
    let script = names.find(|name| name.starts_with("trial-") && name.ends_with(".js"));
    let script = json!(format!("{base}/assets/{}", script.context("no trial.js")?));

    let vectors: Value = serde_json::from_str(VECTORS)?;
    for case in vectors["cases"].as_array().context("no cases")? {
        let seen = page
            .evaluate(&format!("({RECORD})({script}, {case})"))
            .await?;
        let seen: Value = serde_json::from_str(seen.as_str().context("not a string")?)?;
        for part in ["load", "row", "reply", "result"] {
            assert_eq!(seen[part], case[part], "{}: {part}", case["name"]);
        }
    }
    cluster.close().await
}

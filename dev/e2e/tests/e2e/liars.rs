//! Tabs that return wrong results among honest ones, and browsers that calculate differently.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::{Value, json};
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::cluster::{Cluster, JOB_LIMIT, text};

/// A program that returns a wrong result in a browser with [`LIAR_FLAG`], which leaves its numeric class as it is.
const PROGRAM: &str = "return { hits: Error.stackTraceLimit === 7 ? 1000 : 1 };";
const LIAR_FLAG: &str = "--js-flags=--stack-trace-limit=7";

async fn run(net: &Cluster, request: &Value) -> Result<Value> {
    let accepted = net.api().post("/api/jobs/run", request)?;
    let job = text(&accepted.body, "jobId")?.to_owned();
    net.api().result(&job, JOB_LIMIT).await?;
    Ok(net.api().get(&format!("/api/jobs/{job}"))?.body)
}

#[tokio::test(flavor = "multi_thread")]
async fn lying_tab_is_outvoted_and_its_results_are_discarded() -> Result<()> {
    let net = Cluster::start().await?;
    let _honest = net.join_two().await?;
    let lying = Browser::launch_with(BrowserKind::Chromium, &[LIAR_FLAG], &[]).await?;
    let _liar = WorkerTab::join(&lying, &net.api().invite_url()?).await?;
    net.api().joined(3, Duration::from_secs(30)).await?;
    for redundancy in ["none", "quorum", "adaptive"] {
        let state = run(
            &net,
            &json!({
                "code": PROGRAM, "units": 3000, "unitsPerShard": 1, "redundancy": redundancy,
                "reducer": {"type": "sum", "fields": ["hits"]},
            }),
        )
        .await?;
        let hits = state["result"]["aggregate"]["hits"].as_u64();
        let hits = hits.with_context(|| state.to_string())?;
        if redundancy == "none" {
            assert!(hits > 3000, "the liar had no effect: {state}");
            continue;
        }
        assert_eq!(hits, 3000, "{redundancy}: {state}");
        let checks = &state["checks"];
        assert!(checks["refuted"].as_u64() > Some(0), "{checks}");
        let named = checks["refutedWorkers"].as_array().map(Vec::len);
        assert_eq!(named, Some(1), "{checks}");
    }
    lying.close().await?;
    net.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn time_zone_of_a_device_is_reported_and_earns_no_strike() -> Result<()> {
    let net = Cluster::start().await?;
    let api = net.api();
    let _tabs = net.join_two().await?;
    let tokyo = Browser::launch_with(BrowserKind::Chromium, &[], &[("TZ", "Asia/Tokyo")]).await?;
    let _other = WorkerTab::join(&tokyo, &api.invite_url()?).await?;
    api.joined(3, Duration::from_secs(30)).await?;
    let mut request = json!({
        "code": "return [...Array(50).fill(1), new Date(0).getTimezoneOffset()]",
        "units": 300, "unitsPerShard": 1, "redundancy": "quorum", "quorum": 3, "reducer": {"type": "count"},
    });
    let job = api.post("/api/jobs/run", &request)?.body;
    let job = text(&job, "jobId")?;
    let says_why = |state: &Value| state["waiting"].to_string().contains("differ");
    let reason = api.wait_for_job(job, JOB_LIMIT, says_why).await?["waiting"].to_string();
    assert!(
        reason.contains("…-540…") && reason.contains("timeZone"),
        "{reason}"
    );
    api.cancel(job)?;

    request["quorum"] = json!(2);
    let state = run(&net, &request).await?;
    assert_eq!(state["checks"]["refuted"], 0, "{state}");
    assert!(state["notes"].to_string().contains("…-540…"), "{state}");
    tokyo.close().await?;
    net.close().await
}

/// Language, a program that reads clocks, and its expected result for every item. The Python program also reads a clock
/// at import, which happens only once per device.
const CLOCKS: [(&str, &str, &str); 2] = [
    (
        "javascript",
        "const begin = performance.now(); while (performance.now() < begin + 50); \
         return [begin, Date.now(), +new Date(), +new Date(7), typeof Date(), new Date() instanceof Date]",
        r#"[1,1000000000052,1000000000053,7,"string",true]"#,
    ),
    (
        "python",
        "import time\nbegan = time.time()\ndef run(item):\n  time.sleep(0.02)\n  return time.time() > 1e9 and time.time() < 1e9 + 1",
        "true",
    ),
];

#[tokio::test(flavor = "multi_thread")]
async fn deterministic_clocks_agree_across_devices() -> Result<()> {
    let net = Cluster::start().await?;
    let _tabs = net.join_two().await?;
    let items = net
        .api()
        .post("/api/datasets?format=json", &json!([1, 2, 3]))?;
    for (language, code, expected) in CLOCKS {
        let request = json!({
            "language": language, "code": code, "items": items.body["dataset"],
            "redundancy": "quorum", "deterministic": true,
        });
        let state = run(&net, &request).await?;
        assert_eq!(state["task"]["deterministic"], true, "{state}");
        let checks = &state["checks"];
        assert_eq!(
            (&checks["checked"], &checks["differing"]),
            (&json!(3), &json!(0)),
            "{checks}"
        );
        let results = format!("/api/jobs/{}/results?format=json", text(&state, "jobId")?);
        let results = net.api().get(&results)?.body;
        let expected: Value = serde_json::from_str(expected)?;
        for index in 0..3 {
            assert_eq!(results[index]["value"], expected, "{language}: {results}");
        }
    }
    net.close().await
}

mod firefox {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    async fn numeric_differences_between_browsers_are_not_penalised() -> Result<()> {
        let net = Cluster::start().await?;
        let _tabs = net.join_two().await?;
        let firefox = Browser::launch(BrowserKind::Firefox).await?;
        let _other = WorkerTab::join(&firefox, &net.api().invite_url()?).await?;
        net.api().joined(3, Duration::from_secs(30)).await?;
        let code = "let sum = 0; for (let i = 1; i < 200; i += 1) sum += Math.tan(i * 0.37) + Math.pow(i, 0.3);
        return { sum: sum + shard };";
        let code = code.replace("shard", "index");
        let state = run(
            &net,
            &json!({
                "code": code, "units": 300, "unitsPerShard": 1, "redundancy": "quorum",
                "reducer": {"type": "count"},
            }),
        )
        .await?;
        assert_eq!(state["status"], "done", "{state}");
        let checks = &state["checks"];
        assert_eq!(checks["checked"], 300, "{checks}");
        assert_eq!(checks["refuted"], 0, "{checks}");
        assert_eq!(checks["differing"], 0, "{checks}");
        firefox.close().await?;
        net.close().await
    }
}

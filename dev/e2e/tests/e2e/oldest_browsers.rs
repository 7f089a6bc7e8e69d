//! Jobs in the oldest supported browsers.

use anyhow::{Context, Result};
use serde_json::json;
use shared::browser::Browser;
use shared::browser_support::oldest_versions;
use testkit::{BrowserKind, WorkerTab, artifacts};

use crate::cluster::{Cluster, JOB_LIMIT, sharded};
use crate::command_line;
use crate::layers::probes_get_through_an_open_sandbox;

/// A program that uses the emulated web APIs, the polyfills and the job's time zone.
const PROGRAM: &str = "export default async () => {
    const numbers = await (await fetch('data:,[1,2,3]')).json();
    const { seven } = await import('data:text/javascript,export const seven = 7');
    return [numbers.at(-1), 'ab'.at(-2), numbers.at(3), numbers.findLast((it) => it < 3), Object.hasOwn(numbers, 0), seven, new Date(0).getMinutes()].join();
};";

async fn computes(kind: BrowserKind, name: &str) -> Result<()> {
    let cluster = Cluster::start_in(kind, |setup| setup).await?;
    let api = cluster.api();
    let invite = api.invite_url()?.replace("127.0.0.1", "lan.test");
    let tab = WorkerTab::open(&cluster.browser, &invite).await?;
    let page = tab.page();
    let user_agent = page.evaluate("navigator.userAgent").await?;
    let browser = user_agent
        .as_str()
        .and_then(Browser::from_user_agent)
        .context("a known browser")?;
    assert_eq!(browser.major, oldest_versions()[name]);
    assert!(
        page.text("#consent")
            .await?
            .contains("no longer gets security updates")
    );
    let encoding = "fetch(performance.getEntriesByType('resource').find((it) => it.name.endsWith('.wasm')).name)\
                    .then((it) => it.headers.get('content-encoding'))";
    assert_eq!(page.evaluate(encoding).await?, "gzip");
    tab.start().await?;

    let job = api.run_js(&sharded(
        "return {hits: __BRAIN__.shardId, samples: 1}",
        100,
        1,
    ))?;
    assert_eq!(
        api.result(&job, JOB_LIMIT).await?["aggregate"],
        json!({"hits": 4950, "samples": 100})
    );
    let directory = tempfile::tempdir()?;
    let program = directory.path().join("program.js");
    std::fs::write(&program, PROGRAM)?;
    let ran = command_line::cluster(
        &cluster.server,
        &[
            "run",
            "--time-zone=Asia/Kolkata",
            &program.to_string_lossy(),
        ],
    )
    .await?;
    assert!(
        ran.stdout.contains("3,a,,2,true,7,30"),
        "{} {}",
        ran.stdout,
        ran.stderr
    );

    probes_get_through_an_open_sandbox(&cluster.browser).await?;
    cluster.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn chromium_computes_over_plain_http_unless_its_sandbox_is_open() -> Result<()> {
    computes(BrowserKind::OldestChromium, "chrome").await
}

#[tokio::test(flavor = "multi_thread")]
async fn firefox_computes_over_plain_http_unless_its_sandbox_is_open() -> Result<()> {
    computes(BrowserKind::OldestFirefox, "firefox").await
}

#[test]
fn manual_names_the_oldest_versions() -> Result<()> {
    let manual = std::fs::read_to_string(artifacts::root().join("docs/DEVICES.md"))?.to_lowercase();
    for (name, major) in oldest_versions() {
        assert!(
            manual.contains(&format!("| {name} {major}")),
            "{name} {major}"
        );
    }
    Ok(())
}

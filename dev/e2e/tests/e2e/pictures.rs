//! Screenshots of the pages with a working cluster. `cargo nextest run --package e2e --run-ignored only
//! pictures_of_every_view` writes them to `target/pictures`, and `… pictures_of_the_readme` regenerates the
//! README's.

use std::fs;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;
use testkit::{Page, WorkerTab, artifacts};

use crate::client_page::go;
use crate::cluster::{Cluster, JOB_LIMIT, KEY};

/// Name, width, height and colour scheme of each window.
const WINDOWS: [(&str, u32, u32, &str); 4] = [
    ("desktop", 1280, 900, "light"),
    ("dark", 1280, 900, "dark"),
    ("phone", 320, 640, "light"),
    ("wall", 3840, 2160, "dark"),
];

/// Saves a full-page screenshot for each of [`WINDOWS`].
async fn take(page: &Page, directory: &Path, name: &str) -> Result<()> {
    for (window, width, height, scheme) in WINDOWS {
        let feature = json!({"name": "prefers-color-scheme", "value": scheme});
        page.call("Emulation.setEmulatedMedia", json!({"features": [feature]}))
            .await?;
        let size = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 500});
        page.call("Emulation.setDeviceMetricsOverride", size)
            .await?;
        tokio::time::sleep(Duration::from_millis(300)).await;
        let whole = json!({"captureBeyondViewport": true});
        let taken = page.call("Page.captureScreenshot", whole).await?;
        let picture = BASE64.decode(taken["data"].as_str().context("a picture")?)?;
        fs::write(directory.join(format!("{name}-{window}.png")), picture)?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "makes pictures, and tests nothing"]
async fn pictures_of_every_view() -> Result<()> {
    let directory = artifacts::target_dir()?.join("pictures");
    fs::create_dir_all(&directory)?;
    let cluster = Cluster::start().await?;
    let address = format!("{}/client", cluster.server.base());
    let page = cluster.browser.open_isolated(&address).await?;
    page.wait_until("document.querySelector('#key')").await?;
    take(&page, &directory, "sign-in").await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    page.wait_until("document.querySelector('#first-devices #invite-link')")
        .await?;
    take(&page, &directory, "first-device").await?;
    let invite = cluster.api().invite_url()?;
    let mut tabs = Vec::new();
    for _ in 0..3 {
        tabs.push(WorkerTab::join(&cluster.browser, &invite).await?);
    }
    let pi = fs::read_to_string(artifacts::root().join("examples/pi-sharded.js"))?;
    let pi = format!(
        "if (__BRAIN__.shardId % 90 === 41) throw new RangeError('no luck with ' + __BRAIN__.shardId);\n{pi}"
    );
    let job = json!({
        "code": pi, "name": "pi by darts", "units": 30_000_000_000_u64, "unitsPerShard": 30_000_000,
        "reducer": {"type": "sum", "fields": ["hits", "samples"]}, "onShardError": "skip",
    });
    let job = cluster.api().post("/api/jobs/run", &job)?;
    let id = job.body["jobId"].as_str().context("an id")?.to_owned();
    cluster.api().run_js(&json!({"code": "return 6 * 7"}))?;
    let huge = json!({
        "code": "return {n: 1}", "name": "a thousand million shards", "units": 1_000_000_000,
        "unitsPerShard": 1, "reducer": {"type": "sum", "fields": ["n"]},
    });
    let huge = cluster.api().post("/api/jobs/run", &huge)?;
    let huge = huge.body["jobId"].as_str().context("an id")?.to_owned();
    tokio::time::sleep(Duration::from_secs(25)).await;
    for (view, name) in [
        (format!("jobs/{id}"), "job"),
        (format!("jobs/{huge}"), "huge"),
    ] {
        page.evaluate(&format!("location.hash = '{view}'; 0"))
            .await?;
        page.wait_until("document.querySelector('#job-workers li')")
            .await?;
        take(&page, &directory, name).await?;
    }
    for path in [
        "metrics",
        "raytrace-viewer",
        "parallel-guide",
        "api/docs",
        "licences",
    ] {
        // These pages read the key from the tab's session storage.
        let address = format!("{}/{path}", cluster.server.base());
        page.goto(&address).await?;
        page.wait_until("document.querySelector('main:not([hidden])')")
            .await?;
        tokio::time::sleep(Duration::from_secs(1)).await;
        take(&page, &directory, &path.replace('/', "-")).await?;
    }
    page.goto(&address).await?;
    for view in ["home", "new", "jobs", "devices", "invites"] {
        go(&page, view).await?;
        tokio::time::sleep(Duration::from_millis(700)).await;
        take(&page, &directory, view).await?;
    }
    page.click("#make-invite").await?;
    page.click("#show-room").await?;
    page.wait_until("document.querySelector('#joined li')")
        .await?;
    take(&page, &directory, "room").await?;
    take(tabs[0].page(), &directory, "volunteer").await?;
    page.check_console(&[])?;
    cluster.close().await
}

/// Saves the viewport as a WebP under 100 KB in `docs/pictures`.
async fn take_for_readme(page: &Page, name: &str, [width, height, scale]: [u32; 3]) -> Result<()> {
    let light = json!({"name": "prefers-color-scheme", "value": "light"});
    page.call("Emulation.setEmulatedMedia", json!({"features": [light]}))
        .await?;
    let size = json!({"width": width, "height": height, "deviceScaleFactor": scale, "mobile": width < 500});
    page.call("Emulation.setDeviceMetricsOverride", size)
        .await?;
    page.call("Emulation.setScrollbarsHidden", json!({"hidden": true}))
        .await?;
    page.evaluate("document.activeElement.blur(), scrollTo(0, 0), 0")
        .await?;
    tokio::time::sleep(Duration::from_millis(700)).await;
    let small = json!({"format": "webp", "quality": 80});
    let taken = page.call("Page.captureScreenshot", small).await?;
    let picture = BASE64.decode(taken["data"].as_str().context("a picture")?)?;
    ensure!(
        picture.len() < 100_000,
        "{name} has {} bytes",
        picture.len()
    );
    let directory = artifacts::root().join("docs/pictures");
    fs::write(directory.join(format!("{name}.webp")), picture)?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "makes the pictures of the README"]
async fn pictures_of_the_readme() -> Result<()> {
    let cluster = Cluster::start().await?;
    let invite = cluster.api().invite_url()?;
    let mut tabs = Vec::new();
    for _ in 0..3 {
        tabs.push(WorkerTab::join(&cluster.browser, &invite).await?);
    }
    let code = fs::read_to_string(artifacts::root().join("examples/raytrace-sharded.js"))?;
    let job = json!({
        "code": code, "name": "Ray tracer", "args": {"width": 640, "height": 400, "samples": 8},
        "units": 400, "unitsPerShard": 4, "reducer": {"type": "collect"},
    });
    let job = cluster.api().post("/api/jobs/run", &job)?;
    let id = job.body["jobId"].as_str().context("an id")?.to_owned();
    let address = format!("{}/client#jobs/{id}", cluster.server.base());
    let page = cluster.browser.open_isolated(&address).await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    let is_half_done =
        "(it => it && it.value > it.max * 0.7)(document.querySelector('#job-progress'))";
    page.wait_until_within(JOB_LIMIT, is_half_done).await?;
    take_for_readme(&page, "dashboard", [1280, 925, 1]).await?;
    take_for_readme(tabs[0].page(), "volunteer", [390, 700, 2]).await?;
    page.check_console(&[])?;
    cluster.close().await
}

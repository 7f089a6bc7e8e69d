//! Screenshots of the pages with a working cluster. `cargo nextest run --package e2e --run-ignored only
//! pictures_of_every_view` writes them to `target/pictures`, and `… pictures_of_the_readme` regenerates the
//! README's.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::json;
use tempfile::TempDir;
use testkit::{Browser, BrowserKind, Page, WorkerTab, artifacts};

use crate::client_page::{create_invite, go};
use crate::cluster::{Cluster, JOB_LIMIT, KEY, pi_script, sharded};
use crate::dashboard::{open_at, shows};
use crate::timeline::name_new_device;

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
        page.wait_until("document.querySelector('#rows .device')")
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
    for view in [
        "home", "new", "jobs", "devices", "groups", "keys", "invites",
    ] {
        go(&page, view).await?;
        tokio::time::sleep(Duration::from_millis(700)).await;
        take(&page, &directory, view).await?;
    }
    create_invite(&page).await?;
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

/// Calls wait instead of computing, so that one machine can stand for a fleet. A time zone gives each device its speed.
const SCRIPT: &str = r#"
from cluster_client import ClusterExecutor

def work(seconds):
    js = __import__("j" + "s")
    slowness = int(js.Intl.DateTimeFormat().resolvedOptions().timeZone.removeprefix("Etc/GMT-"))
    js.Atomics.wait(js.Int32Array.new(js.SharedArrayBuffer.new(4)), 0, 0, seconds * slowness * 1000)

def simulate(seed):
    work(4 + seed % 7 / 2)
    return seed % 19

def score(hits):
    work(7)
    return 100 / hits

with ClusterExecutor() as pool:
    runs = list(pool.map(simulate, range(120)))
    scores = [pool.submit(score, hits) for hits in runs[:48]]
"#;

/// The name, cores and slowness of each device.
const FLEET: [(&str, u8, u8); 4] = [
    ("Lab workstation", 6, 1),
    ("Office laptop", 4, 2),
    ("Library PC", 3, 3),
    ("Old phone", 2, 7),
];

#[tokio::test(flavor = "multi_thread")]
#[ignore = "makes the pictures of the README"]
async fn pictures_of_the_readme() -> Result<()> {
    let cluster = Cluster::start().await?;
    let api = cluster.api();
    let invite = api.invite_url()?;
    let mut devices = Vec::new();
    for (name, cores, slowness) in FLEET {
        let (flags, zone) = (
            ["--enable-features=SharedArrayBuffer"],
            format!("Etc/GMT-{slowness}"),
        );
        let browser = Browser::launch_with(BrowserKind::Chromium, &flags, &[("TZ", &zone)]).await?;
        let page = browser.open_isolated("about:blank").await?;
        page.run_before_load(&format!(
            "Object.defineProperty(navigator, 'hardwareConcurrency', {{value: {cores}}})"
        ))
        .await?;
        let tab = WorkerTab::follow(page, &invite).await?;
        tab.start().await?;
        api.joined(devices.len() as u64 + 1, JOB_LIMIT).await?;
        name_new_device(&api, name)?;
        devices.push((browser, tab));
    }
    let directory = TempDir::new()?;
    let script = directory.path().join("forecast.py");
    fs::write(&script, SCRIPT)?;
    let python = artifacts::python_client_directory(&artifacts::target_dir()?).join("bin/python");
    let environment = [("CLUSTER_HOST", api.base()), ("CLIENT_API_KEY", KEY)];
    ensure!(
        Command::new(python)
            .arg(script)
            .envs(environment)
            .status()?
            .success()
    );
    let page = open_at(&cluster, "jobs").await?;
    page.click("#jobs tbody a").await?;
    shows(&page, "#rows", "Old phone").await?;
    take_for_readme(&page, "dashboard", [1180, 860, 1]).await?;
    api.run_js(&sharded(&pi_script()?, 1 << 40, 1 << 26))?;
    let (_, phone) = &devices[FLEET.len() - 1];
    phone.wait_for_state(&["running"], JOB_LIMIT).await?;
    take_for_readme(phone.page(), "volunteer", [390, 700, 2]).await?;
    page.check_console(&[])?;
    cluster.close().await
}

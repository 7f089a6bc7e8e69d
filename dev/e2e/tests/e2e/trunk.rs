//! Development of the dashboard with `trunk serve`, in a copy of the repository whose sources the test may edit.

use std::fs;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use tempfile::TempDir;
use testkit::ports::free_port;
use testkit::process::OwnedProcess;
use testkit::{WorkerTab, artifacts};

use crate::client_page::go;
use crate::cluster::{Cluster, KEY};
use crate::dashboard::{open_as, shows};

const BUILD_LIMIT: Duration = Duration::from_secs(1200);
/// Copies the sources and the pages' build. With their modification times, Cargo compiles no dependency again.
const COPY: &str = r#"git ls-files -z --cached --others --exclude-standard | tar c --null --ignore-failed-read -T - | tar x -C "$1"
    mkdir "$1/target"
    cp -a --reflink=auto "$2/wasm" "$1/target""#;

fn edit(file: &Path, from: &str, to: &str) -> Result<()> {
    let text = fs::read_to_string(file)?;
    ensure!(text.contains(from), "{} has no {from}", file.display());
    Ok(fs::write(file, text.replace(from, to))?)
}

#[tokio::test(flavor = "multi_thread")]
async fn trunk_serves_a_working_dashboard_and_reloads_an_edited_view() -> Result<()> {
    let (target, port) = (artifacts::target_dir()?, free_port()?);
    let copy = TempDir::with_prefix("cluster-trunk-")?;
    let copied = Command::new("sh")
        .args(["-ec", COPY, "-"])
        .args([copy.path(), &target])
        .current_dir(artifacts::root())
        .status()?;
    ensure!(copied.success(), "cannot copy the repository");
    let origin = format!("http://127.0.0.1:{port}");
    let cluster = Cluster::start_with(|setup| setup.env("ALLOWED_ORIGINS", &origin)).await?;
    edit(
        &copy.path().join("Trunk.toml"),
        "127.0.0.1:8080",
        cluster.server.base().trim_start_matches("http://"),
    )?;

    let mut command = Command::new(artifacts::trunk_directory(&target).join("bin/trunk"));
    devenv::forget_package(&mut command);
    command
        .args([
            "serve",
            "--offline",
            "--skip-version-check",
            "--port",
            &port.to_string(),
        ])
        .env("CARGO_TARGET_DIR", copy.path().join("target"))
        .env("CARGO_NET_OFFLINE", "true")
        // Trunk rejects the usual value 1.
        .env_remove("NO_COLOR")
        .current_dir(&copy);
    let mut trunk =
        OwnedProcess::spawn(&mut command).context("`cargo xtask test trunk` installs Trunk")?;
    let deadline = Instant::now() + BUILD_LIMIT;
    while TcpStream::connect(("127.0.0.1", port)).is_err() {
        ensure!(
            trunk.try_wait()?.is_none() && Instant::now() < deadline,
            "Trunk does not listen"
        );
        tokio::time::sleep(Duration::from_millis(200)).await;
    }

    let page = open_as(&cluster.browser, &origin, KEY, "new").await?;
    let invite = cluster.api().invite_url()?;
    let (_, query) = invite.split_once('?').context("a token")?;
    let tab = WorkerTab::join(&cluster.browser, &format!("{origin}/worker?{query}")).await?;
    page.wait_until(
        "document.querySelector('.cm-content#code') && document.querySelector('#gallery button')",
    )
    .await?;
    page.fill("#total-units", "4000000").await?;
    page.click("#try-shard").await?;
    shows(&page, "#tried", "hits").await?;
    page.click("#submit").await?;
    shows(&page, "#result", "4000000").await?;
    go(&page, "home").await?;
    shows(&page, "#recent-title", "Latest jobs").await?;
    page.check_console(&[])?;
    // Trunk's proxy drops the subprotocol, so the device has fallen back to HTTP.
    tab.check_console(&["Sec-WebSocket-Protocol"])?;

    edit(
        &copy.path().join("client-wasm/src/pages/home.rs"),
        "Latest jobs",
        "Edited heading",
    )?;
    page.wait_until_within(
        BUILD_LIMIT,
        "document.querySelector('#recent-title')?.innerText === 'Edited heading'",
    )
    .await?;
    cluster.close().await
}

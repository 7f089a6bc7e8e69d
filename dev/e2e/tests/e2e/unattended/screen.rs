//! The requests that a browser with a real window makes of the desktop's screen saver.

use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

use anyhow::{Context, Result};
use testkit::page::LIMIT;
use testkit::process::OwnedProcess;
use testkit::{Browser, BrowserKind, artifacts};
use tokio::sync::watch;
use tokio::time::timeout;

use super::{IS_WORKING, set_up};
use crate::cluster;

/// A script that resolves once the video has played for longer than it lasts.
const OUTLASTS_VIDEO: &str = "new Promise((resolve) => {
    let rewinds = 0;
    const video = document.getElementById('screen-video').contentDocument.querySelector('video');
    video.addEventListener('seeked', () => ++rewinds === 2 && resolve());
})";

async fn screen_stays_on(kind: BrowserKind, host: &str) -> Result<()> {
    let data = tempfile::tempdir()?;
    let mut desktop = Command::new("dbus-run-session");
    // Only the system's Python has the bindings for D-Bus.
    desktop.args(["--", "xvfb-run", "--auto-servernum", "/usr/bin/python3"]);
    desktop.arg(artifacts::root().join("dev/e2e/python/screen_saver.py"));
    let mut desktop =
        OwnedProcess::spawn(desktop.env("TMPDIR", data.path()).stdout(Stdio::piped()))?;
    let mut lines = BufReader::new(desktop.child_mut().stdout.take().context("a pipe")?).lines();
    let environment = lines.next().context("the desktop has not started")??;
    let environment: Vec<_> = environment
        .split(' ')
        .filter_map(|it| it.split_once('='))
        .collect();
    let (sender, mut screen) = watch::channel(String::new());
    std::thread::spawn(move || {
        lines
            .map_while(Result::ok)
            .try_for_each(|it| sender.send(it))
    });
    let mut becomes = async |state: &str, when: &'static str| {
        timeout(LIMIT, screen.wait_for(|it| it == state))
            .await
            .context(when)??;
        anyhow::Ok(())
    };

    let server = cluster::setup(&data)?.start()?;
    let browser = Browser::launch_with(kind, &[], &environment).await?;
    let invite = server.api().invite_url()?.replace("127.0.0.1", host);
    let page = set_up(&browser, &invite).await?;
    page.click("#awake").await?;
    becomes("on", "after the choice").await?;
    page.click("#darken").await?;
    page.goto("about:blank").await?;
    becomes("off", "without the page").await?;
    // The driver's scripts count as touches, so none runs in the new page until the screen is on.
    page.evaluate(&format!("setTimeout(() => location.assign('{invite}'))"))
        .await?;
    becomes("on", "after an automatic start").await?;
    page.wait_until(IS_WORKING).await?;
    if page.evaluate("isSecureContext").await? == false {
        page.evaluate(OUTLASTS_VIDEO).await?;
        becomes("on", "after the length of the video").await?;
    }
    page.click("#dark-view").await?;
    page.click("#leave").await?;
    becomes("off", "after leaving").await?;
    browser.close().await
}

#[tokio::test(flavor = "multi_thread")]
async fn chromium_keeps_it_on_with_a_wake_lock() -> Result<()> {
    screen_stays_on(BrowserKind::Chromium, "127.0.0.1").await
}

#[tokio::test(flavor = "multi_thread")]
async fn chromium_keeps_it_on_over_plain_http() -> Result<()> {
    screen_stays_on(BrowserKind::Chromium, "lan.test").await
}

#[tokio::test(flavor = "multi_thread")]
async fn oldest_firefox_keeps_it_on_over_plain_http() -> Result<()> {
    screen_stays_on(BrowserKind::OldestFirefox, "lan.test").await
}

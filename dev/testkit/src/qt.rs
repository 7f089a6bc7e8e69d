//! Launcher and tabs of the Chromium inside Qt WebEngine.

use std::io::Write;
use std::path::Path;
use std::process::{ChildStdin, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use tokio::sync::Mutex;

use crate::address::Address;
use crate::cdp::{CdpBrowser, CdpTab};
use crate::console::Console;
use crate::page::LIMIT;
use crate::ports::free_port;

const FLAGS: &[&str] = &[
    "--host-resolver-rules=MAP lan.test 127.0.0.1, MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
    "--no-proxy-server",
    "--disable-gpu",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
];

pub(crate) fn prepare(python: &mut Command, profile: &Path, flags: &[&str]) -> Result<Address> {
    python
        .args(["-c", include_str!("qt_browser.py")])
        .arg(profile)
        .args(FLAGS)
        .args(flags)
        .stdin(Stdio::piped())
        .envs([
            ("HOME", profile),
            ("XDG_RUNTIME_DIR", profile),
            ("XDG_CACHE_HOME", profile),
        ])
        .env("QT_QPA_PLATFORM", "offscreen")
        .env("QT_QUICK_BACKEND", "software")
        // This Chromium's process sandbox forbids system calls that a current C library makes.
        .env("QTWEBENGINE_DISABLE_SANDBOX", "1")
        .env("QTWEBENGINE_REMOTE_DEBUGGING", free_port()?.to_string());
    Ok(Address::Announced("DevTools listening on "))
}

#[derive(Debug)]
pub(crate) struct QtBrowser {
    cdp: CdpBrowser,
    /// The input of `qt_browser.py`. Its lock is held until the new tab is identified.
    input: Mutex<Option<ChildStdin>>,
    profiles: AtomicU32,
}

impl QtBrowser {
    pub(crate) fn new(cdp: CdpBrowser, input: Option<ChildStdin>) -> Self {
        Self {
            cdp,
            input: Mutex::new(input),
            profiles: AtomicU32::new(0),
        }
    }

    pub(crate) fn new_profile(&self) -> String {
        self.profiles.fetch_add(1, Ordering::Relaxed).to_string()
    }

    pub(crate) async fn new_tab(&self, profile: Option<&str>) -> Result<(CdpTab, Console)> {
        let mut input = self.input.lock().await;
        let known = self.cdp.tab_ids().await?;
        let line = format!("{}\n", profile.unwrap_or_default());
        input
            .as_mut()
            .expect("the browser is open")
            .write_all(line.as_bytes())?;
        let deadline = Instant::now() + LIMIT;
        loop {
            if let Some(id) = self
                .cdp
                .tab_ids()
                .await?
                .into_iter()
                .find(|it| !known.contains(it))
            {
                return self.cdp.attach(id).await;
            }
            ensure!(Instant::now() < deadline, "Qt has opened no tab");
            tokio::time::sleep(Duration::from_millis(25)).await;
        }
    }

    pub(crate) async fn close(&self) {
        self.input.lock().await.take();
    }
}

//! A managed headless browser with its own profile.
//!
//! This module is browser-independent. Discovery is in the `devenv` crate, launching in `chromium`, `firefox`
//! and `webkit`, and the protocols in `cdp`, `bidi` and `webdriver`.

// The driver is our own, so that it sees the output and errors of Web Workers over each browser's protocol.

use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, anyhow};
use devenv::BrowserKind;
use tempfile::TempDir;

use crate::address::Address;
use crate::bidi::BidiBrowser;
use crate::cdp::CdpBrowser;
use crate::console::Console;
use crate::page::{Page, Tab};
use crate::process::OwnedProcess;
use crate::qt::QtBrowser;
use crate::webdriver::WebDriverBrowser;
use crate::{chromium, firefox, qt, webkit};

const START_LIMIT: Duration = Duration::from_secs(60);
const STOP_GRACE: Duration = Duration::from_secs(5);
/// CPU sampling interval. Usage of processes that exit between samples is lost.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

/// Builds the command that starts a browser, and says how to discover its debugging address.
fn command(
    kind: BrowserKind,
    program: &Path,
    profile: &Path,
    flags: &[&str],
    environment: &[(&str, &str)],
) -> Result<(Command, Address)> {
    let mut command = Command::new(program);
    let scratch = profile.join("tmp");
    std::fs::create_dir_all(&scratch)?;
    if matches!(
        kind,
        BrowserKind::Chromium | BrowserKind::Chromium32 | BrowserKind::WebKit
    ) {
        command.args(flags);
    }
    command
        .envs(environment.iter().copied())
        .env("TMPDIR", scratch)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::piped());
    if environment.iter().all(|(name, _)| *name != "DISPLAY") {
        if matches!(kind, BrowserKind::Chromium | BrowserKind::Chromium32) {
            command.arg("--headless=new");
        } else if kind.is_firefox() {
            command.arg("--headless").env_remove("DISPLAY");
        }
    }
    let address = match kind {
        BrowserKind::Chromium => chromium::prepare(&mut command, profile),
        BrowserKind::Chromium32 => chromium::prepare_32_bit(&mut command, profile)?,
        BrowserKind::OldestChromium => qt::prepare(&mut command, profile, flags)?,
        BrowserKind::Firefox | BrowserKind::OldestFirefox => {
            firefox::prepare(&mut command, profile, flags)?
        }
        BrowserKind::WebKit | BrowserKind::OldWebKit => webkit::prepare(&mut command, profile)?,
    };
    Ok((command, address))
}

#[derive(Debug)]
enum Control {
    Cdp(CdpBrowser),
    Qt(QtBrowser),
    Bidi(BidiBrowser),
    WebDriver(WebDriverBrowser),
}

/// A running browser. Dropping it kills its processes and removes its profile.
#[derive(Debug)]
pub struct Browser {
    kind: BrowserKind,
    control: Control,
    process: OwnedProcess,
    profile: TempDir,
}

impl Browser {
    /// Starts the browser that [`BrowserKind::find`] finds, with a fresh profile.
    pub async fn launch(kind: BrowserKind) -> Result<Self> {
        Self::launch_with(kind, &[], &[]).await
    }

    /// Like [`Browser::launch`], with extra flags and environment variables. For Firefox the flags are
    /// preferences, such as `"privacy.resistFingerprinting", true`. With a `DISPLAY`, the browser has a real window.
    pub async fn launch_with(
        kind: BrowserKind,
        flags: &[&str],
        environment: &[(&str, &str)],
    ) -> Result<Self> {
        let profile = TempDir::with_prefix("cluster-browser-")?;
        let (control, process) = Self::start(kind, profile.path(), flags, environment).await?;
        Ok(Self {
            kind,
            control,
            process,
            profile,
        })
    }

    /// Closes the browser, and starts it again without tabs or extra flags. Its default profile keeps its data.
    pub async fn restart(&mut self) -> Result<()> {
        self.ask_to_close().await?;
        tokio::task::block_in_place(|| self.process.wait_for(START_LIMIT))?;
        self.process.kill()?;
        (self.control, self.process) =
            Self::start(self.kind, self.profile.path(), &[], &[]).await?;
        Ok(())
    }

    async fn start(
        kind: BrowserKind,
        profile: &Path,
        flags: &[&str],
        environment: &[(&str, &str)],
    ) -> Result<(Control, OwnedProcess)> {
        let program = kind
            .find()
            .with_context(|| format!("browser not found: {}", kind.how_to_get()))?;
        let (mut command, address) = command(kind, &program, profile, flags, environment)?;
        let mut process = OwnedProcess::spawn(&mut command)
            .with_context(|| format!("cannot start {}", program.display()))?;
        let stderr = process.child_mut().stderr.take();
        let lines = lines_of(stderr.expect("stderr is piped in command()"));
        let url = match address {
            Address::Announced(text) => {
                tokio::task::spawn_blocking(move || announced(&lines, text)).await??
            }
            Address::Chosen(url) => url,
        };
        let control = match kind {
            BrowserKind::Chromium | BrowserKind::Chromium32 => {
                Control::Cdp(CdpBrowser::connect(&url).await?)
            }
            BrowserKind::OldestChromium => {
                let input = process.child_mut().stdin.take();
                Control::Qt(QtBrowser::new(CdpBrowser::connect(&url).await?, input))
            }
            BrowserKind::Firefox | BrowserKind::OldestFirefox => {
                Control::Bidi(BidiBrowser::connect(&url).await?)
            }
            BrowserKind::WebKit | BrowserKind::OldWebKit => {
                let capabilities = webkit::capabilities(kind);
                let connected = WebDriverBrowser::connect(url, capabilities, START_LIMIT).await;
                Control::WebDriver(connected?)
            }
        };
        Ok((control, process))
    }

    /// Opens `url` in a tab that shares no cookies, storage or cache with other tabs, as if on another device. Tabs of
    /// WebKit and the oldest Firefox do share storage, so they count as separate devices only for different origins.
    pub async fn open_isolated(&self, url: &str) -> Result<Page> {
        let profile = match &self.control {
            Control::Cdp(browser) => Some(browser.new_profile().await?),
            Control::Qt(browser) => Some(browser.new_profile()),
            Control::Bidi(_) if self.kind == BrowserKind::OldestFirefox => None,
            Control::Bidi(browser) => Some(browser.new_profile().await?),
            Control::WebDriver(_) => None,
        };
        self.open_in(profile, url).await
    }

    /// Whether even the tabs of [`Self::open_isolated`] share their storage.
    pub(crate) fn has_one_profile(&self) -> bool {
        self.kind == BrowserKind::OldestFirefox || matches!(self.control, Control::WebDriver(_))
    }

    /// Opens `url` in a tab of the default profile.
    pub async fn open(&self, url: &str) -> Result<Page> {
        self.open_in(None, url).await
    }

    /// Opens `url` in a tab of the same profile as `page`.
    pub async fn open_beside(&self, page: &Page, url: &str) -> Result<Page> {
        self.open_in(page.profile().map(str::to_owned), url).await
    }

    async fn open_in(&self, profile: Option<String>, url: &str) -> Result<Page> {
        let (tab, console) = match &self.control {
            Control::Cdp(browser) => {
                let (tab, console) = browser.new_tab(profile.as_deref()).await?;
                (Tab::Cdp(tab), console)
            }
            Control::Qt(browser) => {
                let (tab, console) = browser.new_tab(profile.as_deref()).await?;
                (Tab::Cdp(tab), console)
            }
            Control::Bidi(browser) => {
                let (tab, console) = browser.new_tab(profile.as_deref()).await?;
                (Tab::Bidi(tab), console)
            }
            Control::WebDriver(browser) if self.kind == BrowserKind::OldWebKit => (
                Tab::WebDriver(browser.only_tab().await?),
                Console::default(),
            ),
            Control::WebDriver(browser) => {
                (Tab::WebDriver(browser.new_tab().await?), Console::default())
            }
        };
        let page = Page::new(tab, profile, console);
        page.goto(url).await?;
        Ok(page)
    }

    /// Returns the browser's PID, which is also its process group id.
    pub fn id(&self) -> u32 {
        self.process.id()
    }

    /// Returns the CPU time that the browser's live processes have used.
    pub fn cpu_used(&self) -> Result<Duration> {
        Ok(self.process.group_cpu_time()?)
    }

    /// Returns the resident memory of the browser's live processes in bytes, without mapped files.
    pub fn anonymous_bytes(&self) -> Result<u64> {
        Ok(self.process.group_anonymous_bytes()?)
    }

    /// Measures the average CPU usage of the browser's live processes over `window`, as a fraction of one core.
    pub async fn cpu_share(&self, window: Duration) -> Result<f64> {
        let (before, started) = (self.process.group_cpu_time()?, Instant::now());
        tokio::time::sleep(window).await;
        let used = self.process.group_cpu_time()?;
        let used = used.saturating_sub(before);
        Ok(used.as_secs_f64() / started.elapsed().as_secs_f64())
    }

    /// Measures the CPU time used within `window`, including by processes that exit meanwhile.
    pub async fn cpu_time(&self, window: Duration) -> Result<Duration> {
        let (mut before, started) = (self.process.group_cpu_time()?, Instant::now());
        let mut used = Duration::ZERO;
        while started.elapsed() < window {
            tokio::time::sleep(SAMPLE_INTERVAL).await;
            let now = self.process.group_cpu_time()?;
            used += now.saturating_sub(before);
            before = now;
        }
        Ok(used)
    }

    /// Suspends all browser processes for `time`, like a sleeping device.
    pub fn sleep(&self, time: Duration) -> Result<()> {
        Ok(self.process.freeze_group(time)?)
    }

    /// Returns the profile directory.
    pub fn profile(&self) -> &Path {
        self.profile.path()
    }

    async fn ask_to_close(&mut self) -> Result<()> {
        // The browser may exit without responding, so wait for the process instead.
        match &self.control {
            Control::Cdp(browser) => browser.close(),
            Control::Qt(browser) => browser.close().await,
            // This version has no command for it.
            Control::Bidi(_) if self.kind == BrowserKind::OldestFirefox => {
                self.process.signal(rustix::process::Signal::TERM)?
            }
            Control::Bidi(browser) => browser.close(),
            Control::WebDriver(browser) => {
                browser.close().await?;
                self.process.kill()?;
            }
        }
        Ok(())
    }

    /// Closes the browser gracefully: tabs unload, then any remaining processes are killed.
    pub async fn close(mut self) -> Result<()> {
        self.ask_to_close().await?;
        tokio::task::spawn_blocking(move || {
            self.process.wait_for(STOP_GRACE)?;
            self.process.kill()?;
            Ok(())
        })
        .await?
    }
}

impl Drop for Browser {
    fn drop(&mut self) {
        // Kill first: a running browser would recreate files in the profile while it is being removed.
        let _ = self.process.kill();
    }
}

/// Forwards the browser's standard error line by line. It is read to the end, so that the pipe never fills.
fn lines_of(stderr: impl Read + Send + 'static) -> mpsc::Receiver<String> {
    let (sender, lines) = mpsc::channel();
    std::thread::spawn(move || {
        for line in BufReader::new(stderr).lines().map_while(Result::ok) {
            // The receiver is dropped once the address is known.
            let _ = sender.send(line);
        }
    });
    lines
}

/// Waits until the browser prints its debugging address.
fn announced(lines: &mpsc::Receiver<String>, announcement: &str) -> Result<String> {
    let mut seen = Vec::new();
    loop {
        match lines.recv_timeout(START_LIMIT) {
            Ok(line) => match line.split_once(announcement) {
                Some((_, url)) => return Ok(url.trim().to_owned()),
                None => seen.push(line),
            },
            Err(_) => return Err(anyhow!("the browser did not start:\n{}", seen.join("\n"))),
        }
    }
}

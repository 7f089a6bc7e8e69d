//! Benchmarks in real Chromium tabs.
//!
//! This module starts the devices and runs the parts in order. Each submodule measures one part against a
//! baseline from the same run.

mod efficiency;
mod errors;
mod javascript;
mod math;
mod page;
mod politeness;
mod rate;
mod verification;

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result};
use tempfile::TempDir;
use testkit::artifacts::python_wheels;
use testkit::{ApiClient, Browser, BrowserKind, ServerProcess, WorkerTab};

use crate::report::Figure;
use crate::setting::Setting;

/// Number of devices; each is a separate browser.
const DEVICES: usize = 2;
const JOIN_LIMIT: Duration = Duration::from_secs(30);
const RESTING_CPU_SHARE: f64 = 0.1;
const MAX_RESTLESS_SECONDS: u32 = 60;
/// Timeout for one job.
pub(crate) const JOB_LIMIT: Duration = Duration::from_secs(600);

/// A browser with a volunteer's tab.
struct Device {
    browser: Browser,
    tab: WorkerTab,
}

pub(crate) struct Cluster {
    pub(crate) server: ServerProcess,
    devices: Vec<Device>,
    /// The data directory; declared last, so that it is removed after the server has stopped.
    _data: TempDir,
}

impl Cluster {
    pub(crate) async fn start(setting: &Setting) -> Result<Self> {
        Self::start_with(
            setting,
            BrowserKind::Chromium,
            DEVICES,
            setting.wheels.clone(),
        )
        .await
    }

    /// Starts `count` devices with one thread each, and a server with the scientific wheels unless this is a smoke test.
    pub(crate) async fn start_scientific(setting: &Setting, count: usize) -> Result<Self> {
        Self::start_scientific_in(setting, BrowserKind::Chromium, count).await
    }

    pub(crate) async fn start_scientific_in(
        setting: &Setting,
        kind: BrowserKind,
        count: usize,
    ) -> Result<Self> {
        let wheels = match setting.wheels.clone() {
            None if !setting.is_smoke => Some(python_wheels()?),
            wheels => wheels,
        };
        let cluster = Self::start_with(setting, kind, count, wheels).await?;
        // Only Chromium's protocol has the command.
        if kind == BrowserKind::Chromium {
            cluster.show().await?;
        }
        cluster.use_one_thread_each().await?;
        Ok(cluster)
    }

    async fn start_with(
        setting: &Setting,
        kind: BrowserKind,
        count: usize,
        wheels: Option<PathBuf>,
    ) -> Result<Self> {
        let data = setting.directory()?;
        if let Some(wheels) = wheels {
            let wheels = wheels
                .canonicalize()
                .with_context(|| wheels.display().to_string())?;
            std::os::unix::fs::symlink(wheels, data.path().join("wheels"))?;
        }
        let server = setting.server(data.path(), count)?.start()?;
        let invite = server.api().invite_url()?;
        let mut devices = Vec::new();
        for _ in 0..count {
            let browser = Browser::launch(kind).await?;
            let tab = WorkerTab::join(&browser, &invite).await?;
            devices.push(Device { browser, tab });
        }
        server.api().joined(count as u64, JOIN_LIMIT).await?;
        Ok(Self {
            server,
            devices,
            _data: data,
        })
    }

    fn api(&self) -> ApiClient {
        self.server.api()
    }

    /// Returns the process group of each device's browser.
    pub(crate) fn browser_ids(&self) -> impl Iterator<Item = u32> {
        self.devices.iter().map(|it| it.browser.id())
    }

    /// Brings the devices' tabs to the front, because browsers throttle background tabs.
    pub(crate) async fn show(&self) -> Result<()> {
        for device in &self.devices {
            let page = device.tab.page();
            page.call("Page.bringToFront", serde_json::json!({}))
                .await?;
        }
        Ok(())
    }

    /// Limits each device to one thread.
    pub(crate) async fn use_one_thread_each(&self) -> Result<()> {
        for device in &self.devices {
            set(&device.tab, "threads", 1).await?;
        }
        Ok(())
    }

    /// Restarts each device's browser, and joins with `threads` in the profile that outlasts restarts.
    pub(crate) async fn rejoin(&mut self, threads: u32) -> Result<()> {
        let invite = self.server.api().invite_url()?;
        for device in &mut self.devices {
            device.browser.restart().await?;
            let page = device.browser.open("about:blank").await?;
            device.tab = WorkerTab::follow(page, &invite).await?;
            device.tab.start().await?;
            set(&device.tab, "threads", threads).await?;
        }
        self.show().await
    }

    /// Waits until the browsers rest, and returns the CPU seconds that they have used since they started.
    pub(crate) async fn cpu_at_rest(&self) -> Result<f64> {
        let mut seconds = 0.0;
        for Device { browser, .. } in &self.devices {
            for _ in 0..MAX_RESTLESS_SECONDS {
                if browser.cpu_share(Duration::from_secs(1)).await? < RESTING_CPU_SHARE {
                    break;
                }
            }
            seconds += browser.cpu_used()?.as_secs_f64();
        }
        Ok(seconds)
    }

    pub(crate) async fn close(self) -> Result<()> {
        for device in self.devices {
            device.browser.close().await?;
        }
        Ok(())
    }
}

/// Changes a setting through the form on the worker page.
pub(crate) async fn set(tab: &WorkerTab, field: &str, value: u32) -> Result<()> {
    let change = format!(
        "(field => {{ field.value = {value}; \
         field.dispatchEvent(new Event('change', {{bubbles: true}})) }})\
         (document.getElementById('{field}'))"
    );
    tab.page().evaluate(&change).await?;
    Ok(())
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let mut figures = vec![verification::run(setting).await?];
    let cluster = Cluster::start(setting).await?;
    figures.extend(rate::run(setting, &cluster).await?);
    figures.extend(efficiency::run(setting, &cluster, 97.0).await?);
    figures.push(errors::run(setting, &cluster).await?);
    figures.extend(page::run(setting, &cluster).await?);
    figures.extend(politeness::run(setting, &cluster).await?);
    cluster.close().await?;
    Ok(figures)
}

pub(crate) async fn run_javascript(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start_with(setting, BrowserKind::Chromium, 1, None).await?;
    let figures = javascript::run(setting, &cluster).await?;
    cluster.close().await?;
    Ok(figures)
}

pub(crate) async fn run_math(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start_with(setting, BrowserKind::Chromium, 1, None).await?;
    let figures = math::run(setting, &cluster).await?;
    cluster.close().await?;
    Ok(figures)
}

pub(crate) async fn run_oldest(setting: &Setting) -> Result<Vec<Figure>> {
    let cluster = Cluster::start_with(setting, BrowserKind::OldestChromium, 1, None).await?;
    let mut figures = efficiency::run(setting, &cluster, 95.0).await?;
    figures.push(errors::run(setting, &cluster).await?);
    cluster.close().await?;
    Ok(figures)
}

//! Twelve tabs behind delayed links, some slow, silent or breaking, against Dask and the ideal schedule. The links and scenarios
//! are in `clients/python/benchmarks/fleet.py`.

use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::Stdio;

use anyhow::{Context, Result, ensure};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use testkit::artifacts::{dask_directory, target_dir};
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::python_script;
use crate::report::{Figure, geometric_mean};
use crate::setting::Setting;

#[derive(Deserialize)]
struct Output {
    scenarios: Vec<Scenario>,
    /// Payload as a share of the link's rate.
    link: f64,
}

#[derive(Deserialize)]
struct Scenario {
    title: String,
    goal: f64,
    /// Whether it counts towards the means.
    compared: bool,
    tabs: Measured,
    dask: Option<Measured>,
}

#[derive(Deserialize)]
struct Measured {
    efficiency: f64,
    /// Time of attempts whose results did not count, as a share of the others.
    lost: f64,
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let venv = dask_directory(&target_dir()?);
    let output = run_with_tabs(setting, &venv, "fleet.py", 2).await?;
    Ok(figures(&output))
}

/// Runs the Python benchmark `name` against a new server, and returns the measurements that it prints.
///
/// The benchmark first prints a list of ports. For each port, one browser tab joins the server as a worker through it.
pub(crate) async fn run_with_tabs<T: DeserializeOwned>(
    setting: &Setting,
    venv: &Path,
    name: &str,
    cores_per_tab: u32,
) -> Result<T> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), 64)?.start()?;
    let invite = server.api().invite()?;
    let invite = invite["inviteUrl"].as_str().context("an invite")?;
    // Python sleeps in `Atomics.wait`.
    let flags = ["--enable-features=SharedArrayBuffer"];
    // Each browser gets its own time zone, from which the benchmark's Python code can tell which of three simulated
    // kinds of device it runs on.
    let mut browsers = Vec::new();
    for zone in ["Etc/GMT-1", "Etc/GMT-2", "Etc/GMT-3"] {
        browsers.push(Browser::launch_with(BrowserKind::Chromium, &flags, &[("TZ", zone)]).await?);
    }
    let mut command = python_script::command(setting, &server, venv, name);
    let mut script = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut lines = BufReader::new(script.stdout.take().context("a pipe")?).lines();
    let mut next_line =
        || tokio::task::block_in_place(|| lines.next()).context("the script failed");
    let ports: Vec<u16> = serde_json::from_str(&next_line()??)?;
    let path = invite.splitn(4, '/').last().context("a path")?;
    let mut tabs = Vec::new();
    for (port, browser) in ports.into_iter().zip(browsers.iter().cycle()) {
        let url = format!("http://127.0.0.1:{port}/{path}");
        tabs.push(join(browser, &url, cores_per_tab).await?);
    }
    drop(script.stdin.take());
    let output = serde_json::from_str(&next_line()??)?;
    ensure!(script.wait()?.success(), "{name} failed");
    for browser in browsers {
        browser.close().await?;
    }
    Ok(output)
}

async fn join(browser: &Browser, url: &str, cores: u32) -> Result<WorkerTab> {
    let page = browser.open_isolated("about:blank").await?;
    let script = format!(
        "Object.defineProperty(Navigator.prototype, 'hardwareConcurrency', {{ value: {cores} }})"
    );
    page.run_before_load(&script).await?;
    let tab = WorkerTab::follow(page, url).await?;
    tab.start().await?;
    // Drawing twelve pages in software would take a whole CPU core.
    tab.page()
        .evaluate("document.documentElement.style.visibility = 'hidden'")
        .await?;
    Ok(tab)
}

fn figures(output: &Output) -> Vec<Figure> {
    let (mut figures, mut ours, mut theirs) = (Vec::new(), Vec::new(), Vec::new());
    for Scenario {
        title,
        goal,
        compared,
        tabs,
        dask,
    } in &output.scenarios
    {
        ours.extend(compared.then_some(tabs.efficiency));
        figures.push(Figure::high(title, "of ideal", vec![tabs.efficiency]).goal(*goal));
        figures.push(Figure::low(
            format!("{title}, lost attempts"),
            "% of compute",
            vec![100.0 * tabs.lost],
        ));
        if let Some(dask) = dask {
            theirs.push(dask.efficiency);
            figures.push(Figure::baseline(
                format!("{title}, with Dask"),
                "of ideal",
                vec![dask.efficiency],
            ));
        }
    }
    let mean = |all: &[f64]| (!all.is_empty()).then(|| vec![geometric_mean(all)]);
    figures.extend(
        mean(&ours).map(|it| Figure::high("fleet: geometric mean", "of ideal", it).goal(0.87)),
    );
    figures.extend(
        mean(&theirs)
            .map(|it| Figure::baseline("fleet: geometric mean, with Dask", "of ideal", it)),
    );
    figures.push(
        Figure::high(
            "250 KB each way behind 50 Mbit/s",
            "of the link",
            vec![output.link],
        )
        .goal(0.9),
    );
    figures
}

//! Python and compiled programs on one executor, each against the same program without a cluster.

mod alone;

use std::fs;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use http_api::{Args, RunRequest};
use sdk::Client;
use serde_json::{Value, json};
use shared::language::Language;
use tempfile::TempDir;
use testkit::artifacts::root;
use testkit::{Browser, BrowserKind, ServerProcess, WorkerTab};

use crate::browser::{self, JOB_LIMIT};
use crate::data;
use crate::job::sum_of;
use crate::report::Figure;
use crate::setting::Setting;

const JOIN_LIMIT: Duration = Duration::from_secs(30);
/// An emulated 50 Mbit/s link: round trip in milliseconds, and bytes per second.
const LINK_LATENCY_AND_RATE: (f64, f64) = (20.0, 50e6 / 8.0);

/// A WASI module that prints `{"n":1}`, with the memory size that compilers give small programs.
const SMALL: &str = r#"(module
    (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
    (memory (export "memory") 17)
    (data (i32.const 0) "\08\00\00\00\07\00\00\00{\"n\":1}")
    (func (export "_start")
        (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 16)))))"#;

/// A server and one browser, whose worker tab has one thread.
struct Volunteer {
    server: ServerProcess,
    client: Client,
    browser: Browser,
    tab: WorkerTab,
    /// The data directory; declared last, so that it is removed after the server has stopped.
    _data: TempDir,
}

impl Volunteer {
    async fn start(setting: &Setting) -> Result<Self> {
        let data = setting.directory()?;
        let server = setting.server(data.path(), 1)?.start()?;
        let browser = Browser::launch(BrowserKind::Chromium).await?;
        // Use the default profile: isolated contexts have an in-memory cache, which does not keep large files.
        let page = browser.open("about:blank").await?;
        let (latency, bytes) = LINK_LATENCY_AND_RATE;
        page.call("Network.enable", json!({})).await?;
        let link = json!({
            "offline": false, "latency": latency, "downloadThroughput": bytes, "uploadThroughput": bytes,
        });
        page.call("Network.emulateNetworkConditions", link).await?;
        let tab = WorkerTab::follow(page, &server.api().invite_url()?).await?;
        let volunteer = Self {
            client: data::client(server.base())?,
            server,
            browser,
            tab,
            _data: data,
        };
        volunteer.begin().await?;
        Ok(volunteer)
    }

    async fn begin(&self) -> Result<()> {
        browser::set(&self.tab, "threads", 1).await?;
        self.tab.start().await?;
        self.server.api().joined(1, JOIN_LIMIT).await?;
        Ok(())
    }

    /// Runs a job. Returns the seconds from submission to result, and the result.
    async fn run(&self, request: &RunRequest) -> Result<(f64, Value)> {
        let started = Instant::now();
        let job = data::submit(&self.client, request)?;
        let result = self.server.api().result(&job, JOB_LIMIT).await?;
        Ok((started.elapsed().as_secs_f64(), result))
    }

    /// Runs `count` shards of a program that returns `{"n": 1}`. Returns shards per second.
    async fn rate(&self, request: RunRequest, count: u64) -> Result<f64> {
        let request = RunRequest {
            units: Some(count),
            units_per_shard: Some(1),
            reducer: Some(sum_of(&["n"])),
            ..request
        };
        let (seconds, result) = self.run(&request).await?;
        ensure!(result["aggregate"]["n"] == count, "{result}");
        Ok(count as f64 / seconds)
    }

    async fn close(self) -> Result<()> {
        self.browser.close().await
    }
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let mut figures = first_results(setting).await?;
    let volunteer = Volunteer::start(setting).await?;
    figures.extend(python(setting, &volunteer).await?);
    figures.extend(compiled(setting, &volunteer).await?);
    volunteer.close().await?;
    Ok(figures)
}

fn in_python(code: &str) -> RunRequest {
    RunRequest {
        language: Some(Language::Python),
        code: Some(code.into()),
        ..RunRequest::default()
    }
}

/// Measures the time to the first Python result, on a new device and on a repeat visit.
async fn first_results(setting: &Setting) -> Result<Vec<Figure>> {
    let (mut first, mut again) = (Vec::new(), Vec::new());
    for _ in 0..setting.pick(3, 1) {
        let volunteer = Volunteer::start(setting).await?;
        first.push(volunteer.run(&in_python("6 * 7")).await?.0);
        volunteer.tab.page().reload().await?;
        volunteer.tab.wait_for_start().await?;
        volunteer.begin().await?;
        again.push(volunteer.run(&in_python("7 * 6")).await?.0);
        volunteer.close().await?;
    }
    Ok(vec![
        Figure::low("Python: first result on a line of 50 Mbit/s", "s", first).goal(3.0),
        Figure::low("Python: first result of a later visit", "s", again).goal(1.0),
    ])
}

async fn python(setting: &Setting, volunteer: &Volunteer) -> Result<Vec<Figure>> {
    let count = setting.pick(50_000, 10);
    let calls = in_python("def run(): return {'n': 1}");
    volunteer.rate(calls.clone(), count / 10).await?;
    let steps = setting.pick(30_000_000, 1_000);
    let looped = RunRequest {
        args: Some(Args::from_text(&json!({"steps": steps}).to_string())?),
        ..in_python(alone::LOOP)
    };
    let (mut rates, mut here, mut node, mut python) = (vec![], vec![], vec![], vec![]);
    for _ in 0..setting.pick(3, 1) {
        rates.push(volunteer.rate(calls.clone(), count).await?);
        node.push(alone::in_node(steps)?);
        python.push(alone::in_python(steps)?);
        let result = volunteer.run(&looped).await?.1;
        let seconds = result["returnValue"].as_f64();
        here.push(seconds.with_context(|| result.to_string())?);
    }
    let of_node = shares(&node, &here);
    let of_python = shares(&python, &here);
    Ok(vec![
        Figure::high("Python: small calls of a thread", "calls/s", rates).goal(10_000.0),
        Figure::baseline("a loop in Python: Pyodide in Node", "s", node),
        Figure::baseline("a loop in Python: this machine's own", "s", python),
        Figure::low("a loop in Python: a tab", "s", here),
        Figure::high("a tab's speed, of Pyodide in Node", "times", of_node).goal(0.9),
        Figure::high(
            "a tab's speed, of this machine's own Python",
            "times",
            of_python,
        ),
    ])
}

async fn compiled(setting: &Setting, volunteer: &Volunteer) -> Result<Vec<Figure>> {
    let stored = |program: &[u8]| -> Result<RunRequest> {
        Ok(RunRequest {
            language: Some(Language::Wasm),
            program: Some(volunteer.client.store_bytes(program)?.to_string()),
            ..RunRequest::default()
        })
    };
    let queens = root().join("examples/queens.wasm");
    let (size, ways) = setting.pick((15_u64, 2_279_184), (6, 4));
    let request = RunRequest {
        args: Some(Args::from_text(&json!({"n": size}).to_string())?),
        units: Some(size),
        units_per_shard: Some(size),
        reducer: Some(sum_of(&["ways"])),
        ..stored(&fs::read(&queens)?)?
    };
    let program = wat::parse_str(SMALL)?;
    let small = stored(&program)?;
    let count = setting.pick(20_000, 10);
    volunteer.rate(small.clone(), count / 10).await?;
    let page = volunteer.browser.open_isolated("about:blank").await?;
    let (mut here, mut native, mut rates, mut bare) = (vec![], vec![], vec![], vec![]);
    for _ in 0..setting.pick(3, 1) {
        native.push(alone::in_wasmtime(&queens, size, ways)?);
        let (seconds, result) = volunteer.run(&request).await?;
        ensure!(result["aggregate"]["ways"] == ways, "{result}");
        here.push(seconds);
        bare.push(alone::instances(&page, &program, count).await?);
        let front = volunteer.tab.page().call("Page.bringToFront", json!({}));
        front.await?;
        rates.push(volunteer.rate(small.clone(), count).await?);
    }
    page.close().await?;
    let of_native = shares(&native, &here);
    let of_bare = shares(&rates, &bare);
    Ok(vec![
        Figure::baseline("queens, compiled from C: wasmtime", "s", native),
        Figure::low("queens, compiled from C: a tab", "s", here),
        Figure::high("a tab's speed, of wasmtime", "times", of_native).goal(0.8),
        Figure::baseline("fresh instances: a bare loop in a tab", "1/s", bare),
        Figure::high("fresh instances: shards of a thread", "1/s", rates),
        Figure::high("the same, of the bare loop", "times", of_bare).goal(0.8),
    ])
}

fn shares(ours: &[f64], theirs: &[f64]) -> Vec<f64> {
    ours.iter().zip(theirs).map(|(a, b)| a / b).collect()
}

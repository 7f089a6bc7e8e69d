//! Dashboard performance: a job of 10⁷ shards, a timeline of 1,000 devices, a list of 10,000 jobs,
//! and the cost of many open dashboards.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::kernels::pi_hits;
use testkit::native_worker::{Kernel, trivial_kernel};
use testkit::process_stat::CpuTime;
use testkit::{ApiClient, Browser, BrowserKind, Page, ServerProcess};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;

use crate::cluster::{Cluster, WorkerGroup};
use crate::job;
use crate::rates::WORKERS;
use crate::report::{Figure, grouped, percentile};
use crate::setting::{KEY, Setting, possible_connections};

/// Number of simulated dashboards that watch the same job.
const DASHBOARDS: usize = 50;
/// The event streams that a job's page subscribes to.
const FOLLOWED: [&str; 2] = ["stream", "shards"];
/// Number of threads that submit jobs concurrently.
const SUBMITTERS: usize = 8;
/// Number of shards after which a worker sleeps for `REST`. Busy workers would take the CPU from the browser and
/// distort the page's figures.
const AT_ONCE: u64 = 64;
const REST: Duration = Duration::from_millis(5);

/// A script that records the duration of each frame and each long task, in milliseconds.
const LISTEN: &str = "globalThis.frames = []; globalThis.tasks = []; \
    new PerformanceObserver((list) => tasks.push(...list.getEntries().map((it) => it.duration))).observe({type: 'longtask'}); \
    (() => { let last; const note = (now) => { if (last) frames.push(now - last); last = now; requestAnimationFrame(note); }; \
    requestAnimationFrame(note); })()";

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let mut figures = many_open(setting).await?;
    figures.extend(large_job(setting).await?);
    figures.extend(long_list(setting).await?);
    Ok(figures)
}

// ---- Many open dashboards ----------------------------------------------------------------------

/// The workload of a watched job.
struct Load {
    name: &'static str,
    kernel: Kernel,
    shards: u64,
    /// Number of run pairs: one run without dashboards, one with many.
    pairs: usize,
}

async fn many_open(setting: &Setting) -> Result<Vec<Figure>> {
    let busy = Load {
        name: "shards of 2 ms",
        kernel: busy_kernel(),
        shards: setting.pick(10_000, 100),
        pairs: setting.pick(7, 1),
    };
    // Empty shards saturate the server, which exposes the cost of each dashboard.
    let empty = Load {
        name: "shards of no time",
        kernel: trivial_kernel(),
        shards: setting.pick(5_000_000, 10_000),
        pairs: setting.pick(3, 1),
    };
    let mut figures = watched_job(setting, busy).await?;
    figures.extend(watched_job(setting, empty).await?);
    Ok(figures)
}

/// Runs the same job alternately without dashboards and with many.
async fn watched_job(setting: &Setting, load: Load) -> Result<Vec<Figure>> {
    let Load {
        name,
        kernel,
        shards,
        pairs,
    } = load;
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let cluster = Cluster::start(server, &group(WORKERS, kernel)).await?;
    cluster.measure(shards.div_ceil(10)).await?;
    let [mut alone, mut watched, mut left, mut kilobytes] = [const { Vec::new() }; 4];
    let [mut alone_us, mut watched_us] = [const { Vec::new() }; 2];
    for _ in 0..pairs {
        let run = cluster.measure(shards).await?;
        let rate = run.shards / run.seconds;
        alone.push(rate);
        alone_us.push(1e6 * run.server_cpu / run.shards);
        let watchers = Watchers::default();
        let run = cluster
            .measure_watched(shards, |id| watchers.begin(&cluster.server, id))
            .await?;
        watched.push(run.shards / run.seconds);
        left.push(100.0 * run.shards / run.seconds / rate);
        watched_us.push(1e6 * run.server_cpu / run.shards);
        let bytes = watchers.bytes.load(Ordering::Relaxed) as f64;
        kilobytes.push(bytes / 1e3 / run.seconds / DASHBOARDS as f64);
    }
    cluster.stop().await?;
    let label = |what| format!("{name}, {DASHBOARDS} open dashboards: {what}");
    Ok(vec![
        Figure::baseline(format!("{name}, nobody looks"), "shards/s", alone),
        Figure::baseline(
            format!("{name}, nobody looks: server CPU, a shard"),
            "µs",
            alone_us,
        ),
        Figure::baseline(label("rate"), "shards/s", watched),
        Figure::high(label("rate that is left"), "%", left).goal(98.0),
        Figure::low(label("server CPU, a shard"), "µs", watched_us),
        Figure::low(label("sent to each"), "KB/s", kilobytes),
    ])
}

/// Returns the trivial kernel plus about 2 ms of computation, calibrated once so that every shard does the same work.
fn busy_kernel() -> Kernel {
    const PROBE: u64 = 50_000_000;
    let begun = Instant::now();
    std::hint::black_box(pi_hits(0, PROBE));
    let units = (PROBE as f64 * 0.002 / begun.elapsed().as_secs_f64()) as u64;
    let kernel = trivial_kernel();
    Arc::new(move |run, shard| {
        std::hint::black_box(pi_hits(0, std::hint::black_box(units)));
        kernel(run, shard)
    })
}

/// Clients that read a job page's event streams without rendering anything.
#[derive(Debug, Default)]
struct Watchers {
    bytes: Arc<AtomicU64>,
    clients: std::sync::Mutex<JoinSet<Result<()>>>,
}

impl Watchers {
    fn begin(&self, server: &ServerProcess, job: &str) -> Result<()> {
        let address = server.address()?;
        let mut clients = self.clients.lock().expect("the lock is not poisoned");
        for what in FOLLOWED
            .into_iter()
            .cycle()
            .take(DASHBOARDS * FOLLOWED.len())
        {
            let request = format!(
                "GET /api/jobs/{job}/{what} HTTP/1.1\r\nHost: {address}\r\nAccept: text/event-stream\r\n\
                 Authorization: Bearer {KEY}\r\n\r\n"
            );
            let bytes = Arc::clone(&self.bytes);
            clients.spawn(async move {
                let mut stream = TcpStream::connect(address).await?;
                stream.write_all(request.as_bytes()).await?;
                let mut buffer = vec![0; 1 << 16];
                loop {
                    let read = stream.read(&mut buffer).await?;
                    bytes.fetch_add(read as u64, Ordering::Relaxed);
                    if read == 0 {
                        return Ok(());
                    }
                }
            });
        }
        Ok(())
    }
}

// ---- One dashboard with much data --------------------------------------------------------------

async fn large_job(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), WORKERS)?.start()?;
    let cluster = Cluster::start(server, &group(2, resting_kernel())).await?;
    let shards = 10_000_000;
    let id = cluster.api().submit(&job::trivial(shards)?)?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let page = open(&browser, &cluster.server, &format!("jobs/{id}")).await?;
    page.wait_until("document.querySelector('#rows .device')")
        .await?;
    let label = format!("a job of {} shards", grouped(shards as f64));
    let figures = smoothness(setting, &cluster.server, &page, &label).await?;
    page.check_console(&[])?;
    browser.close().await?;
    cluster.api().cancel(&id)?;
    cluster.stop().await?;
    Ok(figures)
}

pub(crate) async fn large_timeline(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let (count, shards) = (
        possible_connections(setting.pick(1_000, 4)),
        setting.pick(1_000_000, 1_000),
    );
    let server = setting.server(directory.path(), count)?.start()?;
    let cluster = Cluster::start(
        server,
        &WorkerGroup {
            slots: 4,
            ..group(count, trivial_kernel())
        },
    )
    .await?;
    let id = cluster.api().submit(&job::trivial(shards)?)?;
    cluster.api().ended(&id, Duration::from_secs(300)).await?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let page = open(&browser, &cluster.server, "jobs").await?;
    let mut shown = Vec::new();
    for _ in 0..setting.pick(5, 1) {
        page.evaluate("location.hash = 'jobs'; 0").await?;
        page.reload().await?;
        page.wait_until("document.querySelector('#jobs tbody tr')")
            .await?;
        shown.push(shown_after(&page, &format!("jobs/{id}"), "#rows [data-span]").await?);
    }
    browser.close().await?;
    cluster.stop().await?;
    let database = rusqlite::Connection::open(directory.path().join("cluster.db"))?;
    let stored = database.query_row(
        "SELECT sum(length(data)) / 1e6 FROM job_timelines",
        (),
        |row| row.get(0),
    )?;
    let label = format!(
        "{} shards on {} devices",
        grouped(shards as f64),
        grouped(count as f64)
    );
    Ok(vec![
        Figure::low(format!("{label}: stored timeline"), "MB", vec![stored]).goal(2.0),
        Figure::low(
            format!("{label}: from a click to the timeline"),
            "ms",
            shown,
        )
        .goal(2_000.0),
    ])
}

async fn long_list(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let count = setting.pick(10_000, 100);
    let server = setting.server(directory.path(), WORKERS)?;
    let server = server.env("API_RATE_LIMIT_MAX", "1000000").start()?;
    let cluster = Cluster::start(server, &group(WORKERS, trivial_kernel())).await?;
    submit_many(&cluster.api(), count).await?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let page = open(&browser, &cluster.server, "home").await?;
    page.wait_until("document.querySelector('#recent li')")
        .await?;
    let label = format!("a list of {} jobs", grouped(count as f64));
    let mut shown = Vec::new();
    for _ in 0..setting.pick(10, 1) {
        shown.push(shown_after(&page, "jobs", "#jobs tbody tr").await?);
        page.evaluate("location.hash = 'home'; 0").await?;
        page.wait_until("document.querySelector('#recent li')")
            .await?;
    }
    let mut found = Vec::new();
    for at in 0..setting.pick(5, 1) {
        // Search for the oldest jobs, so that the server must scan all others.
        let view = format!("jobs?q=number+{at}x");
        found.push(shown_after(&page, &view, "#jobs tbody tr").await?);
        page.evaluate("location.hash = 'home'; 0").await?;
        page.wait_until("document.querySelector('#recent li')")
            .await?;
    }
    page.evaluate("location.hash = 'jobs'; 0").await?;
    page.wait_until("document.querySelector('#jobs tbody tr')")
        .await?;
    let mut figures = vec![
        Figure::low(format!("{label}: from a click to its rows"), "ms", shown).goal(300.0),
        Figure::low(format!("{label}: one found by its name"), "ms", found).goal(1_000.0),
    ];
    figures.extend(smoothness(setting, &cluster.server, &page, &label).await?);
    page.check_console(&[])?;
    browser.close().await?;
    cluster.stop().await?;
    Ok(figures)
}

/// Submits small jobs named `number 0x`, `number 1x`, …, and waits until all are done.
async fn submit_many(api: &ApiClient, count: usize) -> Result<()> {
    let mut submitters = JoinSet::new();
    for first in 0..SUBMITTERS {
        let api = api.clone();
        submitters.spawn_blocking(move || {
            for number in (first..count).step_by(SUBMITTERS) {
                let job = json!({
                    "code": "return {hits: 1, samples: 1}", "name": format!("number {number}x"),
                    "units": 4, "unitsPerShard": 1,
                    "reducer": {"type": "sum", "fields": ["hits", "samples"]},
                });
                let response = api.post("/api/jobs/run", &job)?;
                ensure!(response.status == 201, "{response:?}");
            }
            Ok(())
        });
    }
    while let Some(submitted) = submitters.join_next().await {
        submitted??;
    }
    let deadline = Instant::now() + Duration::from_secs(300);
    loop {
        let left = api.get("/api/jobs?status=unfinished&limit=1")?;
        if left.body["jobs"].as_array().is_some_and(Vec::is_empty) {
            return Ok(());
        }
        ensure!(Instant::now() < deadline, "not all are done");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
}

/// Measures the milliseconds from navigating to a view until `selector` is painted.
async fn shown_after(page: &Page, view: &str, selector: &str) -> Result<f64> {
    let (view, selector) = (json!(view), json!(selector));
    let took = page
        .evaluate(&format!(
            "new Promise((done) => {{ const began = performance.now(); location.hash = {view}; \
             const look = () => document.querySelector({selector}) \
             ? setTimeout(() => done(performance.now() - began)) : requestAnimationFrame(look); look(); }})"
        ))
        .await?;
    took.as_f64().context("a time")
}

/// Opens a dashboard view and signs in.
async fn open(browser: &Browser, server: &ServerProcess, view: &str) -> Result<Page> {
    let address = format!("{}/client#{view}", server.base());
    let page = browser.open_isolated(&address).await?;
    page.fill("#key", KEY).await?;
    page.click("#sign-in").await?;
    page.wait_until("document.querySelector('#views')?.checkVisibility()")
        .await?;
    Ok(page)
}

/// Measures frame times, long tasks and server CPU while the page stays open.
async fn smoothness(
    setting: &Setting,
    server: &ServerProcess,
    page: &Page,
    label: &str,
) -> Result<Vec<Figure>> {
    let time = setting.pick(Duration::from_secs(40), Duration::from_secs(1));
    tokio::time::sleep(setting.pick(Duration::from_secs(3), Duration::ZERO)).await;
    page.evaluate(LISTEN).await?;
    let (cpu, began) = (CpuTime::of(server.id())?, Instant::now());
    tokio::time::sleep(time).await;
    let used = CpuTime::of(server.id())?.seconds_since(&cpu) / began.elapsed().as_secs_f64();
    let mut frames: Vec<f64> = serde_json::from_value(page.evaluate("frames").await?)?;
    let tasks: Vec<f64> = serde_json::from_value(page.evaluate("tasks").await?)?;
    ensure!(!frames.is_empty(), "the page draws nothing");
    frames.sort_by(f64::total_cmp);
    let a_minute = tasks.len() as f64 * 60.0 / time.as_secs_f64();
    Ok(vec![
        Figure::low(
            format!("{label}: a frame, p99"),
            "ms",
            vec![percentile(&frames, 0.99)],
        )
        .goal(34.0),
        Figure::low(
            format!("{label}: tasks of the page above 50 ms"),
            "a minute",
            vec![a_minute],
        )
        .goal(1.0),
        Figure::baseline(
            format!("{label}: server CPU meanwhile"),
            "%",
            vec![100.0 * used],
        ),
    ])
}

fn group(count: usize, kernel: Kernel) -> WorkerGroup {
    WorkerGroup {
        count,
        slots: 1,
        kernel: Some(kernel),
    }
}

fn resting_kernel() -> Kernel {
    let (kernel, done) = (trivial_kernel(), AtomicU64::new(0));
    Arc::new(move |run, shard| {
        if done.fetch_add(1, Ordering::Relaxed) % AT_ONCE == 0 {
            std::thread::sleep(REST);
        }
        kernel(run, shard)
    })
}

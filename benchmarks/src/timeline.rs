//! Benchmarks the timeline (the record of what each worker ran, and when) of a large job: its stored size, and the time
//! that the dashboard takes to show it.

use std::time::Duration;

use anyhow::{Context, Result};
use serde_json::json;
use testkit::native_worker::trivial_kernel;
use testkit::{Browser, BrowserKind, Page, ServerProcess};

use crate::cluster::{Cluster, WorkerGroup};
use crate::job;
use crate::report::{Figure, grouped};
use crate::setting::{KEY, Setting, possible_connections};

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let (count, shards) = (
        possible_connections(setting.pick(1_000, 4)),
        setting.pick(1_000_000, 1_000),
    );
    let server = setting.server(directory.path(), count)?.start()?;
    let cluster = Cluster::start(
        server,
        &WorkerGroup {
            count,
            slots: 4,
            kernel: Some(trivial_kernel()),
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

//! Dataset import: the server's CPU and memory cost of turning files into items.

use std::fmt::Write;
use std::fs::File;
use std::io::{Seek, Write as _};
use std::path::Path;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use testkit::ServerProcess;
use testkit::process_stat::{self, CpuTime};
use ureq::SendBody;

use crate::report::Figure;
use crate::setting::{KEY, Setting};

/// A function that appends one customer row, as CSV or NDJSON.
type Row = fn(u64, &mut String) -> std::fmt::Result;

const KINDS: [(&str, &str, Row, f64); 2] = [
    (
        "NDJSON",
        "",
        |id, text| {
            writeln!(
                text,
                r#"{{"id":{id},"name":"Customer {id}","city":"Köln","price":{}.25,"since":"2026-01-{:02}"}}"#,
                id % 9973,
                id % 28 + 1
            )
        },
        150.0,
    ),
    (
        "CSV",
        "id,zip,name,city,price,since\n",
        |id, text| {
            writeln!(
                text,
                "{id},{:05},Customer {id},Köln,{}.25,2026-01-{:02}",
                id % 99_999,
                id % 9973,
                id % 28 + 1
            )
        },
        80.0,
    ),
];

pub(super) fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), 1)?;
    let server = server.env("STORAGE_MAX_BYTES", "100000mb").start()?;
    let megabytes = setting.pick(200, 1);
    let mut figures = Vec::new();
    for (name, head, row, goal) in KINDS {
        let file = file(directory.path(), head, row, megabytes << 20)?;
        let mut rates = Vec::new();
        for _ in 0..setting.pick(3, 1) {
            let cpu = CpuTime::of(server.id())?;
            upload(&server, &file)?;
            let seconds = CpuTime::of(server.id())?.seconds_since(&cpu);
            rates.push(megabytes as f64 / seconds.max(1e-3));
        }
        let what = format!("{name} becomes items, on one CPU core");
        figures.push(Figure::high(what, "MB/s", rates).goal(goal));
        if name == "NDJSON" {
            figures.insert(0, copying(directory.path(), &file, megabytes)?);
        }
    }
    drop(server);
    figures.push(memory(setting)?);
    Ok(figures)
}

/// Measures copying and syncing the file, as a baseline for import speed.
fn copying(directory: &Path, file: &Path, megabytes: u64) -> Result<Figure> {
    let mut rates = Vec::new();
    for _ in 0..3 {
        let started = Instant::now();
        let copy = directory.join("copy");
        std::fs::copy(file, &copy)?;
        File::open(&copy)?.sync_all()?;
        rates.push(megabytes as f64 / started.elapsed().as_secs_f64());
        std::fs::remove_file(copy)?;
    }
    Ok(Figure::baseline("copying such a file", "MB/s", rates))
}

/// Measures the server's peak memory growth while it imports a large file.
fn memory(setting: &Setting) -> Result<Figure> {
    let directory = setting.directory()?;
    let server = setting.server(directory.path(), 1)?;
    let server = server.env("STORAGE_MAX_BYTES", "100000mb");
    let server = server.env("UPLOAD_MAX_BYTES", "100000mb").start()?;
    let (_, head, row, _) = KINDS[0];
    // Warm up, to exclude one-time allocations.
    upload(&server, &file(directory.path(), head, row, 1 << 20)?)?;
    let gib = setting.pick(setting.gib, 0);
    let file = file(directory.path(), head, row, (gib << 30).max(1 << 21))?;
    let before = process_stat::resident_bytes(server.id())?;
    process_stat::reset_peak(server.id())?;
    upload(&server, &file)?;
    let grown = process_stat::peak_bytes(server.id())?.saturating_sub(before);
    let what = format!("a data set of {gib} GiB comes in: the server's memory grows by");
    Ok(Figure::low(what, "MiB", vec![grown as f64 / f64::from(1 << 20)]).goal(64.0))
}

/// Writes a file of about `bytes` bytes.
fn file(directory: &Path, head: &str, row: Row, bytes: u64) -> Result<std::path::PathBuf> {
    let path = directory.join("data");
    let mut file = File::create(&path)?;
    let mut text = head.to_owned();
    let mut id = 0;
    while file.stream_position()? < bytes {
        while text.len() < 1 << 20 {
            row(id, &mut text)?;
            id += 1;
        }
        file.write_all(text.as_bytes())?;
        text.clear();
    }
    Ok(path)
}

fn upload(server: &ServerProcess, file: &Path) -> Result<()> {
    let file = File::open(file)?;
    let agent: ureq::Agent = ureq::Agent::config_builder()
        .http_status_as_error(false)
        .build()
        .into();
    let url = format!("{}/api/datasets", server.base());
    let request = agent.post(&url);
    let request = request.header("authorization", &format!("Bearer {KEY}"));
    let mut response = request.send(SendBody::from_owned_reader(file))?;
    let body = response.body_mut().read_to_string()?;
    ensure!(response.status() == 201, "{body}");
    let made: Value = serde_json::from_str(&body)?;
    let dataset = made["dataset"].as_str().context("a data set")?;
    server.api().delete(&format!("/api/datasets/{dataset}"))?;
    Ok(())
}

//! One program over many values: `cluster map` on a tab with all cores, against its native build under GNU parallel and
//! `xargs -P`. Each time runs from the start of the command to its end.

mod scripts;

use std::fs;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use testkit::artifacts::{program, python_wheels, root};
use testkit::{Browser, BrowserKind, WorkerTab};

use crate::browser;
use crate::report::Figure;
use crate::setting::{KEY, Setting};

const JOIN_LIMIT: Duration = Duration::from_secs(30);
/// The steps of `tool spin`, in millions, from whose time those of a second are computed.
const CALIBRATION: f64 = 200.0;

struct Shell<'s> {
    directory: &'s Path,
    host: &'s str,
    cores: u32,
}

impl Shell<'_> {
    /// Runs a line. Returns its seconds and its output.
    fn run(&self, line: &str) -> Result<(f64, String)> {
        let mut bash = Command::new("bash");
        bash.args(["-c", line])
            .current_dir(self.directory)
            .env("CLUSTER", program("cluster")?)
            .env("CLUSTER_HOST", self.host)
            .env("CLIENT_API_KEY", KEY)
            .env("PARALLEL_HOME", self.directory)
            // The first would mix the lines under `xargs`, and the second would slow native Python.
            .env_remove("PYTHONUNBUFFERED")
            .env_remove("PYTHONDONTWRITEBYTECODE");
        let started = Instant::now();
        let output = bash.output()?;
        let seconds = started.elapsed().as_secs_f64();
        let stderr = String::from_utf8_lossy(&output.stderr);
        ensure!(output.status.success(), "{line}: {stderr}");
        Ok((seconds, String::from_utf8(output.stdout)?))
    }

    /// Returns the seconds of `cluster map`, GNU parallel and `xargs` for the values that the command `source` prints.
    fn compare(&self, source: &str, arguments: &str) -> Result<[f64; 3]> {
        let cores = self.cores;
        let ours = self.run(&format!(
            "{source} | \"$CLUSTER\" map tool.wasm {arguments}"
        ))?;
        let parallel = self.run(&format!(
            "{source} | parallel -k -j{cores} ./tool {arguments}"
        ))?;
        let xargs = self.run(&format!(
            "{source} | xargs -n1 -P{cores} ./tool {arguments}"
        ))?;
        ensure!(ours.1 == parallel.1, "the outputs differ");
        ensure!(xargs.1.len() == ours.1.len(), "xargs printed other lines");
        Ok([ours.0, parallel.0, xargs.0])
    }

    fn measure(&self, setting: &Setting) -> Result<Vec<Figure>> {
        let (files, items) = setting.pick((10_000, 40), (20, 2));
        let millions = (CALIBRATION / self.run(&format!("./tool spin {CALIBRATION} 1"))?.0).ceil();
        let spin = format!("spin {}", setting.pick(millions, 1.0));
        let (mut small, mut long) = (Vec::new(), Vec::new());
        fs::create_dir(self.directory.join("in"))?;
        for round in 0..setting.pick(3, 1) {
            // Each round has new contents, which neither the server nor the tab has seen.
            for number in 0..files {
                let text =
                    format!("line of file {number} in round {round}\n").repeat(1 + number % 60);
                fs::write(self.directory.join(format!("in/{number}.txt")), text)?;
            }
            small.push(self.compare("find in -type f", "count")?);
            long.push(self.compare(&format!("seq {items}"), &spin)?);
        }
        let ratios =
            |rounds: &[[f64; 3]], other: usize| rounds.iter().map(|it| it[0] / it[other]).collect();
        let seconds = small.iter().map(|it| it[2]).collect();
        Ok(vec![
            Figure::baseline("10,000 small files, xargs -P", "s", seconds),
            Figure::low(
                "10,000 small files, against xargs -P",
                "times",
                ratios(&small, 2),
            )
            .goal(1.0),
            Figure::low(
                "10,000 small files, against GNU parallel",
                "times",
                ratios(&small, 1),
            ),
            Figure::low(
                "40 items of a second, against GNU parallel",
                "times",
                ratios(&long, 1),
            )
            .goal(1.3),
        ])
    }
}

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let (data, files) = (setting.directory()?, setting.directory()?);
    for (name, target) in [
        ("tool", None),
        ("tool.wasm", Some("--target=wasm32-wasip1")),
    ] {
        let mut rustc = Command::new("rustc");
        rustc
            .args([
                "--edition=2021",
                "-O",
                "-Cstrip=symbols",
                "dev/real-programs/tool.rs",
                "-o",
            ])
            .arg(files.path().join(name))
            .args(target);
        ensure!(
            rustc.current_dir(root()).status()?.success(),
            "cannot build {name}"
        );
    }
    let cores = u32::try_from(std::thread::available_parallelism()?.get())?;
    if !setting.is_smoke {
        let wheels = setting.wheels.clone().map_or_else(python_wheels, Ok)?;
        std::os::unix::fs::symlink(wheels.canonicalize()?, data.path().join("wheels"))?;
    }
    let server = setting.server(data.path(), 1)?;
    let server = server
        .env("WORKER_MAX_CONCURRENT_JOBS", cores.to_string())
        .start()?;
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::follow(
        browser.open("about:blank").await?,
        &server.api().invite_url()?,
    )
    .await?;
    browser::set(&tab, "threads", cores).await?;
    tab.start().await?;
    server.api().joined(1, JOIN_LIMIT).await?;
    let shell = Shell {
        directory: files.path(),
        host: server.base(),
        cores,
    };
    let figures = tokio::task::block_in_place(|| {
        let mut figures = shell.measure(setting)?;
        figures.extend(scripts::measure(&shell, setting)?);
        Ok(figures)
    });
    browser.close().await?;
    figures
}

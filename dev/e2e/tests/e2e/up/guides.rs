//! The `sh` blocks of the guides for classes, devices and local clusters. Each line must succeed, in the page's order.
//!
//! Placeholders and outside addresses are replaced with local ones. The only device is a tab that joins when a line
//! needs one, and the tunnel is the stand-in's.

use std::fs::{self, File};
use std::net::TcpListener;
use std::os::unix::fs::{chown, symlink};
use std::os::unix::process::CommandExt;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use regex::Regex;
use serde_json::json;
use testkit::process::OwnedProcess;
use testkit::{Browser, BrowserKind, WorkerTab, artifacts};

use super::{Home, LIMIT, NOBODY, Up};

/// Returns the commands of each `sh` block, without their comments.
fn blocks(page: &str) -> Result<Vec<Vec<String>>> {
    let text = fs::read_to_string(artifacts::root().join("docs").join(page))?.replace("\\\n", "");
    let scripts = text
        .split("```")
        .skip(1)
        .step_by(2)
        .filter_map(|it| it.strip_prefix("sh\n"));
    let commands = |script: &str| {
        let lines = script.lines().filter_map(|line| line.split(" #").next());
        lines
            .map(str::trim)
            .filter(|it| !it.is_empty())
            .map(String::from)
            .collect()
    };
    Ok(scripts.map(commands).collect())
}

/// The computer of somebody who reads a guide.
struct Reader(Home);

impl Reader {
    fn new() -> Result<Self> {
        let home = Home::with_cloudflared()?;
        symlink(artifacts::program("cluster")?, home.at("bin/cluster"))?;
        Ok(Self(home))
    }

    fn shell(&self, line: &str) -> Result<Command> {
        let mut command = self
            .0
            .with_stand_in(self.0.command_of("/bin/sh".into(), "-c"))?;
        command
            .arg(format!("exec {line}"))
            .env("STAND_IN_NAME", "localhost");
        Ok(command)
    }

    fn start(&self, line: &str) -> Result<Up> {
        let mut command = self.shell(line)?;
        command.env("CHROMIUM", "/bin/false");
        Up::start(command)
    }
}

/// Returns a link to the valid invite, and the invite's id.
fn invite(up: &Up) -> Result<(String, String)> {
    let invite = up
        .api()
        .post("/api/invites/worker", &json!({"reuse": true}))?
        .json();
    let list = up.api().get("/api/invites")?.json();
    let mut rows = list["invites"].as_array().into_iter().flatten();
    let row = rows
        .find(|it| it["shortCode"] == invite["shortCode"])
        .context("a row")?;
    let text = |value: &serde_json::Value| value.as_str().map(String::from).context("a string");
    Ok((text(&invite["shortInviteUrl"])?, text(&row["jti"])?))
}

/// Runs `cluster join` until the machine has joined. `nobody` takes the place of the user that the guide creates.
async fn join(up: &Up, line: &str) -> Result<()> {
    let volunteer = Home::new()?;
    fs::copy(artifacts::program("cluster")?, volunteer.at("cluster"))?;
    let mut command = volunteer.command_of("/bin/sh".into(), "-c");
    command.arg(format!("exec ./{line}"));
    if devenv::is_root() {
        chown(volunteer.at(""), Some(NOBODY), Some(NOBODY))?;
        command.uid(NOBODY).gid(NOBODY);
    }
    let others = up.api().workers()?["count"].as_u64().context("a count")?;
    let mut process = OwnedProcess::spawn(&mut command)?;
    up.api().joined(others + 1, LIMIT).await?;
    ensure!(process.stop(LIMIT)?.success(), "{line}");
    Ok(())
}

async fn follow(page: &str) -> Result<()> {
    let (admin, student) = (Reader::new()?, Reader::new()?);
    fs::write(admin.0.at("students.txt"), "Emma Rossi\nJosé\n")?;
    fs::write(admin.0.at("class.csv"), "Last name,First name\nNguyễn,An\n")?;
    let port = TcpListener::bind("127.0.0.1:0")?
        .local_addr()?
        .port()
        .to_string();
    let outside = Regex::new("https://[^/ ]+")?;
    let (mut up, mut browser) = (admin.start("cluster up")?, None);
    let blocks = blocks(page)?;
    ensure!(!blocks.is_empty());
    for block in blocks {
        let mut reader = &admin;
        for line in block {
            let (link, jti) = invite(&up)?;
            let line = line
                .replace("8080", &port)
                .replace("https://cluster.example.org/j/k7m2xqa", "LINK");
            let line = outside.replace_all(&line, format!("http://localhost:{port}"));
            let mut line = line.replace("LINK", &link).replace("JTI", &jti);
            if line.starts_with("cluster up") {
                up.stop()?;
                up = admin.start(&line)?;
                continue;
            } else if line.starts_with("sudo useradd") {
                continue;
            } else if let Some(line) = line.strip_prefix("sudo -u cluster-worker ") {
                join(&up, line).await?;
                continue;
            }
            let mut tab = None;
            if line.contains("WORKER") || line.starts_with("cluster submit") {
                let browser = match &browser {
                    Some(browser) => browser,
                    None => {
                        let flags = ["--ignore-certificate-errors"];
                        &*browser
                            .insert(Browser::launch_with(BrowserKind::Chromium, &flags, &[]).await?)
                    }
                };
                let joined = tab.insert(WorkerTab::join(browser, &link).await?);
                let id = joined
                    .page()
                    .evaluate("localStorage.cluster_worker_id")
                    .await?;
                line = line
                    .replace("WORKER…", "WORKER")
                    .replace("WORKER", id.as_str().context("a worker id")?);
            }
            if line.starts_with("cluster login") {
                reader = &student;
                let keys = fs::read_to_string(admin.0.at("keys.txt"))?;
                fs::write(
                    student.0.at("typed"),
                    keys.rsplit('\t').next().context("a key")?,
                )?;
            }
            let mut command = reader.shell(&line)?;
            if let Ok(typed) = File::open(reader.0.at("typed")) {
                command.stdin(typed);
            }
            let output = command
                .env("SSL_CERT_FILE", admin.0.at("edge.pem"))
                .output()?;
            ensure!(output.status.success(), "{line}: {output:?}");
            if let Some(tab) = tab {
                tab.close().await?;
            }
        }
    }
    if let Some(browser) = browser {
        browser.close().await?;
    }
    up.stop().map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_for_a_class_run() -> Result<()> {
    follow("KEYS.md").await
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_for_devices_run() -> Result<()> {
    follow("DEVICES.md").await
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_for_a_local_cluster_run() -> Result<()> {
    follow("LOCAL.md").await
}

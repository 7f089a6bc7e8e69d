//! The commands of `docs/TUTORIAL.md`, run in order against a real server, with a browser tab as the phone.
//!
//! Each `sh` block is a step. A `text` block after it is its expected output, in which `…` matches anything.

use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use regex::Regex;
use testkit::process::OwnedProcess;
use testkit::{Browser, BrowserKind, WorkerTab, artifacts};

use crate::cluster::JOB_LIMIT;

const TUTORIAL: &str = include_str!("../../../../docs/TUTORIAL.md");

struct Step {
    script: &'static str,
    output: Option<&'static str>,
}

fn steps() -> Result<Vec<Step>> {
    let mut steps: Vec<Step> = Vec::new();
    for block in TUTORIAL.split("```").skip(1).step_by(2) {
        if let Some(script) = block.strip_prefix("sh\n") {
            let output = None;
            steps.push(Step { script, output });
        } else {
            let output = block.strip_prefix("text\n");
            let output = output.with_context(|| format!("neither sh nor text: {block}"))?;
            let step = steps.last_mut().context("output before any command")?;
            step.output = Some(output);
        }
    }
    Ok(steps)
}

/// A shell in `directory` that finds the built programs, and none of the developer's settings.
fn shell(directory: &Path, script: &str) -> Result<Command> {
    let cluster = artifacts::program("cluster")?;
    let programs = cluster.parent().context("a program has a directory")?;
    let path = format!("{}:{}", programs.display(), std::env::var("PATH")?);
    let mut command = Command::new("sh");
    command
        .args(["-ec", script])
        .env_clear()
        .env("PATH", path)
        .env("HOME", directory)
        .current_dir(directory)
        .stdin(Stdio::null());
    Ok(command)
}

/// Runs a script to its end, and returns its standard output and standard error, interleaved.
fn run(directory: &Path, host: &str, script: &str) -> Result<String> {
    let transcript = directory.join("transcript");
    let file = File::create(&transcript)?;
    let mut command = shell(directory, script)?;
    command
        .env("CLUSTER_HOST", host)
        .stdout(file.try_clone()?)
        .stderr(file);
    let status = OwnedProcess::spawn(&mut command)?.wait_for(JOB_LIMIT)?;
    // CSV lines end in CRLF.
    let output = fs::read_to_string(transcript)?.replace("\r\n", "\n");
    ensure!(
        status.is_some_and(|status| status.success()),
        "{script}ended with {status:?}:\n{output}"
    );
    Ok(output)
}

fn pattern(shown: &str) -> Result<Regex> {
    let parts: Vec<String> = shown.split('…').map(regex::escape).collect();
    Ok(Regex::new(&format!("(?s)^{}$", parts.join(".*")))?)
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tutorial_prints_what_it_shows() -> Result<()> {
    let steps = steps()?;
    let (start, steps) = steps.split_first().context("the tutorial has no steps")?;
    ensure!(steps.iter().any(|step| step.output.is_some()));
    let directory = tempfile::tempdir()?;

    let mut command = shell(directory.path(), start.script)?;
    command
        .env("HOST", "127.0.0.1")
        .env("PORT", "0")
        .stdout(Stdio::piped());
    let mut server = OwnedProcess::spawn(&mut command)?;
    let stdout = server.child_mut().stdout.take().context("a pipe")?;
    let mut lines = BufReader::new(stdout).lines().map_while(Result::ok);
    let host = lines.find_map(|line| line.strip_prefix("Listening on ").map(str::to_owned));
    let host = host.context("the server did not start")?;

    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let mut phone = None;
    // Each step has a shell of its own, so variables are exported again in the later ones.
    let mut exports = String::new();
    for Step { script, output } in steps {
        let printed = run(directory.path(), &host, &format!("{exports}{script}"))?;
        if let Some(shown) = output {
            ensure!(
                pattern(shown)?.is_match(&printed),
                "{script}printed:\n{printed}\nbut the tutorial shows:\n{shown}"
            );
        }
        if script.starts_with("export ") {
            exports.push_str(script);
        }
        let invite = printed
            .lines()
            .find_map(|line| line.strip_prefix("Short Invite URL: "));
        if let Some(invite) = invite {
            phone = Some(WorkerTab::join(&browser, invite).await?);
        }
    }
    phone
        .context("no step made an invite")?
        .check_console(&[])?;
    browser.close().await
}

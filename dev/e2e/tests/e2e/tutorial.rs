//! The commands of `docs/TUTORIAL.md`, run in order against a real local cluster, with a browser tab as the phone.
//!
//! Each `sh` block is a step. A `text` block after it is its expected output, in which `…` matches anything.

use std::fs::{self, File};
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use regex::Regex;
use testkit::process::OwnedProcess;
use testkit::{ApiClient, Browser, BrowserKind, WorkerTab, artifacts};

use crate::cluster::JOB_LIMIT;
use crate::up::Up;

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

/// Builds a shell command in `directory` that finds the built programs, and none of the developer's settings.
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
        .env("PYTHONPATH", artifacts::root().join("clients/python/src"))
        .env("CLUSTER_LOCAL_ONLY", "1")
        .env("CLUSTER_ALLOW_SLEEP", "1")
        .env("PYTHON_PACKAGES_URL", "off")
        .envs(std::env::var_os("CHROMIUM").map(|path| ("CHROMIUM", path)))
        .current_dir(directory)
        .stdin(Stdio::null());
    Ok(command)
}

/// Runs a script to its end, and returns its standard output and standard error, interleaved.
fn run(directory: &Path, script: &str) -> Result<String> {
    let transcript = directory.join("transcript");
    let file = File::create(&transcript)?;
    let mut command = shell(directory, script)?;
    command.stdout(file.try_clone()?).stderr(file);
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
async fn tutorial_commands_print_the_documented_output() -> Result<()> {
    let steps = steps()?;
    let (start, steps) = steps.split_first().context("the tutorial has no steps")?;
    ensure!(steps.iter().any(|step| step.output.is_some()));
    let directory = tempfile::tempdir()?;

    let mut up = Up::start(shell(directory.path(), &format!("exec {}", start.script))?)?;
    // On loopback there is no invite for other devices.
    let api = ApiClient::new(up.host(), up.after("#key="));
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let phone = WorkerTab::join(&browser, &api.invite_url()?).await?;
    api.joined(2, JOB_LIMIT).await?;

    for Step { script, output } in steps {
        let printed = run(directory.path(), script)?;
        if let Some(shown) = output {
            ensure!(
                pattern(shown)?.is_match(&printed),
                "{script}printed:\n{printed}\nbut the tutorial shows:\n{shown}"
            );
        }
    }
    phone.check_console(&[])?;
    browser.close().await?;
    ensure!(up.process.stop(JOB_LIMIT)?.success());
    Ok(())
}

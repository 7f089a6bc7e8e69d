//! The commands of `docs/TUTORIAL.md`, run in order against a real local cluster, with a browser tab as the phone.
//!
//! Each `sh` block is a step. A `text` block after it is its expected output, in which `…` matches anything. The first
//! step starts the demo, and the second sets up the terminal for all later ones.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::Path;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, bail, ensure};
use regex::Regex;
use tempfile::TempDir;
use testkit::process::OwnedProcess;
use testkit::{ApiClient, Browser, BrowserKind, WorkerTab, artifacts};

use crate::cluster::JOB_LIMIT;
use crate::up::Up;

const TUTORIAL: &str = include_str!("../../../../docs/TUTORIAL.md");

/// The command that `cargo xtask demo` runs after its build.
pub(crate) const DEMO: &str = "exec target/debug/cluster up --data-dir target/demo-data";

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
        } else if !block.starts_with("powershell\n") {
            let output = block.strip_prefix("text\n");
            let output = output.with_context(|| format!("neither sh nor text: {block}"))?;
            let step = steps.last_mut().context("output before any command")?;
            step.output = Some(output);
        }
    }
    Ok(steps)
}

/// Creates a directory that looks like a clone in which the demo has been built.
pub(crate) fn built_clone() -> Result<TempDir> {
    let clone = tempfile::tempdir()?;
    let at = |path| clone.path().join(path);
    fs::create_dir(at("target"))?;
    let programs = artifacts::program("cluster")?.with_file_name("");
    symlink(programs, at("target/debug"))?;
    for name in ["clients", "examples"] {
        symlink(artifacts::root().join(name), at(name))?;
    }
    Ok(clone)
}

/// Builds a shell command in `directory` that has none of the developer's settings.
pub(crate) fn shell(directory: &Path, script: &str) -> Result<Command> {
    let mut command = Command::new("sh");
    command
        .args(["-ec", script])
        .env_clear()
        .env("PATH", std::env::var("PATH")?)
        .env("HOME", directory)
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

pub(crate) fn pattern(shown: &str) -> Result<Regex> {
    let parts: Vec<String> = shown.split('…').map(regex::escape).collect();
    Ok(Regex::new(&format!("(?s)^{}$", parts.join(".*")))?)
}

#[tokio::test(flavor = "multi_thread")]
async fn tutorial_commands_print_the_documented_output() -> Result<()> {
    let steps = steps()?;
    let [start, set_up, steps @ ..] = &steps[..] else {
        bail!("the tutorial has no steps");
    };
    ensure!(start.script == "cargo xtask demo\n", "{}", start.script);
    ensure!(steps.iter().any(|step| step.output.is_some()));
    let directory = built_clone()?;

    let mut up = Up::start(shell(directory.path(), DEMO)?)?;
    // On loopback there is no invite for other devices.
    let api = ApiClient::new(up.host(), up.after("#key="));
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let phone = WorkerTab::join(&browser, &api.invite_url()?).await?;
    api.joined(2, JOB_LIMIT).await?;

    for Step { script, output } in steps {
        let printed = run(directory.path(), &format!("{}{script}", set_up.script))?;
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

//! Release build time from a clean clone, with all crates already downloaded.

use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use devenv::artifacts::root;
use devenv::forget_package;
use testkit::process::OwnedProcess;

use crate::report::Figure;
use crate::setting::Setting;

const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn run(setting: &Setting) -> Result<Vec<Figure>> {
    let directory = setting.directory()?;
    let clone = directory.path().join("clone");
    let mut git = Command::new("git");
    git.args(["clone", "--quiet", "--shared"])
        .arg(root())
        .arg(&clone);
    ensure!(
        git.status()?.success(),
        "git could not clone the repository"
    );
    let mut cargo = Command::new("cargo");
    forget_package(&mut cargo);
    cargo
        .env_remove("CARGO_TARGET_DIR")
        .args(["xtask", "build"])
        .current_dir(&clone)
        .stdout(Stdio::null());
    let started = Instant::now();
    let mut build = OwnedProcess::spawn(&mut cargo)?;
    let status = loop {
        if let Some(status) = build.try_wait()? {
            break status;
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    };
    ensure!(
        status.success(),
        "`cargo xtask build` failed in a clean clone"
    );
    let seconds = started.elapsed().as_secs_f64();
    Ok(vec![
        Figure::low("clean clone to programs", "s", vec![seconds]).goal(300.0),
    ])
}

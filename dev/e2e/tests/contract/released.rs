//! A job that a released server left running finishes from its checkpoint, in a real tab of this version.
//!
//! The rest of `must-be-found.json` needs no browser, and is checked in `server/tests/server/earlier_data.rs`.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::Value;
use testkit::{Browser, BrowserKind, ServerSetup, WorkerTab, artifacts};

#[tokio::test(flavor = "multi_thread")]
async fn a_released_job_resumes_from_its_checkpoint() -> Result<()> {
    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let mut resumed = 0;
    for entry in std::fs::read_dir(artifacts::root().join("server/tests/released"))? {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if let Some(release) = name.strip_suffix(".tar.gz") {
            resumed += u32::from(resume(&browser, release).await.context(name.clone())?);
        }
    }
    ensure!(resumed > 0, "no archive has a running job");
    browser.close().await
}

/// Returns false for a release from before checkpoints.
async fn resume(browser: &Browser, release: &str) -> Result<bool> {
    let directory = tempfile::tempdir()?;
    let archive = artifacts::root().join(format!("server/tests/released/{release}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.arg("xzf").arg(archive).current_dir(directory.path());
    ensure!(tar.status()?.success(), "cannot unpack the archive");
    let home = directory.path().join(release);
    let expected: Value = serde_json::from_slice(&std::fs::read(home.join("must-be-found.json"))?)?;
    if expected.get("resumes").is_none() {
        return Ok(false);
    }
    let text = |pointer| expected.pointer(pointer).unwrap().as_str().unwrap();

    let program = artifacts::program("cluster-server")?;
    let setup = ServerSetup::new(program, &home.join("data"), text("/key"))?;
    let server = setup.env("RECLAIM_SEC", "0").start()?;
    let api = server.api();
    let _tab = WorkerTab::join(browser, &api.invite_url()?).await?;
    let result = api
        .result(text("/resumes/id"), Duration::from_secs(180))
        .await?;
    ensure!(
        result.to_string().contains(text("/resumes/contains")),
        "{result}"
    );
    Ok(true)
}

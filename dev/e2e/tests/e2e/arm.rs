//! The programs for 64-bit ARM Linux under QEMU, with a tab of this machine's browser.

use std::fs;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};
use testkit::artifacts::{self, ARM_EMULATOR};
use testkit::{Browser, BrowserKind, ServerSetup, WorkerTab};

use crate::cluster::text;

/// This data was written on x86-64, and needs a migration.
const RELEASE: &str = "data-3b9cbd2";
/// The variable that tells QEMU where Debian's cross toolchain has the C library.
const LIBRARIES: (&str, &str) = ("QEMU_LD_PREFIX", "/usr/aarch64-linux-gnu");

#[tokio::test(flavor = "multi_thread")]
async fn released_data_opens_and_a_map_runs_on_arm() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let archive = artifacts::root().join(format!("server/tests/released/{RELEASE}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(archive).current_dir(&directory);
    ensure!(tar.status()?.success());
    let home = directory.path().join(RELEASE);
    let expected: Value = serde_json::from_slice(&fs::read(home.join("must-be-found.json"))?)?;
    let key = text(&expected, "key")?;

    let server = ServerSetup::new(ARM_EMULATOR.into(), &home.join("data"), key)?
        .arg(artifacts::arm_program("cluster-server")?)
        .env(LIBRARIES.0, LIBRARIES.1)
        .env("ASSETS_DIR", artifacts::root().join("dist"))
        .start()?;
    let api = server.api();
    for job in expected["jobs"].as_array().context("no jobs")? {
        let found = api.job(text(job, "id")?)?;
        for field in ["status", "result", "error"] {
            assert_eq!(found[field], job[field], "{field} of {}", job["id"]);
        }
        // The release's unfinished jobs would compete for the tab.
        if ["queued", "running"].contains(&text(job, "status")?) {
            api.cancel(text(job, "id")?)?;
        }
    }

    let browser = Browser::launch(BrowserKind::Chromium).await?;
    let tab = WorkerTab::join(&browser, &api.invite_url()?).await?;
    fs::write(home.join("towns.csv"), "town,n\nKöln,3\nÅs,-4\n")?;
    let program = "export default (row) => `${row.town} ${row.n ** 3}`;";
    fs::write(home.join("cube.js"), program)?;
    let mut map = Command::new(ARM_EMULATOR);
    map.arg(artifacts::arm_program("cluster")?)
        .args(["map", "cube.js", "--input", "towns.csv"])
        .args(["--output", "cubes.ndjson"])
        .envs([LIBRARIES, ("CLUSTER_HOST", server.base())])
        .env("CLIENT_API_KEY", key)
        .env("XDG_CACHE_HOME", &home)
        .current_dir(&home)
        .stdin(Stdio::null());
    let output = tokio::task::spawn_blocking(move || map.output()).await??;
    let messages = String::from_utf8(output.stderr)?;
    ensure!(output.status.success(), "{messages}");
    let written = fs::read_to_string(home.join("cubes.ndjson"))?;
    let lines = written.lines().map(serde_json::from_str);
    assert_eq!(
        lines.collect::<Result<Vec<Value>, _>>()?,
        [
            json!({"index": 0, "value": "Köln 27"}),
            json!({"index": 1, "value": "Ås -64"})
        ]
    );
    tab.check_console(&[])?;
    browser.close().await
}

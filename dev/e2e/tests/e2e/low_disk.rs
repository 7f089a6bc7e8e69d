//! Large files in a Chromium with little free disk space, where `Response.blob()` can fail.

use std::fs;

use anyhow::{Context, Result, ensure};
use testkit::SmallDisk;

use crate::cluster::Cluster;
use crate::command_line::prepared;

/// Chromium starts to write a blob to disk at 5 MB.
const FILE_BYTES: usize = 24 << 20;

#[tokio::test(flavor = "multi_thread")]
async fn trial_run_reads_large_files_with_low_disk_space() -> Result<()> {
    let net = Cluster::start().await?;
    let _tab = net.join().await?;
    let directory = tempfile::tempdir()?;
    let profiles = directory.path().join("profiles");
    let _disk = SmallDisk::mount(&profiles, "size=2g")?;

    let program = directory.path().join("sum.js");
    let code = "return Object.values(files).reduce((sum, file) => sum + file.bytes().at(-1), 0)";
    fs::write(&program, code)?;
    let arguments = ["run", program.to_str().context("a path")?, "--try"];
    let mut command = prepared(net.server.base(), &arguments)?;
    for byte in 1..=4 {
        let file = directory.path().join(format!("{byte}.bin"));
        fs::write(&file, vec![byte; FILE_BYTES])?;
        command.arg("--file").arg(file);
    }
    command.env("TMPDIR", &profiles);
    let output = tokio::task::spawn_blocking(move || command.output()).await??;
    let stderr = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{stderr}");
    assert!(stderr.contains("returned 10"), "{stderr}");
    net.close().await
}

//! `cargo install` from the repository, run outside any clone.

use std::process::Command;

use anyhow::{Result, ensure};
use testkit::{ServerSetup, artifacts};

use crate::pi;

/// 32 bytes as base64url.
const KEY: &str = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8";

#[tokio::test]
#[ignore = "needs built packages; `cargo xtask package --try` runs it"]
async fn cargo_installs_both_programs_with_their_pages() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let mut cargo = Command::new("cargo");
    devenv::forget_package(&mut cargo);
    let installed = cargo
        .args(["install", "--locked", "--git"])
        .arg(format!("file://{}", artifacts::root().display()))
        .args(["cluster-server", "cluster", "--root"])
        .arg(directory.path())
        .env_remove("CARGO_TARGET_DIR")
        .current_dir(&directory)
        .status()?;
    ensure!(installed.success(), "cargo cannot install them");

    let programs = directory.path().join("bin");
    let data = tempfile::tempdir()?;
    let mut server =
        ServerSetup::new(programs.join("cluster-server"), data.path(), KEY)?.start()?;
    pi::compute(&server.api()).await?;
    let listed = Command::new(programs.join("cluster"))
        .args(["jobs", "--host", server.base(), "--client-token", KEY])
        .output()?;
    ensure!(listed.status.success(), "{listed:?}");
    server.stop()?;
    Ok(())
}

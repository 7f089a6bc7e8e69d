//! Build from source on a clean Debian with only a clone, a Rust toolchain and the packages in
//! `docs/OPERATIONS.md`.
//!
//! The machine has no network: toolchain and crates are taken from the host, laid out as `rustup` and cargo
//! would.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use serde_json::json;
use testkit::{BootedMachine, artifacts};

use crate::vps::{APP_DIR, SERVICE, Vps};

const HOME: &str = "/home/builder";

#[test]
#[ignore = "slow; `cargo xtask deploy-matrix` runs it"]
fn clean_debian_builds_from_a_clone() -> Result<()> {
    let vps = Vps::serving(BootedMachine::boot_from(&artifacts::clean_debian()?)?)?;
    vps.machine.shell("useradd --create-home builder")?;
    bring_toolchain(&vps)?;
    bring_clone(&vps)?;

    let script = format!("{HOME}/cluster/deploy/setup_vps.sh");
    let installed = vps.machine.run(&script, &["--domain", "localhost"])?;
    ensure!(installed.is_ok, "{installed:?}");
    vps.check_site()?;
    let sum = vps.api()?.add(2, 3)?;
    assert_eq!(vps.api()?.job(&sum)?["status"], json!("queued"));
    let built = vps.machine.shell(&format!(
        "cd {HOME}/cluster/target/release; cmp cluster-server {APP_DIR}/current/cluster-server
         stat --format %U cluster-server"
    ))?;
    assert_eq!(built, "builder\n");

    let removed = vps
        .machine
        .run(&script, &["--uninstall", "--delete-data"])?;
    ensure!(removed.is_ok, "{removed:?}");
    ensure!(!vps.machine.run("systemctl", &["is-active", SERVICE])?.is_ok);
    Ok(())
}

/// Copies the host's Rust toolchain and crate registry to the machine.
fn bring_toolchain(vps: &Vps) -> Result<()> {
    let sysroot = stdout_of(Command::new("rustc").args(["--print", "sysroot"]))?;
    let cargo_home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let cargo_home = cargo_home.or_else(|| std::env::home_dir().map(|home| home.join(".cargo")));
    let registry = cargo_home.context("cargo has a home")?.join("registry");
    copy(vps, Path::new(&sysroot), &format!("{HOME}/toolchain"))?;
    vps.machine.shell(&format!("mkdir {HOME}/.cargo"))?;
    copy(vps, &registry, &format!("{HOME}/.cargo/registry"))?;
    vps.machine.shell(&format!(
        "cd {HOME}; ln -s ../toolchain/bin .cargo/bin; printf '[net]\\noffline = true\\n' > .cargo/config.toml
         chown -R builder .cargo"
    ))?;
    Ok(())
}

/// Clones the current commit on the machine.
fn bring_clone(vps: &Vps) -> Result<()> {
    // git cannot work through the machine's `/proc/<pid>/root` path, so clone on the host and copy.
    let origin = tempfile::tempdir()?;
    let mut clone = Command::new("git");
    clone.args(["clone", "--quiet", "--bare"]);
    stdout_of(clone.arg(artifacts::root()).arg(origin.path()))?;
    copy(vps, origin.path(), &format!("{HOME}/origin"))?;
    vps.machine.shell(&format!(
        "cd {HOME}; chown -R builder origin; runuser -u builder -- git clone --quiet origin cluster"
    ))?;
    Ok(())
}

fn copy(vps: &Vps, from: &Path, to: &str) -> Result<()> {
    let mut copy = Command::new("cp");
    stdout_of(copy.arg("--recursive").arg(from).arg(vps.machine.file(to))).map(|_| ())
}

/// Runs a command on the host and returns its standard output.
fn stdout_of(command: &mut Command) -> Result<String> {
    let output = command.output()?;
    ensure!(output.status.success(), "{command:?}: {output:?}");
    Ok(String::from_utf8(output.stdout)?.trim().into())
}

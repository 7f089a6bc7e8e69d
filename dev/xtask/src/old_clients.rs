//! The clients and the CLI of an earlier commit, for the compatibility tests. They are prepared once, from git.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use devenv::artifacts::{OLD_COMMIT, old_clients_directory};

use crate::tools;

/// Whether this checkout has the commit. A shallow clone or a source archive does not.
pub(crate) fn are_available() -> bool {
    let found = git().args(["cat-file", "-e", OLD_COMMIT]).output();
    found.is_ok_and(|it| it.status.success())
}

/// Installs the old Python and JavaScript clients, unless they are there.
pub(crate) fn ensure() -> Result<()> {
    let directory = old_clients_directory(&tools::target_dir()?);
    // Their tests start Python with `-I`, so the client must be installed, and apart from today's.
    let packages = ["./clients/python", "pytest", "ipython"];
    tools::ensure_directory(&directory, &packages.join(" "), || {
        extract(&directory)?;
        let javascript = directory.join("clients/js");
        tools::ensure_node_modules(&javascript)?;
        for project in ["tsconfig.build.json", "tsconfig.test.json"] {
            let mut tsc = Command::new(javascript.join("node_modules/.bin/tsc"));
            tools::run(
                tsc.args(["--noCheck", "--project", project])
                    .current_dir(&javascript),
            )?;
        }
        let environment = directory.join("venv");
        tools::ensure_python_program(&environment, "pytest", &packages, &directory).map(drop)
    })
}

/// Builds the old CLI from the sources that [`ensure`] has extracted, unless it is there.
pub(crate) fn ensure_cli() -> Result<()> {
    let directory = old_clients_directory(&tools::target_dir()?);
    let cli = directory.join("cluster");
    if cli.exists() {
        return Ok(());
    }
    // In the shared target directory, this build would replace today's CLI and the crates that kept their names.
    let target = directory.join("target");
    let mut cargo = tools::cargo(["build", "--quiet", "--locked", "--package=cluster"])?;
    cargo
        .current_dir(&directory)
        .env("CARGO_TARGET_DIR", &target)
        .env("CARGO_INCREMENTAL", "0")
        // Unlike profile settings, these also override the optimisation of single packages.
        .env("RUSTFLAGS", "-Copt-level=0 -Cdebuginfo=0");
    tools::run(&mut cargo)?;
    fs::rename(target.join("debug/cluster"), cli)?;
    Ok(fs::remove_dir_all(target)?)
}

fn extract(directory: &Path) -> Result<()> {
    let archive = directory.join("sources.tar");
    tools::run(
        git()
            .args(["archive", OLD_COMMIT, "--output"])
            .arg(&archive),
    )?;
    let mut tar = Command::new("tar");
    tools::run(tar.arg("-xf").arg(&archive).current_dir(directory))?;
    Ok(fs::remove_file(archive)?)
}

fn git() -> Command {
    let mut git = Command::new("git");
    git.current_dir(tools::root());
    git
}

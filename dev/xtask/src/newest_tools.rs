//! A build of the pages with the newest Rust and Node.js on conda-forge, which stand in for those that a new user installs.

use std::process::Command;
use std::{env, fs};

use anyhow::{Result, ensure};
use build_pages::{BUILDER, Mode};
use devenv::artifacts::{newest_tools_directory, program};

use crate::tools;

const OTHER_PACKAGES: [&str; 2] = ["rust-std-wasm32-unknown-unknown", "nodejs"];

pub(crate) fn is_available() -> bool {
    tools::is_installed("micromamba")
}

/// Builds the pages and the runtime bundles into the subdirectory `dist`.
pub(crate) fn build_pages() -> Result<()> {
    let directory = newest_tools_directory(&tools::target_dir()?);
    // The environment is created again each time, since one that is kept would not stay the newest.
    let environment = directory.join("environment");
    if environment.exists() {
        fs::remove_dir_all(&environment)?;
    }
    tools::run(tools::conda_creation(&environment, "rust").args(OTHER_PACKAGES))?;
    let programs = environment.join("bin");
    let mut versions = Vec::new();
    for name in ["rustc", "node"] {
        let output = Command::new(programs.join(name))
            .arg("--version")
            .output()?;
        ensure!(output.status.success(), "conda-forge's {name} does not run");
        versions.push(format!("{name}: {}", String::from_utf8(output.stdout)?));
    }
    let versions = versions.concat();
    print!("{versions}");

    // The builder caches the Python bundle by its sources alone, so other tools must start afresh.
    let target = directory.join("target");
    tools::ensure_directory(&target, &versions, || Ok(()))?;
    tools::run(&mut tools::cargo_build(&[BUILDER])?)?;
    let inherited = env::var_os("PATH").unwrap_or_default();
    let path = [programs.clone()]
        .into_iter()
        .chain(env::split_paths(&inherited));
    let mut builder = Command::new(program(BUILDER)?);
    builder
        .args([target, directory.join("dist")])
        .arg(Mode::Quick.name())
        .env("PATH", env::join_paths(path)?)
        .env("CARGO", programs.join("cargo"))
        .env("RUSTC", programs.join("rustc"))
        // rustup points this at the libraries of its own compiler.
        .env_remove("LD_LIBRARY_PATH");
    tools::run(builder.current_dir(tools::root()))
}

//! `cargo xtask editor`: rebuilds the dashboard's editor bundle from its lock file.
//!
//! The bundle and its licences are committed, so that building the pages stays fast. `cargo xtask lint` checks that
//! both are up to date.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::tools;

const DIRECTORY: &str = "client-wasm/editor";
const BUNDLE: &str = "bundle.js";
const LICENCES: &str = "licences.txt";
/// The bundler's metadata file.
const PARTS: &str = "parts.json";
/// The input files of the bundle.
const SOURCES: [&str; 3] = ["package.json", "package-lock.json", "editor.js"];
/// Bundler arguments. Every browser that runs the page's own scripts supports this target.
const BUNDLING: [&str; 9] = [
    "editor.js",
    "--bundle",
    "--minify",
    "--format=esm",
    "--target=es2022",
    "--legal-comments=none",
    "--log-level=warning",
    "--outfile=bundle.js",
    "--metafile=parts.json",
];

#[derive(Debug, clap::Args)]
pub(crate) struct Args {
    /// Compare with the file instead of writing it.
    #[arg(long)]
    check: bool,
}

/// Writes the bundle and its licences, or compares them.
pub(crate) fn run(args: &Args) -> Result<()> {
    let made = bundle()?;
    let own = tools::root().join(DIRECTORY);
    for name in [BUNDLE, LICENCES] {
        let (path, fresh) = (own.join(name), fs::read(made.join(name))?);
        if args.check {
            let kept = fs::read(&path).with_context(|| path.display().to_string())?;
            ensure!(
                kept == fresh,
                "{DIRECTORY}/{name} is out of date: run `cargo xtask editor`"
            );
        } else {
            fs::write(&path, fresh).with_context(|| path.display().to_string())?;
        }
    }
    Ok(())
}

/// Fails if the committed bundle is out of date.
pub(crate) fn check() -> Result<()> {
    run(&Args { check: true })
}

/// Builds the bundle and its licences, and returns their directory.
fn bundle() -> Result<PathBuf> {
    tools::require_node()?;
    let (sources, directory) = (
        tools::root().join(DIRECTORY),
        tools::target_dir()?.join("editor"),
    );
    fs::create_dir_all(&directory)?;
    let is_new = copy(&sources, &directory)?;
    if is_new || !directory.join("node_modules/.package-lock.json").exists() {
        let install = ["ci", "--ignore-scripts", "--no-audit", "--no-fund"];
        tools::run(Command::new("npm").args(install).current_dir(&directory))?;
    }
    let mut esbuild = Command::new(directory.join("node_modules/.bin/esbuild"));
    let made = esbuild.args(BUNDLING).current_dir(&directory).output()?;
    ensure!(
        made.status.success(),
        "the editor cannot be bundled:\n{}",
        String::from_utf8_lossy(&made.stderr)
    );
    let parts = fs::read_to_string(directory.join(PARTS))?;
    let licences = third_party::format_list(&third_party::bundled(&directory, &parts)?);
    fs::write(directory.join(LICENCES), licences)?;
    Ok(directory)
}

/// Copies the sources, and returns whether the requested packages changed.
fn copy(sources: &Path, directory: &Path) -> Result<bool> {
    let mut is_new = false;
    for name in SOURCES {
        let source = fs::read(sources.join(name)).with_context(|| name.to_owned())?;
        let known = fs::read(directory.join(name)).unwrap_or_default();
        is_new |= source != known && name.starts_with("package");
        fs::write(directory.join(name), source)?;
    }
    Ok(is_new)
}

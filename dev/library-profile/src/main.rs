//! The profile of Python's scientific libraries. xtask runs this program once the pages and the wheels are there.
//!
//! `train` writes the profile. `serve` gives the tests in Node the wheels as a server would give them to devices.

#![expect(clippy::print_stdout, reason = "a tool for people at a terminal")]

mod training;

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, bail};
use devenv::artifacts::{python_wheels, root};
use wasm_editor::profile::{self, Profile};

fn main() -> Result<()> {
    match std::env::args().nth(1).as_deref() {
        Some("train") => training::run(),
        Some("serve") => serve(&python_wheels()?),
        _ => bail!("run `cargo xtask profile`"),
    }
}

/// Writes edited copies of the wheels into `served`. A server would not know NumPy's own wheel in `pypi`, but only that
/// one has NumPy's tests.
fn serve(mirror: &Path) -> Result<()> {
    let profile = Profile::decode(&fs::read(root().join(profile::PATH))?)?;
    for directory in ["", "pypi"] {
        let served = mirror.join("served").join(directory);
        fs::create_dir_all(&served)?;
        for path in wheels_in(&mirror.join(directory))? {
            let name = path.file_name().context("a wheel has a name")?;
            fs::write(served.join(name), profile.edit_wheel(&fs::read(&path)?)?)?;
        }
    }
    Ok(())
}

fn wheels_in(directory: &Path) -> Result<Vec<PathBuf>> {
    let paths = fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
    let mut paths: Vec<PathBuf> = paths.collect::<Result<_>>()?;
    paths.retain(|path| path.extension().is_some_and(|it| it == "whl"));
    paths.sort();
    Ok(paths)
}

//! `cargo xtask reproduce`: checks that two builds of one commit are byte-identical, so that anyone can
//! verify a release against its source.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use build_pages::inner_cargo;

use crate::tools;

/// Directory names of different length, so that a path leaking into a binary changes it.
const DIRECTORIES: [&str; 2] = ["one", "another-one"];
const PROGRAMS: [&str; 2] = ["cluster-server", "cluster"];

/// Builds the current commit twice from scratch, and compares the binaries.
pub(crate) fn run() -> Result<()> {
    let workshop = tools::target_dir()?.join("reproduce");
    if workshop.exists() {
        fs::remove_dir_all(&workshop)?;
    }
    let directories = DIRECTORIES.map(|name| workshop.join(name));
    // Both checkouts precede the first build, so that a commit made meanwhile cannot make them differ.
    for directory in &directories {
        let mut clone = Command::new("git");
        clone.args(["clone", "--quiet"]);
        tools::run(clone.arg(tools::root()).arg(directory))?;
    }
    for directory in &directories {
        tools::step(&directory.display().to_string(), || build(directory))?;
    }
    let mut differing = Vec::new();
    for program in PROGRAMS {
        let [one, other] = sums(&directories, &format!("target/release/{program}"))?;
        println!("{one}  {program}");
        if one != other {
            println!("{other}  {program}");
            differing.push(program);
        }
    }
    ensure!(
        differing.is_empty(),
        "{} differ: compare the builds in {}",
        differing.join(" and "),
        workshop.display()
    );
    Ok(fs::remove_dir_all(&workshop)?)
}

fn build(directory: &Path) -> Result<()> {
    let mut cargo = inner_cargo();
    cargo.args(["build", "--release", "--locked"]);
    for program in PROGRAMS {
        cargo.args(["--package", program]);
    }
    tools::run(cargo.current_dir(directory))
}

fn sums(directories: &[PathBuf; 2], file: &str) -> Result<[String; 2]> {
    let sum = |directory: &PathBuf| anyhow::Ok(tools::hex_sha256(&fs::read(directory.join(file))?));
    Ok([sum(&directories[0])?, sum(&directories[1])?])
}

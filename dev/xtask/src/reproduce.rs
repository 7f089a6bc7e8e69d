//! `cargo xtask reproduce`: checks that two builds of one commit are byte-identical, so that anyone can
//! verify a release against its source.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Result, ensure};
use build_pages::inner_cargo;

use crate::tools;

/// Directory names of different length, so that a path leaking into a binary changes it.
const FOLDERS: [&str; 2] = ["one", "another-one"];
const PROGRAMS: [&str; 2] = ["cluster-server", "cluster"];

/// Builds the current commit twice from scratch, and compares the binaries.
pub(crate) fn run() -> Result<()> {
    let workshop = tools::target_dir()?.join("reproduce");
    if workshop.exists() {
        fs::remove_dir_all(&workshop)?;
    }
    let folders = FOLDERS.map(|name| workshop.join(name));
    // Both checkouts precede the first build, so that a commit made meanwhile cannot make them differ.
    for folder in &folders {
        let mut clone = Command::new("git");
        clone.args(["clone", "--quiet"]);
        tools::run(clone.arg(tools::root()).arg(folder))?;
    }
    for folder in &folders {
        tools::step(&folder.display().to_string(), || build(folder))?;
    }
    let mut differing = Vec::new();
    for program in PROGRAMS {
        let [one, other] = sums(&folders, &format!("target/release/{program}"))?;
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

fn build(folder: &Path) -> Result<()> {
    let mut cargo = inner_cargo();
    cargo.args(["build", "--release", "--locked"]);
    for program in PROGRAMS {
        cargo.args(["--package", program]);
    }
    tools::run(cargo.current_dir(folder))
}

fn sums(folders: &[PathBuf; 2], file: &str) -> Result<[String; 2]> {
    let sum = |folder: &PathBuf| anyhow::Ok(tools::hex_sha256(&fs::read(folder.join(file))?));
    Ok([sum(&folders[0])?, sum(&folders[1])?])
}

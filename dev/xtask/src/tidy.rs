//! `cargo xtask tidy`: repository rules that no compiler checks.
//!
//! Each rule reads files and returns its violations, so that one run reports them all.

mod build_tools;
mod cycles;
mod documents;
mod headers;
mod names;
mod pure;
mod routes;
mod shell_blocks;
mod versions;
mod worker_dependencies;

use anyhow::{Result, ensure};

#[cfg(test)]
use crate::source::file;
use crate::source::{File, read_all};
use crate::tools;

/// Checks every rule.
pub(crate) fn run() -> Result<()> {
    let files = read_all(&tools::root())?;
    let mut faults = pure::check(&files);
    faults.extend(cycles::check(&files));
    faults.extend(headers::check(&files));
    faults.extend(documents::check(&files, &tools::root()));
    faults.extend(names::check(&files, &tools::root()));
    faults.extend(routes::check(&files));
    faults.extend(shell_blocks::check(&files));
    faults.extend(versions::check(&files, &tools::root())?);
    faults.extend(build_tools::check(&tools::root())?);
    faults.extend(worker_dependencies::check(&tools::root())?);
    for fault in &faults {
        println!("{fault}");
    }
    ensure!(faults.is_empty(), "tidy found {} problems", faults.len());
    println!("{} files are tidy", files.len());
    Ok(())
}

/// Lines of `text` with their numbers from 1.
fn numbered(text: &str) -> impl Iterator<Item = (usize, &str)> {
    (1..).zip(text.lines())
}

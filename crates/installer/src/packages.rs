//! Installation of missing system packages.

use std::time::Duration;

use anyhow::{Context, Result, ensure};

use crate::changes::Changes;
use crate::command::Run;

const LIMIT: Duration = Duration::from_secs(900);
/// apt options to wait for the package lock, which a new machine's automatic updates may hold.
const WAIT_FOR_OTHERS: [&str; 2] = ["-o", "DPkg::Lock::Timeout=300"];

/// Installs a program and its dependencies; the first package provides the program. Returns false if nothing was
/// missing.
pub(crate) fn ensure(program: &str, packages: &[&str], changes: &mut Changes) -> Result<bool> {
    let is_needed = |package: &str| match package == packages[0] {
        true => !is_on_path(program),
        false => !is_installed(package),
    };
    let missing: Vec<&str> = packages
        .iter()
        .copied()
        .filter(|it| is_needed(it))
        .collect();
    if missing.is_empty() {
        return Ok(false);
    }
    let names = missing.join(" and ");
    ensure!(
        is_on_path("apt-get"),
        "{names} missing, and apt-get is not available: install manually, then run this again"
    );
    let apt = |words: &[&str]| {
        let apt = Run::new("apt-get").args(WAIT_FOR_OTHERS);
        let apt = apt.args(words).limit(LIMIT);
        apt.env("DEBIAN_FRONTEND", "noninteractive")
    };
    if !changes.is_dry() {
        // Ignore a failure: the cached package lists may be good enough.
        let _ = apt(&["update", "-q"]).output();
    }
    let remove = apt(&["purge", "-y", "-q"]).args(&missing);
    changes.on_undo(format!("{names} stays installed"), remove);
    let install = apt(&["install", "-y", "-q", "--no-install-recommends"]).args(&missing);
    changes
        .run(&format!("installed {names}"), &install)
        .with_context(|| {
            format!("cannot install {names}: install manually, then run this again")
        })?;
    Ok(true)
}

fn is_installed(package: &str) -> bool {
    let query =
        Run::new("dpkg-query").args(["--show", "--showformat=${db:Status-Status}", package]);
    query
        .output()
        .is_ok_and(|output| output.stdout == "installed")
}

/// Whether a program is on the path, including root's directories.
pub(crate) fn is_on_path(program: &str) -> bool {
    let path = std::env::var("PATH").unwrap_or_default();
    let directories = path.split(':').chain(["/usr/sbin", "/sbin"]);
    directories
        .map(|directory| std::path::Path::new(directory).join(program))
        .any(|file| file.is_file())
}

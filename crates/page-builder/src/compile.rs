//! The programs that the pages load, compiled.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use build_pages::{Mode, WASM_FEATURES, WASM_TARGET, inner_cargo};

/// The asset name and the package of each WebAssembly module. The dashboard's is the last.
const PROGRAMS: [(&str, &str); 3] = [
    ("worker", "worker-wasm"),
    ("unpacker", "unpacker"),
    ("client", "client-wasm"),
];

/// Compiles the modules. Returns the asset name and path of each.
pub(crate) fn programs(
    root: &Path,
    target: &Path,
    mode: Mode,
) -> Result<Vec<(&'static str, PathBuf)>> {
    let (profile, directory) = match mode.is_optimised() {
        true => ("wasm", "wasm"),
        false => ("dev", "debug"),
    };
    let programs = match mode {
        Mode::WorkerOnly => &PROGRAMS[..PROGRAMS.len() - 1],
        Mode::Quick | Mode::Small | Mode::WithinBudget => &PROGRAMS,
    };
    let packages = programs.iter().map(|(_, it)| format!("--package={it}"));
    let status = cargo(root, target, profile).args(packages).status();
    ensure!(
        status.context("cannot start cargo")?.success(),
        "the programs of the pages cannot be compiled"
    );
    let directory = target.join(WASM_TARGET).join(directory);
    let file = |package: &str| directory.join(package.replace('-', "_") + ".wasm");
    Ok(Vec::from_iter(
        programs
            .iter()
            .map(|(name, package)| (*name, file(package))),
    ))
}

/// Returns the command that compiles packages for browsers. The caller names them.
pub(crate) fn cargo(root: &Path, target: &Path, profile: &str) -> Command {
    let mut flags = remapped_paths(root, profile);
    flags.extend(WASM_FEATURES.map(String::from));
    let mut cargo = inner_cargo();
    cargo
        .args(["build", "--locked", "--target", WASM_TARGET])
        .args(["--profile", profile])
        .arg("--target-dir")
        .arg(target)
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\u{1f}"))
        .current_dir(root);
    cargo
}

/// Returns rustc flags that keep the build machine's paths out of the served panic messages.
fn remapped_paths(root: &Path, profile: &str) -> Vec<String> {
    let home = std::env::var_os("CARGO_HOME").map(PathBuf::from);
    let home = home.or_else(|| std::env::home_dir().map(|home| home.join(".cargo")));
    let remap = |from: &Path, to: &str| format!("--remap-path-prefix={}={to}", from.display());
    // Development builds do not remap the repository's path. The flag would differ between checkouts, and keep them
    // from sharing compiled dependencies.
    let mut flags = Vec::from_iter((profile != "dev").then(|| remap(root, "cluster")));
    flags.extend(home.map(|home| remap(&home.join("registry/src"), "crates")));
    flags
}

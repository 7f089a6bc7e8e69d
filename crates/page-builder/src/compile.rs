//! The programs that the pages load, compiled.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use build_pages::{Mode, WASM_FEATURES, WASM_TARGET, inner_cargo};

/// The asset name and the library name of each WebAssembly module.
const PROGRAMS: [(&str, &str); 3] = [
    ("worker", "worker_wasm"),
    ("client", "client_wasm"),
    ("unpacker", "unpacker"),
];

/// Compiles the modules. Returns the asset name and path of each.
pub(crate) fn programs(
    root: &Path,
    target: &Path,
    mode: Mode,
) -> Result<Vec<(&'static str, PathBuf)>> {
    let (profile, directory) = match mode {
        Mode::Quick => ("dev", "debug"),
        Mode::Small | Mode::WithinBudget => ("wasm", "wasm"),
    };
    let packages = [
        "--package=worker-wasm",
        "--package=client-wasm",
        "--package=unpacker",
    ];
    let status = cargo(root, target, profile).args(packages).status();
    ensure!(
        status.context("cannot start cargo")?.success(),
        "the programs of the pages cannot be compiled"
    );
    let directory = target.join(WASM_TARGET).join(directory);
    Ok(PROGRAMS
        .map(|(name, file)| (name, directory.join(file).with_extension("wasm")))
        .into())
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

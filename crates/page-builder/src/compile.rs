//! The programs that the pages load, compiled.

use std::path::{Path, PathBuf};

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
    compile(root, target, profile, &packages)?;
    let directory = target.join(WASM_TARGET).join(directory);
    Ok(PROGRAMS
        .map(|(name, file)| (name, directory.join(file).with_extension("wasm")))
        .into())
}

fn compile(root: &Path, target: &Path, profile: &str, packages: &[&str]) -> Result<()> {
    let mut flags = remapped_paths(root, profile);
    flags.extend(WASM_FEATURES.map(String::from));
    let mut cargo = inner_cargo();
    cargo
        .args(["build", "--locked", "--target", WASM_TARGET])
        .args(["--profile", profile])
        .arg("--target-dir")
        .arg(target)
        .args(packages)
        .env("CARGO_ENCODED_RUSTFLAGS", flags.join("\u{1f}"));
    let status = cargo.current_dir(root).status();
    let status = status.context("cannot start cargo")?;
    ensure!(
        status.success(),
        "the programs of the pages cannot be compiled"
    );
    Ok(())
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

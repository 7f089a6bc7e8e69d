//! Locations of build artifacts: binaries next to the running one, the pages, and wasm32 programs.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

/// The root of the repository: of the one that cargo runs this in, which need not be where it was built.
///
/// # Panics
/// If it has been moved away since.
pub fn root() -> PathBuf {
    let manifest = std::env::var_os("CARGO_MANIFEST_DIR");
    let manifest = manifest.unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let mut folders = Path::new(&manifest).ancestors();
    let root = folders.find(|folder| folder.join("Cargo.lock").is_file());
    root.expect("a crate lies in the workspace").into()
}

/// The folder `target/<profile>` that the running test or tool was built into.
fn profile_dir() -> Result<PathBuf> {
    let me = std::env::current_exe()?;
    let mut folders = me.ancestors().skip(1);
    let is_deps = |folder: &&Path| folder.ends_with("deps");
    let folder = folders.find(|folder| !is_deps(folder));
    Ok(folder
        .context("a built program lies in target/<profile>/")?
        .into())
}

/// The folder that cargo builds into.
///
/// # Errors
/// This program was not built by cargo.
pub fn target_dir() -> Result<PathBuf> {
    let profile = profile_dir()?;
    let target = profile.parent().context("target/<profile>/ has a parent")?;
    Ok(target.into())
}

/// The folder in `target` with packages that machines of the tests install.
pub fn packages_folder(target: &Path) -> PathBuf {
    target.join("packages")
}

/// The folder in `target` with a Debian that has nothing but a web server and what building needs.
///
/// # Errors
/// It has not been made.
pub fn clean_debian() -> Result<PathBuf> {
    let folder = clean_debian_folder(&target_dir()?);
    existing(folder.join("usr/bin/cc"), "cargo xtask deploy-matrix")?;
    Ok(folder)
}

/// Where it is made.
pub fn clean_debian_folder(target: &Path) -> PathBuf {
    target.join("clean-debian")
}

/// A program of this workspace from the same build.
///
/// # Errors
/// It has not been built.
pub fn program(name: &str) -> Result<PathBuf> {
    existing(profile_dir()?.join(name), "cargo build --workspace --bins")
}

/// A program for wasm32, as `cargo xtask wasm` builds it.
///
/// # Errors
/// It has not been built.
pub fn wasm_program(name: &str) -> Result<PathBuf> {
    let folder = target_dir()?.join("wasm/wasm32-unknown-unknown/wasm");
    existing(folder.join(name).with_extension("wasm"), "cargo xtask wasm")
}

/// The accessibility checker of the browser tests (npm's `axe-core`): MPL-2.0, never shipped.
pub const AXE_VERSION: &str = "4.14.1";

/// The folder in `target` that it is fetched into.
pub fn axe_folder(target: &Path) -> PathBuf {
    target.join(format!("axe-core-{AXE_VERSION}"))
}

/// Its script, as `cargo xtask test` fetches it.
///
/// # Errors
/// It has not been fetched.
pub fn axe() -> Result<PathBuf> {
    existing(
        axe_folder(&target_dir()?).join("axe.min.js"),
        "cargo xtask test",
    )
}

/// The folder in `target` with the tools of the client in Python: a virtual environment.
pub fn python_client_folder(target: &Path) -> PathBuf {
    target.join("python-client")
}

/// The folder in `target` for a Caddy that Debian does not have yet: one that keeps sockets when it is
/// reloaded.
pub fn newer_caddy_folder(target: &Path) -> PathBuf {
    target.join("newer-caddy")
}

/// Its program, as `cargo xtask deploy-matrix` fetches it.
///
/// # Errors
/// It has not been fetched.
pub fn newer_caddy() -> Result<PathBuf> {
    let folder = newer_caddy_folder(&target_dir()?);
    existing(folder.join("bin/caddy"), "cargo xtask deploy-matrix")
}

fn existing(path: PathBuf, command: &str) -> Result<PathBuf> {
    ensure!(
        path.is_file(),
        "{} is missing; run `{command}`",
        path.display()
    );
    Ok(path)
}

//! Locations of build artifacts: the workspace's programs, the pages, and wasm32 programs.

use std::env::consts::EXE_SUFFIX;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

use anyhow::{Context, Result, ensure};
use serde_json::Value;

/// Returns the root of the checkout in which cargo runs this program. It may have been built in another.
pub fn root() -> PathBuf {
    let manifest = std::env::var_os("CARGO_MANIFEST_DIR");
    let manifest = manifest.unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let mut directories = Path::new(&manifest).ancestors();
    let root = directories.find(|directory| directory.join("Cargo.lock").is_file());
    root.expect("a crate lies in the workspace").into()
}

/// Returns cargo's target directory. Where a test program lies below it, if at all, differs between cargo's releases.
pub fn target_dir() -> Result<PathBuf> {
    static REPORTED: OnceLock<PathBuf> = OnceLock::new();
    // xtask sets this, which saves each test the start of a cargo.
    let configured = std::env::var_os("CARGO_TARGET_DIR").map(PathBuf::from);
    let configured = configured.filter(|path| path.is_absolute());
    if let Some(known) = configured.or_else(|| REPORTED.get().cloned()) {
        return Ok(known);
    }
    let output = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()))
        .args(["metadata", "--no-deps", "--format-version=1"])
        .current_dir(root())
        .stderr(Stdio::inherit())
        .output()
        .context("cannot start cargo")?;
    ensure!(output.status.success(), "`cargo metadata` failed");
    let metadata: Value = serde_json::from_slice(&output.stdout)?;
    let directory = metadata["target_directory"].as_str();
    let directory = directory.context("`cargo metadata` names no target directory")?;
    Ok(REPORTED.get_or_init(|| directory.into()).clone())
}

/// The directory in `target` with the packages that test machines install.
pub fn packages_directory(target: &Path) -> PathBuf {
    target.join("packages")
}

/// Returns the directory with a Debian root that has only a web server and build tools.
pub fn clean_debian() -> Result<PathBuf> {
    let directory = clean_debian_directory(&target_dir()?);
    existing(directory.join("usr/bin/cc"), "cargo xtask deploy-matrix")?;
    Ok(directory)
}

pub fn clean_debian_directory(target: &Path) -> PathBuf {
    target.join("clean-debian")
}

/// Returns the path of a workspace program that has the same profile as the running one.
pub fn program(name: &str) -> Result<PathBuf> {
    let profile = cfg_select! {
        debug_assertions => "debug",
        _ => "release",
    };
    let path = executable(&target_dir()?.join(profile), name);
    existing(path, "cargo build --workspace --bins")
}

/// The path of a program in `directory`, with this platform's suffix.
pub fn executable(directory: &Path, name: &str) -> PathBuf {
    directory.join(format!("{name}{EXE_SUFFIX}"))
}

/// The path of a program in a Python virtual environment.
pub fn venv_program(venv: &Path, name: &str) -> PathBuf {
    let directory = if cfg!(windows) { "Scripts" } else { "bin" };
    executable(&venv.join(directory), name)
}

/// The target of the programs that run under Wine.
pub const WINDOWS_TARGET: &str = "x86_64-pc-windows-gnu";

/// Returns the path of a program that was built for Windows.
pub fn windows_program(name: &str) -> Result<PathBuf> {
    let directory = target_dir()?.join(WINDOWS_TARGET).join("debug");
    existing(
        directory.join(name).with_extension("exe"),
        "cargo xtask test windows::",
    )
}

/// The target of the programs that run under [`ARM_EMULATOR`].
pub const ARM_TARGET: &str = "aarch64-unknown-linux-gnu";
pub const ARM_EMULATOR: &str = "qemu-aarch64";

/// Returns the path of a program that was built for 64-bit ARM Linux.
pub fn arm_program(name: &str) -> Result<PathBuf> {
    let directory = target_dir()?.join(ARM_TARGET).join("debug");
    existing(directory.join(name), "cargo xtask test arm::")
}

/// The directory in `target` with a Python for Windows, and the Python client's test dependencies.
pub fn windows_python_directory(target: &Path) -> PathBuf {
    target.join("python-windows")
}

/// The target directory of `shared/wasm-check`.
pub fn wasm_check_directory(target: &Path) -> PathBuf {
    target.join("wasm-check")
}

/// Returns the path of a program of `shared/wasm-check`.
pub fn wasm_program(name: &str) -> Result<PathBuf> {
    let directory = wasm_check_directory(&target_dir()?).join("wasm32-unknown-unknown/wasm");
    existing(
        directory.join(name).with_extension("wasm"),
        "cargo xtask test wasm32",
    )
}

/// The oldest Python that the client supports.
pub const OLDEST_PYTHON: &str = "3.10";
/// The Python that devices run, and so the one that the manual recommends.
pub const RECOMMENDED_PYTHON: &str = "3.14";
/// The newest release of Python.
pub const NEWEST_PYTHON: &str = "3.15";
/// The versions of Python that the client is tested with.
pub const PYTHON_VERSIONS: [&str; 3] = [OLDEST_PYTHON, RECOMMENDED_PYTHON, NEWEST_PYTHON];

pub fn python_interpreter_directory(target: &Path, version: &str) -> PathBuf {
    target.join(format!("python{version}"))
}

/// Returns the interpreter that was fetched into `target`, or else its name for a search of the `PATH`.
pub fn python_interpreter(target: &Path, version: &str) -> PathBuf {
    let name = format!("python{version}");
    let fetched = venv_program(&python_interpreter_directory(target, version), &name);
    if fetched.exists() {
        fetched
    } else {
        name.into()
    }
}

/// The accessibility checker of the browser tests (npm's `axe-core`): MPL-2.0, never shipped.
pub const AXE_VERSION: &str = "4.14.2";

pub fn axe_directory(target: &Path) -> PathBuf {
    target.join(format!("axe-core-{AXE_VERSION}"))
}

/// Returns the path of axe-core's script, or an error if it has not been fetched.
pub fn axe() -> Result<PathBuf> {
    existing(
        axe_directory(&target_dir()?).join("axe.min.js"),
        "cargo xtask test --tier extended",
    )
}

/// The virtual environment in `target` with the Python client's tools.
pub fn python_client_directory(target: &Path) -> PathBuf {
    target.join("python-client")
}

/// Returns the path below `target` of the virtual environment that tests the Python client on [`OLDEST_PYTHON`].
pub fn oldest_python_client_directory(target: &Path) -> PathBuf {
    target.join("python-client-oldest")
}

/// Returns the path below `target` of the virtual environment with [`NEWEST_PYTHON`] and the newest libraries.
pub fn newest_python_client_directory(target: &Path) -> PathBuf {
    target.join("python-client-newest")
}

/// The directory in `target` for Pyodide's scientific wheels and their lock file.
pub fn python_wheels_directory(target: &Path) -> PathBuf {
    target.join("python-wheels")
}

/// Returns the directory with the scientific wheels, or an error if they have not been fetched.
pub fn python_wheels() -> Result<PathBuf> {
    let directory = python_wheels_directory(&target_dir()?);
    existing(
        directory.join("pyodide-lock.json"),
        "cargo xtask test --tier extended",
    )?;
    Ok(directory)
}

/// The Python environment with Dask, which a benchmark compares with.
pub fn dask_directory(target: &Path) -> PathBuf {
    target.join("dask")
}

/// Returns the conda environment that has Trunk.
pub fn trunk_directory(target: &Path) -> PathBuf {
    target.join("trunk-tool")
}

/// The directory in `target` for a newer Caddy than Debian's, which keeps sockets across a reload.
pub fn newer_caddy_directory(target: &Path) -> PathBuf {
    target.join("newer-caddy")
}

/// Returns the path of the newer Caddy, or an error if it has not been fetched.
pub fn newer_caddy() -> Result<PathBuf> {
    let directory = newer_caddy_directory(&target_dir()?);
    existing(directory.join("bin/caddy"), "cargo xtask deploy-matrix")
}

fn existing(path: PathBuf, command: &str) -> Result<PathBuf> {
    ensure!(
        path.is_file(),
        "{} is missing; run `{command}`",
        path.display()
    );
    Ok(path)
}

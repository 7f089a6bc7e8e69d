//! Locations of build artifacts: binaries next to the running one, the pages, and wasm32 programs.

use std::env::consts::EXE_SUFFIX;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};

/// Returns the root of the checkout in which cargo runs this program. It may have been built in another.
pub fn root() -> PathBuf {
    let manifest = std::env::var_os("CARGO_MANIFEST_DIR");
    let manifest = manifest.unwrap_or_else(|| env!("CARGO_MANIFEST_DIR").into());
    let mut directories = Path::new(&manifest).ancestors();
    let root = directories.find(|directory| directory.join("Cargo.lock").is_file());
    root.expect("a crate lies in the workspace").into()
}

/// The `target/<profile>` directory of the running test or tool.
fn profile_dir() -> Result<PathBuf> {
    let me = std::env::current_exe()?;
    let mut directories = me.ancestors().skip(1);
    let is_deps = |directory: &&Path| directory.ends_with("deps");
    let directory = directories.find(|directory| !is_deps(directory));
    Ok(directory
        .context("a built program lies in target/<profile>/")?
        .into())
}

pub fn target_dir() -> Result<PathBuf> {
    let profile = profile_dir()?;
    let target = profile.parent().context("target/<profile>/ has a parent")?;
    Ok(target.into())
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

/// Returns the path of a workspace program from the same build as the running one.
pub fn program(name: &str) -> Result<PathBuf> {
    let path = executable(&profile_dir()?, name);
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

/// The directory in `target` with the newest Rust and Node.js, and their build of the pages.
pub fn newest_tools_directory(target: &Path) -> PathBuf {
    target.join("newest-tools")
}

/// Returns the directory of the pages that the newest Rust and Node.js have built.
pub fn newest_pages() -> Result<PathBuf> {
    let directory = newest_tools_directory(&target_dir()?).join("dist");
    existing(
        directory.join("worker.html"),
        "cargo xtask test newest_tools",
    )?;
    Ok(directory)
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
pub const AXE_VERSION: &str = "4.14.1";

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

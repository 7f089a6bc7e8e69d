//! Shared helpers: paths, running external tools, and installation hints for missing ones.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use anyhow::{Context, Result, ensure};
use build_pages::RELEASE_PAGES_TARGET;
pub(crate) use build_pages::{NPM, WASM_TARGET};
use devenv::artifacts::{packages_directory, venv_program};
pub(crate) use devenv::artifacts::{root, target_dir};
use devenv::{BrowserKind, forget_package, is_root, postgres_programs};
use sha2::{Digest, Sha256};

pub(crate) use crate::phases::step;

pub(crate) const PYTHON: &str = if cfg!(windows) { "python" } else { "python3" };

/// The arguments of `pip install`. Compiling every module would take most of the installation's time, so Python is left
/// to compile those that it imports.
pub(crate) const PIP_INSTALL: [&str; 3] = ["install", "--quiet", "--no-compile"];

/// For each package manager, the environment variable that sets its cache, and its subdirectory in `target/downloads`.
const DOWNLOAD_CACHES: [(&str, &str); 3] = [
    ("PIP_CACHE_DIR", "pip"),
    ("npm_config_cache", "npm"),
    ("CONDA_PKGS_DIRS", "conda"),
];

/// A cargo command in the root of the repository, into the same target directory as this program.
pub(crate) fn cargo<S: AsRef<OsStr>>(arguments: impl IntoIterator<Item = S>) -> Result<Command> {
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command
        .args(arguments)
        .current_dir(root())
        .env("CARGO_TARGET_DIR", target_dir()?)
        .env(RELEASE_PAGES_TARGET, target_dir()?);
    forget_package(&mut command);
    Ok(command)
}

/// The command for a development build of `programs`. It selects the whole workspace, so that dependencies have the
/// same features for every program, and compile once.
pub(crate) fn cargo_build(programs: &[&str]) -> Result<Command> {
    let mut command = cargo(["build", "--locked", "--workspace"])?;
    command.args(programs.iter().map(|name| format!("--bin={name}")));
    Ok(command)
}

/// Makes the package managers that `command` starts cache their downloads in the target directory.
pub(crate) fn cache_downloads(command: &mut Command) -> Result<&mut Command> {
    let downloads = target_dir()?.join("downloads");
    Ok(command.envs(DOWNLOAD_CACHES.map(|(variable, name)| (variable, downloads.join(name)))))
}

/// Empties `directory` and calls `fill`, unless an earlier call with the same `inputs` has completed.
pub(crate) fn ensure_directory(
    directory: &Path,
    inputs: &str,
    fill: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let stamp = directory.join("inputs.stamp");
    if std::fs::read_to_string(&stamp).is_ok_and(|recorded| recorded == inputs) {
        return Ok(());
    }
    if directory.exists() {
        std::fs::remove_dir_all(directory)?;
    }
    std::fs::create_dir_all(directory)?;
    fill()?;
    Ok(std::fs::write(stamp, inputs)?)
}

/// Runs a command to its end, its output shown.
pub(crate) fn run(command: &mut Command) -> Result<()> {
    let shown = shown(command);
    println!("$ {shown}");
    let status = cache_downloads(command)?
        .status()
        .with_context(|| format!("cannot start `{shown}`"))?;
    ensure!(status.success(), "`{shown}` failed ({status})");
    Ok(())
}

/// Replaces this process with a command, so that signals reach it. Windows cannot, and waits for it instead.
pub(crate) fn exec(command: &mut Command) -> Result<()> {
    cfg_select! {
        unix => {
            let error = std::os::unix::process::CommandExt::exec(command);
            Err(error).with_context(|| format!("cannot start `{}`", shown(command)))
        }
        _ => run(command),
    }
}

/// Runs two tasks at once, and returns the value of `main`. Its error comes first if both fail.
pub(crate) fn beside<T>(
    background: impl FnOnce() -> Result<()> + Send,
    main: impl FnOnce() -> Result<T>,
) -> Result<T> {
    thread::scope(|scope| {
        let background = scope.spawn(background);
        let value = main()?;
        background.join().expect("the task does not panic")?;
        Ok(value)
    })
}

/// Whether a program is installed and accepts `--version`.
pub(crate) fn is_installed(program: impl AsRef<OsStr>) -> bool {
    succeeds(program, "--version")
}

fn succeeds(program: impl AsRef<OsStr>, argument: &str) -> bool {
    let asked = Command::new(program)
        .arg(argument)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .status();
    asked.is_ok_and(|status| status.success())
}

/// Adds the wasm32 target to the Rust toolchain if it is missing.
pub(crate) fn ensure_wasm_target() -> Result<()> {
    if build_pages::has_wasm_target().context("install Rust with rustup")? {
        return Ok(());
    }
    let mut rustup = Command::new("rustup");
    run(rustup
        .args(["target", "add", WASM_TARGET])
        .current_dir(root()))
    .with_context(|| {
        format!("the Rust target {WASM_TARGET} is missing and rustup could not add it")
    })
}

/// Finds a browser, and installs it with apt if it is missing and we are root.
pub(crate) fn ensure_browser(kind: BrowserKind) -> Result<Option<PathBuf>> {
    if let Some(browser) = kind.find() {
        return Ok(Some(browser));
    }
    if !install(kind.package())? {
        return Ok(None);
    }
    Ok(kind.find())
}

/// Fails without a recent Node.js and npm. Debian's packages are too old to be of help.
pub(crate) fn require_node() -> Result<()> {
    build_pages::check_node_version().map_err(anyhow::Error::msg)?;
    ensure!(
        is_installed(NPM),
        "the pages are built with npm: install it"
    );
    Ok(())
}

/// Installs the locked dependencies of the npm package in `directory`, unless exactly those are installed.
pub(crate) fn ensure_node_modules(directory: &Path) -> Result<()> {
    let lock = hex_sha256(&std::fs::read(directory.join("package-lock.json"))?);
    ensure_directory(&directory.join("node_modules"), &lock, || {
        require_node()?;
        let mut npm = Command::new(NPM);
        npm.args(["ci", "--ignore-scripts", "--no-audit", "--no-fund"]);
        run(npm.current_dir(directory))
    })
}

/// Returns the path of a Python program in a virtual environment, which `pip install` fills with these arguments in
/// `place`, unless it has done so before.
pub(crate) fn ensure_python_program(
    directory: &Path,
    program: &str,
    arguments: &[&str],
    place: &Path,
) -> Result<PathBuf> {
    ensure_directory(directory, &arguments.join(" "), || {
        ensure!(
            ensure_python()?,
            "{program} needs Python 3.10 or newer with its module venv: install it"
        );
        run(Command::new(PYTHON).args(["-m", "venv"]).arg(directory))?;
        let mut pip = Command::new(venv_program(directory, "pip"));
        run(pip.args(PIP_INSTALL).args(arguments).current_dir(place))
    })?;
    Ok(venv_program(directory, program))
}

/// Installs a package from conda-forge into `directory`, unless it is there.
pub(crate) fn ensure_conda_package(directory: &Path, package: &str) -> Result<()> {
    ensure_directory(directory, package, || {
        ensure!(
            is_installed("micromamba"),
            "install micromamba, which fetches {package}"
        );
        // micromamba refuses a directory that it has not created.
        std::fs::remove_dir(directory)?;
        create_conda_environment(directory, package)
    })
}

/// Installs a package from conda-forge into a new directory.
pub(crate) fn create_conda_environment(directory: &Path, package: &str) -> Result<()> {
    run(&mut conda_creation(directory, package))
}

/// The command of [`create_conda_environment`], to which options can be added.
pub(crate) fn conda_creation(directory: &Path, package: &str) -> Command {
    let mut micromamba = Command::new("micromamba");
    micromamba.args([
        "create",
        "--yes",
        "--quiet",
        "--channel=conda-forge",
        "--prefix",
    ]);
    micromamba.arg(directory).arg(package);
    micromamba
}

/// Installs Python's venv support if it is missing and we can. Returns whether it is available.
pub(crate) fn ensure_python() -> Result<bool> {
    let can = || succeeds(PYTHON, "-cimport ensurepip");
    Ok(can() || (install("python3-venv")? && can()))
}

/// Installs `libfaketime`, with which tests set the server's clock, if it is missing and we can. Returns
/// whether it is available.
pub(crate) fn ensure_faketime() -> Result<bool> {
    Ok(is_installed("faketime") || (install("faketime")? && is_installed("faketime")))
}

/// Installs `jsc`, the shell of Safari's JavaScript engine, if it is missing and can be installed. Returns whether it
/// is available.
pub(crate) fn ensure_jsc() -> Result<bool> {
    let is_there = || succeeds("jsc", "--help");
    Ok(is_there() || (install("libjavascriptcoregtk-4.0-bin")? && is_there()))
}

/// Installs Pebble, a test ACME CA, if it is missing and we can. Returns whether it is available.
pub(crate) fn ensure_pebble() -> Result<bool> {
    let is_there = || succeeds("pebble", "-h") && succeeds("pebble-challtestsrv", "-h");
    Ok(is_there() || (install("pebble")? && is_there()))
}

/// Installs GNU parallel if it is missing and we can, and Rust's WASI target for the program that both tools run. Returns
/// whether they are there.
pub(crate) fn ensure_parallel() -> Result<bool> {
    let mut rustup = Command::new("rustup");
    run(rustup
        .args(["target", "add", "wasm32-wasip1"])
        .current_dir(root()))?;
    // The program of that name in moreutils has no `--version`.
    let is_there = || succeeds("parallel", "--version");
    Ok(is_there() || (install("parallel")? && is_there()))
}

/// Installs CPython's own tests if they are missing and we can. Returns whether they are there.
pub(crate) fn ensure_cpython_tests() -> Result<bool> {
    if devenv::cpython_tests().is_none()
        && let Some(python) = devenv::debian_python()
    {
        install(&format!("lib{}-testsuite", python.display()))?;
    }
    Ok(devenv::cpython_tests().is_some())
}

/// Installs Valgrind if it is missing and we can. Returns whether it is there.
pub(crate) fn ensure_valgrind() -> Result<bool> {
    Ok(is_installed("valgrind") || (install("valgrind")? && is_installed("valgrind")))
}

/// Installs PostgreSQL's binaries, from which tests start their own servers, if they are missing and we can.
/// Returns whether they are available. The package is told not to create a system-wide cluster.
pub(crate) fn ensure_postgres() -> Result<bool> {
    const SETTINGS: &str = "/etc/postgresql-common";
    if postgres_programs().is_some() {
        return Ok(true);
    }
    if is_root() {
        std::fs::create_dir_all(SETTINGS)?;
        let settings = Path::new(SETTINGS).join("createcluster.conf");
        std::fs::write(settings, "create_main_cluster = false\n")?;
    }
    Ok(install("postgresql")? && postgres_programs().is_some())
}

/// Installs PgBouncer and the `openssl` command if they are missing and we are root. Returns whether both are there.
pub(crate) fn ensure_pgbouncer() -> Result<bool> {
    // Masking the unit keeps the package from starting a pooler for the whole machine.
    const UNIT: &str = "/etc/systemd/system/pgbouncer.service";
    let has_pgbouncer = || is_installed(devenv::PGBOUNCER);
    let has_openssl = || succeeds("openssl", "version");
    let unit = Path::new(UNIT);
    if !has_pgbouncer() && is_root() && unit.parent().is_some_and(Path::exists) && !unit.exists() {
        run(Command::new("ln").args(["-s", "/dev/null", UNIT]))?;
    }
    Ok(
        (has_pgbouncer() || (install("pgbouncer")? && has_pgbouncer()))
            && (has_openssl() || (install("openssl")? && has_openssl())),
    )
}

/// Installs `systemd-analyze`, which checks the server's unit, if it is missing and we can. Returns whether
/// it is available.
pub(crate) fn ensure_systemd_analyze() -> Result<bool> {
    let is_there = || succeeds("systemd-analyze", "--version");
    Ok(is_there() || (install("systemd")? && is_there()))
}

/// Installs `xvfb-run`, which provides a virtual display, if it is missing and we can. Returns whether it is
/// available.
pub(crate) fn ensure_display() -> Result<bool> {
    let is_there = || succeeds("xvfb-run", "--help");
    Ok(is_there() || (install("xauth")? && install("xvfb")? && is_there()))
}

/// Installs D-Bus and its Python bindings if they are missing and we can. Returns whether they are available.
pub(crate) fn ensure_dbus() -> Result<bool> {
    let is_there =
        || is_installed("dbus-run-session") && succeeds("/usr/bin/python3", "-cimport dbus, gi");
    Ok(is_there()
        || (install("dbus")? && install("python3-dbus")? && install("python3-gi")? && is_there()))
}

/// Installs `mmdebstrap`, which creates a Debian root, if it is missing and we can. Returns whether it is
/// available.
pub(crate) fn ensure_mmdebstrap() -> Result<bool> {
    Ok(is_installed("mmdebstrap") || (install("mmdebstrap")? && is_installed("mmdebstrap")))
}

/// Downloads packages for the test machines into a directory, without installing them on the host.
pub(crate) fn ensure_packages(names: &[&str]) -> Result<()> {
    let directory = packages_directory(&target_dir()?);
    let marker = directory.join(format!("{}.complete", names.join("-")));
    if marker.exists() {
        return Ok(());
    }
    ensure!(
        is_root() && is_installed("apt-get"),
        "the deployment tests need root on a Debian-like system with apt-get"
    );
    std::fs::create_dir_all(directory.join("partial"))?;
    update_package_lists()?;
    let archives = format!("Dir::Cache::archives={}", directory.display());
    run(apt()
        .args([
            "install",
            "-y",
            "--reinstall",
            "--download-only",
            "--no-install-recommends",
            "-o",
            &archives,
        ])
        .args(names))?;
    Ok(std::fs::write(marker, "")?)
}

/// Verifies a downloaded file against its pinned SHA-256.
pub(crate) fn ensure_pinned(file: &Path, sha256: &str) -> Result<()> {
    let bytes = std::fs::read(file).with_context(|| file.display().to_string())?;
    let found = hex_sha256(&bytes);
    ensure!(
        found == sha256,
        "{} does not match its pinned checksum: its SHA-256 is {found}",
        file.display()
    );
    Ok(())
}

/// SHA-256 in hex.
pub(crate) fn hex_sha256(bytes: &[u8]) -> String {
    let hash = Sha256::digest(bytes);
    hash.iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Installs a package of a Debian-like system; false where we are not root or there is no apt.
pub(crate) fn install(package: &str) -> Result<bool> {
    if !(is_root() && is_installed("apt-get")) {
        return Ok(false);
    }
    println!("{package} is missing: installing it");
    update_package_lists()?;
    run(apt().args(["install", "-y", "--no-install-recommends", package]))?;
    Ok(true)
}

/// Updates apt's lists once for all the packages that a command installs.
fn update_package_lists() -> Result<()> {
    static IS_UPDATED: AtomicBool = AtomicBool::new(false);
    if !IS_UPDATED.swap(true, Ordering::Relaxed) {
        run(apt().arg("update"))?;
    }
    Ok(())
}

fn apt() -> Command {
    let mut command = Command::new("apt-get");
    command.arg("-q").env("DEBIAN_FRONTEND", "noninteractive");
    // Keeps existing configuration files.
    command.args(["-o", "Dpkg::Options::=--force-confold"]);
    command
}

fn shown(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let name = program.file_name().unwrap_or(command.get_program());
    let words = std::iter::once(name).chain(command.get_args());
    words
        .map(|word| word.to_string_lossy())
        .collect::<Vec<_>>()
        .join(" ")
}

#[cfg(test)]
mod tests {
    use anyhow::bail;

    use super::*;

    #[test]
    fn cached_directory_is_rebuilt_after_a_failure_or_when_its_inputs_change() {
        let parent = tempfile::tempdir().unwrap();
        let directory = parent.path().join("cached");
        let fill = |inputs, name| {
            let write = || Ok(std::fs::write(directory.join(name), "")?);
            ensure_directory(&directory, inputs, write).unwrap();
            ["first", "second"].map(|name| directory.join(name).exists())
        };
        assert!(ensure_directory(&directory, "1", || bail!("interrupted")).is_err());
        assert_eq!(fill("1", "first"), [true, false]);
        assert_eq!(fill("1", "second"), [true, false]);
        assert_eq!(fill("2", "second"), [false, true]);
    }
}

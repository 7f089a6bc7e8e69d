//! Launcher for the page build, used by the server's build script (which cannot depend on an xtask) and by `cargo xtask
//! wasm`.
//!
//! This crate starts a cargo that may run inside another one. The build steps are in `page-builder`, which is slow to
//! compile; this crate has no dependencies because every server build waits for it.

mod inner_cargo;
mod node;

use std::fmt;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitStatus};

pub use inner_cargo::inner_cargo;
pub use node::{OLDEST_NODE, check_node_version};

pub const WASM_TARGET: &str = "wasm32-unknown-unknown";

/// rustc's flags for all code that volunteers' browsers run. They name its WebAssembly features, because rustc's default
/// set grows from release to release. It already has reference types, which Chromium has only from 96.
pub const WASM_FEATURES: [&str; 2] = [
    "-Ctarget-cpu=mvp",
    "-Ctarget-feature=+bulk-memory,+multivalue,+mutable-globals,+nontrapping-fptoint,+sign-ext",
];

/// Directory for the page build, next to cargo's profile directories.
pub const TARGET: &str = "wasm";

/// The variable that names the directory in which the server's build script builds the pages, instead of `OUT_DIR`.
/// xtask sets it, so that it can start that build early and reuse the dependencies of development builds.
pub const RELEASE_PAGES_TARGET: &str = "CLUSTER_PAGES_TARGET";

/// The npm program. On Windows it is a batch file, which `Command` finds only by its full name.
pub const NPM: &str = if cfg!(windows) { "npm.cmd" } else { "npm" };

/// The package and the program that builds the pages.
pub const BUILDER: &str = "page-builder";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Mode {
    /// Like `Quick`, without the dashboard and Python. It is enough for the demo's first result.
    WorkerOnly,
    /// Unoptimised and barely compressed, for a fast build.
    Quick,
    /// Optimised for size.
    Small,
    /// Like `Small`, but fails if a page exceeds its size budget. Sizes vary by compiler, so this is for developers
    /// only.
    WithinBudget,
}

impl Mode {
    const ALL: [(&'static str, Self); 4] = [
        ("worker-only", Self::WorkerOnly),
        ("quick", Self::Quick),
        ("small", Self::Small),
        ("within-budget", Self::WithinBudget),
    ];

    pub const fn is_optimised(self) -> bool {
        matches!(self, Self::Small | Self::WithinBudget)
    }

    /// Returns the mode's name on the builder's command line.
    pub fn name(self) -> &'static str {
        let pair = Self::ALL.iter().find(|(_, mode)| *mode == self);
        pair.expect("each mode has a name").0
    }

    pub fn of_name(name: &str) -> Option<Self> {
        let pair = Self::ALL.iter().find(|(known, _)| *known == name);
        pair.map(|(_, mode)| *mode)
    }
}

/// Parameters of a page build.
#[derive(Debug)]
pub struct BuildRequest<'a> {
    /// The repository root.
    pub root: &'a Path,
    /// The cargo target directory. It must not be that of an outer cargo, which holds a lock on its own.
    pub target: &'a Path,
    /// The output directory. Its contents are replaced.
    pub dist: &'a Path,
    pub mode: Mode,
}

#[derive(Debug)]
pub enum BuildError {
    /// The Rust target for WebAssembly is not installed.
    NoTarget,
    Start(&'static str, io::Error),
    /// A source directory cannot be read, or the target directory cannot be created or locked.
    Directory(io::Error),
    /// A step failed, and printed the reason to stderr.
    Step(&'static str, ExitStatus),
}

impl fmt::Display for BuildError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::NoTarget => write!(
                f,
                "the Rust target {WASM_TARGET} is required to build the pages; run `rustup target add {WASM_TARGET}`"
            ),
            Self::Start(program, error) => write!(f, "cannot start {program}: {error}"),
            Self::Directory(error) => write!(
                f,
                "cannot read the pages' sources or lock their target directory: {error}"
            ),
            Self::Step(step, status) => write!(f, "{step} failed ({status})"),
        }
    }
}

impl std::error::Error for BuildError {}

/// Returns the modules that the Python client sends to devices. The Python runtime has their bytecode, and uses some for
/// the format of checkpoints.
pub fn python_client_modules(root: &Path) -> io::Result<Vec<PathBuf>> {
    let package = root.join("clients/python/src/cluster_client");
    let entries = fs::read_dir(package.join("_codec"))?
        .chain(fs::read_dir(package.join("_adapters"))?)
        .chain(fs::read_dir(package.join("_common"))?)
        .chain(fs::read_dir(package.join("_device"))?)
        .map(|entry| Ok(entry?.path()));
    let mut modules = entries.collect::<io::Result<Vec<_>>>()?;
    modules.retain(|path| path.extension().is_some_and(|it| it == "py"));
    modules.sort();
    modules.extend(["_errors.py", "_origins.py"].map(|name| package.join(name)));
    Ok(modules)
}

/// Builds the pages that a release embeds below `target`, and returns their directory.
/// Concurrent callers wait for the first one's build.
pub fn for_release(root: &Path, target: &Path) -> Result<PathBuf, BuildError> {
    let target = target.join(TARGET);
    let dist = target.join("pages");
    build(&BuildRequest {
        root,
        target: &target,
        dist: &dist,
        mode: Mode::Small,
    })?;
    Ok(dist)
}

/// Compiles the page builder in the request's target directory, and then works like [`build_with`].
pub fn build(request: &BuildRequest<'_>) -> Result<(), BuildError> {
    if !has_wasm_target()? {
        return Err(BuildError::NoTarget);
    }
    let _one_at_a_time = lock(request.target).map_err(BuildError::Directory)?;
    let host = host()?;
    // The builder must run on the host, even if the server is cross-compiled.
    let mut compile = inner_cargo();
    compile
        .args(["build", "--locked", "--package", BUILDER, "--target", &host])
        .arg("--target-dir")
        .arg(request.target)
        // Debug info would only slow down the build.
        .env("CARGO_PROFILE_DEV_DEBUG", "0");
    run("compiling the page builder", request.root, &mut compile)?;
    let directory = request.target.join(host).join("debug");
    run_builder(&directory.join(BUILDER), request)
}

/// Builds the pages with the program `builder`, unless they are up to date. Output goes to stderr.
pub fn build_with(builder: &Path, request: &BuildRequest<'_>) -> Result<(), BuildError> {
    let _one_at_a_time = lock(request.target).map_err(BuildError::Directory)?;
    run_builder(builder, request)
}

fn run_builder(builder: &Path, request: &BuildRequest<'_>) -> Result<(), BuildError> {
    // `cargo run` would not pass the outer cargo's jobserver on to the compilers of the pages.
    let mut build = Command::new(builder);
    build
        .arg(request.target)
        .arg(request.dist)
        .arg(request.mode.name());
    run("building the pages", request.root, &mut build)
}

/// Takes an exclusive lock, which is held until the file is dropped.
fn lock(target: &Path) -> io::Result<File> {
    fs::create_dir_all(target)?;
    let file = File::create(target.join("pages.lock"))?;
    file.lock()?;
    Ok(file)
}

/// Whether the WASM target is installed.
pub fn has_wasm_target() -> Result<bool, BuildError> {
    let libraries = rustc(&["--print", "target-libdir", "--target", WASM_TARGET])?;
    Ok(Path::new(libraries.trim()).is_dir())
}

/// Returns the host's target triple.
pub fn host() -> Result<String, BuildError> {
    Ok(rustc(&["--print", "host-tuple"])?.trim().to_owned())
}

fn rustc(arguments: &[&str]) -> Result<String, BuildError> {
    const NAME: &str = "rustc";
    let program = std::env::var_os("RUSTC").map_or_else(|| NAME.into(), PathBuf::from);
    let output = Command::new(program).args(arguments).output();
    let output = output.map_err(|error| BuildError::Start(NAME, error))?;
    if !output.status.success() {
        return Err(BuildError::Step(NAME, output.status));
    }
    Ok(String::from_utf8_lossy_owned(output.stdout))
}

fn run(step: &'static str, root: &Path, command: &mut Command) -> Result<(), BuildError> {
    let status = command.current_dir(root).stdout(io::stderr()).status();
    let status = status.map_err(|error| BuildError::Start(step, error))?;
    if status.success() {
        Ok(())
    } else {
        Err(BuildError::Step(step, status))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mode_round_trips_through_its_name() {
        for (name, mode) in Mode::ALL {
            assert_eq!(mode.name(), name);
            assert_eq!(Mode::of_name(name), Some(mode));
        }
        assert_eq!(Mode::of_name("large"), None);
    }

    #[test]
    fn python_client_modules_include_the_codec_and_no_cache() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
        let modules = python_client_modules(&root).unwrap();
        assert!(modules.iter().any(|it| it.ends_with("_codec/__init__.py")));
        assert!(modules.iter().any(|it| it.ends_with("_adapters/_numpy.py")));
        assert!(modules.iter().any(|it| it.ends_with("_common/_remote.py")));
        assert!(modules.iter().any(|it| it.ends_with("_device/_runner.py")));
        assert!(modules.iter().all(|it| it.is_file()));
    }

    #[test]
    fn host_triple_and_wasm_target_are_detected() {
        assert!(host().unwrap().contains('-'));
        assert!(has_wasm_target().unwrap(), "the tests need its pages");
    }
}

//! Prerequisites of tests. System packages are installed only for root on a Debian-like system.

use anyhow::{Context, Result, ensure};
use build_pages::Mode;
use devenv::BrowserKind;
use devenv::artifacts::{PYTHON_VERSIONS, RECOMMENDED_PYTHON, trunk_directory};

use crate::{
    axe, clients, cross, debian_browsers, deploy_matrix, interpreters, oldest_browsers, package,
    profile, python_wheels, tools, wasm, windows_python,
};

/// A prerequisite of a test. The variants are prepared in order, so that system packages precede downloads and builds.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    Root,
    Chromium,
    Firefox,
    Postgres,
    Pebble,
    Faketime,
    /// `jsc`, the shell of Safari's JavaScript engine.
    JavaScriptCore,
    Valgrind,
    /// CPython's own tests.
    CpythonTests,
    /// GNU parallel, and Rust's target for WASI.
    Parallel,
    Systemd,
    /// D-Bus with its Python bindings.
    DBus,
    /// A virtual display.
    Display,
    /// Every version of Python that the client is tested with.
    Interpreters,
    OldestBrowsers,
    OldWebKit,
    Chromium32,
    /// Trunk, and the unoptimised build of the pages that it continues. It precedes `Pages`, which may replace `dist/`.
    Trunk,
    /// Debian packages that test machines install.
    Machines,
    ClientTools,
    /// A second virtual environment for the Python client's tests, with the oldest supported Python. The default
    /// environment must then have the recommended Python, so that both versions are tested.
    OldestPython,
    /// A further one, with the newest Python and the newest libraries.
    NewestPython,
    PackageTools,
    Axe,
    Wheels,
    /// The scientific wheels as a server edits them.
    ServedWheels,
    Pages,
    WasmCheck,
    /// Wine, and a Python for Windows.
    WindowsPython,
    /// Wine, and the programs for Windows.
    Wine,
    /// QEMU, and the programs for 64-bit ARM Linux.
    Arm,
}

impl Need {
    /// Returns the reason why this machine cannot provide it. Tests that need it are then left out and reported.
    pub(super) fn unavailable(self) -> Option<&'static str> {
        if self == Self::Root && !devenv::is_root() {
            Some("need root, to mount disks or create machines")
        } else if self == Self::WindowsPython && !windows_python::is_available() {
            Some("need Wine and micromamba, on Linux for x86-64")
        } else if self == Self::OldWebKit && !debian_browsers::is_available(BrowserKind::OldWebKit)
        {
            Some("need WebKit 2.38, on Debian 12 for x86-64")
        } else if self == Self::Chromium32
            && !debian_browsers::is_available(BrowserKind::Chromium32)
        {
            Some("need a 32-bit Chromium, which root can fetch on Debian 12 for x86-64")
        } else {
            None
        }
    }

    /// Whether it is only downloaded and installed, so that it can be prepared beside a build.
    pub(super) fn is_download(self) -> bool {
        !matches!(
            self,
            Self::Trunk
                | Self::ServedWheels
                | Self::Pages
                | Self::WasmCheck
                | Self::Wine
                | Self::Arm
        )
    }

    pub(super) fn prepare(self, pages: Mode) -> Result<()> {
        match self {
            Self::Root => Ok(()),
            Self::Chromium => browser(BrowserKind::Chromium),
            Self::Firefox => browser(BrowserKind::Firefox),
            Self::Postgres => {
                installed(tools::ensure_postgres()?, "postgresql")?;
                installed(tools::ensure_pgbouncer()?, "pgbouncer and openssl")
            }
            Self::Pebble => installed(tools::ensure_pebble()?, "pebble"),
            Self::Faketime => installed(tools::ensure_faketime()?, "faketime"),
            Self::JavaScriptCore => installed(tools::ensure_jsc()?, "jsc, of JavaScriptCore"),
            Self::Valgrind => installed(tools::ensure_valgrind()?, "valgrind"),
            Self::CpythonTests => {
                installed(tools::ensure_cpython_tests()?, "CPython's package `test`")
            }
            Self::Parallel => installed(tools::ensure_parallel()?, "GNU parallel"),
            Self::Systemd => installed(tools::ensure_systemd_analyze()?, "systemd"),
            Self::DBus => installed(tools::ensure_dbus()?, "dbus, python3-dbus and python3-gi"),
            Self::Display => installed(tools::ensure_display()?, "xvfb and xauth"),
            Self::Interpreters => PYTHON_VERSIONS
                .into_iter()
                .try_for_each(|version| interpreters::ensure(version).map(drop)),
            Self::OldestBrowsers => {
                oldest_browsers::ensure_chromium().and_then(|()| oldest_browsers::ensure_firefox())
            }
            Self::OldWebKit => debian_browsers::ensure_webkit(),
            Self::Chromium32 => debian_browsers::ensure_chromium_32(),
            Self::Trunk => tools::ensure_conda_package(
                &trunk_directory(&tools::target_dir()?),
                "trunk=0.21.14",
            )
            .and_then(|()| wasm::build(Mode::Quick)),
            Self::Machines => deploy_matrix::prepare_usual(),
            Self::ClientTools => clients::ensure(),
            Self::OldestPython => {
                interpreters::ensure(RECOMMENDED_PYTHON)?;
                clients::ensure_oldest_python()
            }
            Self::NewestPython => clients::ensure_newest_python(),
            Self::PackageTools => {
                package::ensure_sbom_validator()?;
                package::ensure_wheel_tools().map(drop)
            }
            Self::Axe => axe::ensure(),
            Self::Wheels => clients::ensure().and_then(|()| python_wheels::ensure()),
            Self::ServedWheels => profile::serve_wheels(),
            Self::Pages => wasm::build(pages),
            Self::WasmCheck => wasm::build_check(),
            Self::WindowsPython => windows_python::ensure(),
            Self::Wine => cross::build_windows(),
            Self::Arm => cross::build_arm(),
        }
    }
}

/// Checks the prerequisites of the default tier, before anything is compiled.
pub(super) fn ensure_basics() -> Result<()> {
    tools::require_node()?;
    installed(
        tools::ensure_python()?,
        "Python 3.10 or later, with its venv module",
    )?;
    tools::ensure_wasm_target()?;
    browser(BrowserKind::Chromium)
}

fn installed(is_installed: bool, package: &str) -> Result<()> {
    ensure!(is_installed, "these tests need {package}: install it");
    Ok(())
}

fn browser(kind: BrowserKind) -> Result<()> {
    let found = tools::ensure_browser(kind)?;
    found.with_context(|| format!("the browser tests need it: {}", kind.how_to_get()))?;
    Ok(())
}

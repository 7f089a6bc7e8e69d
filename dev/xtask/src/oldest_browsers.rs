//! Fetches the oldest supported Chromium and Firefox into Cargo's target directory.

use std::process::Command;

use anyhow::{Context, Result};
use devenv::BrowserKind;
use devenv::artifacts::venv_program;

use crate::{interpreters, tools};

/// Qt's makers publish their WebEngine on PyPI. A test compares both engines with `shared/oldest-browsers.json`.
const QT: &str = "PySide6==6.2.4";
/// The newest Python that this Qt supports.
const QT_PYTHON: &str = "3.10";
const FIREFOX: &str = "firefox=115.*";

pub(crate) fn ensure_chromium() -> Result<()> {
    let directory = BrowserKind::OldestChromium.directory()?;
    let python = interpreters::ensure(QT_PYTHON)?;
    tools::ensure_directory(&directory, QT, || {
        tools::run(Command::new(python).args(["-m", "venv"]).arg(&directory))?;
        let mut pip = Command::new(venv_program(&directory, "pip"));
        tools::run(pip.args(tools::PIP_INSTALL).args(["--no-cache-dir", QT]))
    })?;
    let mut import = Command::new(venv_program(&directory, "python"));
    ensure_libraries(
        import.args(["-c", "import PySide6.QtWebEngineWidgets"]),
        &["libegl1", "libopengl0", "libxkbfile1", "libxtst6"],
    )
}

pub(crate) fn ensure_firefox() -> Result<()> {
    let kind = BrowserKind::OldestFirefox;
    let directory = kind.directory()?;
    tools::ensure_conda_package(&directory, FIREFOX)?;
    let mut firefox = Command::new(kind.find().context("the package has no Firefox")?);
    ensure_libraries(firefox.arg("--version"), &["libdbus-glib-1-2"])
}

/// Installs Debian packages if `trial` fails without them.
fn ensure_libraries(trial: &mut Command, packages: &[&str]) -> Result<()> {
    if trial.output()?.status.success() {
        return Ok(());
    }
    for package in packages {
        tools::install(package)?;
    }
    tools::run(trial).with_context(|| format!("the old browser needs {}", packages.join(", ")))
}

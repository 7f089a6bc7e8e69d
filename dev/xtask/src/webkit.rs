//! `cargo xtask webkit`: runs the tests that a browser must pass before it may run untrusted code, in WebKit.
//! `cargo xtask test` omits this engine because its package pulls in a whole desktop.

use anyhow::{Context, Result, ensure};
use devenv::BrowserKind;

use crate::{build, clients, python_wheels, tools};

/// Builds the binaries and runs the tests on a virtual display.
pub(crate) fn run() -> Result<()> {
    let kind = BrowserKind::WebKit;
    tools::ensure_browser(kind)?.with_context(|| kind.how_to_get())?;
    ensure!(
        tools::ensure_display()?,
        "WebKitGTK needs a display: install `xvfb` and `xauth`"
    );
    clients::ensure()?;
    python_wheels::ensure()?;
    build::for_tests()?;
    let tests = [
        "test",
        "--locked",
        "--workspace",
        "--features=e2e/webkit",
        "--test=e2e",
        "in_webkit",
        "--",
        "--test-threads=1",
    ];
    let tests = tools::cargo(tests)?;
    let mut display = std::process::Command::new("xvfb-run");
    display
        .args(["--auto-servernum", "--server-args=-screen 0 1280x900x24"])
        .arg(tests.get_program())
        .args(tests.get_args());
    for (name, value) in tests.get_envs() {
        match value {
            Some(value) => display.env(name, value),
            None => display.env_remove(name),
        };
    }
    if let Some(directory) = tests.get_current_dir() {
        display.current_dir(directory);
    }
    tools::run(&mut display)
}

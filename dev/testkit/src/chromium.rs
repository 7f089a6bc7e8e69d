//! Launcher for Chromium and Chrome.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use devenv::{BrowserKind, is_root};

use crate::address::Address;

/// Flags that turn off the first-run page, background traffic and other sources of noise.
const FLAGS: &[&str] = &[
    // A loopback alias that, unlike 127.0.0.1, is not a secure context over plain HTTP.
    "--host-resolver-rules=MAP lan.test 127.0.0.1",
    "--disable-gpu",
    "--disable-quic",
    "--disable-dev-shm-usage",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-default-apps",
    "--disable-extensions",
    // Even a headless window renders these as web pages, which doubles the CPU time of a start.
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup",
    "--disable-sync",
    "--no-default-browser-check",
    "--no-first-run",
    // A window that no test uses would take two thirds of the CPU time of a start.
    "--no-startup-window",
    "--mute-audio",
    "--password-store=basic",
    "--window-size=1280,900",
    "--remote-debugging-port=0",
];

/// Adds the arguments for a test run with `profile` as the profile directory.
pub(crate) fn prepare(command: &mut Command, profile: &Path) -> Address {
    command
        .args(FLAGS)
        .arg(format!("--user-data-dir={}", profile.display()));
    if is_root() {
        // Chromium refuses to run as root with its own process sandbox.
        command.arg("--no-sandbox");
    }
    Address::Announced("DevTools listening on ")
}

/// Like [`prepare`], for the 32-bit build, which has its libraries beside it.
pub(crate) fn prepare_32_bit(command: &mut Command, profile: &Path) -> Result<Address> {
    let directory = BrowserKind::Chromium32.directory()?;
    let libraries = [
        "lib/i386-linux-gnu",
        "usr/lib/i386-linux-gnu",
        "usr/lib/i386-linux-gnu/pulseaudio",
    ];
    let libraries = std::env::join_paths(libraries.map(|it| directory.join(it)))?;
    command.env("LD_LIBRARY_PATH", libraries);
    Ok(prepare(command, profile))
}

//! Provides the browsers that stand in for old phones and laptops, and that only Debian 12 has: WebKit 2.38 and a 32-bit
//! Chromium.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::{Result, ensure};
use devenv::BrowserKind;

use crate::tools;

/// The loader of 32-bit programs, from the package `libc6-i386`.
const LOADER: &str = "/lib/ld-linux.so.2";

/// Whether this machine has the browser, or can get it.
pub(crate) fn is_available(kind: BrowserKind) -> bool {
    let release = fs::read_to_string("/etc/debian_version").unwrap_or_default();
    release.starts_with("12.")
        && cfg!(target_arch = "x86_64")
        && (devenv::is_root() || kind.find().is_some())
}

pub(crate) fn ensure_webkit() -> Result<()> {
    if !tools::is_installed("cog") {
        tools::install("cog")?;
    }
    let kind = BrowserKind::OldWebKit;
    ensure!(tools::ensure_browser(kind)?.is_some(), kind.how_to_get());
    Ok(())
}

/// Unpacks Chromium and its libraries into Cargo's target directory, since it cannot be installed beside the 64-bit one.
pub(crate) fn ensure_chromium_32() -> Result<()> {
    if !Path::new(LOADER).exists() {
        tools::install("libc6-i386")?;
    }
    let kind = BrowserKind::Chromium32;
    let directory = kind.directory()?;
    tools::ensure_directory(&directory, kind.package(), || {
        let state = directory.join("apt");
        for name in ["lists/partial", "archives/partial"] {
            fs::create_dir_all(state.join(name))?;
        }
        tools::run(apt_for_i386(&state).arg("update"))?;
        let download = ["install", "--download-only", "--no-install-recommends"];
        tools::run(apt_for_i386(&state).args(download).arg(kind.package()))?;
        for entry in fs::read_dir(state.join("archives"))? {
            let entry = entry?;
            let name = entry.file_name().to_string_lossy().into_owned();
            // The C library must be the one that belongs to the loader.
            if name.ends_with(".deb") && !name.starts_with("libc6_") {
                let mut unpack = Command::new("dpkg-deb");
                unpack.arg("--extract").arg(entry.path()).arg(&directory);
                ensure!(unpack.status()?.success(), "cannot unpack {name}");
            }
        }
        Ok(fs::remove_dir_all(state)?)
    })
}

/// An `apt-get` for an empty 32-bit system, which keeps its lists and downloads in `state`.
fn apt_for_i386(state: &Path) -> Command {
    let mut apt = Command::new("apt-get");
    apt.arg("-qq").args([
        format!("-oDir::State::lists={}", state.join("lists").display()),
        format!("-oDir::Cache={}", state.display()),
    ]);
    apt.args([
        "-oDir::State::status=/dev/null",
        "-oAPT::Architecture=i386",
        "-oAPT::Architectures=i386",
        "-oAPT::Sandbox::User=root",
        "-oDebug::NoLocking=1",
    ]);
    apt
}

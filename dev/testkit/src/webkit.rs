//! Launcher for WebKitGTK and WPE WebKit.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use devenv::BrowserKind;
use serde_json::{Value, json};

use crate::address::Address;
use crate::ports::free_port;

/// Returns what a new session asks of the driver. That of WPE must be told which browser to start. WebKitGTK accepts any
/// certificate, as after a click on its warning.
pub(crate) fn capabilities(kind: BrowserKind) -> Value {
    if kind != BrowserKind::OldWebKit {
        return json!({"alwaysMatch": {"acceptInsecureCerts": true}});
    }
    let browser =
        json!({"binary": "/usr/bin/cog", "args": ["--automation", "--platform=headless"]});
    json!({"alwaysMatch": {"wpe:browserOptions": browser}})
}

/// Configures the WebDriver process with `profile` as its home directory. The driver launches the browser itself,
/// always with empty storage.
pub(crate) fn prepare(command: &mut Command, profile: &Path) -> Result<Address> {
    let port = free_port()?;
    command
        .arg(format!("--port={port}"))
        .env("HOME", profile)
        .env("XDG_RUNTIME_DIR", profile)
        .env("LIBGL_ALWAYS_SOFTWARE", "1")
        .env_remove("WAYLAND_DISPLAY")
        .env_remove("XDG_CACHE_HOME")
        .env_remove("XDG_CONFIG_HOME")
        .env_remove("XDG_DATA_HOME");
    Ok(Address::Chosen(format!("http://127.0.0.1:{port}")))
}

//! The development environment: build artifacts, browsers and user privileges.
//!
//! Shared by xtask and the tests so that both find the same files. Keep it quick to compile: `cargo xtask
//! build` waits for it.

pub mod artifacts;
mod browsers;

use std::path::PathBuf;
use std::process::Command;

pub use browsers::BrowserKind;

pub fn is_root() -> bool {
    cfg_select! {
        unix => rustix::process::geteuid().is_root(),
        _ => false,
    }
}

/// Removes the package variables that the parent cargo set from a child cargo. Build scripts such as ring's
/// track them and would trigger rebuilds.
pub fn forget_package(cargo: &mut Command) {
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            cargo.env_remove(&name);
        }
    }
}

/// The PgBouncer program, where Debian installs it.
pub const PGBOUNCER: &str = "/usr/sbin/pgbouncer";

/// The name of Debian's own Python, such as `python3.11`.
pub fn debian_python() -> Option<PathBuf> {
    std::fs::read_link("/usr/bin/python3").ok()
}

/// CPython's directory `Lib/test`: that in `CPYTHON_TESTS`, or else Debian's.
pub fn cpython_tests() -> Option<PathBuf> {
    let directory = match std::env::var_os("CPYTHON_TESTS") {
        Some(directory) => directory.into(),
        None => PathBuf::from("/usr/lib")
            .join(debian_python()?)
            .join("test"),
    };
    // Without the package of the tests, Debian has only their support code there.
    directory
        .join("test_grammar.py")
        .exists()
        .then_some(directory)
}

/// The directory of the newest PostgreSQL binaries, in Debian's layout.
pub fn postgres_programs() -> Option<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").ok()?;
    let programs = versions
        .filter_map(Result::ok)
        .map(|it| it.path().join("bin"));
    programs.filter(|it| it.join("postgres").exists()).max()
}

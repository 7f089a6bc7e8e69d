//! What is on this machine: what the build left, browsers, and whose rights we have.
//!
//! Lives here: what xtask and the tests both must know to find the same things. Not here: anything that
//! takes long to compile, as `cargo xtask build` waits for this.

pub mod artifacts;
mod browsers;

use std::path::PathBuf;
use std::process::Command;

pub use browsers::BrowserKind;

/// Whether this program runs as root.
pub fn is_root() -> bool {
    rustix::process::geteuid().is_root()
}

/// Keeps from a cargo that is started what another told us of the package that we belong to. Build scripts look at
/// that, ring's among them, and would have what is compiled already compiled again.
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

/// The folder of PostgreSQL's programs where Debian puts them, those of the newest version.
pub fn postgres_programs() -> Option<PathBuf> {
    let versions = std::fs::read_dir("/usr/lib/postgresql").ok()?;
    let programs = versions
        .filter_map(Result::ok)
        .map(|it| it.path().join("bin"));
    programs.filter(|it| it.join("postgres").exists()).max()
}

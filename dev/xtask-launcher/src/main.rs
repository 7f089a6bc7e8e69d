//! `cargo xtask`: builds xtask with the whole workspace selected, which `cargo run` cannot do, and starts it.
//!
//! Its dependencies then have the same features as in the builds that it starts, and are not compiled a second time.

use std::process::{Command, ExitCode};
use std::{env, io};

fn main() -> io::Result<ExitCode> {
    let mut cargo = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["build", "--workspace", "--bin=xtask"]);
    if !cargo.status()?.success() {
        return Ok(ExitCode::FAILURE);
    }
    let mut xtask = Command::new(env::current_exe()?.with_file_name("xtask"));
    run(xtask.args(env::args_os().skip(1)))
}

/// Replaces this process, so that signals reach xtask.
#[cfg(unix)]
fn run(xtask: &mut Command) -> io::Result<ExitCode> {
    Err(std::os::unix::process::CommandExt::exec(xtask))
}

#[cfg(not(unix))]
fn run(xtask: &mut Command) -> io::Result<ExitCode> {
    Ok(match xtask.status()?.success() {
        true => ExitCode::SUCCESS,
        false => ExitCode::FAILURE,
    })
}

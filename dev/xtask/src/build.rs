//! `cargo xtask build`: builds the two release binaries.

use std::process::Command;
use std::{env, fs, thread};

use anyhow::Result;
use build_pages::Mode;
use devenv::artifacts::executable;

use crate::{tools, wasm};

/// The programs that are shipped.
pub(crate) const PROGRAMS: [&str; 2] = ["cluster-server", "cluster"];

/// The oldest supported macOS. Without this setting, C code is compiled for the build machine's version.
pub(crate) const MIN_MACOS: &str = "11.0";

/// Builds the server and the command line client.
pub(crate) fn run() -> Result<()> {
    tools::ensure_wasm_target()?;
    let (root, target) = (tools::root(), tools::target_dir()?);
    tools::step("programs", || {
        thread::scope(|scope| {
            // The server's build script waits for the pages. Both builds have long steps that use only one core.
            let pages = scope.spawn(|| build_pages::for_release(&root, &target));
            let mut cargo = tools::cargo([
                "build",
                "--release",
                "--locked",
                "--package=cluster-server",
                "--package=cluster",
            ])?;
            tools::run(cargo.env("MACOSX_DEPLOYMENT_TARGET", MIN_MACOS))?;
            pages.join().expect("it does not panic")?;
            Ok(())
        })
    })?;
    let directory = target.join("release");
    for name in PROGRAMS {
        let path = executable(&directory, name);
        let bytes = std::fs::metadata(&path)?.len();
        println!("{} ({:.1} MB)", path.display(), bytes as f64 / 1e6);
    }
    Ok(())
}

/// The file in the target directory which shows that the commands of the edit loop have run there.
const EDIT_LOOP_MARKER: &str = "edit-loop";

/// Records that this run fills the cache of incremental compilation, so that all later builds use it.
pub(crate) fn note_edit_loop() -> Result<()> {
    Ok(fs::write(tools::target_dir()?.join(EDIT_LOOP_MARKER), "")?)
}

/// Restarts this program without incremental compilation, unless the edit loop has filled its cache. Filling it slows a
/// first build.
pub(crate) fn skip_unused_cache() -> Result<()> {
    const SETTING: &str = "CARGO_INCREMENTAL";
    let is_filled = tools::target_dir()?.join(EDIT_LOOP_MARKER).exists();
    // Other systems cannot replace a process.
    if is_filled || env::var_os(SETTING).is_some() || !cfg!(unix) {
        return Ok(());
    }
    let mut again = Command::new(env::current_exe()?);
    tools::exec(again.args(env::args_os().skip(1)).env(SETTING, "0"))
}

/// Builds the pages and every program that tests drive. With less than the whole workspace, features would differ and
/// most crates would compile twice.
pub(crate) fn for_tests() -> Result<()> {
    let mut cargo = tools::cargo(["test", "--locked", "--workspace", "--no-run"])?;
    tools::step("programs", || {
        wasm::build_beside(Mode::Quick, || tools::run(&mut cargo))
    })
}

/// Builds the pages and both programs in the least time, into `target/debug`.
pub(crate) fn for_demo(pages: Mode) -> Result<()> {
    let mut cargo = tools::cargo_build(&PROGRAMS)?;
    // Optimising SQLite pays off only in tests.
    cargo.arg("--config=profile.dev.package.libsqlite3-sys.opt-level=0");
    tools::step("programs", || {
        wasm::build_beside(pages, || tools::run(&mut cargo))
    })
}

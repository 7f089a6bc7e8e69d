//! The build of Python's interpreter: Pyodide's module with stack guards, pauses, the crate `fast-loop`, and the changes
//! that a training run suggests, and the translator of its compiler.
//!
//! The steps are described in `worker-wasm/languages/README.md`. The modules here read and write WebAssembly through
//! the crate `wasm-editor`.

mod direct_calls;
mod internals;
mod linker;
mod pauses;
mod pinned;
mod stack_guards;
#[cfg(test)]
mod tests;
mod translator;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use build_pages::{WASM_FEATURES, WASM_TARGET};
use wasm_editor::counters;
use wasm_editor::module::Module;
use wasm_editor::profile::{self, Profile};

use crate::cache::Inputs;
use crate::digest::hex_sha256;
use crate::tools::{read, run, rustc};

/// The module's sources in the runtime's directory.
const SOURCES: [&str; 11] = [
    "compiler/Cargo.toml",
    "compiler/src",
    "fast-loop/src",
    "high-addresses.mjs",
    "linking.mjs",
    "loader.mjs",
    "package-lock.json",
    "start.js",
    "train.mjs",
    "training/libraries.profile",
    "training/programs.py",
];

/// `SLOTS` in the fast loop's `records.rs`.
const COMPILED_SLOTS: u64 = 2048;

const FLAGS: [&str; 11] = [
    "--edition=2024",
    "--crate-name=fast_loop",
    "--crate-type=cdylib",
    "-Copt-level=3",
    "-Ccodegen-units=1",
    "-Cpanic=abort",
    "-Clto",
    // Pyodide needs these anyway. LLVM inlines `core` only into code that has all of its features.
    "-Ctarget-feature=+reference-types",
    // Its loops have a few iterations, and their unrolled copies would take registers.
    "-Cllvm-args=-unroll-runtime=false",
    // Its functions use Pyodide's stack.
    "-Clink-arg=-zstack-size=16",
    "-Clink-arg=--export=__data_end",
];

/// Writes `interpreter.wasm` and `translator.wasm` into `directory`, which has Pyodide in its `node_modules`, unless
/// they are up to date. Returns their paths. `sources` is the runtime's directory.
pub(crate) fn build(
    root: &Path,
    sources: &Path,
    directory: &Path,
    common: &Inputs,
) -> Result<[PathBuf; 2]> {
    let modules = ["interpreter.wasm", "translator.wasm"].map(|name| directory.join(name));
    let inputs = common.with_files(&SOURCES.map(|name| sources.join(name)))?;
    inputs.cached(&directory.join("interpreter.stamp"), &modules, || {
        build_modules(root, sources, directory)
    })?;
    Ok(modules)
}

fn build_modules(root: &Path, sources: &Path, directory: &Path) -> Result<()> {
    let original = read(&directory.join("node_modules/pyodide/pyodide.asm.wasm"))?;
    ensure!(
        hex_sha256(&original) == pinned::SHA256,
        "the crate fast-loop was written for another build of Pyodide: follow \"Upgrading Pyodide\" in \
         clients/python/docs/DEVELOPMENT.md"
    );

    let mut module = Module::parse(&original)?;
    stack_guards::add(&mut module)?;
    pauses::add(&mut module)?;
    internals::export(&mut module)?;
    module.add_table("compiled_functions", COMPILED_SLOTS);
    // Tests compare the finished module with this one.
    fs::write(directory.join("guarded.wasm"), module.encode()?)?;

    translator::build(root, &module, directory)?;
    let crate_root = sources.join("fast-loop");
    let library = compile(
        &crate_root,
        &module,
        pinned::UNUSED_MEMORY.start,
        &[],
        directory,
    )?;
    let linked = linker::link(&mut module, &library, pinned::UNUSED_MEMORY)?;
    direct_calls::bypass_trampoline(&mut module)?;

    // The libraries' profile finds functions by their keys, which they get when they are parsed.
    let bytes = module.encode()?;
    fs::write(directory.join("linked.wasm"), &bytes)?;
    let mut module = Module::parse(&bytes)?;
    train(&mut module, sources, directory)?;
    let libraries = Profile::decode(&read(&root.join(profile::PATH))?)?;
    libraries.interpreter.add_to(&mut module);

    wasm_editor::optimise(&mut module);
    direct_calls::isolate_indirect_calls(&mut module, linked.interpreter)?;
    fs::write(directory.join("interpreter.wasm"), module.encode()?)?;
    Ok(())
}

/// Gives `module` the counts of the programs in plain Python.
fn train(module: &mut Module<'_>, sources: &Path, directory: &Path) -> Result<()> {
    let mut counting = module.clone();
    let addresses = counters::add(&mut counting, counters::SPARE_MEMORY);
    counters::extend_memory(&mut counting, addresses.end);
    fs::write(directory.join("counting.wasm"), counting.encode()?)?;
    let mut node = Command::new("node");
    node.arg(sources.join("train.mjs")).arg(directory);
    run(node.args([addresses.start, addresses.end].map(|it| it.to_string())))?;
    counters::attach(module, &read(&directory.join("counts.bin"))?);
    Ok(())
}

/// Returns the environment variables from which `cpython.rs` takes the addresses of Pyodide's data.
fn symbols<'a>(pyodide: &Module<'a>) -> impl Iterator<Item = (&'a str, String)> {
    let symbols = (pyodide.addresses()).filter(|(name, _)| name.contains("Py"));
    symbols.map(|(name, address)| (name, address.to_string()))
}

/// Compiles the crate at `root` for `pyodide`, with its own data at the address `data`.
fn compile(
    root: &Path,
    pyodide: &Module<'_>,
    data: u32,
    flags: &[&str],
    directory: &Path,
) -> Result<Vec<u8>> {
    let library = std::path::absolute(directory.join("fast-loop.wasm"))?;
    let mut command = rustc();
    // The relative path keeps the build machine's directories out of the module.
    command
        .current_dir(root)
        .args(["src/lib.rs", "--target", WASM_TARGET])
        .args(FLAGS)
        .args(WASM_FEATURES)
        .args(flags)
        .arg(format!("-Clink-arg=--global-base={data}"))
        .envs(symbols(pyodide));
    run(command.arg("-o").arg(&library)).context("fast-loop cannot be compiled")?;
    read(&library)
}

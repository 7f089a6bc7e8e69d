//! The training run: the real runtime in Node, with counters in the interpreter and in each library.

use std::collections::BTreeSet;
use std::fs;
use std::ops::Range;
use std::path::Path;
use std::process::Command;

use anyhow::{Context, Result, ensure};
use devenv::artifacts::{python_wheels, root, target_dir};
use serde_json::Value;
use wasm_editor::counters::{self, SPARE_MEMORY};
use wasm_editor::module::Module;
use wasm_editor::profile::{self, ModuleProfile, Profile};
use wasm_editor::wheel::with_edited_files;

use crate::wheels_in;

/// The packages that get a profile, by their names in a lock file.
const PACKAGES: [&str; 4] = ["numpy", "pandas", "scikit-learn", "scipy"];
const SHIPPED_LOCK: &str = "worker-wasm/languages/python/pyodide-lock.json";

/// A module as it was before it got its counters.
struct Counted {
    path: String,
    original: Vec<u8>,
    addresses: Range<u32>,
}

pub(crate) fn run() -> Result<()> {
    let (mirror, scratch) = (python_wheels()?, tempfile::tempdir()?);
    let libraries = add_counters_to_wheels(&mirror, scratch.path())?;
    let start = libraries.last().context("no libraries")?.addresses.end;
    let interpreter = add_counters_to_interpreter(start, scratch.path())?;

    let mut node = Command::new("node");
    node.arg(root().join("dev/e2e/python/training.mjs"));
    node.args([SPARE_MEMORY, interpreter.addresses.end].map(|it| it.to_string()));
    node.env("PYTHON_WHEELS", &mirror);
    node.env("SERVED_WHEELS", scratch.path());
    ensure!(node.status()?.success(), "the training run has failed");

    let memory = fs::read(scratch.path().join("counts.bin"))?;
    let mut profile = Profile {
        interpreter: interpreter.profile(&memory)?.context("nothing has run")?,
        ..Profile::default()
    };
    for lock in [mirror.join("pyodide-lock.json"), root().join(SHIPPED_LOCK)] {
        profile.wheels.extend(hashes_in(&lock)?);
    }
    for library in libraries {
        let counts = library.profile(&memory)?;
        (profile.libraries).extend(counts.map(|it| (library.path, it)));
    }
    let bytes = profile.encode()?;
    fs::write(root().join(profile::PATH), &bytes)?;
    let count = profile.libraries.len();
    println!(
        "The profile has {count} libraries in {} bytes.",
        bytes.len()
    );
    Ok(())
}

/// Devices edit the libraries that have a BLAS, and find its routines by the form of their code (`blas.js`).
fn is_profiled(path: &str) -> bool {
    path.ends_with(".so") && !path.contains("openblas") && !path.contains("/_umath_linalg.")
}

fn add_counters_to_wheels(mirror: &Path, output: &Path) -> Result<Vec<Counted>> {
    let (mut libraries, mut next) = (Vec::new(), SPARE_MEMORY);
    for wheel in wheels_in(mirror)? {
        let name = wheel.file_name().context("a wheel has a name")?;
        let prefixes = PACKAGES.map(|it| format!("{}-", it.replace('-', "_")));
        let has_profile = (prefixes.iter()).any(|it| name.to_string_lossy().starts_with(it));
        let is_wanted = |path: &str| has_profile && is_profiled(path);
        let counting = with_edited_files(&fs::read(&wheel)?, is_wanted, |path, original| {
            let mut module = Module::parse(original)?;
            let addresses = counters::add(&mut module, next);
            next = addresses.end;
            libraries.push(Counted {
                path: path.into(),
                original: original.into(),
                addresses,
            });
            module.encode()
        })?;
        fs::write(output.join(name), counting)?;
    }
    Ok(libraries)
}

/// The interpreter owns the memory, so its counters come last.
fn add_counters_to_interpreter(start: u32, output: &Path) -> Result<Counted> {
    let built = target_dir()?.join(build_pages::TARGET).join("python");
    let original = fs::read(built.join("linked.wasm"))?;
    let mut module = Module::parse(&original)?;
    let addresses = counters::add(&mut module, start);
    counters::extend_memory(&mut module, addresses.end);
    fs::write(output.join("interpreter.wasm"), module.encode()?)?;
    drop(module);
    Ok(Counted {
        path: String::new(),
        original,
        addresses,
    })
}

impl Counted {
    /// `memory` has the counts of all modules.
    fn profile(&self, memory: &[u8]) -> Result<Option<ModuleProfile>> {
        let mut module = Module::parse(&self.original)?;
        let offset = (self.addresses.start - SPARE_MEMORY) as usize;
        counters::attach(&mut module, &memory[offset..]);
        Ok(ModuleProfile::of(&module))
    }
}

fn hashes_in(lock: &Path) -> Result<BTreeSet<String>> {
    let lock: Value = serde_json::from_slice(&fs::read(lock)?)?;
    let hash_of = |name: &&str| {
        let hash = lock["packages"][name]["sha256"].as_str();
        Ok(hash.with_context(|| format!("no {name}"))?.to_owned())
    };
    PACKAGES.iter().map(hash_of).collect()
}

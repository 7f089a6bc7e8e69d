//! Compilation of the crate `numpy-loops` into shared libraries for Pyodide.
//!
//! rustc is called directly. The crate has no dependencies, and needs flags and optimisation that no cargo profile of
//! the pages has.

use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use build_pages::{WASM_FEATURES, WASM_TARGET};

use crate::cache::Inputs;
use crate::tools::{run, rustc};

/// The file name and the target feature of each library.
const VARIANTS: [(&str, &str); 2] = [
    ("numpy-loops.wasm", "-simd128"),
    ("numpy-loops-simd.wasm", "+simd128"),
];

const FLAGS: [&str; 12] = [
    "--edition=2024",
    "--crate-name=numpy_loops",
    "--crate-type=cdylib",
    "-Copt-level=3",
    "-Ccodegen-units=1",
    "-Cpanic=abort",
    "-Cstrip=symbols",
    // This also recompiles `core`, which is not shipped as position-independent code.
    "-Clto",
    // Pyodide needs these anyway. LLVM inlines `core` only into code that has all of its features.
    "-Ctarget-feature=+reference-types",
    "-Crelocation-model=pic",
    "-Clink-arg=--allow-undefined",
    "-Clink-arg=-shared",
];

/// Compiles the crate at `root` into `directory`, unless that is up to date. Returns the libraries' paths.
pub(crate) fn compile(root: &Path, directory: &Path, common: &Inputs) -> Result<[PathBuf; 2]> {
    let libraries = VARIANTS.map(|(name, _)| directory.join(name));
    let inputs = common.with_files(&[root.join("src")])?;
    inputs.cached(&directory.join("numpy-loops.stamp"), &libraries, || {
        for (library, (_, feature)) in libraries.iter().zip(VARIANTS) {
            let mut command = rustc();
            command
                // The relative path keeps the build machine's directories out of the library.
                .current_dir(root)
                .args(["src/lib.rs", "--target", WASM_TARGET])
                .args(FLAGS)
                .args(WASM_FEATURES)
                .arg(format!("-Ctarget-feature={feature}"))
                .arg("-o")
                .arg(std::path::absolute(library)?);
            run(&mut command).context("numpy-loops cannot be compiled")?;
        }
        Ok(())
    })?;
    Ok(libraries)
}

//! Build script that provides the server's pages.
//!
//! A release build compiles and embeds them, so `cargo install` produces a complete server whose pages match its
//! version. A development build skips that, and reads `dist/` (written by `cargo xtask wasm`) at run time.

use std::env;
use std::io;
use std::path::{Path, PathBuf};

use build_pages::{BuildError, RELEASE_PAGES_TARGET, python_client_modules};

/// Source paths of the pages, relative to the repository.
const SOURCES: [&str; 19] = [
    "Cargo.lock",
    "Cargo.toml",
    "client-wasm",
    "clients/js/src/secret-scanner.js",
    "clients/python/src/cluster_client/_transport/secret_patterns.json",
    "examples",
    "shared",
    "worker-wasm/Cargo.toml",
    "worker-wasm/languages",
    "worker-wasm/libm",
    "worker-wasm/pages",
    "worker-wasm/sandbox",
    "worker-wasm/src",
    "worker-wasm/unpacker",
    "crates/api",
    "crates/build-pages",
    "crates/third-party",
    "crates/page-builder",
    "crates/wasm-editor",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    // Canonicalised, because other paths are compared with it later.
    let server = PathBuf::from(variable("CARGO_MANIFEST_DIR")?).canonicalize()?;
    let root = server.parent().ok_or("the server lies in a repository")?;
    let pages = if variable("PROFILE")? == "release" {
        build(root)?
    } else {
        root.join("dist")
    };
    println!("cargo::rustc-env=CLUSTER_PAGES={}", pages.display());
    Ok(())
}

fn build(root: &Path) -> Result<PathBuf, Box<dyn std::error::Error>> {
    // Each module is watched instead of its directory, whose `__pycache__` changes whenever Python runs.
    let modules = python_client_modules(root).map_err(BuildError::Directory)?;
    for source in SOURCES.map(|it| root.join(it)).into_iter().chain(modules) {
        println!("cargo::rerun-if-changed={}", source.display());
    }
    println!("cargo::rerun-if-env-changed={RELEASE_PAGES_TARGET}");
    let target = variable(RELEASE_PAGES_TARGET).or_else(|_| variable("OUT_DIR"))?;
    Ok(build_pages::for_release(root, target.as_ref())?)
}

fn variable(name: &str) -> io::Result<String> {
    env::var(name).map_err(|error| io::Error::other(format!("{name}: {error}")))
}

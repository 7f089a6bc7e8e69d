//! Post-processing of a compiled module: wasm-bindgen, then in an optimised build `wasm-opt`, if it is installed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use build_pages::Mode;
use wasm_bindgen_cli_support::Bindgen;

use crate::assets::Assets;
use crate::esbuild::Esbuild;

/// Older releases of `wasm-opt` produce modules that validate and then fail in the browser.
const OLDEST_WASM_OPT: u32 = 120;

/// The features listed are those that rustc emits and every supported browser has. Without them, `wasm-opt` rejects the
/// module.
const WASM_OPT_FLAGS: &[&str] = &[
    "-Oz",
    "--enable-bulk-memory",
    "--enable-multivalue",
    "--enable-mutable-globals",
    "--enable-nontrapping-float-to-int",
    "--enable-sign-ext",
];

/// Leptos renders a fully static inner element of a `view!` through `innerHTML`, which Trusted Types would block at run
/// time.
const MAKES_MARKUP: &str = "makes elements of HTML, which the policy of pages forbids (Trusted Types): \
    give each element of a `view!` that is all literals a property, like <h3 prop:textContent=\"Sum\"></h3>";

/// Adds `<name>.js` and `<name>_bg.wasm` to `assets`.
pub(crate) fn add_program(
    name: &str,
    program: &Path,
    assets: &mut Assets,
    scratch: &Path,
    mode: Mode,
    esbuild: &Esbuild,
) -> Result<()> {
    let directory = scratch.join(name);
    bind(name, program, &directory)?;
    let module = directory.join(format!("{name}_bg.wasm"));
    if mode.is_optimised()
        && let Some(optimiser) = wasm_opt()
    {
        shrink(&optimiser, &module)?;
    }
    let script = fs::read_to_string(directory.join(format!("{name}.js")))?;
    ensure!(
        !script.lines().any(|line| line.starts_with("import ")),
        "{name} imports something that browsers do not have"
    );
    ensure!(!script.contains("innerHTML"), "{name} {MAKES_MARKUP}");
    let module_name = format!("{name}_bg.wasm");
    assets.add(&module_name, fs::read(module)?)?;
    assets.add_generated(format!("{name}.js"), esbuild.script(&script)?, &module_name)
}

fn bind(name: &str, program: &Path, directory: &Path) -> Result<()> {
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    fs::create_dir_all(directory)?;
    Bindgen::new()
        .input_bytes(name, without_reference_types(fs::read(program)?))
        .out_name(name)
        .web(true)?
        .omit_default_module_path(false)
        .typescript(false)
        .remove_name_section(true)
        .remove_producers_section(true)
        .generate(directory)
        .with_context(|| format!("cannot bind {}", program.display()))
}

/// Withdraws a module's permission to use reference types, which Chromium has only from 96. The precompiled
/// standard library grants it in the section `target_features`, and wasm-bindgen would take it up.
fn without_reference_types(mut module: Vec<u8>) -> Vec<u8> {
    const ENTRY: &[u8] = b"+\x0freference-types";
    if let Some(at) = module.windows(ENTRY.len()).rposition(|it| it == ENTRY) {
        module[at] = b'-';
    }
    module
}

fn shrink(optimiser: &Path, module: &Path) -> Result<()> {
    let mut command = Command::new(optimiser);
    let status = command
        .args(WASM_OPT_FLAGS)
        .arg(module)
        .arg("-o")
        .arg(module)
        .status()?;
    ensure!(status.success(), "{} cannot be optimised", module.display());
    Ok(())
}

/// Finds `wasm-opt`, if a recent enough version is installed. Without it, pages are a tenth larger.
fn wasm_opt() -> Option<PathBuf> {
    let output = Command::new("wasm-opt").arg("--version").output().ok()?;
    let version = version(&String::from_utf8_lossy(&output.stdout))?;
    if version < OLDEST_WASM_OPT {
        println!("wasm-opt {version} is not used: its output fails in browsers");
        return None;
    }
    Some("wasm-opt".into())
}

/// `wasm-opt version 120 (…)` -> 120.
fn version(text: &str) -> Option<u32> {
    text.split_whitespace()
        .find_map(|word| word.parse::<u32>().ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wasm_opt_version_is_parsed() {
        assert_eq!(version("wasm-opt version 108"), Some(108));
        assert_eq!(version("wasm-opt version 123 (version_123)"), Some(123));
        assert_eq!(version("something else"), None);
    }
}

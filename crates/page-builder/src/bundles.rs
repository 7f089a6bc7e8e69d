//! Runtime bundles (`*.pack`) for the languages other than JavaScript.
//!
//! A bundle is Brotli-compressed. It has the length of a script as eight digits, that script, which the sandbox runs
//! (`worker-wasm/sandbox/trampoline/languages.js`), and data for it. The Pyodide bundle is slow to build, so it is
//! cached by the hash of its sources.

use std::fs;
use std::path::Path;
use std::process::Command;

use anyhow::Result;
use build_pages::{Mode, NPM, python_client_modules};
use sha2::{Digest, Sha256};

use crate::compress::brotli;
use crate::tools::{files_in, read, run};
use crate::{interpreter, numpy_loops};

const LANGUAGES: &str = "worker-wasm/languages";
/// The script that returns the WASI runtime, and therefore comes last.
const WASM_ENTRY: &str = "run.js";
/// The Brotli quality of the Pyodide bundle. The highest would take seven minutes, and save a tenth.
const PYTHON_QUALITY: &str = "9";

/// The file name and bytes of a bundle.
pub(crate) type RuntimeBundle = (&'static str, Vec<u8>);

/// Builds the bundles, or takes them from the cache in `target`.
pub(crate) fn make(root: &Path, target: &Path, mode: Mode) -> Result<Vec<RuntimeBundle>> {
    let languages = root.join(LANGUAGES);
    let mut bundles = vec![("wasm.pack", wasm(&languages.join("wasm"), mode)?)];
    if has_node() {
        build_pages::check_node_version().map_err(anyhow::Error::msg)?;
        let directory = target.join("python");
        let bundle = python(root, &directory)?;
        bundles.push(("python.pack", bundle));
    } else {
        println!(
            "Node.js or npm is missing, so the server will not run Python; all else is as with them"
        );
    }
    Ok(bundles)
}

/// Returns a short text that changes with the content of any bundle.
pub(crate) fn version(bundles: &[RuntimeBundle]) -> String {
    let hash = bundles
        .iter()
        .fold(Sha256::new(), |hash, (_, bytes)| hash.chain_update(bytes));
    hash.finalize()[..8]
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect()
}

fn wasm(sources: &Path, mode: Mode) -> Result<Vec<u8>> {
    let mut paths = files_in(sources)?;
    paths.retain(|path| path.extension().is_some_and(|it| it == "js"));
    paths.sort_by_key(|path| (path.ends_with(WASM_ENTRY), path.clone()));
    let script = paths
        .iter()
        .map(|it| read(it))
        .collect::<Result<Vec<_>>>()?
        .concat();
    let head = format!("{:08}", script.len()).into_bytes();
    brotli(&[head, script].concat(), mode)
}

fn has_node() -> bool {
    let starts = |program| Command::new(program).arg("--version").output().is_ok();
    starts("node") && starts(NPM)
}

/// Builds the Pyodide bundle in `directory`, which also caches it.
fn python(root: &Path, directory: &Path) -> Result<Vec<u8>> {
    let sources = root.join(LANGUAGES).join("python");
    let client_modules = python_client_modules(root)?;
    fs::create_dir_all(directory)?;
    let libraries = numpy_loops::compile(&sources.join("numpy-loops"), directory)?;
    let mut hash = Sha256::new();
    for path in files_in(&sources)?
        .iter()
        .chain(&client_modules)
        .chain(&libraries)
        .chain(&interpreter::inputs(root, &sources)?)
    {
        hash.update(Sha256::digest(read(path)?));
    }
    // The cache is a single file, which each new bundle overwrites. It starts with the hash of the bundle's sources,
    // which shows whether it is up to date.
    let key = hash.finalize().to_vec();
    let cached = directory.join(format!("quality-{PYTHON_QUALITY}.cached"));
    if let Some(bundle) = fs::read(&cached).unwrap_or_default().strip_prefix(&key[..]) {
        return Ok(bundle.to_vec());
    }
    println!("preparing Python");
    for name in ["package.json", "package-lock.json"] {
        fs::copy(sources.join(name), directory.join(name))?;
    }
    let install = [
        "ci",
        "--ignore-scripts",
        "--no-audit",
        "--no-fund",
        "--loglevel=error",
        "--cache=npm-cache",
    ];
    run(Command::new(NPM).args(install).current_dir(directory))?;
    interpreter::build(root, &sources, directory)?;
    let mut prepare = Command::new("node");
    prepare.arg(sources.join("prepare.mjs")).arg(directory);
    run(prepare.arg(PYTHON_QUALITY).args(client_modules))?;
    let made = directory.join("python.pack");
    let bundle = read(&made)?;
    fs::write(&made, [key.as_slice(), &bundle].concat())?;
    fs::rename(&made, &cached)?;
    Ok(bundle)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_bundle_begins_with_the_length_of_its_script() {
        let directory = tempfile::tempdir().unwrap();
        for (name, text) in [
            ("run.js", "three();"),
            ("z.js", "two();"),
            ("a.js", "one();"),
            ("a.test.mjs", "test();"),
        ] {
            fs::write(directory.path().join(name), text).unwrap();
        }
        let bundle = wasm(directory.path(), Mode::Quick).unwrap();
        let mut plain = Vec::new();
        let mut reader = brotli::Decompressor::new(&bundle[..], 4096);
        std::io::Read::read_to_end(&mut reader, &mut plain).unwrap();
        assert_eq!(plain, b"00000020one();two();three();");
    }
}

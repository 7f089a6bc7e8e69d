//! Runtime bundles (`*.pack`) for the languages other than JavaScript.
//!
//! A bundle is Brotli-compressed. It has the length of a script as eight digits, that script, which the sandbox runs
//! (`worker-wasm/sandbox/trampoline/shards/languages.js`), and data for it.

use std::path::Path;
use std::process::Command;

use anyhow::Result;
use build_pages::{Mode, python_client_modules};
use sha2::{Digest, Sha256};

use crate::cache::Inputs;
use crate::compress::brotli;
use crate::tools::{files_in, read, run};
use crate::{interpreter, npm, numpy_loops};

const LANGUAGES: &str = "worker-wasm/languages";
/// The script that returns the WASI runtime, and therefore comes last.
const WASM_ENTRY: &str = "run.js";
/// The Brotli qualities of the Pyodide bundle. The second takes twice as long as the first, and saves a tenth. The
/// highest would take seven minutes, and save little more.
const QUICK_QUALITY: &str = "9";
const OPTIMISED_QUALITY: &str = "10";

/// The file name and bytes of a bundle.
pub(crate) type RuntimeBundle = (&'static str, Vec<u8>);

/// Builds the bundles, or takes them from the cache in `target`.
pub(crate) fn make(
    root: &Path,
    target: &Path,
    mode: Mode,
    common: &Inputs,
) -> Result<Vec<RuntimeBundle>> {
    let languages = root.join(LANGUAGES);
    let mut bundles = vec![("wasm.pack", wasm(&languages.join("wasm"), mode)?)];
    if mode != Mode::WorkerOnly {
        let bundle = python(root, &target.join("python"), mode, common)?;
        bundles.push(("python.pack", bundle));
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

/// Builds the Pyodide bundle in `directory`, which also caches it.
fn python(root: &Path, directory: &Path, mode: Mode, common: &Inputs) -> Result<Vec<u8>> {
    let sources = root.join(LANGUAGES).join("python");
    npm::install(&sources, directory, common)?;
    let libraries = numpy_loops::compile(&sources.join("numpy-loops"), directory, common)?;
    let modules = interpreter::build(root, &sources, directory, common)?;
    let client_modules = python_client_modules(root)?;
    let files = [
        &files_in(&sources)?[..],
        &libraries,
        &modules,
        &client_modules,
    ]
    .concat();
    let quality = match mode.is_optimised() {
        true => OPTIMISED_QUALITY,
        false => QUICK_QUALITY,
    };
    let bundle = [directory.join(format!("python-{quality}.pack"))];
    let inputs = common.with_files(&files)?;
    inputs.cached(&bundle[0].with_extension("stamp"), &bundle, || {
        println!("preparing Python");
        let mut prepare = Command::new("node");
        prepare.arg(sources.join("prepare.mjs")).arg(directory);
        run(prepare.arg(quality).args(&client_modules))?;
        Ok(std::fs::rename(directory.join("python.pack"), &bundle[0])?)
    })?;
    read(&bundle[0])
}

#[cfg(test)]
mod tests {
    use std::fs;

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

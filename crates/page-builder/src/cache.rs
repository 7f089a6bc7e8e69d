//! The cache of the build's steps. A step runs again if its inputs, its outputs, a tool or this builder has changed.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use sha2::{Digest, Sha256};

use crate::digest::hex_sha256;
use crate::tools::{files_below, read, rustc};

/// The builder's sources. Its executable would not do as a key: xtask and the server's build script each compile
/// their own, and share the steps' outputs.
const BUILDER_SOURCES: [&str; 5] = [
    "Cargo.lock",
    "crates/build-pages/src",
    "crates/page-builder/src",
    "crates/wasm-editor/src",
    "shared/oldest-browsers.json",
];

/// A hash of a step's inputs, which always include the tools and the builder.
#[derive(Debug, Clone)]
pub(crate) struct Inputs(Sha256);

impl Inputs {
    /// Returns the inputs that all steps have.
    pub(crate) fn common(root: &Path) -> Result<Self> {
        let mut inputs = Self(Sha256::new());
        for mut tool in [rustc(), Command::new("node"), Command::new("wasm-opt")] {
            // Only rustc is required.
            let output = tool.arg("--version").output();
            inputs = inputs.with(output.map(|it| it.stdout).unwrap_or_default());
        }
        inputs.with_files(&BUILDER_SOURCES.map(|it| root.join(it)))
    }

    pub(crate) fn with(&self, bytes: impl AsRef<[u8]>) -> Self {
        Self(self.0.clone().chain_update(Sha256::digest(bytes)))
    }

    /// Adds the names and contents of files. A directory stands for all files below it.
    pub(crate) fn with_files(&self, paths: &[PathBuf]) -> Result<Self> {
        let mut inputs = self.clone();
        for path in paths {
            for file in files_below(path)? {
                let name = file.file_name().unwrap_or_default();
                inputs = inputs.with(name.as_encoded_bytes()).with(read(&file)?);
            }
        }
        Ok(inputs)
    }

    /// Calls `build`, unless the file `stamp` shows that it has made the present `outputs` from these inputs.
    pub(crate) fn cached(
        &self,
        stamp: &Path,
        outputs: &[PathBuf],
        build: impl FnOnce() -> Result<()>,
    ) -> Result<()> {
        let state = || (self.with_files(outputs)).map(|it| hex_sha256(&it.0.finalize()));
        if let (Ok(saved), Ok(present)) = (fs::read_to_string(stamp), state())
            && saved == present
        {
            return Ok(());
        }
        build()?;
        Ok(fs::write(stamp, state()?)?)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn step_runs_again_only_after_a_change() {
        let root = tempfile::tempdir().unwrap();
        let write = |name: &str, text: &str| {
            let path = root.path().join(name);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(path, text).unwrap();
        };
        let has_run = || {
            let [stamp, source, output] = ["stamp", "source", "out"].map(|it| root.path().join(it));
            let inputs = Inputs::common(root.path()).unwrap();
            let mut has_run = false;
            let build = || {
                write("out/page", "built");
                has_run = true;
                Ok(())
            };
            let inputs = inputs.with_files(&[source]).unwrap();
            inputs.cached(&stamp, &[output], build).unwrap();
            has_run
        };
        let files = [
            "source",
            "Cargo.lock",
            "crates/build-pages/src/lib.rs",
            "crates/page-builder/src/trampoline/module.rs",
            "crates/wasm-editor/src/lib.rs",
            "shared/oldest-browsers.json",
            "out/page",
        ];
        for name in files {
            write(name, "first");
        }
        assert!(has_run());
        for name in files {
            assert!(!has_run(), "before {name} has changed");
            write(name, "second");
            assert!(has_run(), "after {name} has changed");
        }
        fs::remove_dir_all(root.path().join("out")).unwrap();
        assert!(has_run(), "without its output");
    }
}

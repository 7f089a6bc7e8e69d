//! Runtime bundles for languages other than JavaScript. They are stored next to the pages, and jobs reference them by
//! hash.

use axum::body::Bytes;
use shared::ids::Digest32;
use shared::job::{JobFile, Runtimes};

use super::{File, Files, Pages};

/// File extension of runtime bundles.
pub(super) const EXTENSION: &str = "pack";
const PYTHON: &str = "python.pack";
const WASM: &str = "wasm.pack";

/// Finds the runtime bundles next to the pages.
pub(super) fn runtimes(files: &Files) -> Runtimes {
    let find = |name| {
        let File { bytes, hash, .. } = files.get(name)?;
        Some(JobFile {
            hash,
            bytes: bytes.len() as u64,
        })
    };
    Runtimes {
        python: find(PYTHON),
        wasm: find(WASM),
    }
}

impl Pages {
    pub(crate) const fn runtimes(&self) -> Runtimes {
        self.runtimes
    }

    /// Returns the runtime bundle with this hash.
    pub(crate) fn runtime(&self, hash: Digest32) -> Option<Bytes> {
        let Runtimes { python, wasm } = self.runtimes;
        let mut known = [(python, PYTHON), (wasm, WASM)].into_iter();
        let (_, name) = known.find(|(file, _)| file.is_some_and(|file| file.hash == hash))?;
        self.files.get(name).map(|file| file.bytes)
    }
}

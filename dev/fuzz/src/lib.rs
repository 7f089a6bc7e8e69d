//! Fuzz targets for every parser of untrusted input.
//!
//! A target takes arbitrary bytes and panics if the parser panics, uses time or memory out of proportion to
//! the input, or gives contradictory results. The tests run the corpus and a few thousand mutations on each
//! target; `cargo xtask fuzz` runs coverage-guided libFuzzer (`main.rs`).
//!
//! To add a target, add a file in `targets/` and a line in the list. The sandbox is tested in browsers
//! (`dev/e2e/cases/`), and whole requests by `cargo xtask fuzz-api`.

pub mod corpus;
pub mod effort;
pub mod mutation;
mod targets;

pub use targets::TARGETS;

/// A parser under test, with generators for its inputs.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// The stem of the target's files in `targets/` and `corpus/`.
    pub name: &'static str,
    /// Parses one input.
    pub run: fn(&[u8]),
    /// Returns realistic inputs, which mutations start from.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Returns worst-case inputs of about the given size in bytes. Parsing effort must grow at most linearly with it.
    pub worst_case: fn(usize) -> Vec<Vec<u8>>,
    /// The size limit for generated inputs.
    pub max_bytes: usize,
}

impl Target {
    pub fn named(name: &str) -> Option<&'static Self> {
        TARGETS.iter().find(|target| target.name == name)
    }

    /// Parses an input and returns the peak memory used, in bytes. Panics if that exceeds [`effort::max_bytes`].
    pub fn check(&self, input: &[u8]) -> usize {
        let (name, length) = (self.name, input.len());
        let bytes = effort::peak_bytes(|| (self.run)(input));
        assert!(
            bytes <= effort::max_bytes(length),
            "{name}: {length} bytes took {bytes} of memory"
        );
        bytes
    }
}

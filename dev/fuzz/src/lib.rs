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

/// Something that reads bytes.
#[derive(Debug, Clone, Copy)]
pub struct Target {
    /// Names its file in `targets/` and in `corpus/`.
    pub name: &'static str,
    /// Reads an input.
    pub run: fn(&[u8]),
    /// Inputs as honest programs make them, from which others are made.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// Inputs that are hard and about so many bytes long. Ten times the bytes may take ten times the effort.
    pub hard: fn(usize) -> Vec<Vec<u8>>,
    /// Bytes of the largest input that is made up.
    pub max_bytes: usize,
}

impl Target {
    /// The target of this name.
    pub fn named(name: &str) -> Option<&'static Self> {
        TARGETS.iter().find(|target| target.name == name)
    }

    /// Parses an input and returns the peak memory that this took, in bytes.
    ///
    /// # Panics
    /// If the target panics, or takes more memory than the input's length explains.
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

//! Everything that reads bytes of strangers, under bytes that nobody foresaw.
//!
//! Each target takes any bytes, and panics where a rule does not hold: a parser that panics itself, one that takes more
//! time or memory than its input explains, or an answer that contradicts another one. The tests put kept inputs and a
//! few thousand changed ones to each target; `cargo xtask fuzz` lets libFuzzer look for new ones, which learns from what
//! an input reached (`main.rs`).
//!
//! Lives here: the list of targets. A new one is a file in `targets/` and a line in the list. Not here: the sandbox,
//! which runs in browsers (`dev/e2e/cases/`), and whole requests (`cargo xtask fuzz-api`).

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

    /// Reads an input, which may take no more than it explains.
    ///
    /// # Panics
    /// If a rule does not hold.
    pub fn check(&self, input: &[u8]) {
        let effort = effort::of(|| (self.run)(input));
        if let Some(fault) = effort.fault(input.len()) {
            // Somebody else may have had the processor's caches.
            let again = effort::of(|| (self.run)(input));
            assert!(again.fault(input.len()).is_none(), "{}: {fault}", self.name);
        }
    }
}

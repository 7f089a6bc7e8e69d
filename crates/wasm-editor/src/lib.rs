//! An editor for WebAssembly modules, and the optimisations that follow from a training run. The page builder applies
//! them to Python's interpreter, and the server to the libraries in wheels.
//!
//! Counts only decide where a change pays. Each change keeps the meaning of any module, whatever its counts are.

pub mod counters;
pub mod guesses;
mod hints;
mod inlining;
pub mod module;
pub mod profile;
#[cfg(test)]
mod tests;
pub mod wheel;

use module::Module;

/// A call that has run this often is worth more code.
const FREQUENT_RUNS: u32 = 1_000;

/// Adds branch hints, direct calls and inlining to a module that has its counts.
pub fn optimise(module: &mut Module<'_>) {
    hints::add_hints(module);
    guesses::guess_targets(module);
    inlining::inline_frequent_calls(module);
}

//! An editor for WebAssembly modules, and the optimisations that follow from a training run.

pub mod guesses;
pub mod inlining;
pub mod module;
pub mod profile;

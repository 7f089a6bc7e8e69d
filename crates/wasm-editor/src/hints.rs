//! Hints for the branches that nearly always go one way. An engine moves the other way's code and its spills aside.

use crate::module::{Counts, Module};

/// A branch gets a hint if it has run this often, and has gone the other way at most once in `MAX_EXCEPTIONS` runs.
pub(crate) const MIN_RUNS: u32 = 100;
const MAX_EXCEPTIONS: u32 = 16;

pub(crate) fn add_hints(module: &mut Module<'_>) {
    for step in module.functions.iter_mut().flat_map(|it| &mut it.code) {
        let Counts { runs, hits, .. } = step.counts;
        if step.is_branch() && runs >= MIN_RUNS && hits.min(runs - hits) <= runs / MAX_EXCEPTIONS {
            step.hint = Some(hits > runs / 2);
        }
    }
}

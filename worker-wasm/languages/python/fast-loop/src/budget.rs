//! The decision whether compiling will earn its time back. All amounts are in the unit of `Gain`.
//!
//! Nobody knows how long code will go on running, so it is expected to run at least as long again. It is compiled once
//! the gain that it has missed so far is as large as the cost.

use crate::feedback::{Gain, Site, kind};

/// The cost of a compilation, and its increase with each observed instruction.
const BASE_COST: i64 = 600_000;
const INSTRUCTION_COST: i64 = 15_000;
/// The engine compiles the translator itself at its first use.
const TRANSLATOR_COST: i64 = 4_000_000;
/// The average length of an instruction with its inline cache.
const UNITS_PER_INSTRUCTION: i64 = 3;
/// The estimate is rough, so even code that runs for ever must gain one unit in so many instructions.
const INSTRUCTIONS_PER_GAIN: i64 = 2;

/// A new function may lose this much before it is given up.
pub(crate) const ALLOWANCE: i32 = 1 << 21;
/// A function whose work has changed loses at most this much of what it has gained.
pub(crate) const MAX_BALANCE: i32 = 1 << 25;

pub(crate) fn cost(sites: &[Site], is_first: bool) -> i32 {
    let observed = sites.iter().filter(|it| it.runs > 0).count();
    (BASE_COST + observed as i64 * INSTRUCTION_COST + i64::from(is_first) * TRANSLATOR_COST) as i32
}

/// Returns the gain that the observed runs must have, for code that has run `units` code units so far. Returns `None`
/// if its exits rule that out, so that programs without a suitable loop never load the translator.
pub(crate) fn required_gain(
    sites: &[Site],
    cost: i32,
    units: i32,
    can_inline: impl Fn(u32) -> bool,
) -> Option<i32> {
    let runs = sites.iter().map(|it| i64::from(it.runs)).sum::<i64>();
    let to_earn_cost = runs * i64::from(cost) * UNITS_PER_INSTRUCTION / i64::from(units);
    let required = to_earn_cost.max(runs / INSTRUCTIONS_PER_GAIN);
    let best_gain = |it: &Site| match is_exit(it) {
        true if it.switches_frames && can_inline(it.callee) => 2 * Gain::Inlining as i64,
        true => Gain::Exit as i64,
        // Each operation needs a move for an operand or for its result.
        false => (Gain::Move as i64 + Gain::Operation as i64) / 2,
    };
    let best = sites.iter().map(|it| i64::from(it.runs) * best_gain(it));
    (best.sum::<i64>() >= required).then_some(required as i32)
}

/// Returns whether a function has had no exit but its return.
pub(crate) fn is_leaf(sites: &[Site]) -> bool {
    // The function's start has an empty stack, and counts as a switch of frames.
    let exits = sites.iter().filter(|it| it.depth > 0 && is_exit(it));
    exits.count() == 1
}

fn is_exit(site: &Site) -> bool {
    // The translator covers more operators on numbers than the fast loop does.
    let is_on_numbers = site.kinds[0] & !kind::REALS == 0 && site.callee == 0;
    site.mostly_leaves() && (site.switches_frames || !is_on_numbers)
}

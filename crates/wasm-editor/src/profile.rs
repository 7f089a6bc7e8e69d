//! The profile: counters for the training run, and the branch hints that follow from their counts.

use std::ops::Range;

use wasm_encoder::Instruction::{self, *};

use crate::module::{Counts, Module, Step, steps};

const PAGE_BYTES: u32 = 64 << 10;
/// An address far above the heap of a training run.
pub const SPARE_MEMORY: u32 = 512 << 20;
const SITE_BYTES: usize = size_of::<Counts>();

/// A call that has run this often is worth more code.
pub const FREQUENT_RUNS: u32 = 10_000;

/// A branch gets a hint if it has run this often, and has gone the other way at most once in `MAX_EXCEPTIONS` runs.
const MIN_RUNS: u32 = 100;
const MAX_EXCEPTIONS: u32 = 50;

fn is_branch(instruction: &Instruction<'_>) -> bool {
    matches!(instruction, If(_) | BrIf(_))
}

fn is_site(step: &Step<'_>) -> bool {
    is_branch(&step.instruction) || matches!(step.instruction, Call(_) | CallIndirect { .. })
}

/// Makes the memory reach up to the address `end`. The heap grows into that only when it needs to.
pub fn extend_memory(module: &mut Module<'_>, end: u32) {
    module.memories[0].minimum = end.div_ceil(PAGE_BYTES).into();
}

/// Returns a copy of `module` that counts its branches and calls, and the addresses of the counts.
pub fn with_counters<'a>(
    module: &Module<'a>,
    count_branch: u32,
    count_target: u32,
) -> (Module<'a>, Range<u32>) {
    let mut counting = module.clone();
    let mut next = SPARE_MEMORY;
    for (index, function) in (0..).zip(&mut counting.functions) {
        let is_counter = index == count_branch || index == count_target;
        for step in std::mem::take(&mut function.code) {
            if is_site(&step) {
                let site = I32Const(next.cast_signed());
                next += SITE_BYTES as u32;
                function.code.extend(if is_counter {
                    Vec::new()
                } else if is_branch(&step.instruction) {
                    steps([site, Call(count_branch)])
                } else if step.callee().is_some() {
                    steps([I32Const(0), site, Call(count_branch), Drop])
                } else {
                    steps([site, Call(count_target)])
                });
            }
            function.code.push(step);
        }
    }
    extend_memory(&mut counting, next);
    (counting, SPARE_MEMORY..next)
}

/// Gives each branch and call its counts, from the memory that `with_counters` has named.
pub fn attach(module: &mut Module<'_>, memory: &[u8]) {
    let sites = (module.functions.iter_mut()).flat_map(|it| &mut it.code);
    for (step, site) in sites
        .filter(|it| is_site(it))
        .zip(memory.chunks(SITE_BYTES))
    {
        let word = |index: usize| u32::from_le_bytes(site.as_chunks().0[index]);
        step.counts = Counts {
            runs: word(0),
            hits: word(1),
            target: word(2),
        };
    }
}

/// Marks the branches that nearly always go one way. An engine moves the other way's code and its spills aside.
pub fn add_hints(module: &mut Module<'_>) {
    for step in module.functions.iter_mut().flat_map(|it| &mut it.code) {
        let Counts { runs, hits, .. } = step.counts;
        if is_branch(&step.instruction)
            && runs >= MIN_RUNS
            && hits.min(runs - hits) <= runs / MAX_EXCEPTIONS
        {
            step.hint = Some(hits > runs / 2);
        }
    }
}

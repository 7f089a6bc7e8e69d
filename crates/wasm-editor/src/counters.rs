//! The counters of a training run. Each branch and call has its `Counts` at a fixed address.

use std::mem::offset_of;
use std::ops::Range;

use wasm_encoder::Instruction::{self, *};
use wasm_encoder::{BlockType, FuncType, MemArg, ValType};

use crate::module::{Counts, Module, aligned, steps};

const PAGE_BYTES: u32 = 64 << 10;
/// An address far above the heap of a training run.
pub const SPARE_MEMORY: u32 = 512 << 20;
const SITE_BYTES: usize = size_of::<Counts>();

const RUNS: MemArg = aligned(offset_of!(Counts, runs) as u64, 4);
const HITS: MemArg = aligned(offset_of!(Counts, hits) as u64, 4);
const TARGET: MemArg = aligned(offset_of!(Counts, target) as u64, 4);

/// The parameters of a counting function, which returns the first: a branch's condition or a call's table slot, and
/// the address of the counts.
const OPERAND: Instruction<'_> = LocalGet(0);
const SITE: Instruction<'_> = LocalGet(1);

/// Makes the memory reach up to the address `end`. The heap grows into that only when it needs to.
pub fn extend_memory(module: &mut Module<'_>, end: u32) {
    module.memories[0].minimum = end.div_ceil(PAGE_BYTES).into();
}

/// Makes `module` count its branches and calls from the address `start` on. Returns the addresses of the counts.
pub fn add(module: &mut Module<'_>, start: u32) -> Range<u32> {
    let originals = module.functions.len();
    let signature = FuncType::new([ValType::I32; 2], [ValType::I32]);
    let count_branch = Call(module.add_code(&signature, branch_counter()));
    let count_target = Call(module.add_code(&signature, target_counter(module.table_base)));
    let mut next = start;
    for function in &mut module.functions[..originals] {
        for step in std::mem::take(&mut function.code) {
            if step.is_site() {
                let site = I32Const(next.cast_signed());
                next += SITE_BYTES as u32;
                function.code.extend(if step.is_branch() {
                    steps([site, count_branch.clone()])
                } else if step.callee().is_some() {
                    steps([I32Const(0), site, count_branch.clone(), Drop])
                } else {
                    steps([site, count_target.clone()])
                });
            }
            function.code.push(step);
        }
    }
    start..next
}

fn increase(field: MemArg, amount: &[Instruction<'static>]) -> Vec<Instruction<'static>> {
    let (before, after) = ([SITE, SITE, I32Load(field)], [I32Add, I32Store(field)]);
    [&before, amount, &after].concat()
}

fn branch_counter() -> Vec<Instruction<'static>> {
    let mut code = increase(RUNS, &[I32Const(1)]);
    code.extend(increase(HITS, &[OPERAND, I32Const(0), I32Ne]));
    code.extend([OPERAND, End]);
    code
}

/// Finds the usual target with the Boyer-Moore majority vote.
fn target_counter(table_base: Option<u32>) -> Vec<Instruction<'static>> {
    let slot = [OPERAND, table_base.map_or(I32Const(0), GlobalGet), I32Sub];
    let mut code = increase(RUNS, &[I32Const(1)]);
    code.extend([SITE, I32Load(HITS), I32Eqz, If(BlockType::Empty), SITE]);
    code.extend(slot.clone());
    code.extend([I32Store(TARGET), End]);
    let mut vote = vec![I32Const(1), I32Const(-1)];
    vote.extend(slot);
    vote.extend([SITE, I32Load(TARGET), I32Eq, Select]);
    code.extend(increase(HITS, &vote));
    code.extend([OPERAND, End]);
    code
}

/// Gives each branch and call its counts, from the memory in which a copy of `module` has counted.
pub fn attach(module: &mut Module<'_>, memory: &[u8]) {
    let sites = (module.functions.iter_mut()).flat_map(|it| &mut it.code);
    for (step, site) in sites
        .filter(|it| it.is_site())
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

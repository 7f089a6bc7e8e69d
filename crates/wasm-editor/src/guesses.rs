//! Direct calls of the functions that a training run has found behind indirect calls.
//!
//! The slots that a module fills keep their functions while it runs. Other libraries and JavaScript only add slots.

use wasm_encoder::Instruction::*;
use wasm_encoder::{BlockType, FuncType, ValType};

use crate::FREQUENT_RUNS;
use crate::module::{Counts, Module, Step, steps};

/// Makes each frequent indirect call test for its usual target, and call that directly, so that it can be inlined.
pub(crate) fn guess_targets(module: &mut Module<'_>) {
    for index in 0..module.functions.len() {
        let slot_variable = module.functions[index].variable_count(&module.types);
        let (mut code, mut variables) = (Vec::new(), 0);
        for step in std::mem::take(&mut module.functions[index].code) {
            let Some(target) = usual_target(module, &step) else {
                code.push(step);
                continue;
            };
            let signature = module.type_of(target);
            let arguments = slot_variable + 1..slot_variable + 1 + signature.params().len() as u32;
            variables = variables.max(1 + arguments.len());
            let result = signature.results().first().copied();
            code.push(LocalSet(slot_variable).into());
            code.extend(steps(arguments.clone().rev().map(LocalSet)));
            code.extend(steps([
                LocalGet(slot_variable),
                I32Const(step.counts.target.cast_signed()),
            ]));
            if let Some(base) = module.table_base {
                code.extend(steps([GlobalGet(base), I32Add]));
            }
            code.extend(steps([
                I32Eq,
                If(result.map_or(BlockType::Empty, BlockType::Result)),
            ]));
            code.extend(steps(arguments.clone().map(LocalGet)));
            code.push(Step {
                instruction: Call(target),
                ..step
            });
            code.push(Else.into());
            code.extend(steps(arguments.map(LocalGet)));
            code.extend(steps([LocalGet(slot_variable), step.instruction, End]));
        }
        let function = &mut module.functions[index];
        function.code = code;
        function.locals.extend(vec![ValType::I32; variables]);
    }
}

/// Returns the function that got at least three quarters of a frequent indirect call, if it takes only `i32`.
fn usual_target(module: &Module<'_>, step: &Step<'_>) -> Option<u32> {
    let Counts { runs, hits, target } = step.counts;
    let CallIndirect {
        type_index,
        table_index: 0,
    } = step.instruction
    else {
        return None;
    };
    let target = *module.slots.get(&target)?;
    let signature = module.type_of(target);
    let is_plain = takes_only_i32(signature) && *signature == module.types[type_index as usize];
    (is_plain && runs >= FREQUENT_RUNS && hits >= runs / 2).then_some(target)
}

pub fn takes_only_i32(signature: &FuncType) -> bool {
    signature.params().iter().all(|it| *it == ValType::I32) && signature.results().len() <= 1
}

//! Cheaper ways to make CPython's indirect calls.
//!
//! The slots that the module fills keep their functions. Libraries and JavaScript only add slots.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use wasm_editor::guesses::takes_only_i32;
use wasm_editor::module::{Function, Module, Step, steps};
use wasm_encoder::Instruction::{self, *};
use wasm_encoder::{BlockType, FuncType, ValType};

use super::pinned::TRAMPOLINE;

/// The trampoline has the C function's slot, and then this many arguments.
const MAX_ARGUMENTS: u32 = 3;

fn indirect(type_index: u32) -> Instruction<'static> {
    CallIndirect {
        type_index,
        table_index: 0,
    }
}

/// Calls the module's own C functions without the trampoline, whose task is to find out how many arguments one takes.
pub(super) fn bypass_trampoline(module: &mut Module<'_>) -> Result<()> {
    let with_arguments = |count| FuncType::new(vec![ValType::I32; count as usize], [ValType::I32]);
    let signatures: Vec<_> = (1..=MAX_ARGUMENTS).map(with_arguments).collect();
    // The blocks end before the calls with one, two and three arguments, and before that of the trampoline.
    let block_of = |slot| {
        let signature = module.type_of(*module.slots.get(&slot)?);
        Some(signatures.iter().position(|it| it == signature)? as u32)
    };
    let last_slot = module.slots.keys().last().copied().unwrap_or_default();
    let blocks = (0..=last_slot).map(|slot| block_of(slot).unwrap_or(MAX_ARGUMENTS));
    let mut code = vec![Block(BlockType::Empty); MAX_ARGUMENTS as usize + 1];
    code.extend([LocalGet(0), BrTable(blocks.collect(), MAX_ARGUMENTS), End]);
    for (count, signature) in (1..).zip(&signatures) {
        code.extend((1..=count).map(LocalGet));
        code.extend([
            LocalGet(0),
            indirect(module.type_index(signature)?),
            Return,
            End,
        ]);
    }
    let trampoline = module.add(module.functions[TRAMPOLINE as usize].clone());
    code.extend(
        (0..=MAX_ARGUMENTS)
            .map(LocalGet)
            .chain([Call(trampoline), End]),
    );
    module.functions[TRAMPOLINE as usize].code = steps(code);
    Ok(())
}

/// Moves the indirect calls of a large function into stubs, and keeps V8 from inlining others into it. V8 also guesses
/// targets, and after a wrong guess discards the optimised code of the whole function.
pub(super) fn isolate_indirect_calls(module: &mut Module<'_>, function: u32) -> Result<()> {
    let mut stubs = BTreeMap::new();
    let mut code = std::mem::take(&mut module.functions[function as usize].code);
    for step in &mut code {
        if let CallIndirect {
            type_index,
            table_index: 0,
        } = step.instruction
            && takes_only_i32(&module.types[type_index as usize])
        {
            step.instruction = Call(match stubs.entry(type_index) {
                Entry::Occupied(stub) => *stub.get(),
                Entry::Vacant(stub) => *stub.insert(add_stub(module, type_index)?),
            });
        }
    }
    module.functions[function as usize].code = code;

    let (mut callers, mut seen) = (vec![function], BTreeSet::new());
    while let Some(caller) = callers.pop() {
        for index in module.functions[caller as usize].callees() {
            let callee = &mut module.functions[index as usize];
            if !seen.insert(index) || !callee.may_be_inlined() {
                continue;
            }
            match callee.code.iter().any(Step::is_indirect_call) {
                true => callee.prevent_inlining(),
                false => callers.push(index),
            }
        }
    }
    Ok(())
}

/// Adds a function that takes the operands of an indirect call, and makes it.
fn add_stub(module: &mut Module<'_>, type_index: u32) -> Result<u32> {
    let callee = &module.types[type_index as usize];
    let operands = vec![ValType::I32; callee.params().len() + 1];
    let mut code: Vec<_> = (0..operands.len() as u32).map(LocalGet).collect();
    code.extend([indirect(type_index), End]);
    Ok(module.add(Function {
        type_index: module.type_index(&FuncType::new(operands, callee.results().to_vec()))?,
        code: steps(code),
        ..Function::default()
    }))
}

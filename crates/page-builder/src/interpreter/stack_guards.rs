//! Guards against an overflow of the engine's stack.
//!
//! CPython watches its stack in linear memory, but each C call also takes space on the engine's own stack, which is a
//! twentieth as large and whose overflow is fatal. So every function that has CPython's recursion check gets a guard in
//! front: once the stack pointer is below a boundary, it passes its call to `stack.js`, which finds stack space for it.

use std::collections::BTreeSet;
use std::iter::repeat_n;

use anyhow::{Result, ensure};
use wasm_editor::module::{Function, Module, Step, aligned, steps};
use wasm_encoder::Instruction::{self, *};
use wasm_encoder::{BlockType, FuncType, ValType};

use super::pinned::{EVALUATE, STACK_LIMIT};

/// These functions only check and return, so their callers are guarded instead.
const CHECKS: [&str; 3] = [
    "Py_EnterRecursiveCall",
    "_Py_CheckRecursiveCall",
    "_Py_ReachedRecursionLimitWithMargin",
];
/// The maximum length of an out-of-line copy of the inline check. The callers of such copies are guarded too.
const MAX_CHECK_INSTRUCTIONS: usize = 40;
const DEALLOCATE: &str = "_Py_Dealloc";
/// Functions that recurse over nested data take little or no linear memory. Padding makes their depth show there.
const PADDING_BYTES: i32 = 64;
const MAX_ARGUMENTS: usize = 8;
/// The values of `stack_status`, as in `stack.js`.
const RUNNING: i32 = 1;
const RETURNED: i32 = 2;
/// In each frame of the probe, this many 64-bit values are live across its call, whatever the engine optimises.
const PROBE_VALUES: u64 = 16;

/// Adds the guards, and the exports that `stack.js` describes.
pub(super) fn add(module: &mut Module<'_>) -> Result<()> {
    let stack_pointer = module.exported("__stack_pointer")?;
    let (evaluate, deallocate) = (module.exported(EVALUATE)?, module.exported(DEALLOCATE)?);
    let guarded = checking_functions(module)?;
    let padded = in_need_of_padding(module, &guarded, stack_pointer);
    ensure!(
        guarded.contains(&evaluate) && padded.contains(&deallocate),
        "the recursion checks of this Pyodide were not recognised"
    );

    let [evaluation_boundary, boundary, handler, status, result] = [
        "stack_evalBoundary",
        "stack_boundary",
        "stack_handler",
        "stack_status",
        "stack_result",
    ]
    .map(|name| module.add_global(name, 0));
    let call_operands = [ValType::I32; 1 + MAX_ARGUMENTS];
    let call_handler = CallIndirect {
        type_index: module.add_type(&FuncType::new(call_operands, [ValType::I32])),
        table_index: 0,
    };

    let mut resume = vec![I32Const(RUNNING), GlobalSet(status)];
    for function in guarded {
        let signature = module.type_of(function);
        let (count, has_result) = (signature.params().len(), !signature.results().is_empty());
        let mut values = signature.params().iter().chain(signature.results());
        if count > MAX_ARGUMENTS || values.any(|it| *it != ValType::I32) {
            continue;
        }
        if padded.contains(&function) {
            pad(module, function, stack_pointer);
        }
        // `stack.js` knows the deallocator by this id.
        let id = I32Const(match function == deallocate {
            true => 0,
            false => function.cast_signed(),
        });
        let boundary = match function == evaluate {
            true => evaluation_boundary,
            false => boundary,
        };

        let mut guard = vec![GlobalGet(stack_pointer), GlobalGet(boundary), I32LtU];
        guard.extend([If(BlockType::Empty), id.clone()]);
        guard.extend((0..).take(count).map(LocalGet));
        guard.extend(repeat_n(I32Const(0), MAX_ARGUMENTS - count));
        guard.extend([GlobalGet(handler), call_handler.clone()]);
        guard.extend((!has_result).then_some(Drop));
        guard.extend([Return, End]);
        (module.functions[function as usize].code).splice(..0, steps(guard));

        resume.extend([LocalGet(0), id, I32Eq, If(BlockType::Empty)]);
        resume.extend((1..).take(count).map(LocalGet).chain([Call(function)]));
        resume.extend((!has_result).then_some(I32Const(0)));
        resume.extend([GlobalSet(result), I32Const(RETURNED), GlobalSet(status)]);
        resume.extend([Return, End]);
    }
    resume.push(End);
    let resume = module.add_code(&FuncType::new(call_operands, []), resume);
    module.export("stack_resume", resume);
    add_probe(module);
    Ok(())
}

/// Returns the functions that have the recursion check inline, or call one that has nothing else.
fn checking_functions(module: &Module<'_>) -> Result<BTreeSet<u32>> {
    let reads_limit = |function: &Function<'_>| {
        let is_limit =
            |it: &Step<'_>| matches!(it.instruction, I32Load(at) if at.offset == STACK_LIMIT);
        function.code.iter().any(is_limit)
    };
    let functions = || (0..).zip(&module.functions);
    let copies =
        functions().filter(|(_, it)| it.code.len() <= MAX_CHECK_INSTRUCTIONS && reads_limit(it));
    let checks: BTreeSet<u32> = (CHECKS.iter().map(|name| module.exported(name)))
        .chain(copies.map(|(index, _)| Ok(index)))
        .collect::<Result<_>>()?;
    Ok(functions()
        .filter(|(_, it)| reads_limit(it) || !it.callees().is_disjoint(&checks))
        .map(|(index, _)| index)
        .filter(|index| !checks.contains(index))
        .collect())
}

/// Functions that are only called through pointers, such as methods, always have the interpreter in their cycle, and
/// need no padding.
fn in_need_of_padding(
    module: &Module<'_>,
    guarded: &BTreeSet<u32>,
    stack_pointer: u32,
) -> BTreeSet<u32> {
    let function = |index: &u32| &module.functions[*index as usize];
    let called: BTreeSet<u32> = (module.functions.iter().flat_map(Function::callees)).collect();
    let is_small = |index: &&u32| frame_bytes(function(index), stack_pointer) < PADDING_BYTES;
    (guarded.intersection(&called).filter(is_small).copied()).collect()
}

/// Returns the linear memory that a function's prologue reserves.
fn frame_bytes(function: &Function<'_>, stack_pointer: u32) -> i32 {
    let mut code = function.code.iter().map(|it| &it.instruction);
    match (code.next(), code.next()) {
        (Some(GlobalGet(global)), Some(I32Const(bytes))) if *global == stack_pointer => *bytes,
        _ => 0,
    }
}

fn pad(module: &mut Module<'_>, function: u32, stack_pointer: u32) {
    let moved = |operator: Instruction<'static>| {
        [
            GlobalGet(stack_pointer),
            I32Const(PADDING_BYTES),
            operator,
            GlobalSet(stack_pointer),
        ]
    };
    let count = module.type_of(function).params().len();
    module.wrap(function, 0, |inner| {
        let call = (0..).take(count).map(LocalGet).chain([Call(inner)]);
        let code = moved(I32Sub).into_iter().chain(call).chain(moved(I32Add));
        code.chain([End]).collect()
    });
}

/// Adds a function that recurses as deeply as its argument says, with which `stack.js` measures the engine's stack.
fn add_probe(module: &mut Module<'_>) {
    let probe = module.functions.len() as u32;
    let load = |index| [I32Const(0), I64Load(aligned(8 * index, 8))];
    let mut code = Vec::from_iter((0..PROBE_VALUES).flat_map(load));
    code.extend([LocalGet(0), If(BlockType::Result(ValType::I64))]);
    code.extend([LocalGet(0), I32Const(1), I32Sub, Call(probe)]);
    code.extend([Else, I64Const(0), End]);
    code.extend((0..PROBE_VALUES / 2).flat_map(|_| [I64Add, I64Xor]));
    code.push(End);
    module.add_code(&FuncType::new([ValType::I32], [ValType::I64]), code);
    module.export("stack_probe", probe);
}

//! Pauses of CPython's bytecode interpreter.
//!
//! Browsers first run a function as baseline code, and optimise it in the background. V8 and SpiderMonkey use the result
//! only from the function's next call, and V8 falls back to baseline code at each indirect call that it has not seen. But
//! a whole shard is one call of the interpreter, whose baseline code takes half as long again. So the interpreter
//! regularly *pauses*: it returns between two instructions, and a wrapper calls it again to go on from there.
//!
//! The patterns below are those of one build of Pyodide. With another, they are not found, and `wasm2wat` shows the new
//! ones in the function's prologue and its cases for `RESUME_CHECK` and `JUMP_BACKWARD_NO_JIT`.

use anyhow::Result;
use wasm_editor::module::{Module, aligned, steps};
use wasm_encoder::BlockType::Empty;
use wasm_encoder::Instruction::{self, *};

use super::pinned::locals::{ARGUMENT, FRAME, NEXT_INSTRUCTION, STACK_END, THREAD, THROW_FLAG};
use super::pinned::{self, CURRENT_FRAME, EVALUATE, INSTRUCTION, RECURSION_REMAINING};

const MIN_INSTRUMENTED_OPCODE: i32 = 234;
/// The return value with which the interpreter asks to be called again. No object has an odd address.
const PAUSED: i32 = 1;
/// The loop iterations and function calls between two pauses, which take a few milliseconds. It is a prime, so that
/// pauses do not keep falling into one inner call. It must exceed 1, because a paused function's start counts again.
const INTERVAL: i32 = 50_021;

/// The prologue, where it has linked the frame into the thread's stack, and is about to start it.
#[rustfmt::skip]
const BEFORE_START: &[Instruction<'_>] = &[
    LocalGet(THROW_FLAG), I32Eqz, If(Empty), LocalGet(FRAME), LocalSet(25),
];
/// The start of `RESUME_CHECK`, the first instruction of a Python function.
#[rustfmt::skip]
const FUNCTION_START: &[Instruction<'_>] = &[
    LocalGet(FRAME), LocalGet(NEXT_INSTRUCTION), store(INSTRUCTION),
    LocalGet(NEXT_INSTRUCTION), I32Const(2), I32Add, LocalSet(2), I32Const(3_582_288),
];
/// The end of `JUMP_BACKWARD_NO_JIT`, which closes a loop. It is followed by the load of the jump's target.
#[rustfmt::skip]
const LOOP_END: &[Instruction<'_>] = &[
    Br(185), End,
    LocalGet(NEXT_INSTRUCTION), LocalGet(ARGUMENT), I32Const(1), I32Shl, I32Sub, LocalTee(NEXT_INSTRUCTION),
];

/// Python functions call each other within one call of the interpreter, so the paused frame may lie above the given one.
/// The wrapper passes the paused frame as `THROW_FLAG`, which is otherwise 0 or 1.
#[rustfmt::skip]
const SELECT_PAUSED_FRAME: &[Instruction<'_>] = &[
    LocalGet(THROW_FLAG), I32Const(1), I32GtU, If(Empty),
    LocalGet(THREAD), LocalGet(THROW_FLAG), LocalTee(FRAME), store(CURRENT_FRAME),
    I32Const(0), LocalSet(THROW_FLAG),
    End,
];

const fn load(offset: u64) -> Instruction<'static> {
    I32Load(aligned(offset, 4))
}

const fn store(offset: u64) -> Instruction<'static> {
    I32Store(aligned(offset, 4))
}

/// Adds the pauses. Tests change their interval through the exported globals.
pub(super) fn add(module: &mut Module<'_>) -> Result<()> {
    let interval = module.add_global("pause_interval", INTERVAL);
    let countdown = module.add_global("pause_countdown", INTERVAL);
    let pause = pause_if_due(interval, countdown);

    let evaluate = module.exported(EVALUATE)?;
    let interpreter = &mut module.functions[evaluate as usize];
    let start = interpreter.find_once(BEFORE_START)?.start;
    (interpreter.code).splice(start..start, steps(SELECT_PAUSED_FRAME.to_vec()));
    let start = interpreter.find_once(FUNCTION_START)?.start;
    interpreter.code.splice(start..start, steps(pause.clone()));
    let end = interpreter.find_once(LOOP_END)?.end;
    interpreter.code.splice(end..end, steps(pause));

    let stack_pointer = module.exported("__stack_pointer")?;
    module.wrap(evaluate, 3, |inner| wrapper(inner, stack_pointer));
    Ok(())
}

#[rustfmt::skip]
fn pause_if_due(interval: u32, countdown: u32) -> Vec<Instruction<'static>> {
    vec![
        GlobalGet(countdown), I32Const(1), I32Sub, GlobalSet(countdown),
        GlobalGet(countdown), I32Eqz, If(Empty),
        GlobalGet(interval), GlobalSet(countdown),
        // A second start would repeat the check of the recursion limit, and would hide from a tracer where the jump
        // came from.
        LocalGet(THREAD), load(RECURSION_REMAINING), I32Const(0), I32GtS,
        LocalGet(NEXT_INSTRUCTION), I32Load8U(aligned(0, 1)), I32Const(MIN_INSTRUMENTED_OPCODE), I32LtU,
        I32And, If(Empty),
        LocalGet(FRAME), LocalGet(NEXT_INSTRUCTION), store(INSTRUCTION),
        LocalGet(FRAME), LocalGet(STACK_END), store(pinned::STACK_END),
        I32Const(PAUSED), Return,
        End,
        End,
    ]
}

/// Calls the interpreter until it has finished. After a pause, it undoes what the prologue will do again.
#[rustfmt::skip]
fn wrapper(interpreter: u32, stack_pointer: u32) -> Vec<Instruction<'static>> {
    let [caller_frame, caller_stack, result] = [3, 4, 5];
    vec![
        LocalGet(THREAD), load(CURRENT_FRAME), LocalSet(caller_frame),
        GlobalGet(stack_pointer), LocalSet(caller_stack),
        Loop(Empty),
        LocalGet(THREAD), LocalGet(FRAME), LocalGet(THROW_FLAG), Call(interpreter), LocalTee(result),
        I32Const(PAUSED), I32Eq, If(Empty),
        LocalGet(THREAD), load(CURRENT_FRAME), LocalSet(THROW_FLAG),
        LocalGet(THREAD), LocalGet(caller_frame), store(CURRENT_FRAME),
        LocalGet(THREAD), LocalGet(THREAD), load(RECURSION_REMAINING), I32Const(1), I32Add, store(RECURSION_REMAINING),
        LocalGet(caller_stack), GlobalSet(stack_pointer),
        Br(1),
        End,
        End,
        LocalGet(result),
        End,
    ]
}

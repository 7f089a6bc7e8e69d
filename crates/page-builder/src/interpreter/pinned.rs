//! Facts about the one build of Pyodide that its exports do not tell.

use std::ops::Range;

/// The hash of `pyodide.asm.wasm` in the npm package.
pub(super) const SHA256: &str = "e14d49ceca9b4a0e274ea918f3a898de2d3880b6e5573a6cfe1a2267ecc70329";

/// Emscripten's data starts at 1024, and the lowest words must stay zero.
pub(super) const UNUSED_MEMORY: Range<u32> = 256..1024;

/// The index of `_PyEM_TrampolineCall`, through which CPython calls a C function with three arguments, however many it
/// takes.
pub(super) const TRAMPOLINE: u32 = 5210;

/// The index of `genrand_uint32`, which the function behind `random.random` calls twice.
pub(super) const NEXT_RANDOM_WORD: u32 = 6229;

/// The index of the function that `PyGC_Collect` calls.
pub(super) const COLLECT: u32 = 4216;

/// The index of the function in the `PyMethodDef` of `sum`.
pub(super) const SUM: u32 = 3780;

/// The name of CPython's bytecode interpreter.
pub(super) const EVALUATE: &str = "_PyEval_EvalFrameDefault";

/// The table slot of `code_dealloc`, which `PyCode_Type` has as its `tp_dealloc`.
pub(super) const FREE_CODE_SLOT: u32 = 401;

/// The table slot of `_PyFunction_Vectorcall`, which each Python function has as its `vectorcall`.
pub(super) const CALL_FUNCTION_SLOT: u32 = 762;

/// The table slot of `gen_iternext`, which `PyGen_Type` has as its `tp_iternext`.
pub(super) const NEXT_OF_GENERATOR_SLOT: u32 = 637;

/// The interpreter's parameters, and its local variables between two instructions.
pub(super) mod locals {
    pub(in crate::interpreter) const THREAD: u32 = 0;
    pub(in crate::interpreter) const FRAME: u32 = 1;
    /// Only in the prologue.
    pub(in crate::interpreter) const THROW_FLAG: u32 = 2;
    pub(in crate::interpreter) const NEXT_INSTRUCTION: u32 = 3;
    pub(in crate::interpreter) const STACK_END: u32 = 4;
    pub(in crate::interpreter) const ARGUMENT: u32 = 6;
    /// Only its low byte counts.
    pub(in crate::interpreter) const OPCODE: u32 = 11;
}

/// The instructions that compute the index of its `br_table` from `OPCODE`.
pub(super) const INDEX_INSTRUCTIONS: usize = 5;

/// Offsets in `Thread` of the crate's `cpython.rs`.
pub(super) const RECURSION_REMAINING: u64 = 32;
pub(super) const CURRENT_FRAME: u64 = 52;
/// The offset of the thread's `c_stack_soft_limit`, which every recursion check reads.
pub(super) const STACK_LIMIT: u64 = 712;

/// Offsets in `Frame` of that file.
pub(super) const INSTRUCTION: u64 = 28;
pub(super) const STACK_END: u64 = 32;

//! A fast loop for CPython's bytecode, and a cache in front of `malloc`. The page builder links both into Pyodide.
//!
//! CPython's interpreter is one huge function whose variables an engine keeps in memory, because nearly every
//! instruction may call something. The loop here calls nothing, so its state stays in registers. It runs the usual
//! cases of frequent instructions, and *leaves* in any other case, so that CPython runs that one instruction.
//!
//! Every instruction is a method of `Machine` that returns `None` to leave. It must follow three rules:
//!
//! - It leaves before it has changed anything. So it has no error path, and checks come first.
//! - It never runs Python code. So it frees only numbers and plain tuples, and leaves if anything else would be freed.
//! - It has the effect of CPython's own instruction, down to reference counts and the identity of results.
//!
//! # Safety
//!
//! The caller is CPython's interpreter, between two instructions of valid bytecode. There is one thread.

#![no_std]
#![expect(
    unsafe_op_in_unsafe_fn,
    reason = "nearly every statement follows a pointer from CPython"
)]

mod allocator;
mod arithmetic;
mod attributes;
mod branches;
mod builtins;
mod coverage;
mod cpython;
mod dispatch;
mod frames;
mod generators;
mod hash_tables;
mod iteration;
mod machine;
mod numbers;
mod opcodes;
mod profile;
mod references;
mod sequences;
mod variables;

#[cfg(target_family = "wasm")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}

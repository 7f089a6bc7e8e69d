//! A fast loop for CPython's bytecode, and shortcuts in front of some C functions. The page builder links them into
//! Pyodide.
//!
//! CPython's interpreter is one huge function whose variables an engine keeps in memory, because nearly every
//! instruction may call something. In the loop here no variable outlives a call, so its state stays in registers. It
//! runs the usual cases of frequent instructions, and *leaves* in any other case, so that CPython runs that one
//! instruction. Cases that are long, or that call a function, run *apart* from the loop.
//!
//! Every instruction is a method of `Machine` that returns `None` to leave. It must follow three rules:
//!
//! - It leaves before it has changed anything. So it has no error path, and checks come first.
//! - Python code runs only after its changes, in the finalisers of what it has released last.
//! - It has the effect of CPython's own instruction, down to reference counts and the identity of results.
//!
//! Hot code runs in `tiers.rs` instead, which compiles it with the crate `python-compiler`.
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
mod apart;
mod arithmetic;
mod attributes;
mod branches;
mod builtins;
mod c_api;
mod c_strings;
mod call_outs;
mod calls;
mod collector;
mod comparisons;
mod containers;
mod coverage;
mod cpython;
mod creation;
mod deallocation;
mod direct_calls;
mod dispatch;
mod entry;
mod entry_frames;
#[expect(dead_code, reason = "the compiler needs more of it")]
mod feedback;
mod frames;
mod free_lists;
mod functions;
mod generations;
mod generators;
mod handover;
mod hash_tables;
mod instances;
mod iteration;
mod iterators;
mod library;
mod machine;
mod named_steps;
mod numbers;
#[expect(dead_code, reason = "the compiler needs more of it")]
mod opcodes;
mod operations;
mod powers;
mod records;
mod references;
mod reserve;
mod runtime;
mod searches;
mod sequences;
mod slices;
mod stops;
mod strings;
mod sums;
mod tiers;
mod variables;

#[cfg(target_family = "wasm")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}

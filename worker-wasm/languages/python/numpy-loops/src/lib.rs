//! Inner loops for Pyodide's NumPy: 32-bit integers that report overflow, and fast matrix products.
//!
//! The crate is a shared library that works on the interpreter's memory; `numpy_hooks.py` loads it. Every loop gives
//! the bits of the one that it replaces, whether it is compiled with SIMD or without.
//!
//! # Safety
//!
//! The callers are NumPy and CPython, whose C interfaces say what each pointer refers to. There is one thread.

#![no_std]
#![expect(
    unsafe_op_in_unsafe_fn,
    reason = "nearly every statement follows a pointer from NumPy"
)]

mod abi;
mod casts;
mod dot;
mod hooks;
mod integers;
mod matrix;
mod overflow;
mod product;
mod scalars;

#[cfg(target_family = "wasm")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}

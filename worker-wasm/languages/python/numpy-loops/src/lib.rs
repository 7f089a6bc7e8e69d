//! Inner loops for Pyodide's NumPy and SciPy: 32-bit integers that report overflow, and faster arithmetic.
//!
//! The crate is a shared library that works on the interpreter's memory. It computes the same bits whether it is
//! compiled with SIMD or without, and has three interfaces:
//!
//! - `hooks` and `dispatch`, for `numpy_hooks.py`. Each function gives the bits of the one that it replaces.
//! - `python`, `lookups`, `wrappers` and `operators`, for `switches.py`. They give the user's code 64-bit default integers.
//! - `blas`, for `blas.js`. These routines round differently from the originals.
//!
//! # Safety
//!
//! The callers are NumPy and CPython, whose C interfaces say what each pointer refers to. There is one thread.

#![cfg_attr(not(test), no_std)]
#![expect(
    unsafe_op_in_unsafe_fn,
    reason = "nearly every statement follows a pointer from NumPy"
)]

mod abi;
mod blas;
mod blocked;
mod casts;
mod classes;
mod dispatch;
mod dot;
mod elementwise;
mod factorization;
mod fortran;
mod hooks;
mod integers;
mod kinds;
mod lookups;
mod macros;
mod matrix;
mod narrowing;
mod number;
mod operators;
mod overflow;
mod probe;
mod product;
mod promotion;
mod python;
mod resizing;
mod scalars;
mod sites;
mod sort;
#[cfg(test)]
mod tests;
mod triangular;
mod updates;
mod wrappers;

#[cfg(target_family = "wasm")]
#[panic_handler]
fn panic(_: &core::panic::PanicInfo<'_>) -> ! {
    core::arch::wasm32::unreachable()
}

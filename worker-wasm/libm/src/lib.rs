//! The functions of `Math` that engines may round differently, as a WebAssembly module without imports.
//!
//! `worker-wasm/sandbox/trampoline/environment/math.js` installs them, and `worker-wasm/sandbox/math.test.mjs` has their tests.

// The standard library would import WASI's functions, to print panics.
#![cfg_attr(target_os = "wasi", no_std)]

#[cfg(target_os = "wasi")]
#[panic_handler]
fn trap(_: &core::panic::PanicInfo) -> ! {
    core::arch::wasm32::unreachable()
}

/// Functions of the target's C library. musl's use tables, and are up to three times as fast as the `libm` crate's.
mod musl {
    #[cfg_attr(target_os = "wasi", link(name = "c"))]
    unsafe extern "C" {
        pub(crate) safe fn exp(x: f64) -> f64;
        pub(crate) safe fn log(x: f64) -> f64;
        pub(crate) safe fn pow(x: f64, y: f64) -> f64;
    }
}

/// Exports functions under their names with the prefix `math_`, since the plain names belong to the C library.
macro_rules! export {
    ($($name:ident($($argument:ident),+) = $function:path;)+) => {$(
        #[unsafe(export_name = concat!("math_", stringify!($name)))]
        pub extern "C" fn $name($($argument: f64),+) -> f64 {
            let result = $function($($argument),+);
            // The bits of a computed NaN depend on the CPU, and some engines pass them on.
            if result.is_nan() { f64::NAN } else { result }
        }
    )+};
}

export! {
    acos(x) = libm::acos;
    acosh(x) = javascript_acosh;
    asin(x) = libm::asin;
    asinh(x) = libm::asinh;
    atan(x) = libm::atan;
    atan2(y, x) = libm::atan2;
    atanh(x) = libm::atanh;
    cbrt(x) = libm::cbrt;
    cos(x) = libm::cos;
    cosh(x) = libm::cosh;
    exp(x) = musl::exp;
    expm1(x) = libm::expm1;
    hypot(x, y) = libm::hypot;
    log(x) = musl::log;
    log10(x) = libm::log10;
    log1p(x) = libm::log1p;
    log2(x) = libm::log2;
    pow(x, y) = javascript_pow;
    sin(x) = libm::sin;
    sinh(x) = libm::sinh;
    tan(x) = libm::tan;
    tanh(x) = libm::tanh;
}

/// The library does not check the domain, and returns numbers for many large negative arguments.
fn javascript_acosh(x: f64) -> f64 {
    if x < 1.0 { f64::NAN } else { libm::acosh(x) }
}

/// JavaScript has NaN where C has 1: for a base of ±1 and an exponent that is not finite.
fn javascript_pow(base: f64, exponent: f64) -> f64 {
    if base.abs() == 1.0 && !exponent.is_finite() {
        f64::NAN
    } else {
        musl::pow(base, exponent)
    }
}

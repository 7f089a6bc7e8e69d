//! A shortcut in front of the C library's `pow`, for squares and square roots.
//!
//! `pow` is not always rounded correctly, but its error is at most 0.54 units in the last place (ulp). So if a float is
//! within 0.46 ulp of the exact result, `pow` can return no other.

use crate::coverage::case;

/// This bound is below 0.46, because the computed errors are themselves rounded.
const MAX_ERROR_ULPS: f64 = 0.44;
/// Within these magnitudes, no part of a square overflows or underflows.
const ORDINARY: core::ops::Range<f64> = 1e-100..1e100;

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "pow"]
    safe fn original_pow(base: f64, exponent: f64) -> f64;
}

// The linker replaces this with the instruction, which `core` does not offer on stable Rust.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    pub(crate) safe fn f64_sqrt(value: f64) -> f64;
}

#[unsafe(export_name = "replacement_pow")]
extern "C" fn power(base: f64, exponent: f64) -> f64 {
    if exponent == 2.0 && ORDINARY.contains(&base.abs()) {
        let (square, error) = exact_square(base);
        if error.abs() < MAX_ERROR_ULPS * ulp_below(square) {
            return case(square);
        }
    } else if exponent == 0.5 && ORDINARY.contains(&base) {
        let root = f64_sqrt(base);
        let (square, error) = exact_square(root);
        // A square changes by twice the root times the root's own change.
        if (base - square - error).abs() < MAX_ERROR_ULPS * ulp_below(root) * 2.0 * root {
            return case(root);
        }
    }
    original_pow(base, exponent)
}

/// Returns the distance from a positive float to the next smaller one, which is never more than that to the next larger.
fn ulp_below(value: f64) -> f64 {
    value - f64::from_bits(value.to_bits() - 1)
}

/// Returns the rounded square, and what it lacks to the exact one (Dekker, 1971).
fn exact_square(value: f64) -> (f64, f64) {
    const SPLITTER: f64 = ((1 << 27) + 1) as f64;
    let scaled = value * SPLITTER;
    let high = scaled - (scaled - value);
    let low = value - high;
    let square = value * value;
    (square, high * high - square + 2.0 * high * low + low * low)
}

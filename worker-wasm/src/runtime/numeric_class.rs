//! The device's numeric class: a hash of everything about it that can change a program's result.
//!
//! The engine's name and version stand for what cannot be sampled, such as date parsing, `toString(36)`, the order of a
//! sort's comparisons, and most locale data. The samples cover what also depends on the processor, the system and the
//! volunteer's settings.

use std::hint::black_box;

use js_sys::{Array, Date, Float64Array, Function, Intl, JSON, Object, Reflect, Uint8Array};
use sha2::{Digest, Sha256};
use wasm_bindgen::prelude::*;

const SAMPLES: u32 = 200;
/// The functions of `Math` whose rounding the standard leaves open. `pow` also stands for the operator `**`.
const FUNCTIONS: &str = "acos acosh asin asinh atan atan2 atanh cbrt cos cosh exp expm1 hypot log log10 log1p log2 pow sin sinh sqrt tan tanh";

/// Returns the same number for devices that compute the same results. It is never 0.
pub(crate) fn arithmetic() -> u64 {
    let mut hash = Sha256::new();
    let navigator = property(&js_sys::global(), "navigator");
    let (default_locale, no_options) = (Array::new(), Object::new());
    // These name the locale and the time zone, which apply if a job has none, or one that the engine lacks.
    let settings = Intl::DateTimeFormat::new(&default_locale, &no_options).resolved_options();
    let description = Array::of4(
        &property(&navigator, "userAgent"),
        &property(&navigator, "platform"),
        &settings,
        &Date::new(&0.into()).to_string(),
    );
    hash.update(JSON::stringify(&description).map_or_default(String::from));
    hash.update(Uint8Array::new(&math_samples().buffer()).to_vec());
    // The processor decides the bits of a NaN in WebAssembly, and so in Python.
    hash.update((black_box(f64::INFINITY) * black_box(0.0)).to_le_bytes());
    let digest = hash.finalize();
    let first = digest.first_chunk().expect_throw("a SHA-256 has 32 bytes");
    u64::from_le_bytes(*first) | 1
}

/// Calls each function with small, large and invalid arguments. The engine itself stores the results, so they have the
/// bits of its NaNs.
fn math_samples() -> Float64Array {
    let math = property(&js_sys::global(), "Math");
    let samples = Array::new();
    for name in FUNCTIONS.split(' ') {
        let function: Function = property(&math, name).unchecked_into();
        for step in 1..=SAMPLES {
            let at = f64::from(step) * 0.37;
            for (x, y) in [(at, 0.3), (1.0 / at, f64::from(step % 20)), (-at, at)] {
                samples.push(
                    &function
                        .call2(&math, &x.into(), &y.into())
                        .unwrap_or_default(),
                );
            }
        }
    }
    Float64Array::new(&samples)
}

fn property(object: &JsValue, name: &str) -> JsValue {
    Reflect::get(object, &name.into()).unwrap_or_default()
}

//! Exports of `format` for `pages/words.js`, so that scripts show numbers and durations as Rust's views do.
//!
//! JavaScript passes floating-point numbers, which are rounded. A negative number or NaN counts as zero.

use wasm_bindgen::prelude::wasm_bindgen;

use crate::format;

#[wasm_bindgen]
pub fn format_count(number: f64) -> String {
    format::grouped(number.round() as u64)
}

#[wasm_bindgen]
pub fn format_counted(number: f64, singular: &str) -> String {
    format::counted(number.round() as u64, singular)
}

#[wasm_bindgen]
pub fn format_duration(ms: f64) -> String {
    format::duration(ms.round() as u64)
}

#[wasm_bindgen]
pub fn format_time_left(ms: f64) -> String {
    format::about(ms.round() as u64) + " left"
}

//! Exports the Rust module `format` to `pages/words.js`, so that the dashboard's JavaScript and Rust code format
//! numbers and durations alike.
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

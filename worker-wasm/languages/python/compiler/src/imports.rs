//! The imports of a compiled function.

use wasm_encoder::ValType::{self, F64, I32, I64};

/// The index of the global that the page builder's `pauses.rs` describes.
pub(crate) const PAUSE_COUNTDOWN: u32 = 0;

/// The imported functions, in the order of `IMPORTS`.
#[derive(Clone, Copy)]
pub(crate) enum Import {
    Step,
    NewInt,
    NewFloat,
    ReadInt,
    Free,
    Store,
    StoreInt,
    StoreFloat,
    RealOperator,
    RealFunction,
    Random,
    Append,
    FindValue,
    Contains,
    EqualStrings,
    NextItem,
    /// A test's function, which is told a line's number from `host::identify`, and returns whether a guard must fail.
    Probe,
}

/// The name, parameters and result of each function of the fast loop's `runtime.rs`.
pub(crate) const IMPORTS: [(&str, &[ValType], ValType); Import::Probe as usize] = [
    ("compiled_step", &[I32; 4], I32),
    ("compiled_new_int", &[I64], I32),
    ("compiled_new_float", &[F64], I32),
    ("compiled_read_int", &[I32], I64),
    ("compiled_free", &[I32], I32),
    ("compiled_store", &[I32, I32], I32),
    ("compiled_store_int", &[I32, I64], I32),
    ("compiled_store_float", &[I32, F64], I32),
    ("compiled_real_operator", &[F64, F64, I32], F64),
    ("compiled_real_function", &[F64, I32], F64),
    ("compiled_random", &[I32, I32], F64),
    ("compiled_append", &[I32; 3], I32),
    ("compiled_find_value", &[I32, I32], I32),
    ("compiled_contains", &[I32, I32], I32),
    ("compiled_equal_strings", &[I32, I32], I32),
    ("compiled_next_item", &[I32], I32),
];

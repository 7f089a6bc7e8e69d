//! The functions that compiled code can import from the fast loop, which exports each as `compiled_NAME`.

use std::cell::RefCell;

use wasm_encoder::ValType::{self, F64, I32, I64};

/// The index of the global that the page builder's `pauses.rs` describes.
pub(crate) const PAUSE_COUNTDOWN: u32 = 0;

#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Import {
    pub(crate) name: &'static str,
    pub(crate) parameters: &'static [ValType],
    pub(crate) result: ValType,
}

thread_local! {
    /// The imports of the present pass. Each takes time when the module is instantiated.
    static USED: RefCell<Vec<Import>> = const { RefCell::new(Vec::new()) };
}

impl Import {
    pub(crate) const STEP: Self = Self::step("step");
    pub(crate) const CALL: Self = Self::new("call", &[I32; 4], I32);
    pub(crate) const CALL_C: Self = Self::new("call_c", &[I32; 4], I32);
    pub(crate) const END_CALL: Self = Self::new("end_call", &[I32; 4], I32);
    pub(crate) const ITERATE: Self = Self::new("iterate", &[I32; 4], I32);
    pub(crate) const EXECUTE: Self = Self::new("execute", &[I32; 5], I32);
    pub(crate) const FEED_INT: Self = Self::new("feed_int", &[I32, I64], I32);
    pub(crate) const FEED_FLOAT: Self = Self::new("feed_float", &[I32, F64], I32);
    pub(crate) const FEED_TRUTH: Self = Self::new("feed_truth", &[I32, I32], I32);
    pub(crate) const NEW_INT: Self = Self::new("new_int", &[I64], I32);
    pub(crate) const NEW_FLOAT: Self = Self::new("new_float", &[F64], I32);
    pub(crate) const READ_INT: Self = Self::new("read_int", &[I32], I64);
    pub(crate) const FREE: Self = Self::new("free", &[I32], I32);
    pub(crate) const TRACK: Self = Self::new("track", &[I32], I32);
    pub(crate) const STORE: Self = Self::new("store", &[I32, I32], I32);
    pub(crate) const STORE_INT: Self = Self::new("store_int", &[I32, I64], I32);
    pub(crate) const STORE_FLOAT: Self = Self::new("store_float", &[I32, F64], I32);
    pub(crate) const REAL_OPERATOR: Self = Self::new("real_operator", &[F64, F64, I32], F64);
    pub(crate) const REAL_FUNCTION: Self = Self::new("real_function", &[F64, I32], F64);
    pub(crate) const RANDOM: Self = Self::new("random", &[I32, I32], F64);
    pub(crate) const RANDOM_BITS: Self = Self::new("random_bits", &[I32, I32, I64], I64);
    pub(crate) const APPEND: Self = Self::new("append", &[I32; 3], I32);
    pub(crate) const FIND_VALUE: Self = Self::new("find_value", &[I32, I32], I32);
    pub(crate) const CONTAINS: Self = Self::new("contains", &[I32, I32], I32);
    pub(crate) const EQUAL_STRINGS: Self = Self::new("equal_strings", &[I32, I32], I32);
    pub(crate) const NEXT_ITEM: Self = Self::new("next_item", &[I32], I32);
    pub(crate) const NEXT_OF_DICT: Self = Self::new("next_of_dict", &[I32], I32);
    pub(crate) const NEXT_OF_SET: Self = Self::new("next_of_set", &[I32], I32);
    /// A test's function, which is told a line's number from `host::identify`, and returns whether a guard must fail.
    pub(crate) const PROBE: Self = Self::new("probe", &[I32], I32);

    const fn new(name: &'static str, parameters: &'static [ValType], result: ValType) -> Self {
        Self {
            name,
            parameters,
            result,
        }
    }

    /// Returns one of `named_steps.rs`.
    pub(crate) const fn step(name: &'static str) -> Self {
        Self::new(name, &[I32; 4], I32)
    }

    /// Returns the function's index, and adds it to the module if necessary.
    pub(crate) fn index(self) -> u32 {
        USED.with_borrow_mut(|used| {
            let index = used.iter().position(|it| it.name == self.name);
            index.unwrap_or_else(|| {
                used.push(self);
                used.len() - 1
            }) as u32
        })
    }

    /// Returns the imports so far in the order of their indices, and starts again.
    pub(crate) fn take_used() -> Vec<Self> {
        USED.take()
    }
}

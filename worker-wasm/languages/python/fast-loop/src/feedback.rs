//! The contract between the interpreter and the crate `python-compiler`, which includes this file: what is noted about
//! warm code, and how compiled code says where it has stopped.
//!
//! Feedback holds no reference to any object, so it keeps nothing alive.

use crate::cpython::StackRef;
use crate::opcodes::*;

/// Longer code, and code with a larger frame, is never compiled.
pub(crate) const MAX_CODE_UNITS: usize = 4096;
pub(crate) const MAX_FRAME_WORDS: usize = 255;
/// A general form copies its operands into a buffer of this size, and leaves longer instructions to CPython.
pub(crate) const MAX_OPERANDS: usize = 24;

/// What a variable holds while its number is only in a local of the compiled code. To CPython these are tagged
/// integers, which it never follows.
pub(crate) const UNBOXED_INT: StackRef = StackRef(0b0011);
pub(crate) const UNBOXED_FLOAT: StackRef = StackRef(0b0111);

/// The bits of a set of kinds. Subclasses are `OTHER`.
pub(crate) mod kind {
    /// An integer of at most one digit.
    pub(crate) const COMPACT_INT: u16 = 1 << 0;
    /// Any other integer whose magnitude has at most 63 bits.
    pub(crate) const WIDE_INT: u16 = 1 << 1;
    pub(crate) const FLOAT: u16 = 1 << 2;
    pub(crate) const BOOL: u16 = 1 << 3;
    pub(crate) const LIST: u16 = 1 << 4;
    pub(crate) const TUPLE: u16 = 1 << 5;
    pub(crate) const STR: u16 = 1 << 6;
    pub(crate) const RANGE_ITERATOR: u16 = 1 << 7;
    pub(crate) const LIST_ITERATOR: u16 = 1 << 8;
    pub(crate) const TUPLE_ITERATOR: u16 = 1 << 9;
    /// Any other iterator whose steps the fast loop runs, and which keeps its items alive.
    pub(crate) const KEEPING_ITERATOR: u16 = 1 << 10;
    pub(crate) const OTHER: u16 = 1 << 11;
    pub(crate) const DICT: u16 = 1 << 12;
    /// An addition to `LIST`, `TUPLE`, `STR` or the last three, for an object that only the stack refers to.
    pub(crate) const TEMPORARY: u16 = 1 << 13;

    pub(crate) const INTS: u16 = COMPACT_INT | WIDE_INT;
    pub(crate) const REALS: u16 = INTS | FLOAT;
}

/// The argument of a general call-out: the instruction's family, and whether the fast loop should try it first.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub(crate) struct Request(pub(crate) u32);

impl Request {
    pub(crate) fn new(family: u8, tries_step: bool) -> Self {
        Self(u32::from_le_bytes([family, tries_step.into(), 0, 0]))
    }

    pub(crate) fn family(self) -> u8 {
        self.0.to_le_bytes()[0]
    }

    pub(crate) fn tries_step(self) -> bool {
        self.0 > u8::MAX.into()
    }
}

/// Returns whether `operations.rs` can run instructions of this family.
pub(crate) fn has_general_form(family: u8) -> bool {
    #[rustfmt::skip]
    const FAMILIES: &[u8] = &[
        BINARY_OP, BINARY_SLICE, BUILD_MAP, BUILD_SET, BUILD_SLICE, BUILD_STRING, CALL, CALL_FUNCTION_EX,
        CALL_INTRINSIC_1, CALL_KW, COMPARE_OP, CONTAINS_OP, CONVERT_VALUE, DELETE_SUBSCR, FORMAT_SIMPLE,
        FORMAT_WITH_SPEC, FOR_ITER, GET_ITER, GET_YIELD_FROM_ITER, LIST_EXTEND, LOAD_ATTR, LOAD_SUPER_ATTR, MAP_ADD,
        SEND, SET_ADD, STORE_ATTR, STORE_SLICE, STORE_SUBSCR, TO_BOOL, UNARY_INVERT, UNARY_NEGATIVE, UNPACK_SEQUENCE,
    ];
    FAMILIES.contains(&family)
}

/// The budget of nested compiled calls, in bytes of linear memory. Each stands for six of the engine's stack.
///
/// The upper half is what remains. The lower half is what the stack pointer does not show yet.
#[repr(transparent)]
#[derive(Clone, Copy)]
pub(crate) struct StackBudget(i32);

impl StackBudget {
    /// The whole budget, which must fit into the reserve of `stack.js`. Deeper calls return to the driver, and start
    /// again from there.
    pub(crate) const FULL: Self = Self(6 << 10 << u16::BITS);

    /// Returns what a compiled function that takes so many bytes adds to its argument.
    pub(crate) fn change(bytes: u16) -> i32 {
        i32::from(bytes) - (i32::from(bytes) << u16::BITS)
    }

    pub(crate) fn has_more(self) -> bool {
        self.0 >= 0
    }

    pub(crate) fn unshown_bytes(self) -> usize {
        (self.0 as u16).into()
    }

    pub(crate) fn shown(self) -> Self {
        Self(self.0 & !i32::from(u16::MAX))
    }
}

/// `Code::heat` from which the other bits are a quarter of the address of the code's `Feedback`.
pub(crate) const HAS_RECORD: i32 = 1 << 30;

/// The entry of a *direct call* is this plus the number of arguments. The compiled function then gets its caller's frame,
/// whose stack ends before the callable, and the address of the arguments. It makes its own frame.
pub(crate) const DIRECT_CALL: usize = 1 << 16;

/// The bits of a set of iterators that compiled code advances itself.
pub(crate) mod source {
    pub(crate) const LIST: u8 = 1 << 0;
    pub(crate) const TUPLE: u8 = 1 << 1;
    pub(crate) const ASCII: u8 = 1 << 2;
    pub(crate) const RANGE: u8 = 1 << 3;
    pub(crate) const OTHER: u8 = 1 << 4;
}

/// The part of a code object's record that the translator and compiled code know.
#[repr(C)]
pub(crate) struct Feedback {
    /// The address of the code object, which frees its record when it dies.
    pub(crate) code: usize,
    /// Whether the translator must make a module even if that gains nothing.
    pub(crate) is_forced: bool,
    /// Whether the code has run as a generator for `sum`.
    pub(crate) feeds_sum: bool,
    /// Whether it has run as one for `all` or `any`.
    pub(crate) feeds_search: bool,
    /// The instructions of the fast loop that the function saves for each call and backward jump. The translator sets it.
    pub(crate) gain: u16,
    /// The table slot of the compiled function, or zero.
    pub(crate) slot: usize,
    pub(crate) sites: [Site; 0],
}

/// The feedback of an instruction. A code object has one for each code unit, and `EXTENDED_ARG` has that of the
/// instruction which it extends.
#[repr(C)]
#[derive(Clone, Copy)]
pub(crate) struct Site {
    /// The number with which compiled code is entered here, or `NO_ENTRY`.
    pub(crate) entry: u16,
    /// The kinds of the topmost operands, the top first.
    pub(crate) kinds: [u16; 3],
    /// How often the instruction was observed.
    pub(crate) runs: u16,
    /// How many of those runs needed CPython, another frame or a finaliser.
    pub(crate) leaves: u16,
    /// In how many execution has come here from foreign code.
    pub(crate) arrivals: u16,
    /// The last callee: the definition of a built-in function, the version of a short Python function's code, or else
    /// an address. It is only ever compared. For a name, this is one more than the index of its entry, or zero.
    pub(crate) callee: u32,
    /// Whether `callee` has changed. For `FOR_ITER`, that is the iterator's class.
    pub(crate) is_polymorphic: bool,
    /// The sets of the iterators from which a `zip` or an `enumerate` draws.
    pub(crate) sources: [u8; 4],
    /// The number of references on the stack before the instruction.
    pub(crate) depth: u8,
    /// The code units to the instruction that followed a step, which may skip one. It is zero after a far jump.
    pub(crate) stride: u8,
    /// How often a guard has failed since the last compilation.
    pub(crate) failures: u8,
    /// The number of compilations in which the guards failed often.
    pub(crate) strikes: u8,
    /// Whether the instruction has entered or left a frame.
    pub(crate) switches_frames: bool,
    /// Whether `CALL` has passed exactly the parameters of a Python function that is not a generator.
    pub(crate) calls_directly: bool,
    /// Whether its last callee has only made a generator.
    pub(crate) makes_generator: bool,
    /// Whether it has called a Python function with starred arguments, which the runtime cannot do.
    pub(crate) needs_cpython: bool,
    /// Whether the instruction has freed an object that may have a finaliser.
    pub(crate) finalises: bool,
    /// Whether `STORE_ATTR` has found its attribute missing, and whether it or `STORE_DEREF` has found a value.
    pub(crate) adds_attribute: bool,
    pub(crate) replaces_attribute: bool,
}

impl Site {
    /// Compiled code has no entry here, so the instruction is observed.
    pub(crate) const NO_ENTRY: u16 = 0;
    /// An exit takes about as long as so many call-outs take longer than the form without foreign code.
    const RARE: u16 = 16;

    pub(crate) fn mostly_leaves(&self) -> bool {
        self.leaves > self.runs / 2
    }

    /// Returns whether the instruction needs foreign code too often for an exit.
    pub(crate) fn often_leaves(&self) -> bool {
        self.leaves > self.runs / Self::RARE
    }

    pub(crate) fn nearly_always_leaves(&self) -> bool {
        self.runs - self.leaves <= self.runs / Self::RARE
    }

    pub(crate) fn needs_entry(&self) -> bool {
        self.arrivals > self.runs / Self::RARE
    }
}

/// Compiled code returns the position of the next instruction, shifted by `BITS`, plus one of these reasons.
pub(crate) mod exit {
    pub(crate) const BITS: u32 = 3;

    /// The runtime has not ended where it was expected to. It has noted the position itself, in `stops.rs`.
    pub(crate) const NOTED: usize = 0;
    pub(crate) const FAILED_GUARD: usize = 1;
    /// The instruction is one of the fast loop's, but needs the driver.
    pub(crate) const TO_STEP: usize = 2;
    pub(crate) const TO_CPYTHON: usize = 3;
    /// There is no code for the instruction, or no way to reach that code.
    pub(crate) const TO_UNKNOWN: usize = 4;
    /// The caller must run this `RETURN_VALUE` or `YIELD_VALUE`.
    pub(crate) const RETURN: usize = 5;
    pub(crate) const YIELD: usize = 6;

    /// These two are whole results. The function has left its frame, and pushed its result to the previous one.
    pub(crate) const RETURNED: usize = 7;
    /// A direct call has changed nothing.
    pub(crate) const REFUSED: usize = 15;

    // Only the runtime has the other reasons.
    /// The instruction before this one is done, except that it may have left an object to free.
    pub(crate) const AFTER_STEP: usize = 8;
    pub(crate) const RAISED: usize = 9;
}

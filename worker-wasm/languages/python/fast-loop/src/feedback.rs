//! The contract between the interpreter and the crate `python-compiler`, which includes this file: what is noted about
//! warm code, and how compiled code says where it has stopped.
//!
//! Feedback holds no reference to any object, so it keeps nothing alive.

use crate::cpython::StackRef;

/// Longer code, and code with a larger frame, is never compiled.
pub(crate) const MAX_CODE_UNITS: usize = 4096;
pub(crate) const MAX_FRAME_WORDS: usize = 255;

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
    /// `enumerate`, `zip`, or an iterator of a dictionary.
    pub(crate) const KEEPING_ITERATOR: u16 = 1 << 10;
    pub(crate) const OTHER: u16 = 1 << 11;
    /// An addition to `LIST`, `TUPLE`, `STR` or the last two, for an object that only the stack refers to.
    pub(crate) const TEMPORARY: u16 = 1 << 12;

    pub(crate) const INTS: u16 = COMPACT_INT | WIDE_INT;
    pub(crate) const REALS: u16 = INTS | FLOAT;
}

/// The time that each form saves compared with the fast loop. The unit is a third of that loop's average instruction.
#[derive(Clone, Copy)]
pub(crate) enum Gain {
    Move = 2,
    Operation = 4,
    /// An addition to an operation that calls the runtime for most of its work.
    Call = -3,
    /// A call of a Python function has been inlined. The forms of its body count too.
    Inlining = 24,
    Step = -9,
    /// It includes the next entry.
    Exit = -24,
    /// The driver has run and observed an instruction that has no code.
    Observation = -30,
}

/// The part of a code object's record that the translator and compiled code know.
#[repr(C)]
pub(crate) struct Feedback {
    /// The address of the code object, which frees its record when it dies.
    pub(crate) code: usize,
    /// The translator makes a module only if the observed runs would have had this `Gain` in all.
    pub(crate) required_gain: i32,
    /// The `Gain` of the compiled function so far. It adds that of its forms, and the driver that of its exits.
    pub(crate) balance: i32,
    pub(crate) sites: [Site; 0],
}

/// The feedback of an instruction. A code object has one for each code unit, and `EXTENDED_ARG` has that of the
/// instruction which it extends.
#[repr(C)]
#[derive(Clone, Copy)]
pub(crate) struct Site {
    /// The number with which compiled code is entered here, or one of the constants below.
    pub(crate) entry: u16,
    /// The kinds of the topmost operands, the top first.
    pub(crate) kinds: [u16; 3],
    /// How often the instruction was observed.
    pub(crate) runs: u16,
    /// How many of those runs needed CPython or another frame.
    pub(crate) leaves: u16,
    /// The last callee: the definition of a built-in function, the version of a short Python function's code, or else
    /// an address. It is only ever compared.
    pub(crate) callee: u32,
    /// The number of references on the stack before the instruction.
    pub(crate) depth: u8,
    /// The code units to the instruction that followed a step, which may skip one. It is zero after a far jump.
    pub(crate) stride: u8,
    /// How often a guard has failed since the last compilation.
    pub(crate) failures: u8,
    /// The number of compilations in which the guards failed often.
    pub(crate) strikes: u8,
    /// Whether execution has come here from outside compiled code, so that an entry is needed.
    pub(crate) is_arrival: bool,
    /// Whether the instruction has entered or left a frame.
    pub(crate) switches_frames: bool,
    /// Whether the instruction has freed an object that may have a finaliser.
    pub(crate) finalises: bool,
    /// Whether `STORE_ATTR` has found its attribute missing.
    pub(crate) adds_attribute: bool,
}

impl Site {
    /// Compiled code has no entry here, so the instruction is observed.
    pub(crate) const NO_ENTRY: u16 = 0;
    /// Compiled code would exit at once, with `exit::TO_STEP`.
    pub(crate) const STEP: u16 = u16::MAX - 1;
    /// Compiled code would exit at once, with `exit::TO_CPYTHON`.
    pub(crate) const LEAVE: u16 = u16::MAX;

    pub(crate) fn mostly_leaves(&self) -> bool {
        self.leaves > self.runs / 2
    }
}

/// Compiled code returns the position of the next instruction, shifted by `BITS`, plus one of these reasons.
pub(crate) mod exit {
    pub(crate) const BITS: u32 = 3;

    /// `compiled_step` has not ended where it was expected to. It has noted the position itself.
    pub(crate) const AFTER_STEP: usize = 0;
    pub(crate) const FAILED_GUARD: usize = 1;
    /// The instruction is one of the fast loop's, but needs a complete frame.
    pub(crate) const TO_STEP: usize = 2;
    pub(crate) const TO_CPYTHON: usize = 3;
    /// There is no code for the instruction, or no way to reach that code.
    pub(crate) const TO_UNKNOWN: usize = 4;
}

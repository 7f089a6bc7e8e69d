//! The frame that stands for a C caller, and the way into CPython's interpreter for the frames above it.

use crate::coverage::case;
use crate::cpython::{CodeUnit, Frame, Object, StackRef, Thread};
use crate::dispatch::fast_loop;
use crate::handover::hand_over;
use crate::opcodes::{INTERPRETER_EXIT, units};
use crate::references::require;

/// More than the frames of `evaluate` and of CPython's interpreter take of the stack in linear memory.
const EVALUATE_BYTES: usize = 256;
const INTERPRETER_BYTES: usize = 8 << 10;

pub(crate) const MAX_DIRECT_ARGUMENTS: usize = 20;

/// The code of an `Entry`, which continues at its first instruction after a return, and at its last after a `yield`.
static EXITS: [CodeUnit; units::FOR_ITER + 1] = [const {
    CodeUnit {
        opcode: INTERPRETER_EXIT,
        argument: 0,
    }
}; _];

/// `_PyEntryFrame`: the frame that stands for the C caller, and receives the result.
#[repr(C)]
pub(crate) struct Entry {
    frame: Frame,
    pub(crate) result: StackRef,
    /// The arguments of a direct call. They also pad the structure,
    /// since `stack.js` estimates the depth of the engine's stack from linear memory.
    pub(crate) arguments: [StackRef; MAX_DIRECT_ARGUMENTS],
}

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    /// `mode` is 1 to throw an exception into `frame`. It can also be a frame from `frame` upwards, which the
    /// interpreter then continues as after a pause.
    #[link_name = "_PyEval_EvalFrameDefault"]
    pub(crate) fn original_evaluate(
        thread: *mut Thread,
        frame: *mut Frame,
        mode: usize,
    ) -> *mut Object;
}

// The linker replaces this with the module's global `stack_evalBoundary`, which `stack.js` describes.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    fn get_evaluation_boundary() -> usize;
}

#[inline(always)]
pub(crate) unsafe fn entry_frame(entry: *mut Entry, thread: *mut Thread) -> *mut Frame {
    let frame = &raw mut (*entry).frame;
    (*frame).code = StackRef::none();
    (*frame).previous = (*thread).current_frame;
    (*frame).instruction = EXITS.as_ptr().cast_mut();
    (*frame).stack_end = &raw mut (*entry).result;
    (*frame).return_offset = 0;
    (*frame).owner = Frame::OWNED_BY_INTERPRETER;
    (*frame).is_visited = 0;
    frame
}

#[inline(always)]
pub(crate) unsafe fn leave_entry(entry: *mut Entry, thread: *mut Thread) -> *mut Object {
    (*thread).current_frame = (*entry).frame.previous;
    (*entry).result.object()
}

/// Continues the thread's current frame, until the one above `entry` returns or yields.
#[inline(always)]
pub(crate) unsafe fn interpret(entry: *mut Entry, thread: *mut Thread) -> *mut Object {
    let (frame, below) = ((*thread).current_frame, &raw mut (*entry).frame);
    let next = fast_loop(thread, frame, (*frame).instruction, (*frame).stack_end);
    let current = (*thread).current_frame;
    if current == below {
        return case(leave_entry(entry, thread));
    }
    let mut first = current;
    while (*first).previous != below {
        first = (*first).previous;
    }
    (*thread).current_frame = (*below).previous;
    hand_over(thread, next);
    case(original_evaluate(thread, first, current.addr()))
}

/// Leaves unless the interpreter could start here. Once the loop has run, it is too late for a `RecursionError`.
#[inline(always)]
pub(crate) unsafe fn check_room(thread: *mut Thread, stack: usize) -> Option<()> {
    require((*thread).recursion_remaining > 0)?;
    require(stack > get_evaluation_boundary() + EVALUATE_BYTES)?;
    require(stack > (*thread).stack_limit + INTERPRETER_BYTES)
}

//! Shortcuts for C code that runs Python code, such as `sum` with a generator or `sorted` with a key.
//!
//! They start the loop directly. CPython's interpreter, whose prologue takes longer than such code, is entered only if the
//! loop leaves before the frame has returned or yielded.

use core::mem::MaybeUninit;

use crate::coverage::case;
use crate::cpython::{CodeUnit, Frame, Function, Object, StackRef, Thread, Tuple};
use crate::dispatch::fast_loop;
use crate::frames::push_frame_for_c;
use crate::handover::hand_over;
use crate::opcodes::{INTERPRETER_EXIT, units};
use crate::references::require;

/// More than the frames of `evaluate` and of CPython's interpreter take of the stack in linear memory.
const EVALUATE_BYTES: usize = 256;
const INTERPRETER_BYTES: usize = 8 << 10;
/// The bit of a vector call's count that is a flag.
const ARGUMENTS_OFFSET: usize = 1 << 31;

/// The code of an `Entry`, which continues at its first instruction after a return, and at its last after a `yield`.
static EXITS: [CodeUnit; units::FOR_ITER + 1] = [const {
    CodeUnit {
        opcode: INTERPRETER_EXIT,
        argument: 0,
    }
}; _];

/// `_PyEntryFrame`: the frame that stands for the C caller, and receives the result.
#[repr(C)]
struct Entry {
    frame: Frame,
    result: StackRef,
    /// `stack.js` estimates the depth of the engine's stack from that of the one in linear memory.
    _padding: [u8; 80],
}

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    /// `mode` is 1 to throw an exception into `frame`. It can also be a frame from `frame` upwards, which the
    /// interpreter then continues as after a pause.
    #[link_name = "_PyEval_EvalFrameDefault"]
    fn original_evaluate(thread: *mut Thread, frame: *mut Frame, mode: usize) -> *mut Object;
    #[link_name = "_PyFunction_Vectorcall"]
    fn original_call(
        function: *mut Function,
        arguments: *const *mut Object,
        count: usize,
        names: *const Tuple,
    ) -> *mut Object;
}

#[link(wasm_import_module = "pyodide")]
unsafe extern "C" {
    fn PyThreadState_GetUnchecked() -> *mut Thread;
}

// The linker replaces this with the module's global `stack_evalBoundary`, which `stack.js` describes.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    fn get_evaluation_boundary() -> usize;
}

#[unsafe(export_name = "replacement__PyFunction_Vectorcall")]
unsafe extern "C" fn call(
    function: *mut Function,
    arguments: *const *mut Object,
    count: usize,
    names: *const Tuple,
) -> *mut Object {
    let (thread, positional) = (PyThreadState_GetUnchecked(), count & !ARGUMENTS_OFFSET);
    if names.is_null()
        && let Some(frame) = push_frame_for_c(thread, function, arguments, positional)
    {
        return case(evaluate(thread, frame, 0));
    }
    original_call(function, arguments, count, names)
}

#[unsafe(export_name = "replacement__PyEval_EvalFrameDefault")]
#[inline(never)]
unsafe extern "C" fn evaluate(thread: *mut Thread, frame: *mut Frame, mode: usize) -> *mut Object {
    let mut entry = MaybeUninit::<Entry>::uninit();
    let entry = entry.as_mut_ptr();
    if mode != 0 || check_room(thread, entry.addr()).is_none() {
        return original_evaluate(thread, frame, mode);
    }
    let (caller, below) = ((*thread).current_frame, &raw mut (*entry).frame);
    (*below).code = StackRef::none();
    (*below).previous = caller;
    (*below).instruction = EXITS.as_ptr().cast_mut();
    (*below).stack_end = &raw mut (*entry).result;
    (*below).return_offset = 0;
    (*below).owner = Frame::OWNED_BY_INTERPRETER;
    (*below).is_visited = 0;
    (*frame).previous = below;
    (*thread).current_frame = frame;
    (*thread).recursion_remaining -= 1;

    let next = fast_loop(thread, frame, (*frame).instruction, (*frame).stack_end);
    let current = (&raw mut (*thread).current_frame).replace(caller);
    if current == below {
        return case((*entry).result.object());
    }
    hand_over(thread, next);
    case(original_evaluate(thread, frame, current.addr()))
}

/// Leaves unless the interpreter could start here. Once the loop has run, it is too late for a `RecursionError`.
#[inline(always)]
unsafe fn check_room(thread: *mut Thread, stack: usize) -> Option<()> {
    require((*thread).recursion_remaining > 0)?;
    require(stack > get_evaluation_boundary() + EVALUATE_BYTES)?;
    require(stack > (*thread).stack_limit + INTERPRETER_BYTES)
}

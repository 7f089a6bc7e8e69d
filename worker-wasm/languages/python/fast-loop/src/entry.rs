//! Shortcuts for C code that runs Python code, such as `sum` with a generator or `sorted` with a key.
//!
//! They start compiled code or the loop directly. CPython's interpreter, whose prologue takes longer than such code, is
//! entered only if the loop leaves before the frame has returned or yielded.

use core::ffi::c_void;
use core::mem::MaybeUninit;
use core::ptr::null_mut;

use crate::c_api::_PyGen_SetStopIterationValue;
use crate::calls::ARGUMENTS_OFFSET;
use crate::coverage::case;
use crate::cpython::{Frame, Function, Generator, NONE, Object, StackRef, Thread, Tuple};
use crate::direct_calls::call_directly;
use crate::entry_frames::{
    Entry, check_room, entry_frame, interpret, leave_entry, original_evaluate,
};
use crate::feedback::StackBudget;
use crate::frames::push_frame_for_c;
use crate::generators::{check_resumable, mark_executing};
use crate::machine::Machine;

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "gen_iternext"]
    fn original_next(generator: *mut Generator) -> *mut Object;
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

#[unsafe(export_name = "replacement__PyFunction_Vectorcall")]
unsafe extern "C" fn call(
    function: *mut Function,
    arguments: *const *mut Object,
    count: usize,
    names: *const Tuple,
) -> *mut Object {
    let (thread, positional) = (PyThreadState_GetUnchecked(), count & !ARGUMENTS_OFFSET);
    if names.is_null()
        && let Some(result) = call_directly(thread, function, arguments, positional)
    {
        return result;
    }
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
    if mode != 0 || check_room(thread, entry.as_ptr().addr()).is_none() {
        return original_evaluate(thread, frame, mode);
    }
    run_above(entry.as_mut_ptr(), thread, frame, null_mut())
}

/// The slot `tp_iternext` of generators.
#[unsafe(export_name = "replacement_gen_iternext")]
unsafe extern "C" fn next_of_generator(generator: *mut Generator) -> *mut Object {
    resume(generator, null_mut())
}

/// Returns a generator's next item that has not gone into `sink`, which is a `Sink` of `sums.rs` or null.
#[inline(never)]
pub(crate) unsafe fn resume(generator: *mut Generator, sink: *mut c_void) -> *mut Object {
    let (mut entry, thread) = (MaybeUninit::<Entry>::uninit(), PyThreadState_GetUnchecked());
    if check_resumable(generator)
        .and(check_room(thread, entry.as_ptr().addr()))
        .is_none()
    {
        return case(original_next(generator));
    }
    let frame = &raw mut (*generator).frame;
    *(*frame).stack_end = StackRef::none();
    (*frame).stack_end = (*frame).stack_end.add(1);
    mark_executing(thread, generator);
    let result = run_above(entry.as_mut_ptr(), thread, frame, sink);
    if result.is_null() || (*generator).state < Generator::EXECUTING {
        return result;
    }
    if result != NONE {
        _PyGen_SetStopIterationValue(result);
        case(StackRef::taken(result)).close();
    }
    null_mut()
}

/// Runs a frame that has passed `check_room`, until it returns or yields.
#[inline(always)]
unsafe fn run_above(
    entry: *mut Entry,
    thread: *mut Thread,
    frame: *mut Frame,
    sink: *mut c_void,
) -> *mut Object {
    (*frame).previous = entry_frame(entry, thread);
    (*thread).current_frame = frame;
    (*thread).recursion_remaining -= 1;
    match Machine::calling_out(thread, frame, (*frame).instruction)
        .run_compiled(StackBudget::FULL, sink)
    {
        Some(true) => leave_entry(entry, thread),
        _ => interpret(entry, thread),
    }
}

//! The note that compiled code and its runtime leave for the driver when they cannot go on.
//!
//! It belongs to the thread's current frame. That is the innermost one, since the compiled callers of a function that
//! stops all return too. No foreign code runs between the writing of a note and its reading.

use core::ptr::null_mut;

use crate::cpython::{Code, CodeUnit, Object};
use crate::feedback::exit;

pub(crate) struct Stop {
    /// One of `exit`, or `NOTED` if there is no note.
    pub(crate) reason: usize,
    /// The runtime always sets this, because compiled code also returns if it has expected another instruction.
    pub(crate) next: *mut CodeUnit,
    /// An object that must be freed once the frame is complete, or null.
    pub(crate) dying: *mut Object,
}

pub(crate) static mut STOP: Stop = unsafe { core::mem::zeroed() };

#[inline(always)]
pub(crate) unsafe fn is_stopped() -> bool {
    STOP.reason != exit::NOTED
}

/// Leaves a note. Returns the null with which the runtime tells compiled code to return.
#[inline(always)]
pub(crate) unsafe fn stop(reason: usize, next: *mut CodeUnit) -> *mut CodeUnit {
    (STOP.reason, STOP.next) = (reason, next);
    null_mut()
}

/// Lets compiled code continue at `next`.
#[inline(always)]
pub(crate) unsafe fn go_on(next: *mut CodeUnit) -> *mut CodeUnit {
    STOP.next = next;
    next
}

/// Leaves a note of what the compiled function of `code` has returned, unless there is one already.
#[inline(always)]
pub(crate) unsafe fn note_exit(code: *mut Code, result: usize) -> *mut CodeUnit {
    match result % (1 << exit::BITS) {
        exit::NOTED if is_stopped() => null_mut(),
        exit::NOTED => stop(exit::AFTER_STEP, STOP.next),
        reason => stop(reason, position_of(code, result)),
    }
}

#[inline(always)]
pub(crate) unsafe fn position_of(code: *mut Code, result: usize) -> *mut CodeUnit {
    Code::start(code).add(result >> exit::BITS)
}

#[inline(always)]
pub(crate) unsafe fn take_reason() -> usize {
    (&raw mut STOP.reason).replace(exit::NOTED)
}

/// Frees the noted object, if there is one. That can run its finaliser.
#[inline(always)]
pub(crate) unsafe fn free_dying() {
    let dying = (&raw mut STOP.dying).replace(null_mut());
    if !dying.is_null() {
        (*dying).count = 0;
        crate::cpython::_Py_Dealloc(dying);
    }
}

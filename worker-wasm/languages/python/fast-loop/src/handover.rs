//! The state that `entry.rs` passes to CPython's interpreter, when the loop has left a frame that started without it.
//!
//! The interpreter's prologue would check the recursion limit a second time. It also continues at the frame's last
//! instruction, which must stay there for a tracer. But it calls the loop before it runs any, and that puts both right.

use core::ptr::null_mut;

use crate::cpython::{CodeUnit, Thread};
use crate::references::require;

struct Handover {
    /// Null except during the interpreter's prologue.
    next: *mut CodeUnit,
    recursion_remaining: i32,
}

static mut HANDOVER: Handover = unsafe { core::mem::zeroed() };

/// The interpreter must start next.
#[inline(always)]
pub(crate) unsafe fn hand_over(thread: *mut Thread, next: *mut CodeUnit) {
    HANDOVER = Handover {
        next,
        recursion_remaining: (&raw mut (*thread).recursion_remaining).replace(1),
    };
}

/// Returns the instruction that CPython must run, if its interpreter has just started after `hand_over`.
#[inline(always)]
pub(crate) unsafe fn take_handover(thread: *mut Thread) -> Option<*mut CodeUnit> {
    require(!HANDOVER.next.is_null())?;
    (*thread).recursion_remaining = HANDOVER.recursion_remaining;
    Some((&raw mut HANDOVER.next).replace(null_mut()))
}

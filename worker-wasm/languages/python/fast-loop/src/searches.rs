//! The loops into which CPython turns `all` and `any` of a generator expression.
//!
//! Such a loop only tests each value, and asks for the next. So a compiled generator need not yield a number that the loop
//! would pass over.

use crate::cpython::{Frame, Generator};
use crate::opcodes::*;
use crate::references::require;

/// The positions of the loop's instructions after its `FOR_ITER`, and its length.
const TEST: usize = units::FOR_ITER;
const BRANCH: usize = TEST + units::TO_BOOL;
const JUMP: usize = BRANCH + units::POP_JUMP + 1;
const LENGTH: usize = JUMP + units::JUMP_BACKWARD;

/// Returns the truth value that is passed over, if such a loop has resumed the generator that owns `frame`.
///
/// A loop that a tracer watches has other opcodes.
#[inline(always)]
pub(crate) unsafe fn ignored_truth(frame: *mut Frame) -> Option<bool> {
    let caller = (*frame).previous;
    require((*caller).owner <= Frame::OWNED_BY_GENERATOR)?;
    let unit = |position| &*(*caller).instruction.add(position);
    require(matches!(unit(0).opcode, FOR_ITER | FOR_ITER_GEN))?;
    let iterator = (*(*caller).stack_end.sub(1)).object();
    require(iterator.addr() + core::mem::offset_of!(Generator, frame) == frame.addr())?;
    require(matches!(
        unit(TEST).opcode,
        TO_BOOL | TO_BOOL_ALWAYS_TRUE..=TO_BOOL_STR
    ))?;
    let truth = match unit(BRANCH).opcode {
        POP_JUMP_IF_FALSE => true,
        POP_JUMP_IF_TRUE => false,
        _ => return None,
    };
    require(unit(JUMP - 1).opcode == NOT_TAKEN)?;
    require(matches!(
        unit(JUMP).opcode,
        JUMP_BACKWARD | JUMP_BACKWARD_NO_JIT
    ))?;
    (usize::from(unit(JUMP).argument) == LENGTH).then_some(truth)
}

#[unsafe(export_name = "compiled_feed_truth")]
unsafe extern "C" fn feed_truth(frame: *mut Frame, truth: bool) -> bool {
    ignored_truth(frame) == Some(truth)
}

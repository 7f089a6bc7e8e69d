//! Instructions that resume and suspend generators and coroutines.

use core::mem::offset_of;
use core::ptr::null_mut;

use crate::cpython::{COROUTINE, GENERATOR, Generator, StackRef, interpreter};
use crate::machine::Machine;
use crate::opcodes::units;
use crate::references::{exactly, require};

/// Leaves if `generator` is running or has ended.
#[inline(always)]
unsafe fn check_resumable(generator: *mut Generator) -> Option<()> {
    require((*generator).state < Generator::EXECUTING && (*interpreter()).frame_evaluator == 0)
}

impl Machine {
    #[inline(always)]
    unsafe fn resume_with(&mut self, generator: *mut Generator, value: StackRef) -> Option<()> {
        (*generator).state = Generator::EXECUTING;
        (*generator).handled.previous = (*self.thread).handled;
        (*self.thread).handled = &raw mut (*generator).handled;
        // `SEND` has the same length.
        let after_loop = units::FOR_ITER + self.argument();
        self.enter(&raw mut (*generator).frame, after_loop);
        self.push(value);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn next_of_generator(&mut self) -> Option<()> {
        let generator = exactly::<Generator>(self.top().object(), GENERATOR)?;
        check_resumable(generator)?;
        self.resume_with(generator, StackRef::none())
    }

    /// Runs a step of `yield from` or `await`.
    #[inline(always)]
    pub(crate) unsafe fn send(&mut self) -> Option<()> {
        let [receiver, value] = self.operands();
        let class = (*receiver.object()).class;
        require(class == GENERATOR || class == COROUTINE)?;
        check_resumable(receiver.object().cast())?;
        self.discard(1);
        self.resume_with(receiver.object().cast(), value.owned())
    }

    /// Removes the generator that has returned to `yield from` or `await`.
    #[inline(always)]
    pub(crate) unsafe fn end_sending(&mut self) -> Option<()> {
        let [receiver, result] = self.operands();
        self.replace::<2>(result);
        self.release_last(receiver);
        self.advance(1)
    }

    /// Removes what a generator has returned to a loop. For tracers, this instruction does not count.
    #[inline(always)]
    pub(crate) unsafe fn end_loop(&mut self) -> Option<()> {
        require(!self.top().is_counted())?;
        self.discard(1);
        self.next = self.next.add(1);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn yield_value(&mut self) -> Option<()> {
        let frame = self.frame;
        let generator = frame
            .byte_sub(offset_of!(Generator, frame))
            .cast::<Generator>();
        let result = self.top().owned();
        (*generator).state = Generator::SUSPENDED + self.argument() as i8;
        (*frame).instruction = self.next.add(1);
        (*frame).stack_end = self.slot(1);
        (*self.thread).handled = (*generator).handled.previous;
        (*generator).handled.previous = null_mut();
        self.go_back(units::FOR_ITER, result);
        (*frame).previous = null_mut();
        Some(())
    }
}

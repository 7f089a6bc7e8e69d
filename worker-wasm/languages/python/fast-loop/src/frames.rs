//! Instructions that enter and leave the frames of Python functions and generators.

use core::mem::offset_of;
use core::ptr::null_mut;

use crate::cpython::{FUNCTION, Frame, Function, GENERATOR, Generator, StackRef, interpreter};
use crate::machine::Machine;
use crate::opcodes::units;
use crate::references::{exactly, items_of, require};

/// The code unit of a call's inline cache that has the function's version.
const FUNCTION_VERSION: usize = 2;

impl Machine {
    /// Suspends the current frame at its current instruction, and continues `callee` above it.
    #[inline(always)]
    unsafe fn enter(&mut self, callee: *mut Frame, return_offset: usize) {
        let caller = self.frame;
        (*caller).instruction = self.next;
        (*caller).stack_end = self.stack_end();
        (*caller).return_offset = return_offset as u16;
        (*callee).previous = caller;
        (*self.thread).recursion_remaining -= 1;
        self.switch_to(callee, 0);
    }

    /// Continues the previous frame, `offset` code units after its instruction, with `result` on its stack.
    #[inline(always)]
    unsafe fn go_back(&mut self, offset: usize, result: StackRef) {
        (*self.thread).recursion_remaining += 1;
        self.switch_to((*self.frame).previous, offset);
        self.push(result);
    }

    #[inline(always)]
    unsafe fn switch_to(&mut self, frame: *mut Frame, offset: usize) {
        self.frame = frame;
        self.next = (*frame).instruction.add(offset);
        self.set_stack_end((*frame).stack_end);
        (*self.thread).current_frame = frame;
    }

    /// Calls a Python function with one positional argument for each parameter.
    #[inline(always)]
    pub(crate) unsafe fn call_function(&mut self) -> Option<()> {
        let thread = self.thread;
        // The callable is followed by `self` or null, and by the arguments.
        let operands = self.slot(self.argument() + 2);
        let callable = *operands;
        let function = exactly::<Function>(callable.object(), FUNCTION)?;
        require((*function).version == self.cached::<u32>(FUNCTION_VERSION))?;
        let code = (*function).code;
        let has_self = usize::from(*operands.add(1) != StackRef::NULL);
        let count = self.argument() + has_self;
        require((*code).argument_count == count && (*interpreter()).frame_evaluator == 0)?;
        let start = (*thread).frames_end;
        let end = start.wrapping_add((*code).frame_words);
        require(end < (*thread).frames_limit && (*thread).recursion_remaining > 1)?;

        (*thread).frames_end = end;
        let frame = start.cast::<Frame>();
        let variables = (&raw mut (*frame).variables).cast::<StackRef>();
        (*frame).code = StackRef::new(code.cast());
        (*frame).function = callable;
        (*frame).globals = (*function).globals;
        (*frame).builtins = (*function).builtins;
        (*frame).locals_mapping = null_mut();
        (*frame).frame_object = null_mut();
        (*frame).instruction = (&raw mut (*code).instructions).cast();
        (*frame).stack_end = variables.add((*code).variable_count);
        (*frame).return_offset = 0;
        (*frame).owner = Frame::OWNED_BY_THREAD;
        (*frame).is_visited = 0;
        // Volatile, because `memory.copy` and `memory.fill` are slow for a few words.
        let arguments = operands.add(2 - has_self);
        for index in 0..count {
            variables.add(index).write_volatile(*arguments.add(index));
        }
        for index in count..(*code).variable_count {
            variables.add(index).write_volatile(StackRef::NULL);
        }
        self.set_stack_end(operands);
        self.enter(frame, units::CALL);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn copy_free_variables(&mut self) -> Option<()> {
        let function = (*self.frame).function.object().cast::<Function>();
        let (cells, count) = (items_of((*function).closure), self.argument());
        let variables = self.variable((*self.code()).variable_count - count);
        for index in 0..count {
            *variables.add(index) = StackRef::new(*cells.add(index));
        }
        self.advance(1)
    }

    /// Starts a function, or continues after a `yield`. Leaves for an event, or if the code must be instrumented.
    #[inline(always)]
    pub(crate) unsafe fn resume(&mut self) -> Option<()> {
        require((*self.thread).eval_breaker == (*self.code()).instrumentation_version)?;
        self.count_towards_pause()?;
        self.advance(1)
    }

    /// Returns from a function whose frame nothing else refers to.
    ///
    /// This is the one instruction that can leave after a change. It releases the variables in CPython's order, and
    /// empties each. So if one needs CPython, that continues with the work that remains.
    #[inline(always)]
    pub(crate) unsafe fn return_value(&mut self) -> Option<()> {
        let (thread, frame) = (self.thread, self.frame);
        require((*frame).owner == Frame::OWNED_BY_THREAD)?;
        require((*frame).frame_object.is_null() && (*frame).locals_mapping.is_null())?;
        require(frame != &raw mut (*(*thread).frame_chunk).first_frame)?;

        let result = self.top().owned();
        self.replace::<1>(result);
        let mut variable = self.slot(1);
        while variable > self.variable(0) {
            variable = variable.sub(1);
            let value = *variable;
            if value.is_counted() {
                value.check_release_deep([])?;
                value.release_deep();
                *variable = StackRef::NULL;
            }
        }
        let (function, code) = ((*frame).function, (*frame).code);
        function.check_shared()?;
        code.check_shared()?;
        function.release_shared();
        code.release_shared();
        (*thread).frames_end = frame.cast();
        self.go_back((*(*frame).previous).return_offset.into(), result);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn next_of_generator(&mut self) -> Option<()> {
        let generator = exactly::<Generator>(self.top().object(), GENERATOR)?;
        require((*generator).state < Generator::EXECUTING)?;
        require((*interpreter()).frame_evaluator == 0)?;
        (*generator).state = Generator::EXECUTING;
        (*generator).handled.previous = (*self.thread).handled;
        (*self.thread).handled = &raw mut (*generator).handled;
        self.enter(
            &raw mut (*generator).frame,
            units::FOR_ITER + self.argument(),
        );
        self.push(StackRef::none());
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
        // `SEND` has the same length.
        self.go_back(units::FOR_ITER, result);
        (*frame).previous = null_mut();
        Some(())
    }
}

//! Instructions that enter and leave the frames of Python functions.

use core::ptr::null_mut;

use crate::attributes::DESCRIPTOR;
use crate::coverage::case;
use crate::cpython::{Code, FUNCTION, Frame, Function, StackRef, interpreter};
use crate::machine::{Machine, variables_of};
use crate::opcodes::units;
use crate::references::{exactly, items_of, require};

/// The code unit of a call's inline cache that has the function's version.
const FUNCTION_VERSION: usize = 2;

impl Machine {
    /// Suspends the current frame at its current instruction, and continues `callee` above it.
    #[inline(always)]
    pub(crate) unsafe fn enter(&mut self, callee: *mut Frame, return_offset: usize) {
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
    pub(crate) unsafe fn go_back(&mut self, offset: usize, result: StackRef) {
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

    /// Leaves unless a frame of `code` fits into the thread's memory for frames, and within its recursion limit.
    #[inline(always)]
    unsafe fn check_room_for(&self, code: *mut Code) -> Option<()> {
        let thread = self.thread;
        require((*interpreter()).frame_evaluator == 0)?;
        require((*thread).frames_end.wrapping_add((*code).frame_words) < (*thread).frames_limit)?;
        require((*thread).recursion_remaining > 1)
    }

    /// Adds a frame that has passed `check_room_for`, and moves `callable` and `count` references into it.
    #[inline(always)]
    unsafe fn push_frame(
        &mut self,
        callable: StackRef,
        arguments: *const StackRef,
        count: usize,
    ) -> *mut Frame {
        let function = callable.object().cast::<Function>();
        let (code, frame) = ((*function).code, (*self.thread).frames_end.cast::<Frame>());
        let variables = variables_of(frame);
        (*self.thread).frames_end = frame.cast::<StackRef>().add((*code).frame_words);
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
        for index in 0..count {
            variables.add(index).write_volatile(*arguments.add(index));
        }
        for index in count..(*code).variable_count {
            variables.add(index).write_volatile(StackRef::NULL);
        }
        frame
    }

    /// Calls a Python function with positional arguments. If it `takes_defaults`, the last ones may be missing.
    #[inline(always)]
    pub(crate) unsafe fn call_function(&mut self, takes_defaults: bool) -> Option<()> {
        // The callable is followed by `self` or null, and by the arguments.
        let operands = self.slot(self.argument() + 2);
        let function = exactly::<Function>((*operands).object(), FUNCTION)?;
        require((*function).version == self.cached::<u32>(FUNCTION_VERSION))?;
        let (code, defaults) = ((*function).code, (*function).defaults);
        let has_self = usize::from(*operands.add(1) != StackRef::NULL);
        let count = self.argument() + has_self;
        if takes_defaults {
            require(has_only_positional_parameters(code) && !defaults.is_null())?;
            require((*code).argument_count.checked_sub(count)? <= (*defaults).length)?;
        } else {
            require((*code).argument_count == count)?;
        }
        self.check_room_for(code)?;

        let frame = self.push_frame(*operands, operands.add(2 - has_self), count);
        if takes_defaults {
            let end = items_of(defaults).add((*defaults).length);
            for index in count..(*code).argument_count {
                let default = *end.sub((*code).argument_count - index);
                *variables_of(frame).add(index) = case(StackRef::new(default));
            }
        }
        self.set_stack_end(operands);
        self.enter(frame, units::CALL);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn call_getter(&mut self) -> Option<()> {
        self.known_owner()?;
        let getter = self.cached::<*mut Function>(DESCRIPTOR);
        let code = (*getter).code;
        require(has_only_positional_parameters(code) && (*code).argument_count == 1)?;
        self.check_room_for(code)?;
        let frame = self.push_frame(StackRef::new(getter.cast()), self.slot(1), 1);
        self.discard(1);
        self.enter(frame, units::LOAD_ATTR);
        Some(())
    }

    /// Removes the result of `__init__`.
    #[inline(always)]
    pub(crate) unsafe fn end_initialiser(&mut self) -> Option<()> {
        require(self.top() == StackRef::none())?;
        self.discard(1);
        self.advance(1)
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
}

#[inline(always)]
unsafe fn has_only_positional_parameters(code: *mut Code) -> bool {
    let kind = (*code).flags & (Code::HAS_FAST_VARIABLES | Code::HAS_STARRED_PARAMETERS);
    kind == Code::HAS_FAST_VARIABLES && (*code).keyword_only_count == 0
}

//! Instructions that enter and leave the frames of Python functions.

use core::ptr::null_mut;

use crate::coverage::case;
use crate::cpython::cache::DESCRIPTOR;
use crate::cpython::unexported::AFTER_INIT;
use crate::cpython::{
    _PyEval_FrameClearAndPop, BOUND_METHOD, BoundMethod, Code, FUNCTION, Frame, Function, Object,
    StackRef, Thread, Type, interpreter,
};
use crate::instances::{new_instance, new_slotted_instance};
use crate::machine::{Machine, variables_of};
use crate::opcodes::{RESUME_CHECK, units};
use crate::references::{exactly, items_of, require};

/// The code unit of a call's inline cache that has the version of the function or class.
const CALLEE_VERSION: usize = 2;
/// A call adds as much heat as a loop of so many code units.
const CALL_HEAT: usize = 48;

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
        self.jump_to((*frame).instruction.add(offset));
        self.set_stack_end((*frame).stack_end);
        (*self.thread).current_frame = frame;
    }

    /// Leaves unless frames of `codes` fit into the thread's memory for frames, and within its recursion limit.
    #[inline(always)]
    unsafe fn check_room_for<const N: usize>(&self, codes: [*mut Code; N]) -> Option<()> {
        let thread = self.thread;
        let words = codes.iter().map(|it| (**it).frame_words).sum();
        require((*interpreter()).frame_evaluator == 0)?;
        require((*thread).frames_end.wrapping_add(words) < (*thread).frames_limit)?;
        require((*thread).recursion_remaining > N as i32)
    }

    /// Adds a frame of `code`, whose globals and variables the caller must set.
    #[inline(always)]
    unsafe fn push_bare_frame(&mut self, code: *mut Code, callable: StackRef) -> *mut Frame {
        let frame = (*self.thread).frames_end.cast::<Frame>();
        (*self.thread).frames_end = frame.cast::<StackRef>().add((*code).frame_words);
        (*frame).code = StackRef::new(code.cast());
        (*frame).function = callable;
        (*frame).locals_mapping = null_mut();
        (*frame).frame_object = null_mut();
        (*frame).instruction = Code::start(code);
        (*frame).stack_end = variables_of(frame).add((*code).variable_count);
        (*frame).return_offset = 0;
        (*frame).owner = Frame::OWNED_BY_THREAD;
        (*frame).is_visited = 0;
        frame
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
        let code = (*function).code;
        let frame = self.push_bare_frame(code, callable);
        let variables = variables_of(frame);
        (*frame).globals = (*function).globals;
        (*frame).builtins = (*function).builtins;
        // Volatile, because `memory.copy` and `memory.fill` are slow for a few words.
        for index in 0..count {
            variables.add(index).write_volatile(*arguments.add(index));
        }
        for index in count..(*code).variable_count {
            variables.add(index).write_volatile(StackRef::NULL);
        }
        frame
    }

    /// Adds the frame for a call with positional arguments, and moves the references into it.
    #[inline(always)]
    pub(crate) unsafe fn push_plain_frame(
        &mut self,
        callable: StackRef,
        arguments: *const StackRef,
        count: usize,
    ) -> Option<*mut Frame> {
        let function = callable.object().cast::<Function>();
        check_positional(function, count)?;
        self.check_room_for([(*function).code])?;
        let frame = self.push_frame(callable, arguments, count);
        add_defaults(frame, function, count);
        Some(frame)
    }

    /// Returns the function for which the instruction was specialised.
    #[inline(always)]
    unsafe fn known_function(&self, callable: *mut Object) -> Option<*mut Function> {
        let function = exactly::<Function>(callable, FUNCTION)?;
        require((*function).version == self.cached::<u32>(CALLEE_VERSION))?;
        Some(function)
    }

    /// Calls a Python function with positional arguments. If it `takes_defaults`, the last ones may be missing.
    #[inline(always)]
    pub(crate) unsafe fn call_function(&mut self, takes_defaults: bool) -> Option<()> {
        // The callable is followed by `self` or null, and by the arguments.
        let operands = self.slot(self.argument() + 2);
        let function = self.known_function((*operands).object())?;
        let has_self = usize::from(*operands.add(1) != StackRef::NULL);
        let count = self.argument() + has_self;
        match takes_defaults {
            true => check_positional(function, count)?,
            false => require((*(*function).code).argument_count == count)?,
        }
        self.check_room_for([(*function).code])?;

        let frame = self.push_frame(*operands, operands.add(2 - has_self), count);
        if takes_defaults {
            add_defaults(frame, function, count);
        }
        self.set_stack_end(operands);
        self.enter(frame, units::CALL);
        self.then(
            RESUME_CHECK,
            #[inline(always)]
            |it| case(it.resume()),
        )
    }

    #[inline(always)]
    pub(crate) unsafe fn call_bound_method(&mut self) -> Option<()> {
        let (operands, count) = (self.slot(self.argument() + 2), self.argument() + 1);
        let callable = *operands;
        let method = exactly::<BoundMethod>(callable.object(), BOUND_METHOD)?;
        let function = self.known_function((*method).function)?;
        require(*operands.add(1) == StackRef::NULL)?;
        check_positional(function, count)?;
        callable.check_shared()?;
        self.check_room_for([(*function).code])?;

        *operands.add(1) = StackRef::new((*method).receiver);
        let frame = self.push_frame(StackRef::new(function.cast()), operands.add(1), count);
        add_defaults(frame, function, count);
        callable.release_shared();
        self.set_stack_end(operands);
        self.enter(frame, units::CALL);
        Some(())
    }

    /// Creates an instance, and enters its `__init__` above a frame that will return the instance.
    #[inline(always)]
    pub(crate) unsafe fn call_class(&mut self) -> Option<()> {
        let (operands, count) = (self.slot(self.argument() + 2), self.argument() + 1);
        let callable = *operands;
        let class = callable.object().cast::<Type>();
        require((*(*callable.object()).class).flags & Type::IS_TYPE != 0)?;
        require((*class).version == self.cached::<u32>(CALLEE_VERSION))?;
        require(*operands.add(1) == StackRef::NULL)?;
        let function = (*class).initialiser;
        check_positional(function, count)?;
        self.check_room_for([AFTER_INIT, (*function).code])?;
        let instance = new_instance(class).or_else(|| new_slotted_instance(class))?;
        callable.release_shared();

        let between = self.push_bare_frame(AFTER_INIT, StackRef::none());
        *operands.add(1) = instance;
        let frame = self.push_frame(StackRef::new(function.cast()), operands.add(1), count);
        add_defaults(frame, function, count);
        self.set_stack_end(operands);
        self.enter(between, units::CALL);
        self.push(instance.duplicate());
        self.enter(frame, 0);
        Some(())
    }

    /// Calls the `__getitem__` of a Python class.
    #[inline(always)]
    pub(crate) unsafe fn call_item_getter(&mut self) -> Option<()> {
        let [container, _] = self.operands();
        let class = (*container.object()).class;
        require((*class).flags & Type::IS_ON_HEAP != 0)?;
        let getter = (*class).item_getter;
        require(!getter.is_null() && (*getter).version == (*class).item_getter_version)?;
        self.check_room_for([(*getter).code])?;
        let frame = self.push_frame(StackRef::new(getter.cast()), self.slot(2), 2);
        self.discard(2);
        self.enter(frame, units::BINARY_OP);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn call_getter(&mut self) -> Option<()> {
        self.known_owner()?;
        let getter = self.cached::<*mut Function>(DESCRIPTOR);
        let code = (*getter).code;
        require((*code).has_only_positional_parameters() && (*code).argument_count == 1)?;
        self.check_room_for([code])?;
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
        self.warm_up(CALL_HEAT)?;
        self.advance_and_borrow(1)
    }

    /// Leaves unless the frame ends by lowering the thread's `frames_end`.
    #[inline(always)]
    pub(crate) unsafe fn check_can_pop_frame(&self) -> Option<()> {
        let frame = self.frame;
        require((*frame).owner == Frame::OWNED_BY_THREAD)?;
        require((*frame).frame_object.is_null() && (*frame).locals_mapping.is_null())?;
        require(frame != &raw mut (*(*self.thread).frame_chunk).first_frame)
    }

    /// Returns from a function whose frame nothing else refers to, and whose variables keep only numbers alive.
    ///
    /// This method can return `None` after a change. It releases the variables in CPython's order and empties each, so
    /// `return_and_clear` can continue with the first one that frees another kind of object.
    #[inline(always)]
    pub(crate) unsafe fn return_value(&mut self) -> Option<()> {
        let (thread, frame) = (self.thread, self.frame);
        self.check_can_pop_frame()?;

        let result = self.top().owned();
        self.replace::<1>(result);
        let mut variable = self.slot(1);
        while variable > self.variable(0) {
            variable = variable.sub(1);
            let value = *variable;
            if value.is_counted() {
                value.check_release([])?;
                value.release();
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

    /// Returns from any frame. CPython clears it, which can run finalisers.
    #[inline(always)]
    pub(crate) unsafe fn return_and_clear(&mut self) -> Option<()> {
        let (thread, frame, result) = (self.thread, self.frame, self.top().owned());
        let caller = (*frame).previous;
        (*frame).instruction = self.next;
        (*frame).stack_end = self.slot(1);
        (*thread).recursion_remaining += 1;
        (*thread).current_frame = caller;
        _PyEval_FrameClearAndPop(thread, frame);
        self.switch_to(caller, (*caller).return_offset.into());
        self.push(result);
        Some(())
    }
}

/// Adds the frame for a call from C, which keeps its own references.
#[inline(always)]
pub(crate) unsafe fn push_frame_for_c(
    thread: *mut Thread,
    function: *mut Function,
    arguments: *const *mut Object,
    count: usize,
) -> Option<*mut Frame> {
    let mut machine = Machine::new(thread, null_mut(), null_mut(), null_mut());
    check_positional(function, count)?;
    machine.check_room_for([(*function).code])?;
    let frame = machine.push_frame(StackRef::new(function.cast()), arguments.cast(), count);
    for index in 0..count {
        *variables_of(frame).add(index) = StackRef::new(*arguments.add(index));
    }
    add_defaults(frame, function, count);
    Some(frame)
}

/// Leaves unless `count` positional arguments and the defaults fill the parameters of `function`.
#[inline(always)]
unsafe fn check_positional(function: *mut Function, count: usize) -> Option<()> {
    let (code, defaults) = ((*function).code, (*function).defaults);
    require((*code).has_only_positional_parameters())?;
    let missing = (*code).argument_count.checked_sub(count)?;
    require(missing == 0 || !defaults.is_null() && missing <= (*defaults).length)
}

/// Sets the parameters after the first `count`.
#[inline(always)]
unsafe fn add_defaults(frame: *mut Frame, function: *mut Function, count: usize) {
    let (parameters, defaults) = ((*(*function).code).argument_count, (*function).defaults);
    for index in count..parameters {
        let default = *items_of(defaults).add((*defaults).length - (parameters - index));
        *variables_of(frame).add(index) = case(StackRef::new(default));
    }
}

//! Instructions that create, resume and suspend generators and coroutines.

use core::mem::offset_of;
use core::ptr::null_mut;

use crate::collector::{check_can_track, track};
use crate::coverage::case;
use crate::cpython::unexported::CALL_FUNCTION;
use crate::cpython::{
    COROUTINE, Code, CodeUnit, FUNCTION, Frame, Function, GENERATOR, Generator, HandledException,
    Links, StackRef, Thread, interpreter,
};
use crate::creation::allocate;
use crate::machine::{Machine, variables_of};
use crate::opcodes::{COPY_FREE_VARS, JUMP_BACKWARD_NO_JIT, POP_TOP, RETURN_GENERATOR, units};
use crate::references::{exactly, items_of, require};

/// Leaves if `generator` is running or has ended.
#[inline(always)]
pub(crate) unsafe fn check_resumable(generator: *mut Generator) -> Option<()> {
    require((*generator).state < Generator::EXECUTING && (*interpreter()).frame_evaluator == 0)
}

#[inline(always)]
pub(crate) unsafe fn mark_executing(thread: *mut Thread, generator: *mut Generator) {
    (*generator).state = Generator::EXECUTING;
    (*generator).handled.previous = (*thread).handled;
    (*thread).handled = &raw mut (*generator).handled;
}

/// Returns the number of free variables, and the instruction after `RETURN_GENERATOR`. Leaves if the code is not a
/// generator's, or does more before that.
#[inline(always)]
pub(crate) unsafe fn generator_prologue(code: *mut Code) -> Option<(usize, *mut CodeUnit)> {
    require((*code).flags & Code::SUSPENDS == Code::IS_GENERATOR)?;
    let first = Code::start(code);
    let (cells, next) = match (*first).opcode {
        COPY_FREE_VARS => ((*first).argument.into(), first.add(1)),
        _ => (0, first),
    };
    require((*next).opcode == RETURN_GENERATOR)?;
    Some((cells, next.add(1)))
}

/// Returns an untracked generator, whose frame the caller must set.
#[inline(always)]
unsafe fn new_generator(function: *mut Function) -> Option<*mut Generator> {
    check_can_track(1)?;
    let frame_bytes = (*(*function).code).frame_words * size_of::<StackRef>();
    let generator =
        allocate::<Links, Generator>(GENERATOR, offset_of!(Generator, frame) + frame_bytes)?;
    (*generator).weak_references = null_mut();
    (*generator).name = StackRef::new((*function).name).object();
    (*generator).qualified_name = StackRef::new((*function).qualified_name).object();
    (*generator).handled = HandledException {
        value: null_mut(),
        previous: null_mut(),
    };
    (*generator).state = Generator::CREATED;
    Some(generator)
}

impl Machine {
    /// Calls a generator function without cells of its own, such as that of a generator expression. Its frame starts in
    /// the generator.
    #[inline(always)]
    pub(crate) unsafe fn call_generator_function(&mut self) -> Option<()> {
        let operands = self.slot(self.argument() + 2);
        let function = exactly::<Function>((*operands).object(), FUNCTION)?;
        let (code, has_self) = (
            (*function).code,
            usize::from(*operands.add(1) != StackRef::NULL),
        );
        let (cells, start) = generator_prologue(code)?;
        let count = self.argument() + has_self;
        require((*code).has_only_positional_parameters() && (*code).argument_count == count)?;
        require((*function).call == CALL_FUNCTION && (*self.thread).recursion_remaining > 1)?;
        let generator = new_generator(function)?;

        let frame = &raw mut (*generator).frame;
        let (variables, first_cell) = (variables_of(frame), (*code).variable_count - cells);
        frame.write(Frame {
            code: StackRef::new(code.cast()),
            previous: null_mut(),
            function: (*operands).owned(),
            globals: (*function).globals,
            builtins: (*function).builtins,
            locals_mapping: null_mut(),
            frame_object: null_mut(),
            instruction: start,
            stack_end: variables.add((*code).variable_count),
            return_offset: 0,
            owner: Frame::OWNED_BY_GENERATOR,
            is_visited: 0,
            variables: [],
        });
        for index in 0..(*code).variable_count {
            *variables.add(index) = match index {
                _ if index < count => (*operands.add(2 - has_self + index)).owned(),
                _ if index < first_cell => StackRef::NULL,
                _ => StackRef::new(*items_of((*function).closure).add(index - first_cell)),
            };
        }
        track(generator.cast());
        self.set_stack_end(operands);
        self.push(StackRef(generator.addr()));
        self.advance(units::CALL)
    }

    /// Moves the frame into a new generator, and returns that.
    #[inline(always)]
    pub(crate) unsafe fn return_generator(&mut self) -> Option<()> {
        let (frame, code) = (self.frame, self.code());
        let function = (*frame).function.object().cast::<Function>();
        let kind = (*code).flags & (Code::IS_GENERATOR | Code::IS_ASYNCHRONOUS);
        require(kind == Code::IS_GENERATOR && (*function).code == code)?;
        self.check_can_pop_frame()?;
        let generator = new_generator(function)?;
        let moved = &raw mut (*generator).frame;
        let count = self.stack_end().offset_from_unsigned(variables_of(frame));
        moved.write(Frame {
            code: (*frame).code.owned(),
            previous: null_mut(),
            function: (*frame).function.owned(),
            instruction: self.next.add(1),
            stack_end: variables_of(moved).add(count),
            owner: Frame::OWNED_BY_GENERATOR,
            ..frame.read()
        });
        for index in 0..count {
            *variables_of(moved).add(index) = (*self.variable(index)).owned();
        }
        track(generator.cast());
        (*self.thread).frames_end = frame.cast();
        let offset = (*(*frame).previous).return_offset.into();
        self.go_back(offset, StackRef(generator as usize));
        Some(())
    }

    /// Follows `resume`. Most generators ignore what they are sent, and go on with their loop.
    #[inline(always)]
    pub(crate) unsafe fn continue_generator(&mut self) -> Option<()> {
        self.then(
            POP_TOP,
            #[inline(always)]
            |it| {
                require(!it.top().is_counted())?;
                it.discard(1);
                it.advance(1)?;
                it.then(
                    JUMP_BACKWARD_NO_JIT,
                    #[inline(always)]
                    |it| case(it.jump_backward()),
                )
            },
        )
    }

    #[inline(always)]
    unsafe fn resume_with(&mut self, generator: *mut Generator, value: StackRef) -> Option<()> {
        mark_executing(self.thread, generator);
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

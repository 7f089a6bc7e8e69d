//! Direct calls between compiled functions, and the code with which a function makes and leaves its frame.
//!
//! The callee does that work, because it knows the frame's size. `DIRECT_CALL` in `feedback.rs` describes the entry.

use std::mem::offset_of;

use wasm_encoder::{BlockType, ValType};

use crate::assembler::{Idioms, Label, at, local, offset_of_place};
use crate::cpython::unexported::CALL_FUNCTION;
use crate::cpython::{
    Code, FUNCTION, Frame, FrameChunk, Function, IMMORTAL, StackRef, Thread, Tuple,
};
use crate::feedback::{DIRECT_CALL, Feedback, HAS_RECORD, exit};
use crate::imports::{Import, PAUSE_COUNTDOWN};
use crate::module::COMPILED;
use crate::stack::{COUNT, NULL};
use crate::state::{Facts, State, Value};
use crate::translator::Translator;

const WORD: usize = size_of::<StackRef>();
const STACK_END: usize = offset_of!(Frame, stack_end);
const RECURSION: usize = offset_of!(Thread, recursion_remaining);
/// A function with more variables leaves them to a loop in the runtime.
const MAX_RELEASED_VARIABLES: usize = 24;
/// The argument of `SET_FUNCTION_ATTRIBUTE` for a closure.
const CLOSURE: usize = 8;

impl Translator<'_> {
    /// Calls the compiled form of a Python function. The runtime takes over if there is none, or if that does not return.
    pub(crate) fn call_directly(&mut self) {
        let count = self.it.argument;
        let callable = self.state.end() - count - 2;
        self.complete_frame();
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .word(self.bytecode.address_of(self.it.start));
        code.store(offset_of!(Frame, instruction));
        code.local_get(local::FRAME)
            .address_of_place(callable)
            .store(STACK_END);
        code.word(exit::REFUSED).local_set(local::INDEX);

        self.code.open(Label::Failure);
        self.find_slot(callable);
        let mut code = self.code.emit();
        // `self` is the first argument, unless it is null.
        code.load_place(callable + 1)
            .word(NULL)
            .i32_ne()
            .local_set(local::REFERENCE);
        code.local_get(local::THREAD).local_get(local::FRAME);
        code.word(DIRECT_CALL + count)
            .local_get(local::REFERENCE)
            .i32_add();
        code.local_get(local::BUDGET).address_of_place(callable + 2);
        code.local_get(local::REFERENCE)
            .word(WORD)
            .i32_mul()
            .i32_sub();
        code.local_get(local::POINTER)
            .call_indirect(0, COMPILED)
            .local_set(local::INDEX);
        self.code.close(Label::Failure);
        self.state.forget();

        // A tool can have begun to watch this code alone.
        let mut code = self.code.emit();
        code.local_get(local::INDEX).word(exit::RETURNED).i32_xor();
        code.word(self.bytecode.code)
            .load(offset_of!(Code, monitoring))
            .i32_or();
        self.code.hint_rare();
        self.code.open_if();
        self.case();
        let mut code = self.code.emit();
        code.local_get(local::THREAD)
            .local_get(local::FRAME)
            .local_get(local::BUDGET);
        code.local_get(local::INDEX).call_import(Import::END_CALL);
        code.word(self.bytecode.address_of(self.it.end)).i32_ne();
        self.code.branch_rarely_if(Label::Exit);
        self.code.close(Label::Unnamed);
        self.case();
        self.state.truncate(callable + 1);
    }

    /// Puts the table slot of a callable's compiled function into `POINTER`, or branches to `Label::Failure`.
    fn find_slot(&mut self, callable: usize) {
        let mut code = self.code.emit();
        code.load_place(callable).untag().local_tee(local::POINTER);
        code.load_class().word(FUNCTION.addr()).i32_ne();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::POINTER)
            .load(offset_of!(Function, call));
        code.word(CALL_FUNCTION).i32_ne();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::POINTER)
            .load(offset_of!(Function, code));
        code.load(offset_of!(Code, heat)).local_tee(local::POINTER);
        code.i32_const(HAS_RECORD).i32_lt_s();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::POINTER).i32_const(2).i32_shl();
        code.load(offset_of!(Feedback, slot))
            .local_tee(local::POINTER)
            .i32_eqz();
        self.fail_if();
    }

    /// The function's prologue, which makes the frame for a direct call and then takes the first entry.
    pub(crate) fn enter_directly(&mut self) {
        let header = self.bytecode.header();
        let is_callable = header.has_only_positional_parameters()
            && header.flags & Code::SUSPENDS == 0
            && self.flow.entries.first() == Some(&0);
        self.code
            .emit()
            .local_get(local::ENTRY)
            .word(DIRECT_CALL)
            .i32_ge_u();
        self.code.open_if();
        if is_callable {
            self.code.open(Label::Failure);
            self.check_direct_call(&header);
            self.make_frame(&header);
            self.case();
            self.code.emit().i32_const(1).local_set(local::ENTRY).br(1);
            self.code.close(Label::Failure);
        }
        self.code.emit().word(exit::REFUSED).return_();
        self.code.close(Label::Unnamed);
    }

    /// Leaves the address of the new frame in `POINTER`, and its end in `INDEX`.
    fn check_direct_call(&mut self, header: &Code) {
        let address = self.bytecode.code;
        let mut code = self.code.emit();
        code.local_get(local::ENTRY)
            .word(DIRECT_CALL + header.argument_count)
            .i32_ne();
        self.fail_if();
        self.code
            .emit()
            .local_get(local::BUDGET)
            .i32_const(0)
            .i32_lt_s();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::THREAD)
            .load(RECURSION)
            .i32_const(1)
            .i32_le_s();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::THREAD)
            .load(offset_of!(Thread, eval_breaker));
        code.word(address)
            .load(offset_of!(Code, instrumentation_version))
            .i32_xor();
        code.word(address)
            .load(offset_of!(Code, monitoring))
            .i32_or();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::THREAD)
            .load(offset_of!(Thread, frames_end))
            .local_tee(local::POINTER);
        code.word(header.frame_words * WORD)
            .i32_add()
            .local_tee(local::INDEX);
        code.local_get(local::THREAD)
            .load(offset_of!(Thread, frames_limit))
            .i32_ge_u();
        self.fail_if();
    }

    fn make_frame(&mut self, header: &Code) {
        const _: () = assert!(offset_of!(Frame, builtins) == offset_of!(Frame, globals) + WORD);
        const _: () =
            assert!(offset_of!(Function, builtins) == offset_of!(Function, globals) + WORD);
        let (address, start) = (self.bytecode.code, self.bytecode.address_of(0));
        let is_immortal = header.head.count >= IMMORTAL;
        let mut code = self.code.emit();
        code.local_get(local::THREAD)
            .local_get(local::INDEX)
            .store(offset_of!(Thread, frames_end));
        code.local_get(local::POINTER)
            .local_get(local::FRAME)
            .store(offset_of!(Frame, previous));
        code.local_get(local::FRAME)
            .load(STACK_END)
            .load(0)
            .local_set(local::REFERENCE);
        code.local_get(local::THREAD)
            .local_get(local::POINTER)
            .local_tee(local::FRAME);
        code.store(offset_of!(Thread, current_frame));
        code.add_to(local::THREAD, RECURSION, -1);
        code.local_get(local::FRAME)
            .local_get(local::REFERENCE)
            .store(offset_of!(Frame, function));
        code.local_get(local::FRAME)
            .local_get(local::REFERENCE)
            .untag();
        code.i64_load(at(offset_of!(Function, globals)))
            .i64_store(at(offset_of!(Frame, globals)));
        if !is_immortal {
            code.word(address)
                .word(address)
                .load_count()
                .i32_const(1)
                .i32_add()
                .store(COUNT);
        }
        // The last word has `return_offset`, `owner` and `is_visited`.
        for (offset, word) in [
            (offset_of!(Frame, code), address | usize::from(is_immortal)),
            (offset_of!(Frame, locals_mapping), 0),
            (offset_of!(Frame, frame_object), 0),
            (offset_of!(Frame, instruction), start),
            (offset_of!(Frame, return_offset), 0),
        ] {
            code.local_get(local::FRAME).word(word).store(offset);
        }
        for index in 0..header.variable_count {
            code.local_get(local::FRAME);
            match index < header.argument_count {
                true => code.local_get(local::EXTRA).load(index * WORD),
                false => code.word(NULL),
            };
            code.store(offset_of_place(index));
        }
    }

    /// The caller returns without fail, so only a frame object could ever show the variables. Without one, they may
    /// stay unboxed.
    pub(crate) fn return_value(&mut self) {
        self.prepare_exit(self.it.start, exit::RETURN);
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .load(offset_of!(Frame, frame_object));
        self.code.branch_rarely_if(Label::Exit);
        self.case();
        self.code.branch(Label::Return);
        self.state = State::default();
    }

    /// The epilogue that all returns share. It can leave the rest to the runtime at any point, since it releases the
    /// variables in CPython's order and empties each.
    pub(crate) fn leave_frame(&mut self) {
        let header = self.bytecode.header();
        let result = header.variable_count;
        if header.flags & (Code::SUSPENDS | Code::HAS_FAST_VARIABLES) == Code::HAS_FAST_VARIABLES
            && result <= MAX_RELEASED_VARIABLES
        {
            self.code.open(Label::Failure);
            self.state = State::stored(vec![Facts::default(); result], 1);
            self.check_can_pop_frame();
            self.own(result);
            for index in (0..result).rev() {
                self.clear_or_fail(index);
            }
            self.pop_frame(result);
            self.code.close(Label::Failure);
        }
        self.code.emit().local_get(local::EXIT);
    }

    fn check_can_pop_frame(&mut self) {
        let mut code = self.code.emit();
        code.local_get(local::THREAD)
            .load(offset_of!(Thread, frame_chunk));
        code.word(offset_of!(FrameChunk, first_frame))
            .i32_add()
            .local_get(local::FRAME)
            .i32_eq();
        self.fail_if();
        // That is also how the runtime stops compiled code when memory runs out.
        self.code
            .emit()
            .global_get(PAUSE_COUNTDOWN)
            .i32_const(1)
            .i32_le_u();
        self.code.branch_rarely_if(Label::Failure);
    }

    /// Turns a stored reference that is borrowed into one that can outlive the frame.
    pub(crate) fn own(&mut self, place: usize) {
        let mut code = self.code.emit();
        code.load_place(place)
            .i32_const(1)
            .i32_and()
            .if_(BlockType::Empty);
        code.local_get(local::FRAME);
        self.emit_new_reference(place);
        self.code.emit().store(offset_of_place(place)).end();
    }

    fn pop_frame(&mut self, result: usize) {
        let references = [offset_of!(Frame, function), offset_of!(Frame, code)];
        for offset in references {
            self.code.emit().local_get(local::FRAME).load(offset);
            self.if_counted(|it| {
                it.code
                    .emit()
                    .local_get(local::REFERENCE)
                    .load_count()
                    .i32_const(1)
                    .i32_eq();
                it.fail_if();
            });
        }
        for offset in references {
            self.code.emit().local_get(local::FRAME).load(offset);
            self.if_counted(|it| _ = it.code.emit().add_to(local::REFERENCE, COUNT, -1));
        }
        self.case();
        let mut code = self.code.emit();
        code.local_get(local::THREAD)
            .local_get(local::FRAME)
            .store(offset_of!(Thread, frames_end));
        code.add_to(local::THREAD, RECURSION, 1);
        code.local_get(local::THREAD)
            .local_get(local::FRAME)
            .load(offset_of!(Frame, previous));
        code.local_tee(local::POINTER)
            .store(offset_of!(Thread, current_frame));
        code.local_get(local::POINTER)
            .load(STACK_END)
            .load_place(result)
            .store(0);
        code.add_to(local::POINTER, STACK_END, WORD as i32);
        code.word(exit::RETURNED).return_();
    }

    pub(crate) fn copy_free_variables(&mut self) {
        let (count, end) = (self.it.argument, self.bytecode.variable_count);
        let cells = self.code.local_of(end, ValType::I32);
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .load(offset_of!(Frame, function))
            .untag();
        code.load(offset_of!(Function, closure))
            .local_set(local::POINTER);
        for index in 0..count {
            let mut code = self.code.emit();
            code.local_get(local::POINTER)
                .load(offset_of!(Tuple, items) + index * WORD)
                .local_set(cells);
            self.push(Value::Peeked);
            self.move_into(end, end - count + index);
            self.state.stack.pop();
        }
        self.case();
    }

    /// Gives a new function its closure, which is a new tuple.
    pub(crate) fn set_closure(&mut self) -> Option<()> {
        let [closure, function] = self.state.operands();
        (self.it.argument == CLOSURE).then_some(())?;
        self.store_stack();
        self.case();
        let mut code = self.code.emit();
        code.load_place(function)
            .load_place(closure)
            .store(offset_of!(Function, closure));
        code.local_get(local::FRAME)
            .load_place(function)
            .store(offset_of_place(closure));
        self.state.stack.pop();
        Some(())
    }
}

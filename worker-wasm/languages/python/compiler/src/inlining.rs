//! Calls of short Python functions that have no jumps and no effects, whose bodies are translated in place.
//!
//! Such a call has no frame. Its variables and its stack are further values on the caller's stack, none of which is ever
//! stored. Any guard that fails exits to the start of the call, which the interpreter then makes from the beginning.

use std::mem::offset_of;

use crate::assembler::{Idioms, at, local};
use crate::bytecode::Bytecode;
use crate::cpython::{Code, FUNCTION, Function, Monitoring, Thread, Tuple};
use crate::feedback::MAX_FRAME_WORDS;
use crate::host;
use crate::opcodes::*;
use crate::state::Value;
use crate::translator::{Inlined, Translator};

impl Translator<'_> {
    pub(crate) fn inline_call(&mut self) -> Option<()> {
        let (call, variables) = (self.it, self.state.end());
        let function = variables - call.argument - 2;
        // Operands that are not stored need no release.
        (!self.has_stored(function)).then_some(())?;
        let feedback = Some(host::find_callee(call.site.callee)).filter(|it| *it != 0)?;
        let callee = Bytecode::read(feedback);
        let first = function + 1 + usize::from(self.state.value(function + 1) == Value::Null);
        let code = callee.header();
        (code.has_only_positional_parameters() && code.argument_count == variables - first)
            .then_some(())?;
        (variables + code.frame_words <= MAX_FRAME_WORDS).then_some(())?;

        let before = (self.state.clone(), self.code.mark());
        self.check_callee(function, code.version);
        self.inlined = Some(Inlined {
            call,
            function,
            variables,
            has_stored: false,
        });
        for place in first..variables {
            self.push_alias(place);
        }
        self.state.stack.extend(vec![
            Value::Null;
            callee.variable_count - code.argument_count
        ]);
        let outcome = self.translate_body(&callee);
        (self.it, self.inlined) = (call, None);
        if outcome.is_none() {
            self.state = before.0;
            self.code.rewind(before.1);
            return None;
        }
        self.case();
        self.exchange(function, self.state.end() - 1);
        self.state.truncate(function + 1);
        Some(())
    }

    fn check_callee(&mut self, function: usize, version: u32) {
        const TOOLS: usize = offset_of!(Monitoring, active_tools);
        self.ensure_object(function);
        self.guarded(|it| {
            it.check_class(function, FUNCTION.addr());
            it.emit_object(function);
            let mut code = it.code.emit();
            code.local_tee(local::POINTER);
            code.load(offset_of!(Function, version))
                .word(version as usize)
                .i32_ne();
            it.fail_if();
            // A tool can watch one code object alone. A null leads to the lowest words of the memory, which are zero.
            let mut code = it.code.emit();
            code.local_get(local::POINTER)
                .load(offset_of!(Function, code));
            code.load(offset_of!(Code, monitoring));
            code.local_tee(local::POINTER).i64_load(at(TOOLS));
            code.local_get(local::POINTER)
                .i64_load(at(size_of::<Monitoring>() - size_of::<i64>()));
            code.i64_or().i64_const(0).i64_ne();
            it.fail_if();
            let mut code = it.code.emit();
            code.local_get(local::THREAD)
                .load(offset_of!(Thread, recursion_remaining));
            code.i32_const(1).i32_le_s();
            it.fail_if();
        });
    }

    /// Translates the instructions up to the return, and leaves the result on top of the stack.
    fn translate_body(&mut self, callee: &Bytecode) -> Option<()> {
        let variables = self.inlined?.variables;
        for &it in &callee.instructions {
            self.it = it;
            self.stored_numbers.clear();
            if it.is_observed() {
                assert_eq!(
                    self.state.end(),
                    variables + callee.variable_count + usize::from(it.site.depth)
                );
            }
            if it.opcode == RETURN_VALUE {
                // Any other value would need a reference of its own, or the callee's code to outlive it.
                let is_portable = matches!(
                    self.state.stack.last()?,
                    Value::Computed(_) | Value::Bool | Value::Peeked
                );
                return is_portable.then_some(());
            }
            if self.translate_inlined_move(callee, variables).is_none() {
                (it.is_observed() && it.may_speculate()).then_some(())?;
                self.speculate_purely()?;
            }
            self.inlined.filter(|it| !it.has_stored)?;
        }
        None
    }

    fn translate_inlined_move(&mut self, callee: &Bytecode, variables: usize) -> Option<()> {
        let argument = self.it.argument;
        let [only, first, second] =
            [argument, argument >> 4, argument & 15].map(|it| variables + it);
        match self.it.family {
            NOP => {}
            RESUME if self.it.opcode == RESUME_CHECK => {}
            COPY_FREE_VARS => self.peek_at_cells(variables + callee.variable_count - argument),
            PUSH_NULL => self.push(Value::Null),
            SWAP => self.swap(),
            COPY => self.push_alias(self.state.end() - argument),
            LOAD_SMALL_INT => self.load_small_int(),
            LOAD_CONST => self.push(Value::Constant(callee.constant(argument))),
            LOAD_FAST | LOAD_FAST_BORROW => self.push_alias(only),
            LOAD_FAST_LOAD_FAST | LOAD_FAST_BORROW_LOAD_FAST_BORROW => {
                self.push_alias(first);
                self.push_alias(second);
            }
            STORE_FAST => self.pop_into(only),
            STORE_FAST_STORE_FAST => {
                self.pop_into(first);
                self.pop_into(second);
            }
            STORE_FAST_LOAD_FAST => {
                self.pop_into(first);
                self.push_alias(second);
            }
            LOAD_DEREF => self.load_content(|it| it.emit_object(only)),
            UNARY_NOT => self.invert_boolean(),
            _ => return None,
        }
        Some(())
    }

    /// Copies a value, even a computed one. Only one number leaves the callee, so its identity cannot be compared.
    fn push_alias(&mut self, place: usize) {
        let value = self.state.value(place);
        match self.local_at(place) {
            Some(local) => {
                self.code.emit().local_get(local);
                self.push_local(value);
            }
            None => self.push(value),
        }
    }

    fn pop_into(&mut self, place: usize) {
        self.case();
        self.exchange(place, self.state.end() - 1);
        self.state.stack.pop();
    }

    /// Puts the cells of the function's closure into the variables from `first` on.
    fn peek_at_cells(&mut self, first: usize) {
        let function = self.inlined.expect("a call is being inlined").function;
        for index in 0..self.it.argument {
            self.case();
            self.emit_object(function);
            let mut code = self.code.emit();
            code.load(offset_of!(Function, closure));
            code.load(offset_of!(Tuple, items) + index * size_of::<usize>());
            self.push_local(Value::Peeked);
            self.pop_into(first + index);
        }
    }
}

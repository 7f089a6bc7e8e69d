//! The general forms: a step of the fast loop, a call-out, or an exit. Together they cover every instruction.

use crate::assembler::{Idioms, Label, local};
use crate::bytecode::Instruction;
use crate::cpython::definitions::{MAX, MIN};
use crate::cpython::{ENUMERATE, RANGE, ZIP};
use crate::feedback::kind::{self, FLOAT, INTS};
use crate::feedback::{Request, exit, has_general_form};
use crate::imports::Import;
use crate::numbers::Operands;
use crate::opcodes::*;
use crate::state::{Number, State, Value};
use crate::translator::{Form, Translator};

impl Translator<'_> {
    pub(crate) fn translate_generally(&mut self) -> Form {
        let site = self.it.site;
        match self.it.family {
            RETURN_VALUE => {
                self.return_value();
                Form::Direct
            }
            YIELD_VALUE => {
                self.yield_value();
                Form::Direct
            }
            RETURN_GENERATOR | JUMP_BACKWARD_NO_INTERRUPT => {
                self.exit(exit::TO_STEP);
                Form::Switch
            }
            _ if !site.often_leaves() || self.it.makes_generator() => {
                self.call_step();
                self.follow();
                Form::Step
            }
            CALL if site.calls_directly && !self.it.has_prefix() => {
                self.call_directly();
                Form::Direct
            }
            family if site.finalises || has_general_form(family) && !site.needs_cpython => {
                self.call_out();
                self.follow();
                if site.switches_frames {
                    Form::Switch
                } else {
                    Form::Direct
                }
            }
            _ => {
                self.case();
                self.exit(exit::TO_CPYTHON);
                Form::Exit
            }
        }
    }

    /// Lets the fast loop run the current instruction, and leaves the next one on WebAssembly's stack.
    pub(crate) fn call_step(&mut self) {
        self.store_stack();
        self.emit_position();
        let mut code = self.code.emit();
        code.address_of_place(self.state.end());
        code.call_import(step_for(&self.it));
    }

    /// Like `call_step`, but foreign code may run. So the frame must be complete, and nothing is known afterwards.
    fn call_out(&mut self) {
        self.complete_frame();
        self.store_stack_end();
        self.emit_position();
        let (family, site) = (self.it.family, self.it.site);
        let calls_c = !site.switches_frames
            && !site.is_polymorphic
            && self.it.opcode != CALL
            && site.callee != 0;
        let tries_step = site.finalises || !site.nearly_always_leaves();
        let mut code = self.code.emit();
        code.local_get(local::BUDGET);
        match (family, tries_step || self.it.has_prefix()) {
            (CALL, false) if calls_c => code.call_import(Import::CALL_C),
            (CALL, false) => code.call_import(Import::CALL),
            (FOR_ITER, false) => code.call_import(Import::ITERATE),
            _ => {
                code.i32_const(Request::new(family, tries_step).0.cast_signed());
                code.call_import(Import::EXECUTE)
            }
        };
        self.case();
        self.state.forget();
    }

    pub(crate) fn complete_frame(&mut self) {
        self.store_stack();
        for index in 0..self.bytecode.variable_count {
            self.box_variable(index);
        }
    }

    fn emit_position(&mut self) {
        let mut code = self.code.emit();
        code.local_get(local::THREAD).local_get(local::FRAME);
        code.word(self.bytecode.address_of(self.it.start));
    }

    /// Continues at the instruction on WebAssembly's stack, which is the next one or the current one's target.
    pub(crate) fn follow(&mut self) {
        if self.it.target().is_some() {
            let mut code = self.code.emit();
            code.local_tee(local::POINTER);
            code.word(self.bytecode.address_of(self.it.end)).i32_ne();
            self.divert_if(|it| {
                it.code.emit().local_get(local::POINTER);
                it.follow_to_target();
            });
            self.code.emit().local_get(local::POINTER);
        }
        self.expect(self.it.end);
        self.case();
    }

    pub(crate) fn follow_to_target(&mut self) {
        self.expect(self.it.target().expect("the instruction jumps"));
        if self.state.is_reachable {
            self.case();
            self.jump_to_target();
        }
    }

    /// Exits unless the runtime has led to `position`. The depth of the stack there is known only from feedback.
    pub(crate) fn expect(&mut self, position: usize) {
        const { assert!(exit::NOTED == 0, "it is the initial value of the local") };
        if let Some(next) = self.bytecode.observed_at(position) {
            let address = self.bytecode.address_of(position);
            self.code.emit().word(address).i32_ne();
            self.code.branch_rarely_if(Label::Exit);
            self.state.stack = vec![Value::Stored; next.site.depth.into()];
        } else {
            self.code.emit().drop();
            self.code.branch(Label::Exit);
            self.state = State::default();
        }
    }

    fn yield_value(&mut self) {
        if self.it.target().is_some() {
            self.feed_builtin();
        }
        self.case();
        self.exit(exit::YIELD);
    }

    /// Adds a number to the total of `sum`, or drops one that `all` or `any` would pass over, if that function has resumed
    /// the generator. Then it goes on as if it had been resumed again.
    fn feed_builtin(&mut self) {
        let [top] = self.state.operands();
        if self.kinds_at(top) == kind::BOOL {
            self.test_truth();
        }
        let is_int = self.is_of(top, INTS) || self.state.value(top) == Value::Bool;
        let (number, function) = match is_int {
            true => (Number::Int, Import::FEED_INT),
            false if self.is_of(top, FLOAT) => (Number::Float, Import::FEED_FLOAT),
            false => return,
        };
        let operand = self.guarded(|it| it.check_number(top, number));
        if self.bytecode.feedback.feeds_sum {
            let mut code = self.code.emit();
            code.local_get(local::EXTRA).get(operand);
            code.call_import(function);
        } else {
            self.case();
            self.code.emit().local_get(local::FRAME);
            self.emit_truth(operand, number);
            self.code.emit().call_import(Import::FEED_TRUTH);
        }
        self.divert_if(|it| {
            it.case();
            it.discard(1);
            it.jump_to_target();
        });
    }
}

/// Returns the entry point that is likely to run the instruction. Each of them falls back on the general one.
fn step_for(it: &Instruction) -> Import {
    let callee = it.site.callee as usize;
    Import::step(match it.family {
        _ if it.has_prefix() => return Import::STEP,
        BUILD_LIST => "build_list",
        BUILD_TUPLE => "build_tuple",
        BINARY_OP if it.argument == operator::SUBSCRIPT => "load_item",
        BINARY_OP if it.site.kinds[0] & kind::STR == 0 => "apply_operator",
        BINARY_SLICE => "slice",
        CALL if it.makes_generator() => "call_generator_function",
        CALL if callee == MIN || callee == MAX => "call_min_or_max",
        CALL if [ENUMERATE, RANGE, ZIP].iter().any(|it| it.addr() == callee) => "start_class",
        CALL if !matches!(
            it.opcode,
            CALL_BUILTIN_CLASS | CALL_ISINSTANCE | CALL_LEN | CALL_LIST_APPEND | CALL_TYPE_1
        ) =>
        {
            "call_library"
        }
        FOR_ITER => "next_of_any",
        GET_ITER => "start_loop",
        LOAD_ATTR if it.opcode == LOAD_ATTR || !it.may_speculate() => "load_attribute",
        LOAD_NAME => "load_name",
        MAKE_FUNCTION => "make_function",
        STORE_ATTR if it.opcode != STORE_ATTR_SLOT => "store_attribute",
        STORE_SUBSCR if it.site.kinds[1] & (kind::DICT | kind::OTHER) != 0 => "store_in_dict",
        UNPACK_SEQUENCE if it.site.kinds[0] & kind::TUPLE != 0 => "unpack_tuple",
        _ => return Import::STEP,
    })
}

//! The general forms: a step of the fast loop, or an exit. Together they cover every instruction.

use std::mem::offset_of;

use crate::assembler::{Idioms, Label, local};
use crate::cpython::Frame;
use crate::feedback::{Gain, exit};
use crate::imports::Import;
use crate::opcodes::{FOR_ITER, JUMP_BACKWARD_NO_INTERRUPT, RETURN_VALUE};
use crate::state::{State, Value};
use crate::translator::Translator;

impl Translator<'_> {
    pub(crate) fn translate_generally(&mut self) -> Gain {
        if self.it.opcode == RETURN_VALUE {
            self.return_value();
        } else if self.it.site.switches_frames || self.it.opcode == JUMP_BACKWARD_NO_INTERRUPT {
            self.case();
            self.exit(exit::TO_STEP);
        } else if self.it.mostly_leaves() {
            self.case();
            self.exit(exit::TO_CPYTHON);
        } else {
            self.step();
            return Gain::Step;
        }
        Gain::Exit
    }

    fn step(&mut self) {
        self.call_step();
        if self.it.family == FOR_ITER {
            let mut code = self.code.emit();
            code.local_tee(local::POINTER);
            code.word(self.bytecode.address_of(self.it.end)).i32_ne();
            self.divert_if(|it| {
                it.code.emit().local_get(local::POINTER);
                it.follow_step_to_target();
            });
            self.case();
            self.push(Value::Stored);
        } else if self.it.target().is_some() {
            self.follow_step_to_target();
        } else {
            self.expect_step_to(self.it.end);
            self.case();
        }
    }

    /// Lets the fast loop run the current instruction, and leaves the result on WebAssembly's stack.
    pub(crate) fn call_step(&mut self) {
        self.store_stack();
        let mut code = self.code.emit();
        code.local_get(local::THREAD).local_get(local::FRAME);
        code.word(self.bytecode.address_of(self.it.start));
        code.address_of_place(self.state.end());
        code.call_import(Import::Step);
    }

    pub(crate) fn follow_step_to_target(&mut self) {
        self.expect_step_to(self.it.target().expect("the instruction jumps"));
        if self.state.is_reachable {
            self.case();
            self.jump_to_target();
        }
    }

    /// Exits unless the step has led to `position`. The depth of the stack there is known only from feedback.
    fn expect_step_to(&mut self, position: usize) {
        const {
            assert!(
                exit::AFTER_STEP == 0,
                "it is the initial value of the local"
            )
        };
        let next = self.bytecode.at(position);
        if next.is_observed() {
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

    /// The driver returns without fail, so only a frame object could ever show the variables. Without one, they may
    /// stay unboxed.
    fn return_value(&mut self) {
        self.prepare_exit(self.it.start, exit::TO_STEP);
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .load(offset_of!(Frame, frame_object));
        self.code.branch_rarely_if(Label::Exit);
        self.case();
        self.report_gain();
        self.code.emit().local_get(local::EXIT).return_();
        self.state = State::default();
    }
}

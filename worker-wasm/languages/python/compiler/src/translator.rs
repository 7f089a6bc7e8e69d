//! One pass over the bytecode: the choice of each instruction's form, guards, exits, and the estimate of the gain.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{offset_of, replace, take};
use std::panic::Location;

use crate::assembler::{Assembler, Idioms, Label, local};
use crate::bytecode::{Bytecode, Instruction};
use crate::cpython::Frame;
use crate::feedback::{Feedback, Gain, exit};
use crate::flow::Flow;
use crate::host;
use crate::imports::Import;
use crate::opcodes::*;
use crate::state::{Number, State, Value};

/// The facts that a pass needs from its start, but that only a pass can find.
#[derive(Default)]
pub(crate) struct Lessons {
    /// Each variable that can be unboxed, with the marker that it then has.
    pub(crate) unboxed: BTreeSet<(usize, usize)>,
    /// For the end of an instruction that has mostly left the fast loop, whether its form stays in compiled code. It is
    /// absent until a pass has found such a form, and false for good once a later one has not.
    stays: BTreeMap<usize, bool>,
}

/// The call whose body is being translated.
#[derive(Clone, Copy)]
pub(crate) struct Inlined {
    pub(crate) call: Instruction,
    /// The place of the callable.
    pub(crate) function: usize,
    /// The place of the callee's first variable, which follows the call's operands.
    pub(crate) variables: usize,
    /// Whether a form has stored one of the callee's values. The frame has no room for that, so the code is useless.
    pub(crate) has_stored: bool,
}

pub(crate) struct Translator<'a> {
    pub(crate) bytecode: &'a Bytecode,
    /// The instruction that is being translated.
    pub(crate) it: Instruction,
    pub(crate) code: Assembler,
    pub(crate) state: State,
    pub(crate) flow: Flow,
    pub(crate) inlined: Option<Inlined>,
    pub(crate) lessons: Lessons,
    /// Whether this pass has changed `lessons`, so that its code is incomplete.
    pub(crate) has_learnt: bool,
    /// The `Gain` that the observed runs would have had.
    pub(crate) estimate: i64,
    is_probed: bool,
    has_guards: bool,
}

impl<'a> Translator<'a> {
    pub(crate) fn run(bytecode: &'a Bytecode, lessons: Lessons, is_probed: bool) -> Self {
        let mut translator = Self {
            bytecode,
            it: bytecode.instructions[0],
            code: Assembler::new(),
            state: State::default(),
            flow: Flow::of(bytecode, &lessons.stays),
            inlined: None,
            lessons,
            has_learnt: false,
            estimate: 0,
            is_probed,
            has_guards: false,
        };
        translator.code.open(Label::Exit);
        translator.translate_region(0..bytecode.instructions.len());
        assert!(!translator.state.is_reachable);
        translator.code.close(Label::Exit);
        translator.complete_variables();
        translator.report_gain();
        translator.code.emit().local_get(local::EXIT).end();
        translator
    }

    pub(crate) fn translate_instruction(&mut self) {
        // The interpreter may skip these, so that they seem never to have run.
        if matches!(self.it.opcode, NOP | NOT_TAKEN) {
            return;
        }
        if !self.it.is_observed() {
            return self.exit(exit::TO_UNKNOWN);
        }
        assert_eq!(self.state.stack.len(), usize::from(self.it.site.depth));
        let gain = match self.translate_move() {
            Some(()) => Gain::Move,
            None if self.it.may_speculate() && self.speculate().is_some() => Gain::Operation,
            None => self.translate_generally(),
        };
        self.count(gain);
        if self.it.mostly_leaves() {
            let stays = !matches!(gain, Gain::Exit);
            if let (None, true) | (Some(true), false) =
                (self.lessons.stays.get(&self.it.end), stays)
            {
                self.lessons.stays.insert(self.it.end, stays);
                self.has_learnt = true;
            }
        }
    }

    /// Returns the current instruction, or the call that has it inlined.
    fn outer_instruction(&self) -> Instruction {
        self.inlined.map_or(self.it, |it| it.call)
    }

    /// Adds a form to the estimate, and to the gain of the path that continues after it.
    pub(crate) fn count(&mut self, gain: Gain) {
        let runs = self.outer_instruction().site.runs;
        self.estimate += i64::from(runs) * gain as i64;
        self.state.unbooked_gain += gain as i32 * i32::from(self.state.is_reachable);
    }

    /// Adds the gain of the current path to the function's local, before that path joins another.
    pub(crate) fn book_gain(&mut self) {
        let gain = take(&mut self.state.unbooked_gain);
        if gain != 0 {
            let mut code = self.code.emit();
            code.local_get(local::GAIN).i32_const(gain).i32_add();
            code.local_set(local::GAIN);
        }
    }

    /// Adds the function's local to its balance, before it returns.
    pub(crate) fn report_gain(&mut self) {
        const BALANCE: usize = offset_of!(Feedback, balance);
        let (feedback, mut code) = (self.bytecode.feedback, self.code.emit());
        code.word(feedback).word(feedback).load(BALANCE);
        code.local_get(local::GAIN).i32_add().store(BALANCE);
    }

    /// The instructions that have one form. They include all that use variables, which a step could find unboxed.
    fn translate_move(&mut self) -> Option<()> {
        let argument = self.it.argument;
        let (first, second) = (argument >> 4, argument & 15);
        match self.it.family {
            PUSH_NULL => self.push(Value::Null),
            POP_TOP | POP_ITER => self.pop_top(),
            COPY => self.copy(),
            SWAP => self.swap(),
            LOAD_SMALL_INT => self.load_small_int(),
            LOAD_CONST => self.push(Value::Constant(self.bytecode.constant(argument))),
            LOAD_FAST => self.load_variables(&[argument], false),
            LOAD_FAST_BORROW => self.load_variables(&[argument], true),
            LOAD_FAST_LOAD_FAST => self.load_variables(&[first, second], false),
            LOAD_FAST_BORROW_LOAD_FAST_BORROW => self.load_variables(&[first, second], true),
            LOAD_FAST_CHECK => self.load_variable_if_bound(),
            LOAD_FAST_AND_CLEAR => self.load_variable_and_clear(),
            STORE_FAST => self.store_variables(&[argument]),
            STORE_FAST_STORE_FAST => self.store_variables(&[first, second]),
            STORE_FAST_LOAD_FAST => {
                self.store_variables(&[first]);
                self.load_variables(&[second], false);
            }
            LOAD_DEREF => self.load_from_cell(),
            UNARY_NOT => self.invert_boolean(),
            POP_JUMP_IF_FALSE => self.jump_if_boolean(false),
            POP_JUMP_IF_TRUE => self.jump_if_boolean(true),
            POP_JUMP_IF_NONE => self.jump_if_none(true),
            POP_JUMP_IF_NOT_NONE => self.jump_if_none(false),
            JUMP_FORWARD => self.jump_to_target(),
            JUMP_BACKWARD => self.jump_backward(),
            _ => return None,
        }
        Some(())
    }

    /// The forms that depend on feedback. Each returns `None` before it has emitted anything.
    fn speculate(&mut self) -> Option<()> {
        match self.it.family {
            STORE_SUBSCR => self.store_item(),
            STORE_ATTR => self.store_attribute(),
            FOR_ITER => self.next_item(),
            LIST_APPEND => self.append_to_comprehension(),
            CALL if self.it.opcode == CALL_LIST_APPEND => self.call_append(),
            CALL if self.it.site.switches_frames => self.inline_call(),
            CALL if self.it.argument == 0 => self.call_random(),
            _ => self.speculate_purely(),
        }
    }

    /// The forms that neither jump nor change anything, so that an inlined call can start again after them.
    pub(crate) fn speculate_purely(&mut self) -> Option<()> {
        match self.it.family {
            BINARY_OP if self.it.opcode == BINARY_OP_SUBSCR_DICT => self.load_from_dict(),
            BINARY_OP if self.it.argument == operator::SUBSCRIPT => self.load_item(),
            BINARY_OP => self.apply_operator(),
            UNARY_NEGATIVE => self.negate(),
            UNARY_INVERT => self.invert_bits(),
            COMPARE_OP if self.it.opcode == COMPARE_OP_STR => self.compare_strings(),
            COMPARE_OP => self.compare_numbers(),
            CONTAINS_OP => self.test_membership(),
            IS_OP => self.compare_identities(),
            TO_BOOL => self.test_truth(),
            UNPACK_SEQUENCE => self.unpack(),
            LOAD_GLOBAL => self.load_global(),
            LOAD_ATTR => self.load_attribute(),
            CALL => self.call_builtin(),
            _ => None,
        }
    }

    /// Runs `checks`, which may call `fail_if`. A failure exits to the start of the instruction, with the state that
    /// the translator has now. So the checks may learn facts, but must leave the stack's values as they are.
    pub(crate) fn guarded<T>(&mut self, checks: impl FnOnce(&mut Self) -> T) -> T {
        let before = self.state.clone();
        self.code.open(Label::Unnamed);
        self.code.open(Label::Failure);
        self.has_guards = self.is_probed;
        if self.is_probed {
            self.code.emit().word(0).call_import(Import::Probe);
            self.code.branch_rarely_if(Label::Failure);
        }
        let result = checks(self);
        assert!(self.state.stack == before.stack);
        if self.has_guards {
            self.code.emit().br(1);
        }
        self.code.close(Label::Failure);
        if self.has_guards {
            let after = replace(&mut self.state, before);
            self.exit(exit::FAILED_GUARD);
            self.state = after;
        }
        self.code.close(Label::Unnamed);
        result
    }

    /// Emits a guard, which fails if the value on WebAssembly's stack is not zero.
    #[track_caller]
    pub(crate) fn fail_if(&mut self) {
        if self.is_probed && host::identify(Location::caller()) == 0 {
            self.code.emit().drop();
        } else {
            self.has_guards = true;
            self.code.branch_rarely_if(Label::Failure);
        }
    }

    /// Marks a form that the tests must run.
    #[track_caller]
    pub(crate) fn case(&mut self) {
        if self.is_probed {
            let (number, mut code) = (host::identify(Location::caller()), self.code.emit());
            code.i32_const(number).call_import(Import::Probe).drop();
        }
    }

    /// Returns to the driver before the `outer_instruction`.
    pub(crate) fn exit(&mut self, reason: usize) {
        if let Some(inlined) = self.inlined {
            self.state.truncate(inlined.variables);
        }
        self.exit_to(self.outer_instruction().start, reason);
    }

    pub(crate) fn exit_to(&mut self, position: usize, reason: usize) {
        self.prepare_exit(position, reason);
        self.code.branch(Label::Exit);
        self.state = State::default();
    }

    /// Completes the frame's stack, and sets the function's result.
    pub(crate) fn prepare_exit(&mut self, position: usize, reason: usize) {
        self.store_stack();
        if reason != exit::FAILED_GUARD {
            self.book_gain();
        }
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .address_of_place(self.state.end());
        code.store(offset_of!(Frame, stack_end));
        code.word(position << exit::BITS | reason)
            .local_set(local::EXIT);
    }

    /// The epilogue, which all exits share. It goes by the markers in the frame.
    fn complete_variables(&mut self) {
        for index in 0..self.bytecode.variable_count {
            for number in Number::ALL {
                self.box_if_marked(index, number);
            }
        }
    }
}

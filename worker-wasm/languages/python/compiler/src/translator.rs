//! One pass over the bytecode: the choice of each instruction's form, guards, exits, and the estimate of the gain.

use std::collections::BTreeSet;
use std::mem::{offset_of, replace};
use std::panic::Location;

use crate::assembler::{Assembler, Idioms, Label, local};
use crate::bytecode::{Bytecode, Instruction};
use crate::cpython::Frame;
use crate::feedback::exit;
use crate::flow::Flow;
use crate::host;
use crate::imports::Import;
use crate::opcodes::*;
use crate::state::{Number, State, Value};

/// What each form saves compared with the fast loop, in thirds of the time of that loop's average instruction.
#[derive(Clone, Copy)]
pub(crate) enum Gain {
    Move = 2,
    Operation = 5,
    Step = -5,
    Exit = -16,
}

/// The sums over all observed runs.
#[derive(Default)]
pub(crate) struct Estimate {
    runs: i64,
    gain: i64,
}

impl Estimate {
    /// Feedback after the first compilation is only of the paths that were missing, and so needs no margin.
    pub(crate) fn is_worthwhile(&self, is_recompiled: bool) -> bool {
        self.gain > if is_recompiled { 0 } else { self.runs / 2 }
    }
}

pub(crate) struct Translator<'a> {
    pub(crate) bytecode: &'a Bytecode,
    /// The instruction that is being translated.
    pub(crate) it: Instruction,
    pub(crate) code: Assembler,
    pub(crate) state: State,
    pub(crate) flow: Flow,
    /// Each variable that can be unboxed, with the marker that it then has.
    pub(crate) unboxed: BTreeSet<(usize, usize)>,
    /// Whether this pass has added to `unboxed`, so that its code is incomplete.
    pub(crate) has_unboxed_more: bool,
    pub(crate) estimate: Estimate,
    is_probed: bool,
    has_guards: bool,
}

impl<'a> Translator<'a> {
    pub(crate) fn run(
        bytecode: &'a Bytecode,
        unboxed: BTreeSet<(usize, usize)>,
        is_probed: bool,
    ) -> Self {
        let mut translator = Self {
            bytecode,
            it: bytecode.instructions[0],
            code: Assembler::new(),
            state: State::default(),
            flow: Flow::of(bytecode),
            unboxed,
            has_unboxed_more: false,
            estimate: Estimate::default(),
            is_probed,
            has_guards: false,
        };
        translator.code.open(Label::Exit);
        translator.translate_region(0..bytecode.instructions.len());
        assert!(!translator.state.is_reachable);
        translator.code.close(Label::Exit);
        translator.complete_variables();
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
        let runs = i64::from(self.it.site.runs);
        self.estimate.runs += runs;
        self.estimate.gain += runs * gain as i64;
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
            BINARY_OP if self.it.argument == operator::SUBSCRIPT => self.load_item(),
            BINARY_OP => self.apply_operator(),
            UNARY_NEGATIVE => self.negate(),
            UNARY_INVERT => self.invert_bits(),
            COMPARE_OP => self.compare_numbers(),
            IS_OP => self.compare_identities(),
            TO_BOOL => self.test_truth(),
            STORE_SUBSCR => self.store_item(),
            UNPACK_SEQUENCE => self.unpack(),
            FOR_ITER => self.next_item(),
            LOAD_GLOBAL => self.load_global(),
            LOAD_ATTR => self.load_attribute(),
            STORE_ATTR => self.store_attribute(),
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

    /// Returns to the driver before the current instruction.
    pub(crate) fn exit(&mut self, reason: usize) {
        self.exit_to(self.it.start, reason);
    }

    pub(crate) fn exit_to(&mut self, position: usize, reason: usize) {
        self.prepare_exit(position, reason);
        self.code.branch(Label::Exit);
        self.state = State::default();
    }

    /// Completes the frame's stack, and sets the function's result.
    pub(crate) fn prepare_exit(&mut self, position: usize, reason: usize) {
        self.store_stack();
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

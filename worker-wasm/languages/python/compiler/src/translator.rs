//! One pass over the bytecode: the choice of each instruction's form, guards and exits.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::{offset_of, replace};
use std::panic::Location;

use crate::assembler::{Assembler, Idioms, Label, local};
use crate::bytecode::{Bytecode, Instruction};
use crate::cpython::{Frame, Interpreter, RUNTIME, Runtime};
use crate::feedback::exit;
use crate::flow::Flow;
use crate::host;
use crate::imports::Import;
use crate::opcodes::*;
use crate::state::{Number, State, Value};

/// The kinds of code for an instruction.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Form {
    Inline,
    Step,
    /// The instruction runs C code, or calls or leaves a frame directly.
    Direct,
    /// The runtime enters or leaves a frame for the instruction.
    Switch,
    /// Compiled code leaves the instruction to CPython.
    Exit,
}

impl Form {
    /// Returns the time that it saves, in average instructions of the fast loop.
    fn gain(self) -> i32 {
        match self {
            Self::Inline => 1,
            Self::Direct => 0,
            Self::Step => -2,
            Self::Switch => -4,
            Self::Exit => -16,
        }
    }
}

/// The facts that a pass needs from its start, but that only a pass can find.
#[derive(Default)]
pub(crate) struct Lessons {
    /// Each variable that can be unboxed, with the marker that it then has.
    pub(crate) unboxed: BTreeSet<(usize, usize)>,
    /// For the end of an instruction that has often left the fast loop, whether its form is pure. It is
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
    /// The `Form::gain` that the observed runs would have had.
    pub(crate) gain: i32,
    /// The end of the last instruction that the form of an earlier one has included.
    pub(crate) fused_until: usize,
    /// The operands of the current instruction that have objects, and that it has found to be numbers.
    pub(crate) stored_numbers: Vec<(usize, Number)>,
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
            gain: 0,
            stored_numbers: Vec::new(),
            fused_until: 0,
            is_probed,
            has_guards: false,
        };
        Import::take_used();
        translator.enter_directly();
        translator.code.open(Label::Return);
        translator.code.open(Label::Exit);
        translator.translate_region(0..bytecode.instructions.len());
        assert!(!translator.state.is_reachable);
        translator.code.close(Label::Exit);
        translator.complete_variables();
        translator.code.emit().local_get(local::EXIT).return_();
        translator.code.close(Label::Return);
        translator.leave_frame();
        translator.code.emit().end();
        translator
    }

    pub(crate) fn translate_instruction(&mut self) {
        // The interpreter may skip these, so that they seem never to have run.
        if matches!(self.it.opcode, NOP | NOT_TAKEN) || self.it.start < self.fused_until {
            return;
        }
        if !self.it.is_observed() {
            return self.exit(exit::TO_UNKNOWN);
        }
        assert_eq!(self.state.stack.len(), usize::from(self.it.site.depth));
        self.stored_numbers.clear();
        let site = self.it.site;
        let is_pure = !(site.finalises && site.often_leaves())
            && (self.translate_move())
                .or_else(|| self.it.may_speculate().then(|| self.speculate())?)
                .is_some();
        let form = match is_pure {
            true => Form::Inline,
            false => self.translate_generally(),
        };
        self.gain += i32::from(site.runs) * form.gain();
        if site.often_leaves() {
            let stays = matches!(form, Form::Inline | Form::Step) && self.it.may_speculate();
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

    /// The instructions that have one form. They include all that use variables, which a step could find unboxed.
    fn translate_move(&mut self) -> Option<()> {
        let argument = self.it.argument;
        let (first, second) = (argument >> 4, argument & 15);
        match self.it.family {
            // Each entry has looked for events, and so has each call-out since.
            RESUME => {}
            PUSH_NULL => self.push(Value::Null),
            POP_TOP | POP_ITER | END_FOR => self.pop_top(),
            COPY => self.copy(),
            SWAP => self.swap(),
            LOAD_SMALL_INT => self.load_small_int(),
            LOAD_CONST => self.push(Value::Constant(self.bytecode.constant(argument))),
            LOAD_COMMON_CONSTANT => {
                let offset =
                    offset_of!(Runtime, interpreter) + offset_of!(Interpreter, common_constants);
                let address = RUNTIME.addr() + offset + argument * size_of::<usize>();
                self.push(Value::Constant(host::word(address)));
            }
            MAKE_CELL => self.make_cell(),
            COPY_FREE_VARS => self.copy_free_variables(),
            SET_FUNCTION_ATTRIBUTE => self.set_closure()?,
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
            JUMP_BACKWARD_NO_INTERRUPT if self.it.closes_loop() => self.jump_to_target(),
            _ => return None,
        }
        Some(())
    }

    /// The forms that depend on feedback. Each returns `None` before it has emitted anything.
    fn speculate(&mut self) -> Option<()> {
        match self.it.family {
            STORE_SUBSCR => self.store_item(),
            STORE_ATTR => self.store_attribute(),
            STORE_DEREF => self.store_in_cell(),
            LOAD_NAME => self.load_name(),
            STORE_NAME | STORE_GLOBAL => self.store_name(),
            FOR_ITER => self.next_item(),
            LIST_APPEND => self.append_to_comprehension(),
            CALL if self.it.opcode == CALL_LIST_APPEND => self.call_append(),
            CALL if self.it.site.switches_frames => self.inline_call(),
            CALL if self.it.site.is_polymorphic => None,
            CALL => self.call_random().or_else(|| self.call_builtin()),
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
            self.code.emit().word(0).call_import(Import::PROBE);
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
            code.i32_const(number).call_import(Import::PROBE).drop();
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
        self.store_stack_end();
        let mut code = self.code.emit();
        code.word(position << exit::BITS | reason)
            .local_set(local::EXIT);
    }

    pub(crate) fn store_stack_end(&mut self) {
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .address_of_place(self.state.end());
        code.store(offset_of!(Frame, stack_end));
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

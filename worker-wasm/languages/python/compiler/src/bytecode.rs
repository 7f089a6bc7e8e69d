//! The instructions of a code object, decoded and joined with their feedback.

use std::mem::offset_of;

use crate::cpython::{Code, CodeUnit, Tuple};
use crate::feedback::{Feedback, Site};
use crate::host;
use crate::opcodes::*;

/// An instruction's guards have failed often in so many compilations before it gets the general form. The first time
/// may be due to new kinds or versions.
const MAX_STRIKES: u8 = 2;

/// The length of the loop with which `yield from` and `await` send.
const SENDING_UNITS: usize = units::SEND + 3;

/// Positions count code units from the start of the code.
#[derive(Clone, Copy)]
pub(crate) struct Instruction {
    /// The position of the first `EXTENDED_ARG`, if there is one.
    pub(crate) start: usize,
    pub(crate) end: usize,
    /// The address of the opcode itself, which its inline cache follows.
    address: usize,
    /// The opcode as CPython has specialised it.
    pub(crate) opcode: u8,
    pub(crate) family: u8,
    pub(crate) argument: usize,
    pub(crate) site: Site,
    /// Whether this is a `yield` whose value may go to `sum`, `all` or `any`, and which ignores what it is sent.
    feeds_builtin: bool,
}

impl Instruction {
    pub(crate) fn is_observed(&self) -> bool {
        self.site.runs > 0
    }

    pub(crate) fn has_prefix(&self) -> bool {
        self.argument > u8::MAX.into()
    }

    pub(crate) fn closes_loop(&self) -> bool {
        self.family == JUMP_BACKWARD
            || self.family == JUMP_BACKWARD_NO_INTERRUPT && self.argument == SENDING_UNITS
    }

    pub(crate) fn makes_generator(&self) -> bool {
        self.site.makes_generator && !self.site.calls_directly && self.may_speculate()
    }

    pub(crate) fn may_speculate(&self) -> bool {
        self.site.strikes < MAX_STRIKES
    }

    /// Reads a word of the inline cache, from so many code units after the opcode.
    pub(crate) fn cached_word(&self, unit: usize) -> usize {
        host::word(self.address + unit * size_of::<CodeUnit>())
    }

    pub(crate) fn cached_unit(&self, unit: usize) -> usize {
        self.cached_word(unit) & usize::from(u16::MAX)
    }

    /// Returns where the instruction continues if not at its end.
    pub(crate) fn target(&self) -> Option<usize> {
        match self.family {
            _ if self.closes_loop() => Some(self.end - self.argument),
            // An exhausted iterator skips `END_FOR`.
            FOR_ITER => Some(self.end + self.argument + 1),
            JUMP_FORWARD | SEND | POP_JUMP_IF_FALSE..=POP_JUMP_IF_TRUE => {
                Some(self.end + self.argument)
            }
            // Some calls include the instruction after them.
            CALL if self.start + usize::from(self.site.stride) == self.end + 1 => {
                Some(self.end + 1)
            }
            BINARY_OP if self.opcode == BINARY_OP_INPLACE_ADD_UNICODE => Some(self.end + 1),
            // `RESUME` and `POP_TOP` follow.
            YIELD_VALUE if self.feeds_builtin => Some(self.end + 2),
            _ => None,
        }
    }
}

pub(crate) struct Bytecode {
    pub(crate) code: usize,
    feedback_address: usize,
    pub(crate) feedback: Feedback,
    pub(crate) variable_count: usize,
    pub(crate) instructions: Vec<Instruction>,
}

impl Bytecode {
    pub(crate) fn read(feedback_address: usize) -> Self {
        // SAFETY: The host passes the address of a record's feedback.
        let feedback: Feedback = unsafe { host::read(feedback_address) };
        let code = feedback.code;
        let mut bytecode = Self {
            code,
            feedback_address,
            feedback,
            variable_count: host::word(code + offset_of!(Code, variable_count)),
            instructions: Vec::new(),
        };
        let (units, mut position) = (host::word(code + offset_of!(Code, units)), 0);
        while position < units {
            let instruction = bytecode.decode(position);
            position = instruction.end;
            bytecode.instructions.push(instruction);
        }
        bytecode
    }

    fn decode(&self, start: usize) -> Instruction {
        let (mut position, mut argument) = (start, 0);
        loop {
            let address = self.address_of(position);
            let [opcode, low_byte, ..] = host::word(address).to_le_bytes();
            assert!(opcode < MIN_INSTRUMENTED);
            argument = argument << u8::BITS | usize::from(low_byte);
            if opcode != EXTENDED_ARG {
                let (family, length) = family_of(opcode);
                return Instruction {
                    start,
                    end: position + length,
                    address,
                    opcode,
                    family,
                    argument,
                    feeds_builtin: family == YIELD_VALUE
                        && (self.feedback.feeds_sum || self.feedback.feeds_search)
                        && host::word(self.address_of(position + 2)) as u8 == POP_TOP,
                    // SAFETY: The record has a site for each code unit.
                    site: unsafe { host::read(self.site_address(start)) },
                };
            }
            position += 1;
        }
    }

    pub(crate) fn address_of(&self, position: usize) -> usize {
        self.code + offset_of!(Code, instructions) + position * size_of::<CodeUnit>()
    }

    pub(crate) fn site_address(&self, position: usize) -> usize {
        self.feedback_address + offset_of!(Feedback, sites) + position * size_of::<Site>()
    }

    pub(crate) fn header(&self) -> Code {
        // SAFETY: Code lives as long as it has feedback.
        unsafe { host::read(self.code) }
    }

    /// Returns the observed calls and backward jumps, which count towards a pause.
    pub(crate) fn observed_ticks(&self) -> u32 {
        let ticks =
            (self.instructions.iter()).filter(|it| matches!(it.family, RESUME | JUMP_BACKWARD));
        ticks.map(|it| u32::from(it.site.runs)).sum()
    }

    /// Returns the index of the instruction that starts at `position`.
    pub(crate) fn index_of(&self, position: usize) -> usize {
        let index = (self.instructions).binary_search_by_key(&position, |it| it.start);
        index.expect("jumps lead to instructions")
    }

    pub(crate) fn at(&self, position: usize) -> &Instruction {
        &self.instructions[self.index_of(position)]
    }

    /// Returns the instruction at `position`, unless that has never run or is the end of the code.
    pub(crate) fn observed_at(&self, position: usize) -> Option<&Instruction> {
        let index = (self.instructions).binary_search_by_key(&position, |it| it.start);
        Some(&self.instructions[index.ok()?]).filter(|it| it.is_observed())
    }

    pub(crate) fn name(&self, index: usize) -> usize {
        let names = host::word(self.code + offset_of!(Code, names));
        host::word(names + offset_of!(Tuple, items) + index * size_of::<usize>())
    }

    /// Returns a constant's address. It lives as long as the code, and so as long as the compiled function.
    pub(crate) fn constant(&self, index: usize) -> usize {
        let constants = host::word(self.code + offset_of!(Code, constants));
        host::word(constants + offset_of!(Tuple, items) + index * size_of::<usize>())
    }
}

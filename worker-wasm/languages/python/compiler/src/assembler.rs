//! The body of the compiled function: its bytes, locals, open blocks and branch hints.

use std::mem::offset_of;

use wasm_encoder::{BlockType, BranchHint, InstructionSink, MemArg, MemArgTarget, ValType};

use crate::cpython::{Frame, Object, StackRef};
use crate::feedback::MAX_FRAME_WORDS;
use crate::imports::Import;

/// The parameters and the fixed locals. No scratch value outlives an instruction.
pub(crate) mod local {
    pub(crate) const THREAD: u32 = 0;
    pub(crate) const FRAME: u32 = 1;
    /// The entry to which control is on its way, or zero.
    pub(crate) const ENTRY: u32 = 2;
    /// A `StackBudget` of `feedback.rs`.
    pub(crate) const BUDGET: u32 = 3;
    /// The `Sink` of a generator, which may be null, or the arguments of a direct call.
    pub(crate) const EXTRA: u32 = 4;
    pub(crate) const EXIT: u32 = 5;
    /// Only `stack.rs` and `numbers.rs` use this scratch value, so their methods keep the others.
    pub(crate) const REFERENCE: u32 = 6;
    pub(crate) const POINTER: u32 = 7;
    pub(crate) const INDEX: u32 = 8;
    pub(crate) const INT: u32 = 9;
    pub(crate) const FLOAT: u32 = 10;
}

/// A form may use the locals of so many places beyond the stack.
pub(crate) const SCRATCH_PLACES: usize = 32;
pub(crate) const PARAMETERS: usize = 5;
const FIXED_LOCALS: [ValType; 6] = {
    use ValType::{F64, I32, I64};
    [I32, I32, I32, I32, I64, F64]
};

/// A block to which code can branch.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Label {
    /// The block ends before the epilogue.
    Exit,
    /// The block ends before the code that leaves the frame.
    Return,
    /// It ends before the exit of the current instruction's guards.
    Failure,
    /// It ends before the instruction at this position.
    Before(usize),
    /// It is the loop that starts at this position.
    Loop(usize),
    Unnamed,
}

pub(crate) struct Assembler {
    pub(crate) bytes: Vec<u8>,
    /// The types of the locals after the parameters.
    pub(crate) locals: Vec<ValType>,
    /// The offsets count from the start of `bytes`.
    pub(crate) hints: Vec<BranchHint>,
    /// The index of each place's local of the types `i32`, `i64` and `f64`, or zero until it is needed.
    locals_of_places: Vec<[u32; 3]>,
    open: Vec<Label>,
}

impl Assembler {
    pub(crate) fn new() -> Self {
        Self {
            bytes: Vec::new(),
            locals: FIXED_LOCALS.into(),
            hints: Vec::new(),
            locals_of_places: vec![[0; 3]; MAX_FRAME_WORDS + SCRATCH_PLACES],
            open: Vec::new(),
        }
    }

    pub(crate) fn emit(&mut self) -> InstructionSink<'_> {
        InstructionSink::new(&mut self.bytes)
    }

    /// Returns the linear memory that stands for a call of the function, at the ratio of `stack.js`.
    pub(crate) fn stack_bytes(&self) -> u16 {
        /// An engine's frames for the function and for the runtime around it, without the locals.
        const FRAME_BYTES: usize = 320;
        const RATIO: usize = 6;
        const ALIGNMENT: usize = 16;
        ((FRAME_BYTES + size_of::<f64>() * self.locals.len()) / RATIO).next_multiple_of(ALIGNMENT)
            as u16
    }

    /// Returns the position of the next instruction, for `rewind`.
    pub(crate) fn mark(&self) -> usize {
        self.bytes.len()
    }

    /// Removes the code after `mark`, which must have closed the blocks that it has opened.
    pub(crate) fn rewind(&mut self, mark: usize) {
        self.bytes.truncate(mark);
        self.hints
            .retain(|it| (it.branch_func_offset as usize) < mark);
    }

    /// Returns a local of a *place*, which is an index into the frame's variables and the stack that follows them.
    pub(crate) fn local_of(&mut self, place: usize, kind: ValType) -> u32 {
        let column = usize::from(kind == ValType::I64) + 2 * usize::from(kind == ValType::F64);
        let index = &mut self.locals_of_places[place][column];
        if *index == 0 {
            *index = (PARAMETERS + self.locals.len()) as u32;
            self.locals.push(kind);
        }
        *index
    }

    pub(crate) fn open(&mut self, label: Label) {
        match label {
            Label::Loop(_) => self.emit().loop_(BlockType::Empty),
            _ => self.emit().block(BlockType::Empty),
        };
        self.open.push(label);
    }

    /// Opens a block that runs if the value on WebAssembly's stack is not zero.
    pub(crate) fn open_if(&mut self) {
        self.emit().if_(BlockType::Empty);
        self.open.push(Label::Unnamed);
    }

    pub(crate) fn close(&mut self, label: Label) {
        assert!(self.open.pop() == Some(label));
        self.emit().end();
    }

    /// Returns the operand of a branch to `label`, if that is open.
    pub(crate) fn depth_of(&self, label: Label) -> Option<u32> {
        let depth = self.open.iter().rev().position(|it| *it == label)?;
        Some(depth as u32)
    }

    pub(crate) fn branch(&mut self, label: Label) {
        let depth = self.depth_of(label).expect("the block is open");
        self.emit().br(depth);
    }

    pub(crate) fn branch_rarely_if(&mut self, label: Label) {
        let depth = self.depth_of(label).expect("the block is open");
        self.hint_rare();
        self.emit().br_if(depth);
    }

    /// Says that the condition of the next instruction, an `if` or a `br_if`, is nearly always zero.
    pub(crate) fn hint_rare(&mut self) {
        self.hints.push(BranchHint {
            branch_func_offset: self.bytes.len() as u32,
            branch_hint_value: 0,
        });
    }
}

pub(crate) fn at(offset: usize) -> MemArg {
    MemArg {
        offset: offset as u64,
        align: 0,
        target: MemArgTarget::Memory(0),
        ordering: None,
    }
}

pub(crate) fn offset_of_place(place: usize) -> usize {
    offset_of!(Frame, variables) + place * size_of::<StackRef>()
}

/// Frequent sequences of instructions.
pub(crate) trait Idioms {
    /// Pushes an address or another word.
    fn word(&mut self, value: usize) -> &mut Self;
    fn load(&mut self, offset: usize) -> &mut Self;
    fn store(&mut self, offset: usize) -> &mut Self;
    fn load_place(&mut self, place: usize) -> &mut Self;
    /// Pushes the address of a place in the frame.
    fn address_of_place(&mut self, place: usize) -> &mut Self;
    /// Turns a `StackRef` into its object.
    fn untag(&mut self) -> &mut Self;
    /// Turns an object into a `StackRef` that is not counted.
    fn tag(&mut self) -> &mut Self;
    /// Turns a `StackRef` into whether it is counted.
    fn is_counted(&mut self) -> &mut Self;
    fn load_class(&mut self) -> &mut Self;
    fn load_count(&mut self) -> &mut Self;
    /// Adds to the word at `offset` from the address in `local`.
    fn add_to(&mut self, local: u32, offset: usize, amount: i32) -> &mut Self;
    fn call_import(&mut self, function: Import) -> &mut Self;
}

impl Idioms for InstructionSink<'_> {
    fn word(&mut self, value: usize) -> &mut Self {
        self.i32_const(value as i32)
    }

    fn load(&mut self, offset: usize) -> &mut Self {
        self.i32_load(at(offset))
    }

    fn store(&mut self, offset: usize) -> &mut Self {
        self.i32_store(at(offset))
    }

    fn load_place(&mut self, place: usize) -> &mut Self {
        self.local_get(local::FRAME).load(offset_of_place(place))
    }

    fn address_of_place(&mut self, place: usize) -> &mut Self {
        let offset = offset_of_place(place);
        self.local_get(local::FRAME).word(offset).i32_add()
    }

    fn untag(&mut self) -> &mut Self {
        self.i32_const(!1).i32_and()
    }

    fn tag(&mut self) -> &mut Self {
        self.i32_const(1).i32_or()
    }

    fn is_counted(&mut self) -> &mut Self {
        self.i32_const(1).i32_and().i32_eqz()
    }

    fn load_class(&mut self) -> &mut Self {
        self.load(offset_of!(Object, class))
    }

    fn load_count(&mut self) -> &mut Self {
        self.load(offset_of!(Object, count))
    }

    fn add_to(&mut self, local: u32, offset: usize, amount: i32) -> &mut Self {
        self.local_get(local).local_get(local).load(offset);
        self.i32_const(amount).i32_add().store(offset)
    }

    fn call_import(&mut self, function: Import) -> &mut Self {
        self.call(function.index())
    }
}

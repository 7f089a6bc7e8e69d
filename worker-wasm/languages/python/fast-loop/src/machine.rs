//! The state of the loop: the frame, the next instruction and the evaluation stack.
//!
//! Its methods are all inlined, so that an engine can keep the fields in registers.

use core::ptr::null_mut;

use crate::cpython::{Code, CodeUnit, Frame, Object, StackRef, Thread};
use crate::opcodes::EXTENDED_ARG;
use crate::references::{items_of, require};

/// Whether the present step is one of the compiler's driver.
pub(crate) static mut IS_OBSERVING: bool = false;

/// The stack's slots around its end.
///
/// WebAssembly has no negative offsets, so a pointer to the end itself would need a subtraction for each access.
#[repr(C)]
pub(crate) struct Window {
    used: [StackRef; 4],
    free: [StackRef; 2],
}

/// The adaptive counter of an instruction has its value above these bits.
const BACKOFF_BITS: u16 = 4;

pub(crate) struct Machine {
    pub(crate) thread: *mut Thread,
    pub(crate) frame: *mut Frame,
    pub(crate) next: *mut CodeUnit,
    pub(crate) window: *mut Window,
    // Between two instructions the other fields are constants, and so need no register.
    /// Whether the instruction runs apart from the loop.
    pub(crate) may_call: bool,
    /// Whether exactly one instruction runs, for the driver or for compiled code. It runs no finaliser of `dying`.
    pub(crate) is_stepping: bool,
    /// The bits of the argument that `EXTENDED_ARG` has supplied.
    extension: usize,
    /// An object whose last reference the instruction has given up, or null.
    pub(crate) dying: *mut Object,
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn new(
        thread: *mut Thread,
        frame: *mut Frame,
        next: *mut CodeUnit,
        stack_end: *mut StackRef,
    ) -> Self {
        let mut machine = Self {
            thread,
            frame,
            next,
            window: null_mut(),
            may_call: false,
            is_stepping: false,
            extension: 0,
            dying: null_mut(),
        };
        machine.set_stack_end(stack_end);
        machine
    }

    /// Runs the instruction that follows `EXTENDED_ARG`. It leaves at the prefix, which CPython needs too.
    #[inline(always)]
    pub(crate) unsafe fn extended(
        &mut self,
        run: impl FnOnce(&mut Self) -> Option<()>,
    ) -> Option<()> {
        let prefix = self.next;
        (self.extension, self.next) = (self.argument() << u8::BITS, prefix.add(1));
        let outcome = run(self);
        if outcome.is_none() {
            self.next = prefix;
        }
        outcome
    }

    /// Moves from any `EXTENDED_ARG` to the instruction that it extends.
    #[inline(always)]
    pub(crate) unsafe fn skip_prefixes(&mut self) {
        while self.opcode() == EXTENDED_ARG {
            (self.extension, self.next) = (self.argument() << u8::BITS, self.next.add(1));
        }
    }

    #[inline(always)]
    pub(crate) unsafe fn opcode(&self) -> u8 {
        (*self.next).opcode
    }

    #[inline(always)]
    pub(crate) unsafe fn argument(&self) -> usize {
        self.extension | usize::from((*self.next).argument)
    }

    /// Reads the inline cache, from so many code units after the instruction's start.
    #[inline(always)]
    pub(crate) unsafe fn cached<T>(&self, unit: usize) -> T {
        self.next.add(unit).cast::<T>().read_unaligned()
    }

    /// Ends the instruction, and continues so many code units after its start.
    #[inline(always)]
    pub(crate) unsafe fn advance(&mut self, units: usize) -> Option<()> {
        // A tracer compares the next instruction's line with this one's.
        (*self.frame).instruction = self.next;
        self.jump_to(self.next.add(units));
        Some(())
    }

    #[inline(always)]
    pub(crate) fn jump_to(&mut self, next: *mut CodeUnit) {
        (self.next, self.extension) = (next, 0);
    }

    /// Runs the next instruction without a dispatch if it has this opcode. That pays only for its usual successor.
    #[inline(always)]
    pub(crate) unsafe fn then(
        &mut self,
        opcode: u8,
        run: impl FnOnce(&mut Self) -> Option<()>,
    ) -> Option<()> {
        if !self.is_stepping && self.dying.is_null() && self.opcode() == opcode {
            // If it leaves, the loop comes to it in the usual way.
            run(self);
        }
        Some(())
    }

    /// Runs an instruction that is not specialised, and counts that as CPython does. Leaves when CPython would try to
    /// specialise it, unless compiled code has asked for the step.
    #[inline(always)]
    pub(crate) unsafe fn adaptively(
        &mut self,
        run: impl FnOnce(&mut Self) -> Option<()>,
    ) -> Option<()> {
        let counter = self.next.add(1).cast::<u16>();
        let is_due = *counter >> BACKOFF_BITS == 0;
        require(!is_due || self.is_stepping && !IS_OBSERVING)?;
        run(self)?;
        *counter -= u16::from(!is_due) << BACKOFF_BITS;
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn code(&self) -> *mut Code {
        (*self.frame).code.object().cast()
    }

    /// Returns one of the names that the current code uses.
    #[inline(always)]
    pub(crate) unsafe fn name(&self, index: usize) -> *mut Object {
        *items_of((*self.code()).names).add(index)
    }

    #[inline(always)]
    pub(crate) unsafe fn variable(&self, index: usize) -> *mut StackRef {
        variables_of(self.frame).add(index)
    }

    #[inline(always)]
    pub(crate) unsafe fn stack_end(&self) -> *mut StackRef {
        (&raw mut (*self.window).free).cast()
    }

    #[inline(always)]
    pub(crate) unsafe fn set_stack_end(&mut self, end: *mut StackRef) {
        self.window = end
            .wrapping_byte_sub(core::mem::offset_of!(Window, free))
            .cast();
    }

    /// Returns the stack's last `N` references, the topmost last.
    #[inline(always)]
    pub(crate) unsafe fn operands<const N: usize>(&self) -> [StackRef; N] {
        // Volatile, because one wide load of two recent stores would stall the CPU.
        let used = &(*self.window).used;
        core::array::from_fn(|index| (&raw const used[used.len() - N + index]).read_volatile())
    }

    #[inline(always)]
    pub(crate) unsafe fn top(&self) -> StackRef {
        (*self.window).used[3]
    }

    /// Returns the slot that is `depth` below the stack's end. The top has the depth 1.
    #[inline(always)]
    pub(crate) unsafe fn slot(&self, depth: usize) -> *mut StackRef {
        self.stack_end().sub(depth)
    }

    #[inline(always)]
    pub(crate) unsafe fn push(&mut self, value: StackRef) {
        (*self.window).free[0] = value;
        self.window = self.window.byte_add(size_of::<StackRef>());
    }

    /// Removes references that the caller has released or moved.
    #[inline(always)]
    pub(crate) unsafe fn discard(&mut self, count: usize) {
        self.window = self.window.byte_sub(count * size_of::<StackRef>());
    }

    /// Replaces `N` references that the caller has released or moved.
    #[inline(always)]
    pub(crate) unsafe fn replace<const N: usize>(&mut self, result: StackRef) {
        let used = &mut (*self.window).used;
        used[used.len() - N] = result;
        self.discard(N - 1);
    }

    /// Pushes the null that stands for a call without `self`, if the instruction's lowest bit asks for it.
    #[inline(always)]
    pub(crate) unsafe fn push_null_for_call(&mut self) {
        if self.argument() & 1 != 0 {
            self.push(StackRef::NULL);
        }
    }

    /// Moves `value` into a container's `slot`, which may be empty. Releases `container`, and then the old value.
    #[inline(always)]
    pub(crate) unsafe fn store(
        &mut self,
        slot: *mut *mut Object,
        value: StackRef,
        container: StackRef,
    ) -> Option<()> {
        let old = StackRef::in_slot(slot);
        container.check_shared()?;
        *slot = value.into_object();
        container.release_shared();
        self.release_last(old);
        Some(())
    }
}

#[inline(always)]
pub(crate) unsafe fn variables_of(frame: *mut Frame) -> *mut StackRef {
    (&raw mut (*frame).variables).cast()
}

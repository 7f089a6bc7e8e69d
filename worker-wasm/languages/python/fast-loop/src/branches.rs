//! Comparisons, truth tests and jumps. A test and the conditional jump after it run as one instruction.

use crate::comparisons::{EQUAL, UNEQUAL, compare_numbers, equal_strings, outcome_of};
use crate::coverage::case;
use crate::cpython::{POLLS_SIGNALS, STR, Sized, StackRef, Str, Thread, Type};
use crate::free_lists::{free_floats, free_ints};
use crate::machine::Machine;
use crate::numbers::{compact_int, float, int};
use crate::opcodes::{self, units};
use crate::references::{exactly, require};
use crate::sequences::Sequence;

// The linker replaces these with the module's global `pause_countdown`, which its `pauses.rs` describes.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    pub(crate) fn get_pause_countdown() -> u32;
    pub(crate) fn set_pause_countdown(value: u32);
}

impl Machine {
    /// Counts a loop iteration or a call. Leaves if the interpreter should pause here, or must poll for signals.
    #[inline(always)]
    pub(crate) unsafe fn count_towards_pause(&self) -> Option<()> {
        require(*POLLS_SIGNALS == 0)?;
        let countdown = get_pause_countdown();
        require(countdown > 1)?;
        set_pause_countdown(countdown - 1);
        Some(())
    }

    /// Leaves if CPython would look up from its work here, as for a signal or a garbage collection.
    #[inline(always)]
    pub(crate) unsafe fn check_no_event(&self) -> Option<()> {
        require((*self.thread).eval_breaker & Thread::EVENTS == 0)
    }

    #[inline(always)]
    pub(crate) unsafe fn jump_backward(&mut self) -> Option<()> {
        self.check_no_event()?;
        self.warm_up(self.argument())?;
        self.jump_backward_at_once(units::JUMP_BACKWARD)?;
        match self.opcode() {
            opcodes::FOR_ITER_LIST => self.then(
                opcodes::FOR_ITER_LIST,
                #[inline(always)]
                |it| case(it.next_of_sequence(Sequence::List)),
            ),
            _ => self.then(
                opcodes::FOR_ITER_RANGE,
                #[inline(always)]
                |it| case(it.next_of_range()),
            ),
        }
    }

    /// Jumps back from the end of an instruction of `length` code units, without looking for events.
    #[inline(always)]
    pub(crate) unsafe fn jump_backward_at_once(&mut self, length: usize) -> Option<()> {
        let distance = self.argument();
        self.advance(length)?;
        self.next = self.next.sub(distance);
        Some(())
    }

    /// Ends a conditional jump whose operand has been removed.
    #[inline(always)]
    unsafe fn jump_if(&mut self, is_taken: bool) -> Option<()> {
        if is_taken {
            return self.advance_and_borrow(units::POP_JUMP + self.argument());
        }
        match (*self.next.add(units::POP_JUMP)).opcode {
            opcodes::NOT_TAKEN => self.advance_and_borrow(units::POP_JUMP + 1),
            _ => self.advance(units::POP_JUMP),
        }
    }

    #[inline(always)]
    pub(crate) unsafe fn jump_if_boolean(&mut self, value: bool) -> Option<()> {
        let is_taken = self.top() == StackRef::boolean(value);
        self.discard(1);
        self.jump_if(is_taken)
    }

    #[inline(always)]
    pub(crate) unsafe fn jump_if_none(&mut self, jumps_for_none: bool) -> Option<()> {
        let value = self.top();
        value.check_release([])?;
        value.release();
        self.discard(1);
        self.jump_if((value == StackRef::none()) == jumps_for_none)
    }

    /// Ends a test of `length` code units, which has released its `operands`.
    #[inline(always)]
    pub(crate) unsafe fn conclude(
        &mut self,
        outcome: bool,
        operands: usize,
        length: usize,
    ) -> Option<()> {
        self.discard(operands);
        self.advance(length)?;
        match self.opcode() {
            opcodes::POP_JUMP_IF_FALSE if !self.is_stepping => case(self.jump_if(!outcome)),
            opcodes::POP_JUMP_IF_TRUE if !self.is_stepping => case(self.jump_if(outcome)),
            _ => {
                self.push(case(StackRef::boolean(outcome)));
                Some(())
            }
        }
    }

    #[inline(always)]
    unsafe fn compare<T: PartialOrd>(&self, left: T, right: T) -> bool {
        self.argument() & outcome_of(left, right) != 0
    }

    #[inline(always)]
    pub(crate) unsafe fn compare_floats(&mut self) -> Option<()> {
        let [left, right] = self.operands();
        let outcome = self.compare(float(left.object())?, float(right.object())?);
        left.release_into(free_floats());
        right.release_into(free_floats());
        self.conclude(outcome, 2, units::COMPARE_OP)
    }

    #[inline(always)]
    pub(crate) unsafe fn compare_compact_ints(&mut self) -> Option<()> {
        let [left, right] = self.operands();
        let outcome = self.compare(compact_int(left.object())?, compact_int(right.object())?);
        left.release_into(free_ints());
        right.release_into(free_ints());
        self.conclude(outcome, 2, units::COMPARE_OP)
    }

    /// Compares numbers for which there is no instruction of its own.
    #[inline(always)]
    pub(crate) unsafe fn compare_any_numbers(&mut self) -> Option<()> {
        let [left, right] = self.operands();
        let outcome = self.argument() & compare_numbers(left.object(), right.object())? != 0;
        left.release();
        right.release();
        self.conclude(outcome, 2, units::COMPARE_OP)
    }

    /// Tests two strings for equality, which is all that CPython specialises.
    #[inline(always)]
    pub(crate) unsafe fn compare_strings(&mut self) -> Option<()> {
        let [left, right] = self.operands();
        let string = |it: StackRef| exactly::<Str>(it.object(), STR);
        let outcomes = match equal_strings(string(left)?, string(right)?)? {
            true => EQUAL,
            false => UNEQUAL,
        };
        self.check_release_of_both()?;
        self.release_both();
        self.conclude(self.argument() & outcomes != 0, 2, units::COMPARE_OP)
    }

    #[inline(always)]
    pub(crate) unsafe fn compare_identities(&mut self) -> Option<()> {
        let [left, right] = self.operands();
        left.check_shared()?;
        right.check_shared()?;
        left.check_release([right])?;
        right.release_shared();
        left.release();
        let outcome = (left.object() == right.object()) != (self.argument() != 0);
        self.conclude(outcome, 2, 1)
    }

    /// Ends a truth test of the object on top of the stack.
    #[inline(always)]
    pub(crate) unsafe fn conclude_truth(&mut self, outcome: bool) -> Option<()> {
        let value = self.top();
        value.check_release([])?;
        value.release();
        self.conclude(outcome, 1, units::TO_BOOL)
    }

    #[inline(always)]
    pub(crate) unsafe fn test_boolean(&mut self) -> Option<()> {
        let is_true = self.top() == StackRef::boolean(true);
        require(is_true || self.top() == StackRef::boolean(false))?;
        self.conclude(is_true, 1, units::TO_BOOL)
    }

    #[inline(always)]
    pub(crate) unsafe fn test_none(&mut self) -> Option<()> {
        require(self.top() == StackRef::none())?;
        self.conclude(false, 1, units::TO_BOOL)
    }

    #[inline(always)]
    pub(crate) unsafe fn test_int(&mut self) -> Option<()> {
        self.conclude_truth(int(self.top().object())? != 0)
    }

    #[inline(always)]
    pub(crate) unsafe fn test_length(&mut self, class: *const Type) -> Option<()> {
        self.conclude_truth((*exactly::<Sized>(self.top().object(), class)?).length != 0)
    }

    #[inline(always)]
    pub(crate) unsafe fn test_instance(&mut self) -> Option<()> {
        self.known_owner()?;
        self.conclude_truth(true)
    }

    #[inline(always)]
    pub(crate) unsafe fn invert_boolean(&mut self) -> Option<()> {
        self.replace::<1>(StackRef::boolean(self.top() == StackRef::boolean(false)));
        self.advance(1)
    }
}

//! The work that runs apart from the loop: instructions that call a function, and the freeing of objects.

use core::ptr::null_mut;

use crate::cpython::{
    _Py_Dealloc, CodeUnit, FLOAT, Frame, FreeList, INT, RUNTIME, StackRef, Thread,
};
use crate::free_lists::{balance, free_floats, free_ints};
use crate::machine::{Machine, Window};
use crate::references::{is_number, require};
use crate::runtime::free_or_defer;

/// The bit of an instruction's address with which `run_apart` says that the loop must leave there.
const LEAVES: usize = 1;

#[inline(never)]
unsafe fn run_apart(
    run: impl FnOnce(&mut Machine) -> Option<()>,
    thread: *mut Thread,
    frame: *mut Frame,
    next: *mut CodeUnit,
    window: *mut Window,
    is_stepping: bool,
) -> *mut CodeUnit {
    let mut machine = Machine::new(thread, frame, next, null_mut());
    (machine.window, machine.may_call, machine.is_stepping) = (window, true, is_stepping);
    let is_done = run(&mut machine).is_some();
    (*machine.frame).stack_end = machine.stack_end();
    if !machine.dying.is_null() && is_stepping {
        free_or_defer(machine.dying);
    } else if !machine.dying.is_null() {
        (*machine.dying).count = 0;
        _Py_Dealloc(machine.dying);
    }
    // A finaliser may have started the tracer. The driver looks for that itself.
    match is_done && (is_stepping || (*RUNTIME).reference_tracer == 0) {
        true => machine.next,
        false => machine.next.wrapping_byte_add(LEAVES),
    }
}

impl Machine {
    /// Runs an instruction in a function of its own, where it may call others.
    ///
    /// The state is read again afterwards. An engine would keep all that outlives a call in memory, in the whole loop.
    #[inline(always)]
    pub(crate) unsafe fn apart(&mut self, run: impl FnOnce(&mut Self) -> Option<()>) -> Option<()> {
        let next = run_apart(
            run,
            self.thread,
            self.frame,
            self.next,
            self.window,
            self.is_stepping,
        );
        self.frame = (*self.thread).current_frame;
        self.set_stack_end((*self.frame).stack_end);
        self.next = next.map_addr(|it| it & !LEAVES);
        require(next.addr() & LEAVES == 0)
    }

    /// Gives up a reference to any object. If that was the last one, the object is freed after the instruction.
    ///
    /// Freeing can run Python code. So this must be the last reference that CPython's own instruction releases, unless
    /// only strings, numbers and tuples of those are freed with it. An instruction has at most one such object.
    #[inline(always)]
    pub(crate) unsafe fn release_last(&mut self, value: StackRef) {
        match value.is_unique() && !is_number(value.object()) {
            true => self.dying = value.object(),
            false => value.release(),
        }
    }

    /// Leaves unless `release_both` can take the two operands, because at most one of them is freed.
    #[inline(always)]
    pub(crate) unsafe fn check_release_of_both(&self) -> Option<()> {
        let [left, right] = self.operands();
        left.check_shared().or(right.check_shared())
    }

    /// Gives up the two operands, whose freeing must not run Python code.
    #[inline(always)]
    pub(crate) unsafe fn release_both(&mut self) {
        for operand in self.operands::<2>() {
            self.release_last(operand);
        }
    }

    /// Frees the object from `release_last`, if there is one.
    #[inline(always)]
    pub(crate) unsafe fn free_dying(&mut self) -> Option<()> {
        let dying = core::mem::replace(&mut self.dying, null_mut());
        if dying.is_null() {
            return Some(());
        }
        self.apart(move |it| {
            it.dying = dying;
            Some(())
        })
    }

    /// Refills the lists of numbers if one is empty, and shortens them if they are far beyond CPython's limit. The loop
    /// checks no limit when it frees a number, but it ends at least at each pause.
    ///
    /// Returns `None` if there is nothing to do. Otherwise the instruction that has left is worth another try.
    #[inline(always)]
    pub(crate) unsafe fn balance_free_lists(&mut self) -> Option<()> {
        let (floats, ints) = ((*free_floats()).length, (*free_ints()).length);
        require(floats == 0 || ints == 0 || floats + ints > 10 * FreeList::MAX_NUMBERS)?;
        self.apart(|_| balance(free_floats(), FLOAT).and(balance(free_ints(), INT)))
    }
}

//! The entry points through which compiled code runs foreign code, and the way from there into other compiled code.
//!
//! The caller's frame is complete, and has the end of its stack. Each entry point runs one instruction. It returns the
//! next one, or null after it has left a note in `stops.rs`.

use core::ffi::c_void;
use core::ptr::null_mut;

use crate::coverage::case;
use crate::cpython::{CodeUnit, Frame, POLLS_SIGNALS, RUNTIME, Thread, interpreter};
use crate::feedback::{Request, StackBudget, exit};
use crate::machine::Machine;
use crate::opcodes::{END_FOR, EXIT_INIT_CHECK, units};
use crate::records::{Record, entry_of, may_compile, want_compiled};
use crate::references::require;
use crate::runtime::step;
use crate::stops::{STOP, free_dying, go_on, note_exit, position_of, stop, take_reason};

// The linker replaces these with the stack's global.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    fn get_stack_pointer() -> usize;
    fn set_stack_pointer(address: usize);
}

/// How an instruction's general form has ended.
pub(crate) enum Outcome {
    Done,
    /// An exception is set, and the machine is still at the instruction.
    Raised,
    /// The machine is in another frame.
    Entered,
    /// Nothing has changed, and only CPython can run the instruction.
    Unknown,
}

/// Makes the stack in linear memory show the compiled calls since the last call-out. `stack.js` estimates the depth of
/// the engine's stack from it.
#[inline(always)]
unsafe fn with_stack(
    budget: StackBudget,
    run: impl FnOnce(StackBudget) -> *mut CodeUnit,
) -> *mut CodeUnit {
    let stack = get_stack_pointer();
    set_stack_pointer(stack - budget.unshown_bytes());
    let next = run(budget.shown());
    set_stack_pointer(stack);
    next
}

/// Defines an entry point for a frequent instruction without a prefix.
macro_rules! call_out {
    ($name:literal, $function:ident, |$it:ident| $run:expr) => {
        #[unsafe(export_name = $name)]
        #[inline(never)]
        unsafe extern "C" fn $function(
            thread: *mut Thread,
            frame: *mut Frame,
            next: *mut CodeUnit,
            budget: StackBudget,
        ) -> *mut CodeUnit {
            with_stack(
                budget,
                #[inline(always)]
                |budget| {
                    let mut $it = Machine::calling_out(thread, frame, next);
                    (*frame).instruction = next;
                    let outcome = $run;
                    $it.conclude_call_out(frame, next, outcome, budget)
                },
            )
        }
    };
}

call_out!("compiled_call", call, |it| it.call_generally(null_mut()));
call_out!("compiled_call_c", call_c, |it| it.call_c(null_mut()));
call_out!("compiled_iterate", iterate, |it| it.iterate_generally());

/// Continues a direct call, for which the callee's function has had this `result`. The frame is at the call, and its
/// stack ends before the operands.
#[unsafe(export_name = "compiled_end_call")]
unsafe extern "C" fn end_call(
    thread: *mut Thread,
    frame: *mut Frame,
    budget: StackBudget,
    result: usize,
) -> *mut CodeUnit {
    let next = (*frame).instruction;
    if result == exit::REFUSED {
        (*frame).stack_end = (*frame).stack_end.add(usize::from((*next).argument) + 2);
        return case(call(thread, frame, next, budget));
    }
    (*frame).return_offset = units::CALL as u16;
    with_stack(budget, |_| {
        let mut machine = Machine::calling_out(thread, (*thread).current_frame, next);
        match case(machine.end_function(result)) {
            true => machine.continue_if_undisturbed(),
            false => null_mut(),
        }
    })
}

#[unsafe(export_name = "compiled_execute")]
unsafe extern "C" fn execute(
    thread: *mut Thread,
    frame: *mut Frame,
    next: *mut CodeUnit,
    budget: StackBudget,
    request: Request,
) -> *mut CodeUnit {
    if request.tries_step() {
        let after = step(thread, frame, next, (*frame).stack_end);
        if !after.is_null() {
            return case(after);
        }
    }
    with_stack(
        budget,
        #[inline(always)]
        |budget| {
            if take_reason() == exit::AFTER_STEP {
                let machine = Machine::calling_out(thread, frame, STOP.next);
                free_dying();
                return case(machine).continue_if_undisturbed();
            }
            let mut machine = Machine::calling_out(thread, frame, next);
            machine.skip_prefixes();
            (*frame).instruction = machine.next;
            let outcome = machine.run_generally(request.family());
            machine.conclude_call_out(frame, next, outcome, budget)
        },
    )
}

/// Runs the thread's current frame, which `caller` has just entered, until that can continue.
#[inline(never)]
unsafe fn run_callee(
    thread: *mut Thread,
    caller: *mut Frame,
    budget: StackBudget,
) -> *mut CodeUnit {
    let frame = (*thread).current_frame;
    let mut machine = Machine::calling_out(thread, frame, (*frame).instruction);
    let is_back = match machine.run_compiled(budget, null_mut()) {
        Some(true) => machine.return_to(caller).is_some(),
        Some(false) => return case(null_mut()),
        None => {
            want_compiled(case(machine.code()));
            false
        }
    };
    match is_back {
        true => machine.continue_if_undisturbed(),
        false => machine.stop(exit::AFTER_STEP),
    }
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn calling_out(
        thread: *mut Thread,
        frame: *mut Frame,
        next: *mut CodeUnit,
    ) -> Self {
        let mut machine = Self::new(thread, frame, next, (*frame).stack_end);
        (machine.may_call, machine.is_stepping) = (true, true);
        machine
    }

    /// Compiled code looks for no events, since only foreign code can cause one. It would skip the hooks of a tracer,
    /// and its calls would escape a replacement for the interpreter.
    #[inline(always)]
    pub(crate) unsafe fn is_undisturbed(&self) -> bool {
        let events = (*self.thread).eval_breaker ^ (*self.code()).instrumentation_version;
        events | hooks() == 0 && may_compile(self.code())
    }

    #[inline(always)]
    unsafe fn stop(&self, reason: usize) -> *mut CodeUnit {
        (*self.frame).stack_end = self.stack_end();
        stop(reason, self.next)
    }

    #[inline(always)]
    unsafe fn continue_if_undisturbed(&self) -> *mut CodeUnit {
        (*self.frame).stack_end = self.stack_end();
        match self.is_undisturbed() {
            true => go_on(self.next),
            false => case(stop(exit::AFTER_STEP, self.next)),
        }
    }

    #[inline(always)]
    unsafe fn conclude_call_out(
        self,
        caller: *mut Frame,
        start: *mut CodeUnit,
        outcome: Outcome,
        budget: StackBudget,
    ) -> *mut CodeUnit {
        match outcome {
            Outcome::Done => self.continue_if_undisturbed(),
            Outcome::Unknown => {
                (*self.frame).stack_end = self.stack_end();
                stop(exit::TO_CPYTHON, start)
            }
            Outcome::Raised => case(self.stop(exit::RAISED)),
            Outcome::Entered => {
                (*self.frame).stack_end = self.stack_end();
                run_callee(self.thread, caller, budget)
            }
        }
    }

    /// Runs the compiled form of the current frame, unless it cannot be entered here. Returns what `end_function` does.
    #[inline(always)]
    pub(crate) unsafe fn run_compiled(
        &mut self,
        budget: StackBudget,
        sink: *mut c_void,
    ) -> Option<bool> {
        let (record, entry) = entry_of(self.code(), self.next)?;
        require(budget.has_more() && self.is_undisturbed())?;
        let result = Record::run(
            record,
            self.thread,
            self.frame,
            entry.into(),
            budget,
            sink.addr(),
        );
        Some(self.end_function(result))
    }

    /// Acts on the result of a compiled function. Returns whether the machine is back in that function's caller.
    /// Otherwise there is a note.
    #[inline(always)]
    pub(crate) unsafe fn end_function(&mut self, result: usize) -> bool {
        self.frame = (*self.thread).current_frame;
        self.set_stack_end((*self.frame).stack_end);
        if result == exit::RETURNED {
            self.next = (*self.frame)
                .instruction
                .add((*self.frame).return_offset.into());
            return true;
        }
        let reason = result % (1 << exit::BITS);
        if reason != exit::RETURN && reason != exit::YIELD {
            note_exit(self.code(), result);
            return false;
        }
        self.next = position_of(self.code(), result);
        match reason {
            exit::YIELD => case(self.yield_value()),
            _ => case(self.return_and_clear()),
        };
        true
    }

    /// Runs the instructions that lie between the return of a callee and the code that `caller` has for it.
    #[inline(always)]
    unsafe fn return_to(&mut self, caller: *mut Frame) -> Option<()> {
        if self.frame != caller {
            require(self.opcode() == EXIT_INIT_CHECK)?;
            self.end_initialiser()?;
            case(self.return_value())
        } else if self.opcode() == END_FOR {
            case(self.end_loop())
        } else {
            Some(())
        }
    }
}

/// Returns zero unless something must see each object, frame or interval of time.
#[inline(always)]
pub(crate) unsafe fn hooks() -> usize {
    (*RUNTIME).reference_tracer | (*interpreter()).frame_evaluator | *POLLS_SIGNALS as usize
}

//! The driver, which runs hot code in place of the loop: in its compiled form wherever that has an entry, and otherwise
//! one observed instruction at a time. `docs/dev/COMPILER.md` describes the design.
//!
//! Compiled code has always returned to the driver before another frame, a finaliser or any of CPython's general code
//! runs. So those see complete frames, and recursion takes none of the engine's stack.

use core::ptr::null_mut;

use crate::coverage::case;
use crate::cpython::{
    _Py_Dealloc, BOOL, Code, FLOAT, FUNCTION, Frame, Function, LIST, LIST_ITERATOR, POLLS_SIGNALS,
    RANGE_ITERATOR, RUNTIME, STR, StackRef, TUPLE, TUPLE_ITERATOR, interpreter,
};
use crate::dispatch::switch_frames;
use crate::feedback::{Gain, Site, exit, kind};
use crate::iteration::keeps_items;
use crate::library::resolve;
use crate::machine::Machine;
use crate::numbers::{compact_int, int};
use crate::opcodes::{
    CALL_BUILTIN_CLASS, CALL_BUILTIN_FAST, CALL_BUILTIN_FAST_WITH_KEYWORDS, CALL_BUILTIN_O,
    CALL_LEN, CALL_METHOD_DESCRIPTOR_NOARGS, CALL_NON_PY_GENERAL, CALL_PY_EXACT_ARGS, RESUME_CHECK,
    STORE_ATTR_INSTANCE_VALUE, STORE_ATTR_SLOT,
};
use crate::records::{
    Record, add_heat, call_compiled, compile, give_up, is_hot, observe_callee, record_of,
};
use crate::references::{exactly, require};
use crate::runtime::{LAST_STEP, step};

/// What the driver has yet to do for the current instruction.
enum Action {
    /// Run it, and count its outcome at this site.
    Step(Option<*mut Site>),
    /// Compiled code has run it, or has tried to.
    EndStep,
    /// It may have an entry by now, or its code may be cold.
    LookAgain,
}

impl Machine {
    /// Returns whether the current frame is one for the driver.
    #[inline(always)]
    pub(crate) unsafe fn is_hot(&self) -> bool {
        (*self.frame).owner <= Frame::OWNED_BY_GENERATOR && is_hot(self.code())
    }

    /// Counts towards the next pause, and adds to the heat of cold code. The loop leaves hot code to the driver.
    ///
    /// An instruction that leaves adds no heat. The driver could otherwise make the code cold, and repeat it for ever.
    #[inline(always)]
    pub(crate) unsafe fn warm_up(&self, units: usize) -> Option<()> {
        let code = self.code();
        let is_cold = !is_hot(code);
        require(is_cold || self.is_stepping)?;
        self.count_towards_pause()?;
        if is_cold {
            add_heat(code, units);
        }
        Some(())
    }

    /// Runs instructions until the current frame is cold, or leaves.
    #[inline(always)]
    pub(crate) unsafe fn drive(&mut self) -> Option<()> {
        self.is_stepping = true;
        let mut has_arrived = true;
        while self.is_hot()
            && let Some(record) = record_of(self.code())
        {
            // A finaliser may have started the tracer.
            require((*RUNTIME).reference_tracer == 0)?;
            let site = Record::site(record, self.code(), self.next);
            let has_entry = (*site).entry != Site::NO_ENTRY;
            let action = match (*site).entry {
                Site::NO_ENTRY => {
                    (*site).is_arrival |= has_arrived;
                    case(self.observe(record, site))
                }
                Site::LEAVE => return case(None),
                entry if entry != Site::STEP && self.is_undisturbed() => self.run(record, entry)?,
                _ => case(Action::Step(None)),
            };
            has_arrived = match action {
                Action::Step(observed) => self.step_anywhere(observed)? || has_entry,
                Action::EndStep => {
                    self.end_step()?;
                    true
                }
                Action::LookAgain => false,
            };
        }
        Some(())
    }

    /// Compiled code looks for no events, since nothing that it does can cause one. The calls that it has inlined
    /// would escape a replacement for the interpreter.
    #[inline(always)]
    unsafe fn is_undisturbed(&self) -> bool {
        (*self.thread).eval_breaker == (*self.code()).instrumentation_version
            && *POLLS_SIGNALS == 0
            && (*interpreter()).frame_evaluator == 0
    }

    #[inline(always)]
    unsafe fn run(&mut self, record: *mut Record, entry: u16) -> Option<Action> {
        if Record::is_losing(record) {
            give_up(self.code());
            return Some(Action::LookAgain);
        }
        let (thread, frame) = (self.thread.addr(), self.frame.addr());
        let result = call_compiled(thread, frame, entry.into(), (*record).slot);
        Record::book(record, Gain::Exit);
        self.next = Code::start(self.code()).add(result >> exit::BITS);
        self.set_stack_end((*self.frame).stack_end);
        Some(match result % (1 << exit::BITS) {
            exit::TO_STEP => case(Action::Step(None)),
            exit::TO_CPYTHON => return case(None),
            exit::AFTER_STEP => case(Action::EndStep),
            exit::FAILED_GUARD => case(self.note_failure(record)),
            _ => case(Action::LookAgain),
        })
    }

    /// The instruction must run next, since its guard may have begun to free what it releases.
    #[inline(always)]
    unsafe fn note_failure(&mut self, record: *mut Record) -> Action {
        let site = Record::site(record, self.code(), self.next);
        // Such an instruction is expected to exit, and has an entry after it.
        if !(*site).finalises {
            (*site).failures = (*site).failures.saturating_add(1);
            self.note_operands(record, site);
            if Record::count_observation(record).is_none() {
                compile(case(self.code()));
                return Action::Step(None);
            }
            return Action::Step(Some(site));
        }
        case(Action::Step(None))
    }

    #[inline(always)]
    unsafe fn observe(&mut self, record: *mut Record, site: *mut Site) -> Action {
        if Record::count_observation(record).is_none() {
            compile(self.code());
            return Action::LookAgain;
        }
        self.note_operands(record, site);
        Action::Step(Some(site))
    }

    /// Runs an instruction, and counts its outcome if it is `observed`. Returns whether the next one needs an entry.
    #[inline(always)]
    unsafe fn step_anywhere(&mut self, observed: Option<*mut Site>) -> Option<bool> {
        // Whatever can run other code can also free the record, so the site is complete before that.
        let earlier = observed.map(|site| (site, (*site).count_switch()));
        if switch_frames(self, self.opcode()).is_some() {
            if self.opcode() == RESUME_CHECK {
                // If it leaves, the driver or the loop comes to it in the usual way.
                self.resume();
            }
            return Some(true);
        }
        step(self.thread, self.frame, self.next, self.stack_end());
        if let Some((site, earlier)) = earlier {
            (*site).switches_frames = earlier.switches_frames;
            if LAST_STEP.is_done {
                (*site).leaves = earlier.leaves;
                (*site).stride = u8::try_from(LAST_STEP.next.offset_from(self.next)).unwrap_or(0);
                (*site).finalises |= !LAST_STEP.dying.is_null();
            }
        }
        self.end_step()
    }

    /// Continues after `step`, now that the frame is complete. Returns whether it has freed an object.
    #[inline(always)]
    unsafe fn end_step(&mut self) -> Option<bool> {
        self.next = LAST_STEP.next;
        self.set_stack_end((*self.frame).stack_end);
        require(LAST_STEP.is_done)?;
        let dying = (&raw mut LAST_STEP.dying).replace(null_mut());
        if !dying.is_null() {
            (*dying).count = 0;
            _Py_Dealloc(case(dying));
        }
        Some(!dying.is_null())
    }

    #[inline(always)]
    unsafe fn note_operands(&self, record: *mut Record, site: *mut Site) {
        let base = self.variable((*self.code()).variable_count);
        let depth = self.stack_end().offset_from(base) as usize;
        (*site).depth = depth as u8;
        for (index, kinds) in (*site).kinds.iter_mut().enumerate().take(depth) {
            *kinds |= kind_of(*self.slot(index + 1));
        }
        if let CALL_BUILTIN_CLASS
        | CALL_BUILTIN_FAST
        | CALL_BUILTIN_FAST_WITH_KEYWORDS
        | CALL_BUILTIN_O
        | CALL_LEN
        | CALL_METHOD_DESCRIPTOR_NOARGS
        | CALL_NON_PY_GENERAL = self.opcode()
        {
            let [callee, owner] = [2, 1].map(|it| *self.slot(self.argument() + it));
            let definition = resolve(callee, owner).map(|(definition, _)| definition);
            (*site).callee = definition.unwrap_or(callee.object().addr()) as u32;
        } else if self.opcode() == CALL_PY_EXACT_ARGS {
            let callee = (*self.slot(self.argument() + 2)).object();
            let code = exactly::<Function>(callee, FUNCTION).map(|it| (*it).code);
            (*site).callee = code.and_then(|it| observe_callee(record, it)).unwrap_or(0);
        } else if let STORE_ATTR_INSTANCE_VALUE | STORE_ATTR_SLOT = self.opcode()
            && let Some(owner) = self.known_owner()
        {
            (*site).adds_attribute |= (*self.cached_slot(owner)).is_null();
        }
    }
}

impl Site {
    /// Counts a run as one that switches frames, and returns what the site had before.
    #[inline(always)]
    fn count_switch(&mut self) -> Self {
        let earlier = *self;
        if self.runs < u16::MAX {
            (self.runs, self.leaves) = (self.runs + 1, self.leaves + 1);
        }
        self.switches_frames = true;
        earlier
    }
}

#[inline(never)]
unsafe fn kind_of(value: StackRef) -> u16 {
    if !value.is_object() {
        return kind::OTHER;
    }
    let object = value.object();
    let temporary = kind::TEMPORARY * u16::from(value.is_unique());
    match (*object).class {
        _ if compact_int(object).is_some() => kind::COMPACT_INT,
        _ if int(object).is_some() => kind::WIDE_INT,
        class if class == FLOAT => kind::FLOAT,
        class if class == BOOL => kind::BOOL,
        class if class == LIST => kind::LIST | temporary,
        class if class == TUPLE => kind::TUPLE | temporary,
        class if class == STR => kind::STR | temporary,
        class if class == RANGE_ITERATOR => kind::RANGE_ITERATOR,
        class if class == LIST_ITERATOR => kind::LIST_ITERATOR,
        class if class == TUPLE_ITERATOR => kind::TUPLE_ITERATOR,
        class if keeps_items(class) => kind::KEEPING_ITERATOR | temporary,
        _ => kind::OTHER | temporary,
    }
}

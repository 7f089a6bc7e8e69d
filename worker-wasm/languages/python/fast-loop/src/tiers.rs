//! The driver, which runs hot code in place of the loop: in its compiled form wherever that has an entry, and otherwise
//! one observed instruction at a time. `docs/dev/COMPILER.md` describes the design.
//!
//! It also takes over when compiled code stops, in whichever frame that happens.

use crate::collector::check_can_track;
use crate::coverage::case;
use crate::cpython::{
    BOOL, Code, DICT, FLOAT, FUNCTION, Frame, Function, LIST, LIST_ITERATOR, RANGE_ITERATOR,
    RUNTIME, STR, StackRef, TUPLE, TUPLE_ITERATOR,
};
use crate::dispatch::switch_frames;
use crate::feedback::{Site, StackBudget, exit, kind};
use crate::generators::generator_prologue;
use crate::iteration::{has_plain_steps, keeps_items, source_kinds};
use crate::library::resolve;
use crate::machine::{IS_OBSERVING, Machine};
use crate::numbers::{compact_int, int};
use crate::opcodes::*;
use crate::records::{Record, add_heat, compile, give_up, is_hot, observe_callee, record_of};
use crate::references::{exactly, require};
use crate::runtime::step;
use crate::searches::ignored_truth;
use crate::stops::{STOP, free_dying, is_stopped, take_reason};

/// No instruction of the loop makes more objects that the collector tracks.
const MAX_NEW_OBJECTS: i32 = 8;

/// What the driver has yet to do for the current instruction.
enum Action {
    /// Run it, and count its outcome at this site.
    Step(Option<*mut Site>),
    /// It may have an entry by now, or its code may be cold.
    LookAgain { has_arrived: bool },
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
        loop {
            let action = if is_stopped() {
                self.take_over()?
            } else {
                // A finaliser may have started the tracer.
                require((*RUNTIME).reference_tracer == 0)?;
                let Some(record) = self.hot_record() else {
                    return Some(());
                };
                self.start_instruction(record, has_arrived)
            };
            has_arrived = match action {
                Action::Step(observed) => self.step_anywhere(observed)?,
                Action::LookAgain { has_arrived } => has_arrived,
            };
        }
    }

    #[inline(always)]
    unsafe fn hot_record(&self) -> Option<*mut Record> {
        require(self.is_hot())?;
        record_of(self.code())
    }

    #[inline(always)]
    unsafe fn start_instruction(&mut self, record: *mut Record, has_arrived: bool) -> Action {
        let code = self.code();
        let site = Record::site(record, code, self.next);
        if (*site).entry == Site::NO_ENTRY {
            if Record::count_observation(record).is_none() {
                compile(code);
                return Action::LookAgain { has_arrived };
            }
            (*site).arrivals = (*site).arrivals.saturating_add(has_arrived.into());
            self.note_operands(record, site);
            return case(Action::Step(Some(site)));
        }
        if Record::count_entry(record).is_none() {
            give_up(code);
            return Action::LookAgain { has_arrived };
        }
        (*self.frame).stack_end = self.stack_end();
        match self.run_compiled(StackBudget::FULL, core::ptr::null_mut()) {
            Some(_) => Action::LookAgain { has_arrived: true },
            None => case(Action::Step(None)),
        }
    }

    /// Continues where compiled code has stopped. A note of an exception stays for `mark_exception`.
    #[inline(always)]
    unsafe fn take_over(&mut self) -> Option<Action> {
        (self.frame, self.next) = ((*self.thread).current_frame, STOP.next);
        self.set_stack_end((*self.frame).stack_end);
        require(STOP.reason != exit::RAISED)?;
        Some(match take_reason() {
            exit::TO_CPYTHON => return case(None),
            exit::FAILED_GUARD => case(self.note_failure()),
            exit::TO_UNKNOWN => case(Action::LookAgain { has_arrived: false }),
            exit::AFTER_STEP => {
                free_dying();
                case(Action::LookAgain { has_arrived: true })
            }
            _ => case(Action::Step(None)),
        })
    }

    /// Sends CPython to its handling of errors, if compiled code has raised. For an odd address, the linker makes it
    /// run `GET_LEN`, which fails for a null and keeps the exception.
    #[inline(always)]
    pub(crate) unsafe fn mark_exception(&mut self) {
        if take_reason() == exit::RAISED {
            self.push(case(StackRef::NULL));
            self.next = self.next.wrapping_byte_add(1);
        }
    }

    /// The instruction must run next, since its guard may have begun to free what it releases.
    #[inline(always)]
    unsafe fn note_failure(&mut self) -> Action {
        // A collection that is due says nothing about the instruction.
        let Some(record) = check_can_track(MAX_NEW_OBJECTS).and_then(|()| self.hot_record()) else {
            return case(Action::Step(None));
        };
        let site = Record::site(record, self.code(), self.next);
        (*site).failures = (*site).failures.saturating_add(1);
        self.note_operands(record, site);
        if Record::count_observation(record).is_none() {
            compile(case(self.code()));
            return Action::Step(None);
        }
        Action::Step(Some(site))
    }

    /// Runs an instruction, and counts its outcome if it is `observed`. Returns whether it has switched frames.
    #[inline(always)]
    unsafe fn step_anywhere(&mut self, observed: Option<*mut Site>) -> Option<bool> {
        // Whatever can run other code can also free the record, so the site is complete before that.
        let earlier = observed.map(|site| (site, (*site).count_switch()));
        if switch_frames(self, self.opcode()).is_some() {
            return Some(true);
        }
        IS_OBSERVING = true;
        step(self.thread, self.frame, self.next, self.stack_end());
        IS_OBSERVING = false;
        let is_done = STOP.reason != exit::FAILED_GUARD;
        if let Some((site, earlier)) = earlier {
            (*site).switches_frames = earlier.switches_frames;
            (*site).finalises |= !STOP.dying.is_null();
            if !is_stopped() {
                (*site).leaves = earlier.leaves;
            }
            if is_done {
                (*site).stride = u8::try_from(STOP.next.offset_from(self.next)).unwrap_or(0);
            }
        }
        if !is_done {
            take_reason();
            return None;
        }
        self.next = STOP.next;
        self.set_stack_end((*self.frame).stack_end);
        Some(false)
    }

    #[inline(always)]
    unsafe fn note_operands(&self, record: *mut Record, site: *mut Site) {
        let base = self.variable((*self.code()).variable_count);
        let depth = self.stack_end().offset_from(base) as usize;
        (*site).depth = depth as u8;
        for (index, kinds) in (*site).kinds.iter_mut().enumerate().take(depth) {
            *kinds |= kind_of(*self.slot(index + 1));
        }
        if let CALL
        | CALL_BUILTIN_CLASS
        | CALL_BUILTIN_FAST
        | CALL_BUILTIN_FAST_WITH_KEYWORDS
        | CALL_BUILTIN_O
        | CALL_ISINSTANCE
        | CALL_LEN
        | CALL_METHOD_DESCRIPTOR_FAST
        | CALL_METHOD_DESCRIPTOR_NOARGS
        | CALL_METHOD_DESCRIPTOR_O
        | CALL_NON_PY_GENERAL = self.opcode()
        {
            let [callee, owner] = [2, 1].map(|it| *self.slot(self.argument() + it));
            let definition = resolve(callee, owner).map(|(definition, _)| definition);
            (*site).note_callee(definition.unwrap_or(callee.object().addr()));
        } else if self.opcode() == CALL_PY_EXACT_ARGS {
            let callee = (*self.slot(self.argument() + 2)).object();
            let code = exactly::<Function>(callee, FUNCTION).map(|it| (*it).code);
            (*site).callee = code.and_then(|it| observe_callee(record, it)).unwrap_or(0);
            (*site).calls_directly |= code.is_some_and(|it| (*it).flags & Code::SUSPENDS == 0);
            (*site).makes_generator = code.and_then(|it| generator_prologue(it)).is_some();
        } else if self.opcode() == CALL_FUNCTION_EX {
            (*site).needs_cpython |= (*(*self.slot(4)).object()).class == FUNCTION;
        } else if let LOAD_NAME | STORE_NAME | STORE_GLOBAL = self.opcode() {
            (*site).callee = self.index_of_name().map_or(0, |it| it as u32 + 1);
        } else if self.opcode() == YIELD_VALUE && ignored_truth(self.frame).is_some() {
            Record::note_search(case(record));
        } else if self.opcode() == STORE_DEREF {
            (*site).replaces_attribute |= !(*self.cell_content()).is_null();
        } else if self.is_loop_step() {
            let iterator = self.top().object();
            (*site).note_callee((*iterator).class.addr());
            for (seen, source) in (*site).sources.iter_mut().zip(source_kinds(iterator)) {
                *seen |= source;
            }
        } else if let STORE_ATTR_INSTANCE_VALUE | STORE_ATTR_SLOT = self.opcode()
            && let Some(owner) = self.known_owner()
        {
            let is_missing = (*self.cached_slot(owner)).is_null();
            (*site).adds_attribute |= is_missing;
            (*site).replaces_attribute |= !is_missing;
        }
    }
}

impl Machine {
    unsafe fn is_loop_step(&self) -> bool {
        let opcode = (*self.next.add(usize::from(self.opcode() == EXTENDED_ARG))).opcode;
        matches!(opcode, FOR_ITER | FOR_ITER_GEN..=FOR_ITER_TUPLE)
    }
}

impl Site {
    fn note_callee(&mut self, callee: usize) {
        self.is_polymorphic |= self.runs > 0 && self.callee != callee as u32;
        self.callee = callee as u32;
    }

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
        class if class == DICT => kind::DICT | temporary,
        class if class == STR => kind::STR | temporary,
        class if class == RANGE_ITERATOR => kind::RANGE_ITERATOR,
        class if class == LIST_ITERATOR => kind::LIST_ITERATOR,
        class if class == TUPLE_ITERATOR => kind::TUPLE_ITERATOR,
        _ if keeps_items(object) && has_plain_steps(object) => kind::KEEPING_ITERATOR | temporary,
        _ => kind::OTHER | temporary,
    }
}

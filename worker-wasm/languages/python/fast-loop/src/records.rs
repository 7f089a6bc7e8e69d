//! The life of a code object's record: it is created when the code is hot, collects feedback, owns a compiled function,
//! and is freed with the code.
//!
//! Every decision follows from counts in Python's memory. So it is the same on every engine, and an image includes it.

use core::mem::offset_of;
use core::ptr::{NonNull, null_mut};

use crate::branches::get_pause_countdown;
use crate::coverage::case;
use crate::cpython::{Code, CodeUnit, Frame, PyMem_RawCalloc, PyMem_RawFree, Thread};
use crate::feedback::{Feedback, HAS_RECORD, MAX_CODE_UNITS, MAX_FRAME_WORDS, Site, StackBudget};
use crate::references::require;
use crate::reserve::fill_reserve;

/// Nobody knows how long code will go on running, so it is compiled once it has run for about as long as that takes:
/// for so many code units, and then for `UNITS_PER_UNIT` more for each of its own.
const THRESHOLD: i32 = 600_000;
const UNITS_PER_UNIT: i32 = 8_000;
/// The instructions that are observed before the first compilation.
const OBSERVATIONS: u32 = 1_500;
/// Before a later one, so many more are observed for each code unit.
const OBSERVATIONS_PER_UNIT: u32 = 8;
/// The lowest bits of `Code::heat` count how often the code has reached the threshold, up to their maximum. The others
/// count code units.
const TRY_BITS: u32 = 2;
const MAX_TRIES: i32 = (1 << TRY_BITS) - 1;
/// The second try needs so many times the code units of the first, and each later one `MAX_WAIT`.
const BACKOFF: i32 = 32;
/// The longest wait, in code units, that `Code::heat` can hold.
const MAX_WAIT: i32 = 1 << 28;
/// A cold function makes its compiled caller stop, which takes as long as so many code units.
const STOP_HEAT: usize = 150;
/// An entry through the driver takes as long as so many instructions of the fast loop, with the stop before it.
const ENTRY_COST: i32 = 24;
/// A compiled function may lose the time of so many instructions, which is a few milliseconds.
const ALLOWANCE: i32 = 1 << 20;
/// An instruction gets a strike if its guards have failed this often when its code is compiled again.
const STRIKE_FAILURES: u8 = 16;
/// Further strikes would change nothing.
const MAX_STRIKES: u8 = 4;

/// Longer functions are never inlined.
const MAX_INLINED_UNITS: usize = 160;

/// The size of the table that the page builder adds. Its first slot has the function of `compiler.js`.
const SLOTS: usize = 2048;
/// The limit for all modules together. An engine's machine code takes several times as much.
const MAX_MODULE_BYTES: usize = 8 << 20;

struct Compiler {
    is_on: bool,
    /// Whether code is compiled even if it gains nothing.
    is_forced: bool,
    /// `THRESHOLD` as heat.
    threshold: i32,
    observations: u32,
    patience: u32,
    module_bytes: usize,
    /// The start of the list of all records.
    records: *mut Record,
    /// Which slots of the table are in use. It is null until the first compilation.
    slots: *mut [bool; SLOTS],
}

static mut COMPILER: Compiler = Compiler {
    is_on: false,
    is_forced: false,
    threshold: THRESHOLD << TRY_BITS,
    observations: OBSERVATIONS,
    patience: OBSERVATIONS,
    module_bytes: 0,
    records: null_mut(),
    slots: null_mut(),
};

// The linker replaces this with an indirect call through the table of compiled code.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    fn call_compiled(
        first: usize,
        second: usize,
        entry: usize,
        budget: StackBudget,
        extra: usize,
        slot: usize,
    ) -> usize;
}

/// Calls `replace` of `compiler.js`.
unsafe fn replace_function(feedback: *mut Feedback, slot: usize) -> usize {
    call_compiled(feedback.addr(), slot, 0, StackBudget::FULL, 0, 0)
}

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "code_dealloc"]
    fn original_free_code(code: *mut Code);
}

#[repr(C)]
pub(crate) struct Record {
    module_bytes: usize,
    /// The `summary` of the feedback at the last compilation.
    summary: u32,
    /// The instructions to observe before the next compilation.
    remaining: u32,
    /// What is left of `ALLOWANCE`, and the countdown to the next pause when that was last changed.
    balance: i32,
    countdown: u32,
    /// The heat that the code had before this record took its place.
    heat: i32,
    next: *mut Self,
    feedback: Feedback,
}

/// Switches the compiler on or off. Code that has a record loses it when it runs while the compiler is off.
#[unsafe(export_name = "compiled_switch")]
pub(crate) unsafe extern "C" fn switch(is_on: bool) {
    COMPILER.is_on = is_on && (COMPILER.slots.is_null() || fill_reserve().is_some());
}

/// Lets tests compile all code early. `patience` takes the place of `observations` for all compilations but the first.
#[unsafe(export_name = "compiled_set_thresholds")]
unsafe extern "C" fn set_thresholds(threshold: i32, observations: u32, patience: u32) {
    (COMPILER.is_forced, COMPILER.patience) = (true, patience);
    (COMPILER.threshold, COMPILER.observations) = (threshold << TRY_BITS, observations);
}

#[unsafe(export_name = "replacement_code_dealloc")]
unsafe extern "C" fn free_code(code: *mut Code) {
    if (*code).heat >= HAS_RECORD {
        discard(case(code));
    }
    original_free_code(code);
}

/// Returns whether the code has a record, or is due for one.
#[inline(always)]
pub(crate) unsafe fn is_hot(code: *mut Code) -> bool {
    (*code).heat >= COMPILER.threshold
}

/// Counts code units that cold code has run.
#[inline(always)]
pub(crate) unsafe fn add_heat(code: *mut Code, units: usize) {
    (*code).heat += (units as i32) << TRY_BITS;
}

/// Returns the record of hot code. If it cannot have one, the code becomes cold.
#[inline(always)]
pub(crate) unsafe fn record_of(code: *mut Code) -> Option<*mut Record> {
    match (*code).heat >= HAS_RECORD && may_compile(code) {
        true => Some(stored_record(code)),
        false => create_or_discard(code),
    }
}

/// Returns the record of compiled code, and its entry at an instruction if there is one.
#[inline(always)]
pub(crate) unsafe fn entry_of(code: *mut Code, at: *mut CodeUnit) -> Option<(*mut Record, u16)> {
    require((*code).heat >= HAS_RECORD)?;
    let record = stored_record(code);
    let entry = (*Record::site(record, code, at)).entry;
    require(entry != Site::NO_ENTRY)?;
    Some((record, entry))
}

/// Returns the record of code that has a compiled function.
#[inline(always)]
pub(crate) unsafe fn compiled_record(code: *mut Code) -> Option<*mut Record> {
    require((*code).heat >= HAS_RECORD && COMPILER.is_on)?;
    Some(stored_record(code)).filter(|it| (**it).feedback.slot != 0)
}

/// Hastens the compilation of code that a compiled function has called.
#[inline(always)]
pub(crate) unsafe fn want_compiled(code: *mut Code) {
    if !is_hot(code) {
        add_heat(code, STOP_HEAT);
    }
}

/// Notes that a generator of this code is being summed.
#[inline(always)]
pub(crate) unsafe fn note_sum(code: *mut Code) {
    if (*code).heat >= HAS_RECORD {
        (*stored_record(code)).feedback.feeds_sum = true;
    }
}

#[inline(always)]
unsafe fn stored_record(code: *mut Code) -> *mut Record {
    ((((*code).heat as usize) << 2) - offset_of!(Record, feedback)) as *mut Record
}

/// Compiled code would skip the events of a tracer.
#[inline(always)]
pub(crate) unsafe fn may_compile(code: *mut Code) -> bool {
    let monitoring = (*code).monitoring;
    COMPILER.is_on && (monitoring.is_null() || (*monitoring).has_no_tools())
}

#[inline(never)]
unsafe fn create_or_discard(code: *mut Code) -> Option<*mut Record> {
    if (*code).heat < HAS_RECORD && (*code).heat & MAX_TRIES == 0 && !COMPILER.is_forced {
        postpone(code, 1);
        return None;
    }
    let record = create(code);
    if record.is_none() {
        discard(code);
    }
    record
}

unsafe fn create(code: *mut Code) -> Option<*mut Record> {
    let is_small = (*code).units <= MAX_CODE_UNITS && (*code).frame_words <= MAX_FRAME_WORDS;
    require(may_compile(code) && is_small)?;
    let bytes = size_of::<Record>() + (*code).units * size_of::<Site>();
    let record = NonNull::new(PyMem_RawCalloc(1, bytes).cast::<Record>())?.as_ptr();
    (*record).next = (&raw mut COMPILER.records).replace(record);
    ((*record).remaining, (*record).balance) = (COMPILER.observations, ALLOWANCE);
    (*record).feedback.is_forced = COMPILER.is_forced;
    ((*record).heat, (*record).feedback.code) = ((*code).heat, code.addr());
    (*code).heat = HAS_RECORD | ((&raw mut (*record).feedback).addr() >> 2) as i32;
    Some(record)
}

/// Has a short function observed for one more call, so that `caller` can inline it. Returns the version of its code.
#[inline(never)]
pub(crate) unsafe fn observe_callee(caller: *mut Record, code: *mut Code) -> Option<u32> {
    // Otherwise two functions could keep each other under observation for ever.
    require(!Record::is_for_caller(caller) && (*code).units <= MAX_INLINED_UNITS)?;
    let record = match (*code).heat >= HAS_RECORD {
        true => stored_record(code),
        false => case(create(code)?),
    };
    if Record::is_for_caller(record) {
        (*record).remaining = (*code).units as u32;
    }
    Some((*code).version)
}

/// Returns the feedback of the code that has this version, or null unless that code could be inlined.
#[unsafe(export_name = "compiled_find_callee")]
unsafe extern "C" fn find_callee(version: u32) -> *mut Feedback {
    let mut record = COMPILER.records;
    while !record.is_null() && version != 0 {
        let code = (*record).feedback.code as *mut Code;
        if (*code).version == version && may_compile(code) && is_leaf(Record::all_sites(record)) {
            return case(&raw mut (*record).feedback);
        }
        record = (*record).next;
    }
    null_mut()
}

/// Returns whether a function has needed no other frame, apart from its return.
fn is_leaf(sites: &[Site]) -> bool {
    sites.iter().filter(|it| it.switches_frames).count() == 1
}

/// Frees the record and the compiled function, if there are any, and makes the code cold.
#[inline(never)]
unsafe fn discard(code: *mut Code) {
    if (*code).heat >= HAS_RECORD {
        let record = stored_record(code);
        if (*record).feedback.slot != 0 {
            replace_function(null_mut(), (*record).feedback.slot);
            *slot_in_use((*record).feedback.slot) = false;
            COMPILER.module_bytes -= (*record).module_bytes;
        }
        let mut link = &raw mut COMPILER.records;
        while *link != record {
            link = &raw mut (**link).next;
        }
        *link = (*record).next;
        PyMem_RawFree(record.cast());
    }
    (*code).heat = 0;
}

#[inline(always)]
unsafe fn slot_in_use(slot: usize) -> *mut bool {
    COMPILER.slots.cast::<bool>().add(slot)
}

impl Record {
    #[inline(always)]
    unsafe fn sites(record: *mut Self) -> *mut Site {
        (&raw mut (*record).feedback.sites).cast()
    }

    unsafe fn all_sites<'a>(record: *mut Self) -> &'a mut [Site] {
        let code = (*record).feedback.code as *mut Code;
        core::slice::from_raw_parts_mut(Self::sites(record), (*code).units)
    }

    /// Returns whether the code is not hot itself, and has the record only from `observe_callee`.
    unsafe fn is_for_caller(record: *mut Self) -> bool {
        (*record).heat < COMPILER.threshold
    }

    #[inline(always)]
    pub(crate) unsafe fn site(record: *mut Self, code: *mut Code, at: *mut CodeUnit) -> *mut Site {
        Self::sites(record).offset(at.offset_from(Code::start(code)))
    }

    /// Notes that `all` or `any` has resumed a generator of this code.
    #[inline(always)]
    pub(crate) unsafe fn note_search(record: *mut Self) {
        (*record).feedback.feeds_search = true;
    }

    /// Counts an observed instruction. Returns `None` instead if the code is due to be compiled.
    #[inline(always)]
    pub(crate) unsafe fn count_observation(record: *mut Self) -> Option<()> {
        (*record).remaining = (*record).remaining.checked_sub(1)?;
        Some(())
    }

    /// Counts an entry through the driver. Returns `None` if such entries have cost more than the function has gained.
    ///
    /// All calls and backward jumps since the last one count as the function's own, so it errs in its favour.
    #[inline(always)]
    pub(crate) unsafe fn count_entry(record: *mut Self) -> Option<()> {
        let (it, countdown) = (&mut *record, get_pause_countdown());
        let ticks = core::mem::replace(&mut it.countdown, countdown).abs_diff(countdown);
        let gain = ticks.min(u8::MAX.into()) as i32 * i32::from(it.feedback.gain);
        it.balance = ALLOWANCE.min(it.balance + gain - ENTRY_COST).max(0);
        require(it.balance > 0 || COMPILER.is_forced)
    }

    /// Runs the compiled function. `extra` is a generator's `Sink`, or the arguments of a direct call.
    ///
    /// Foreign code may free the record meanwhile, which the function does not need. The engine keeps it until it returns.
    #[inline(always)]
    pub(crate) unsafe fn run(
        record: *mut Self,
        thread: *mut Thread,
        frame: *mut Frame,
        entry: usize,
        budget: StackBudget,
        extra: usize,
    ) -> usize {
        call_compiled(
            thread.addr(),
            frame.addr(),
            entry,
            budget,
            extra,
            (*record).feedback.slot,
        )
    }
}

/// Compiles code that has a record, and replaces its earlier function. If that fails, the code becomes cold.
#[inline(never)]
pub(crate) unsafe fn compile(code: *mut Code) {
    let record = stored_record(code);
    if Record::is_for_caller(record) {
        let heat = (*record).heat;
        discard(code);
        (*code).heat = case(heat);
    } else if install(code, record).is_none() {
        give_up(code);
    }
}

/// Makes code that has a record cold, for longer than the last time.
#[inline(never)]
pub(crate) unsafe fn give_up(code: *mut Code) {
    let tries = ((*stored_record(code)).heat & MAX_TRIES).max(1) + 1;
    discard(code);
    postpone(code, tries.min(MAX_TRIES));
}

/// Makes code cold until its next try.
unsafe fn postpone(code: *mut Code, tries: i32) {
    let units = match COMPILER.is_forced {
        true => COMPILER.threshold,
        false => (*code).units.min(MAX_CODE_UNITS) as i32 * UNITS_PER_UNIT,
    };
    let wait = match tries {
        1 => units,
        2 => units.saturating_mul(BACKOFF).min(MAX_WAIT),
        _ => MAX_WAIT,
    };
    (*code).heat = COMPILER.threshold - (wait << TRY_BITS) + tries;
}

/// Gives strikes, and returns a number that changes with whatever could give an instruction another form.
fn summary(sites: &mut [Site]) -> u32 {
    let mut summary = 0_u32;
    for site in sites {
        let has_failed = core::mem::take(&mut site.failures) >= STRIKE_FAILURES;
        site.strikes = MAX_STRIKES.min(site.strikes + u8::from(has_failed));
        let facts = [site.runs > 0, site.needs_entry(), site.often_leaves()];
        let facts = facts
            .into_iter()
            .fold(site.strikes, |all, it| all * 2 + u8::from(it));
        summary = summary.wrapping_mul(131).wrapping_add(facts.into());
    }
    summary
}

unsafe fn install(code: *mut Code, record: *mut Record) -> Option<()> {
    let more = (*code).units as u32 * OBSERVATIONS_PER_UNIT * u32::from(!COMPILER.is_forced);
    (*record).remaining = COMPILER.patience + more;
    let sites = Record::all_sites(record);
    let summary = summary(sites);
    if (&raw mut (*record).summary).replace(summary) == summary && (*record).feedback.slot != 0 {
        return case(Some(()));
    }
    if COMPILER.slots.is_null() {
        COMPILER.slots = NonNull::new(PyMem_RawCalloc(SLOTS, 1))?.as_ptr().cast();
    }
    fill_reserve()?;
    if (*record).feedback.slot == 0 {
        (*record).feedback.slot = (1..SLOTS).find(|it| !*slot_in_use(*it))?;
        *slot_in_use((*record).feedback.slot) = true;
    }
    for site in sites {
        site.entry = Site::NO_ENTRY;
    }
    require(COMPILER.module_bytes < MAX_MODULE_BYTES)?;
    let bytes = replace_function(&raw mut (*record).feedback, (*record).feedback.slot);
    require(bytes != 0)?;
    COMPILER.module_bytes = COMPILER.module_bytes - (*record).module_bytes + bytes;
    (*record).module_bytes = bytes;
    case(Some(()))
}

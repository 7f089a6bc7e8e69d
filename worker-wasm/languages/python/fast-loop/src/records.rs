//! The life of a code object's record: it is created when the code is hot, collects feedback, owns a compiled function,
//! and is freed with the code.
//!
//! Every decision follows from counts in Python's memory. So it is the same on every engine, and an image includes it.

use core::ptr::{NonNull, null_mut};

use crate::budget::{ALLOWANCE, MAX_BALANCE, cost, is_leaf, required_gain};
use crate::coverage::case;
use crate::cpython::{Code, CodeUnit, PyMem_RawCalloc, PyMem_RawFree};
use crate::feedback::{Feedback, Gain, MAX_CODE_UNITS, MAX_FRAME_WORDS, Site};
use crate::references::require;
use crate::reserve::fill_reserve;

/// The code units after which code is first observed, which take a few milliseconds.
const THRESHOLD: i32 = 2_000_000;
/// The instructions that are observed before the first compilation.
const OBSERVATIONS: u32 = 4_000;
/// The lowest bits of `Code::heat` count the tries that have failed, up to their maximum. The others count code units.
const TRY_BITS: u32 = 2;
const MAX_TRIES: i32 = (1 << TRY_BITS) - 1;
/// Each try needs so many times the code units of the one before.
const BACKOFF: i32 = 4;
/// An instruction gets a strike if its guards have failed this often when its code is compiled again.
const STRIKE_FAILURES: u8 = 16;

/// Longer functions are never inlined.
const MAX_INLINED_UNITS: usize = 160;

/// The size of the table that the page builder adds. Its first slot has the function of `compiler.js`.
const SLOTS: usize = 2048;
/// The limit for all modules together. An engine's machine code takes several times as much.
const MAX_MODULE_BYTES: usize = 8 << 20;

/// `Code::heat` from which the other bits are a quarter of a record's address.
const HAS_RECORD: i32 = 1 << 30;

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
    pub(crate) fn call_compiled(first: usize, second: usize, third: usize, slot: usize) -> usize;
}

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "code_dealloc"]
    fn original_free_code(code: *mut Code);
}

#[repr(C)]
pub(crate) struct Record {
    /// The table slot of the compiled function, or zero.
    pub(crate) slot: usize,
    module_bytes: usize,
    compilations: u32,
    /// The instructions to observe before the next compilation.
    remaining: u32,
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

#[inline(always)]
unsafe fn stored_record(code: *mut Code) -> *mut Record {
    (((*code).heat as usize) << 2) as *mut Record
}

/// Compiled code would skip the events of a tracer.
#[inline(always)]
unsafe fn may_compile(code: *mut Code) -> bool {
    let monitoring = (*code).monitoring;
    COMPILER.is_on && (monitoring.is_null() || (*monitoring).has_no_tools())
}

#[inline(never)]
unsafe fn create_or_discard(code: *mut Code) -> Option<*mut Record> {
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
    (*record).remaining = COMPILER.observations;
    ((*record).heat, (*record).feedback.code) = ((*code).heat, code.addr());
    (*code).heat = HAS_RECORD | (record as usize >> 2) as i32;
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

/// Frees the record and the compiled function, if there are any, and makes the code cold.
#[inline(never)]
unsafe fn discard(code: *mut Code) {
    if (*code).heat >= HAS_RECORD {
        let record = stored_record(code);
        if (*record).slot != 0 {
            call_compiled(0, (*record).slot, 0, 0);
            *slot_in_use((*record).slot) = false;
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

    /// Counts an observed instruction. Returns `None` instead if the code is due to be compiled.
    #[inline(always)]
    pub(crate) unsafe fn count_observation(record: *mut Self) -> Option<()> {
        (*record).remaining = (*record).remaining.checked_sub(1)?;
        Self::book(record, Gain::Observation);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn book(record: *mut Self, gain: Gain) {
        let balance = &raw mut (*record).feedback.balance;
        *balance = (*balance).wrapping_add(gain as i32).min(MAX_BALANCE);
    }

    /// Returns whether the compiled function has lost more time than it may.
    #[inline(always)]
    pub(crate) unsafe fn is_losing(record: *mut Self) -> bool {
        (*record).feedback.balance < 0 && !COMPILER.is_forced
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
    let tries = (((*stored_record(code)).heat & MAX_TRIES) + 1).min(MAX_TRIES);
    discard(code);
    (*code).heat = COMPILER.threshold - heat_before_try(tries) + tries;
}

unsafe fn heat_before_try(failed_tries: i32) -> i32 {
    COMPILER.threshold * BACKOFF.pow(failed_tries.cast_unsigned())
}

/// Tells the translator how much the code must gain, unless its earlier function has paid for the next.
unsafe fn set_budget(record: *mut Record, sites: &[Site]) -> Option<()> {
    let feedback = &raw mut (*record).feedback;
    let cost = cost(sites, COMPILER.slots.is_null());
    let surplus = (*feedback).balance.saturating_sub(cost);
    let units = heat_before_try((*record).heat & MAX_TRIES) >> TRY_BITS;
    (*feedback).required_gain = match COMPILER.is_forced || surplus > ALLOWANCE {
        true => i32::MIN,
        false => required_gain(sites, cost, units, |it| !find_callee(it).is_null())?,
    };
    (*feedback).balance = surplus.max(ALLOWANCE);
    Some(())
}

unsafe fn install(code: *mut Code, record: *mut Record) -> Option<()> {
    let sites = Record::all_sites(record);
    set_budget(record, sites)?;
    if COMPILER.slots.is_null() {
        COMPILER.slots = NonNull::new(PyMem_RawCalloc(SLOTS, 1))?.as_ptr().cast();
    }
    fill_reserve()?;
    if (*record).slot == 0 {
        (*record).slot = (1..SLOTS).find(|it| !*slot_in_use(*it))?;
        *slot_in_use((*record).slot) = true;
    }
    for site in sites {
        let has_failed = site.failures >= STRIKE_FAILURES;
        site.strikes = site.strikes.saturating_add(has_failed.into());
        (site.entry, site.failures) = (Site::NO_ENTRY, 0);
    }
    require(COMPILER.module_bytes < MAX_MODULE_BYTES)?;
    let bytes = call_compiled((&raw mut (*record).feedback).addr(), (*record).slot, 0, 0);
    require(bytes != 0)?;
    COMPILER.module_bytes = COMPILER.module_bytes - (*record).module_bytes + bytes;
    (*record).module_bytes = bytes;
    (*record).compilations += 1;
    // Another compilation takes longer for more code, and is less likely to help after several.
    let factor = (*record).compilations * (4 + (*code).units as u32 / 128);
    (*record).remaining = COMPILER.patience.saturating_mul(factor);
    case(Some(()))
}

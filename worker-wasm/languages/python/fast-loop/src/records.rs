//! The life of a code object's record: it is created when the code is hot, collects feedback, owns a compiled function,
//! and is freed with the code.
//!
//! Every decision follows from counts in Python's memory. So it is the same on every engine, and an image includes it.

use core::ptr::{NonNull, null_mut};

use crate::coverage::case;
use crate::cpython::{Code, CodeUnit, PyMem_RawCalloc, PyMem_RawFree};
use crate::feedback::{MAX_CODE_UNITS, MAX_FRAME_WORDS, Site};
use crate::references::require;
use crate::reserve::fill_reserve;

/// The heat from which code is observed. A loop's iteration adds its code units, so this takes a few milliseconds.
const THRESHOLD: i32 = 2_000_000;
/// The instructions that are observed before the first compilation.
const OBSERVATIONS: u32 = 4_000;
/// Code that could not be compiled, or would gain too little, needs so many times the heat for another try.
const BACKOFF: i32 = 16;
/// An instruction gets a strike if its guards have failed this often when its code is compiled again.
const STRIKE_FAILURES: u8 = 16;

/// The size of the table in `guard.mjs`. Its first slot has the function of `compiler.js`.
const SLOTS: usize = 2048;
/// The limit for all modules together. An engine's machine code takes several times as much.
const MAX_MODULE_BYTES: usize = 8 << 20;

/// `Code::heat` from which the other bits are a quarter of a record's address.
const HAS_RECORD: i32 = 1 << 30;

struct Compiler {
    is_on: bool,
    threshold: i32,
    observations: u32,
    patience: u32,
    module_bytes: usize,
    /// Which slots of the table are in use. It is null until the first compilation.
    slots: *mut [bool; SLOTS],
}

static mut COMPILER: Compiler = Compiler {
    is_on: false,
    threshold: THRESHOLD,
    observations: OBSERVATIONS,
    patience: OBSERVATIONS,
    module_bytes: 0,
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
    sites: [Site; 0],
}

/// Switches the compiler on or off. Code that has a record loses it when it runs while the compiler is off.
#[unsafe(export_name = "compiled_switch")]
pub(crate) unsafe extern "C" fn switch(is_on: bool) {
    COMPILER.is_on = is_on && (COMPILER.slots.is_null() || fill_reserve().is_some());
}

/// Lets tests compile early. `patience` takes the place of `observations` for all compilations but the first.
#[unsafe(export_name = "compiled_set_thresholds")]
unsafe extern "C" fn set_thresholds(threshold: i32, observations: u32, patience: u32) {
    COMPILER.patience = patience;
    (COMPILER.threshold, COMPILER.observations) = (threshold, observations);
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
    let is_small = (*code).units <= MAX_CODE_UNITS && (*code).frame_words <= MAX_FRAME_WORDS;
    let record = match may_compile(code) && is_small {
        true => PyMem_RawCalloc(1, size_of::<Record>() + (*code).units * size_of::<Site>()),
        false => null_mut(),
    };
    if record.is_null() {
        discard(code);
        return None;
    }
    let record = record.cast::<Record>();
    (*record).remaining = COMPILER.observations;
    (*code).heat = HAS_RECORD | (record as usize >> 2) as i32;
    Some(record)
}

/// Frees the record and the compiled function, if there are any, and makes the code cold.
#[inline(never)]
unsafe fn discard(code: *mut Code) {
    if (*code).heat >= HAS_RECORD {
        let record = stored_record(code);
        if (*record).slot != 0 {
            call_compiled(0, 0, (*record).slot, 0);
            *slot_in_use((*record).slot) = false;
            COMPILER.module_bytes -= (*record).module_bytes;
        }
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
        (&raw mut (*record).sites).cast()
    }

    #[inline(always)]
    pub(crate) unsafe fn site(record: *mut Self, code: *mut Code, at: *mut CodeUnit) -> *mut Site {
        Self::sites(record).offset(at.offset_from(Code::start(code)))
    }

    /// Counts an observed instruction. Returns `None` instead if the code is due to be compiled.
    #[inline(always)]
    pub(crate) unsafe fn count_observation(record: *mut Self) -> Option<()> {
        (*record).remaining = (*record).remaining.checked_sub(1)?;
        Some(())
    }
}

/// Compiles code that has a record, and replaces its earlier function. If that fails, the code becomes cold.
#[inline(never)]
pub(crate) unsafe fn compile(code: *mut Code) {
    if install(code, stored_record(code)).is_none() {
        discard(code);
        (*code).heat = -BACKOFF * COMPILER.threshold;
    }
}

unsafe fn install(code: *mut Code, record: *mut Record) -> Option<()> {
    if COMPILER.slots.is_null() {
        COMPILER.slots = NonNull::new(PyMem_RawCalloc(SLOTS, 1))?.as_ptr().cast();
    }
    fill_reserve()?;
    if (*record).slot == 0 {
        (*record).slot = (1..SLOTS).find(|it| !*slot_in_use(*it))?;
        *slot_in_use((*record).slot) = true;
    }
    for site in core::slice::from_raw_parts_mut(Record::sites(record), (*code).units) {
        let has_failed = site.failures >= STRIKE_FAILURES;
        site.strikes = site.strikes.saturating_add(has_failed.into());
        (site.entry, site.failures) = (Site::NO_ENTRY, 0);
    }
    require(COMPILER.module_bytes < MAX_MODULE_BYTES)?;
    let bytes = call_compiled(code.addr(), Record::sites(record).addr(), (*record).slot, 0);
    require(bytes != 0)?;
    COMPILER.module_bytes = COMPILER.module_bytes - (*record).module_bytes + bytes;
    (*record).module_bytes = bytes;
    (*record).compilations += 1;
    // Another compilation takes longer for more code, and is less likely to help after several.
    let factor = (*record).compilations * (4 + (*code).units as u32 / 128);
    (*record).remaining = COMPILER.patience.saturating_mul(factor);
    case(Some(()))
}

//! The instruction that the interpreter is running: whether it belongs to the user's code, and what it looks up.
//!
//! Every use of NumPy asks this, so the frame is read directly, and the answer is cached for each instruction.

use core::cell::Cell;
use core::ptr::{null, null_mut};

use crate::abi::{self, Global, InterpreterFrame, Object};
use crate::macros::release;
use crate::python::{ask, none, objects};

/// Opcodes of CPython 3.14.
const PUSH_NULL: u8 = 33;
/// It runs `from module import *`.
const CALL_INTRINSIC_1: u8 = 53;
const IMPORT_FROM: u8 = 72;
const LOAD_ATTR: u8 = 80;
const LOAD_SUPER_ATTR: u8 = 96;
/// The bytes of `LOAD_ATTR` with its inline cache.
const LOAD_ATTR_BYTES: usize = 20;
/// `FRAME_OWNED_BY_INTERPRETER`. Frames with this owner or a higher one have no globals.
const FIRST_INTERNAL_OWNER: u8 = 3;
const CACHED_SITES: usize = 1021;

/// What a lookup is for. `Reach` in `switches.py` has the same numbers.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Purpose {
    /// Any lookup in a library's frame.
    Library = 0,
    Call = 1,
    Import = 2,
    Value = 3,
    /// The user's instruction is no lookup: it calls `getattr` or compiled code, or is an operator.
    Indirect = 4,
}

#[derive(Clone, Copy)]
pub(crate) struct Site {
    instruction: *const u16,
    /// A reference, so that the address of the instruction is not reused.
    code: *mut Object,
    pub(crate) purpose: Purpose,
    /// The name of the module attribute that was looked up last, and a reference to its versions. Both may be null.
    pub(crate) attribute: (*mut Object, *mut Object),
}

const UNUSED: Site = Site {
    instruction: null(),
    code: null_mut(),
    purpose: Purpose::Library,
    attribute: (null_mut(), null_mut()),
};

/// A direct-mapped cache.
static SITES: [Global<Site>; CACHED_SITES] = [const { Global::new(UNUSED) }; _];

/// Returns the running instruction's entry, which any Python code may overwrite. No exception may be set.
pub(crate) unsafe fn current() -> Option<&'static Cell<Site>> {
    let frame = (*abi::PyThreadState_GetUnchecked()).frame.as_ref()?;
    let entry = &SITES[frame.instruction.addr() / 2 % CACHED_SITES].0;
    if entry.get().instruction != frame.instruction {
        let old = entry.replace(examine(frame)?);
        release(old.code);
        release(old.attribute.1);
    }
    // Freeing an object can run code.
    (entry.get().instruction == frame.instruction)
        .then_some(entry)
        .or_else(|| current())
}

pub(crate) unsafe fn purpose() -> Purpose {
    current().map_or(Purpose::Library, |it| it.get().purpose)
}

/// Whether the innermost Python frame runs the user's code.
pub(crate) unsafe fn is_own_code() -> bool {
    purpose() != Purpose::Library
}

#[cold]
unsafe fn examine(frame: &InterpreterFrame) -> Option<Site> {
    if frame.owner >= FIRST_INTERNAL_OWNER || objects().origins.is_null() {
        return None;
    }
    let is_own = is_own_namespace(frame.globals)?;
    let code = abi::PyUnstable_InterpreterFrame_GetCode(frame);
    let offset = abi::PyUnstable_InterpreterFrame_GetLasti(frame) as usize;
    let purpose = if is_own {
        purpose_at(code, offset)
    } else {
        Purpose::Library
    };
    Some(Site {
        instruction: frame.instruction,
        code,
        purpose,
        ..UNUSED
    })
}

unsafe fn is_own_namespace(globals: *mut Object) -> Option<bool> {
    let objects = objects();
    let mut values = objects
        .origin_keys
        .iter()
        .map(|&key| abi::PyDict_GetItemWithError(globals, key));
    let origin = values
        .find(|&it| !it.is_null() && (*it).class == &raw mut abi::PyUnicode_Type)
        .unwrap_or(none());
    let known = abi::PyDict_GetItemWithError(objects.origins, origin);
    if !known.is_null() {
        return Some(abi::PyObject_IsTrue(known) == 1);
    }
    let is_own = ask(objects.is_own_namespace, globals)?;
    // Both booleans are immortal.
    if abi::PyDict_SetItem(objects.origins, origin, abi::PyBool_FromLong(is_own.into())) < 0 {
        abi::PyErr_Clear();
    }
    Some(is_own)
}

unsafe fn purpose_at(code: *mut Object, offset: usize) -> Purpose {
    // Unlike the running instructions, these are not specialised.
    let bytes = abi::PyCode_GetCode(code);
    if bytes.is_null() {
        abi::PyErr_Clear();
        return Purpose::Indirect;
    }
    let at = abi::PyBytes_AsString(bytes).add(offset);
    let purpose = match *at {
        LOAD_ATTR if *at.add(1) & 1 != 0 || *at.add(LOAD_ATTR_BYTES) == PUSH_NULL => Purpose::Call,
        LOAD_ATTR | LOAD_SUPER_ATTR => Purpose::Value,
        IMPORT_FROM | CALL_INTRINSIC_1 => Purpose::Import,
        _ => Purpose::Indirect,
    };
    release(bytes);
    purpose
}

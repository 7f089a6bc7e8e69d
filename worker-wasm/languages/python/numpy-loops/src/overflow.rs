//! Detection of results that do not fit 32 bits, and their report to `overflow.py`.

use core::ffi::{CStr, c_int, c_void};
use core::ptr::null_mut;

use crate::abi::{self, Global, Object};
use crate::macros::release;

/// A 32-bit integer. Loops compute in 64 bits as the caller's machine does, and keep the low half.
pub(crate) trait Integer: Copy {
    const IS_SIGNED: bool;

    fn widen(self) -> i64;
    fn truncate(wide: i64) -> Self;

    /// Not zero if `wide` is outside this type's range. Loops collect it with `|`, which needs no branch.
    fn excess(wide: i64) -> i64 {
        let offset = if Self::IS_SIGNED { 1 << 31 } else { 0 };
        wide.wrapping_add(offset) & !0xffff_ffff
    }
}

impl Integer for i32 {
    const IS_SIGNED: bool = true;

    fn widen(self) -> i64 {
        self.into()
    }

    fn truncate(wide: i64) -> Self {
        wide as Self
    }
}

impl Integer for u32 {
    const IS_SIGNED: bool = false;

    fn widen(self) -> i64 {
        self.into()
    }

    fn truncate(wide: i64) -> Self {
        wide as Self
    }
}

/// The bytecode instruction under which an overflow happened.
#[derive(Clone, Copy, PartialEq)]
struct Place {
    code: *mut Object,
    offset: c_int,
    is_signed: bool,
}

const NOWHERE: Place = Place {
    code: null_mut(),
    offset: 0,
    is_signed: false,
};
const MUTED_PLACES: usize = 251;

/// A Python function of `(operation, is_signed)`. It returns whether the instruction never needs another report.
pub(crate) static HANDLER: Global<*mut Object> = Global::new(null_mut());
/// Set until the interpreter moves on, since one operation may call its inner loop for every row.
static REPORTED: Global<Place> = Global::new(NOWHERE);
/// A direct-mapped cache that keeps hash functions fast. It owns references, so that no address is reused.
static MUTED: [Global<Place>; MUTED_PLACES] = [const { Global::new(NOWHERE) }; MUTED_PLACES];

/// Reports an overflow unless `excess` is zero. Returns -1 if that has raised an exception, or else 0.
pub(crate) unsafe fn check<T: Integer>(operation: &CStr, excess: i64) -> c_int {
    if excess == 0 {
        0
    } else {
        report(operation, T::IS_SIGNED)
    }
}

#[cold]
unsafe fn report(operation: &CStr, is_signed: bool) -> c_int {
    let lock = abi::PyGILState_Ensure();
    let frame = abi::PyEval_GetFrame();
    if abi::PyErr_Occurred().is_null() && !frame.is_null() {
        let (code, offset) = (abi::PyFrame_GetCode(frame), abi::PyFrame_GetLasti(frame));
        let mut place = Place {
            code,
            offset,
            is_signed,
        };
        let muted = &MUTED[code.addr().wrapping_add(offset as usize) % MUTED_PLACES].0;
        if place != muted.get() && place != REPORTED.0.get() {
            if call_handler(operation, is_signed) {
                place = muted.replace(place);
            } else if abi::Py_AddPendingCall(forget_reported, null_mut()) == 0 {
                REPORTED.0.set(place);
            }
        }
        release(place.code);
    }
    let status = -c_int::from(!abi::PyErr_Occurred().is_null());
    abi::PyGILState_Release(lock);
    status
}

unsafe fn call_handler(operation: &CStr, is_signed: bool) -> bool {
    let name = abi::PyUnicode_FromString(operation.as_ptr());
    if name.is_null() {
        return false;
    }
    let arguments = [name, abi::PyBool_FromLong(is_signed.into())];
    let answer = abi::PyObject_Vectorcall(
        HANDLER.0.get(),
        arguments.as_ptr(),
        arguments.len(),
        null_mut(),
    );
    let mutes = !answer.is_null() && abi::PyObject_IsTrue(answer) == 1;
    release(answer);
    release(name);
    mutes
}

extern "C" fn forget_reported(_: *mut c_void) -> c_int {
    REPORTED.0.set(NOWHERE);
    0
}

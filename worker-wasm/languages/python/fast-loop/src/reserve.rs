//! The reserve of numbers, with which compiled code can complete its frame when `malloc` fails.

use core::ptr::{NonNull, null_mut};

use crate::cpython::{FreeList, Int, Object, PyObject_Malloc};
use crate::feedback::{MAX_CODE_UNITS, MAX_FRAME_WORDS};

/// The most numbers that compiled code can box before its next backward jump, at which it can exit.
const RESERVED_NUMBERS: i32 = (MAX_CODE_UNITS / 2 + MAX_FRAME_WORDS) as i32;

static mut RESERVE: FreeList = FreeList {
    first: null_mut(),
    length: 0,
};

pub(crate) unsafe fn fill_reserve() -> Option<()> {
    while RESERVE.length < RESERVED_NUMBERS {
        let number = NonNull::new(PyObject_Malloc(size_of::<Int>()))?;
        FreeList::push(&raw mut RESERVE, number.as_ptr());
    }
    Some(())
}

pub(crate) unsafe fn take_reserved_number() -> *mut Object {
    FreeList::pop(&raw mut RESERVE).unwrap_or_else(|| unreachable!())
}

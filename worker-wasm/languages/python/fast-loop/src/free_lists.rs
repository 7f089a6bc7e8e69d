//! CPython's lists of freed objects, from which the loop takes new ones without a call.

use core::ptr::NonNull;

use crate::coverage::case;
use crate::cpython::{Float, FreeList, Object, PyObject_Free, PyObject_Malloc, Type, interpreter};

/// The numbers that an empty list gets at once.
const REFILL: i32 = 32;

#[inline(always)]
pub(crate) unsafe fn free_floats() -> *mut FreeList {
    &raw mut (*interpreter()).free_floats
}

#[inline(always)]
pub(crate) unsafe fn free_ints() -> *mut FreeList {
    &raw mut (*interpreter()).free_ints
}

#[inline(always)]
pub(crate) unsafe fn free_tuples(length: usize) -> Option<*mut FreeList> {
    let lists = &raw mut (*interpreter()).free_tuples;
    let index = length.checked_sub(1).filter(|it| *it < (*lists).len())?;
    Some(lists.cast::<FreeList>().add(index))
}

impl FreeList {
    #[inline(always)]
    pub(crate) unsafe fn push(list: *mut Self, object: *mut Object) {
        *object.cast() = (*list).first;
        (*list).first = object;
        (*list).length += 1;
    }

    /// Takes an object, which still has its type, and gives it one reference. Leaves if there is none.
    #[inline(always)]
    pub(crate) unsafe fn pop(list: *mut Self) -> Option<*mut Object> {
        let object = NonNull::new((*list).first)?.as_ptr();
        (*list).first = *object.cast();
        (*list).length -= 1;
        (*object).count = 1;
        Some(object)
    }
}

/// Shortens a list of numbers to CPython's limit, or refills an empty one.
#[inline(always)]
pub(crate) unsafe fn balance(list: *mut FreeList, class: *const Type) -> Option<()> {
    for _ in FreeList::MAX_NUMBERS..(*list).length {
        PyObject_Free(case(FreeList::pop(list)?));
    }
    if (*list).length == 0 {
        for _ in 0..REFILL {
            // The smallest integer has the same size.
            let number = NonNull::new(PyObject_Malloc(size_of::<Float>()))?.as_ptr();
            (*number).class = class;
            FreeList::push(list, case(number));
        }
    }
    Some(())
}

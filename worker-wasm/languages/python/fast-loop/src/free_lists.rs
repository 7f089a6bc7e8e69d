//! CPython's lists of freed objects, from which the loop takes new ones without a call.

use crate::coverage::case;
use crate::cpython::{
    FLOAT, Float, FreeList, INT, Object, PyObject_Free, PyObject_Malloc, Type, interpreter,
};
use crate::machine::Machine;
use crate::references::require;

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
    require((1..=(*lists).len()).contains(&length))?;
    Some(lists.cast::<FreeList>().add(length - 1))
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
        let object = (*list).first;
        require(!object.is_null())?;
        (*list).first = *object.cast();
        (*list).length -= 1;
        (*object).count = 1;
        Some(object)
    }
}

impl Machine {
    /// Refills the lists of numbers if one is empty, and shortens them if they are far beyond CPython's limit. The loop
    /// checks no limit when it frees a number, but it ends at least at each pause.
    ///
    /// Returns `None` if there is nothing to do. Otherwise the instruction that has left is worth another try.
    #[inline(always)]
    pub(crate) unsafe fn balance_free_lists(&mut self) -> Option<()> {
        let (floats, ints) = ((*free_floats()).length, (*free_ints()).length);
        require(floats == 0 || ints == 0 || floats + ints > 10 * FreeList::MAX_NUMBERS)?;
        self.apart(|_| balance(free_floats(), FLOAT).and(balance(free_ints(), INT)))
    }
}

#[inline(always)]
unsafe fn balance(list: *mut FreeList, class: *const Type) -> Option<()> {
    for _ in FreeList::MAX_NUMBERS..(*list).length {
        PyObject_Free(case(FreeList::pop(list)?));
    }
    if (*list).length == 0 {
        for _ in 0..REFILL {
            // The smallest integer has the same size.
            let number = PyObject_Malloc(size_of::<Float>());
            require(!number.is_null())?;
            (*number).class = class;
            FreeList::push(list, case(number));
        }
    }
    Some(())
}

//! The macros of CPython's headers. A call into the interpreter's module would take longer than any of them.

use core::slice;

use crate::abi::{self, Int, Object, Scalar, Tuple, Type};

/// A reference count from which an object is immortal, and is not counted.
const IMMORTAL: isize = 1 << 30;
/// Parts of [`Int::tag`].
const TWO_DIGITS: usize = 16;
const SIGN: usize = 3;

/// `Py_XNewRef`.
#[inline(always)]
pub(crate) unsafe fn new_reference(object: *mut Object) -> *mut Object {
    if !object.is_null() && (*object).references < IMMORTAL {
        (*object).references += 1;
    }
    object
}

/// `Py_XDECREF`.
#[inline(always)]
pub(crate) unsafe fn release(object: *mut Object) {
    if !object.is_null() {
        match (*object).references {
            IMMORTAL.. => {}
            1 => abi::Py_DecRef(object),
            _ => (*object).references -= 1,
        }
    }
}

/// Returns the items of a tuple. A null pointer has none, as for the names in a call without keywords.
#[inline(always)]
pub(crate) unsafe fn items<'a>(tuple: *mut Object) -> &'a [*mut Object] {
    let tuple = tuple.cast::<Tuple>();
    match tuple.is_null() {
        true => &[],
        false => slice::from_raw_parts((&raw const (*tuple).items).cast(), (*tuple).length),
    }
}

/// Returns the value of an exact `int`, if it has 32 bits.
#[inline(always)]
pub(crate) unsafe fn small_integer(object: *mut Object) -> Option<i32> {
    let int = ((*object).class == &raw mut abi::PyLong_Type).then(|| &*object.cast::<Int>())?;
    if int.tag < TWO_DIGITS {
        return Some((1 - (int.tag & SIGN) as i32) * int.lowest_digit as i32);
    }
    let mut overflow = 0;
    let value = abi::PyLong_AsLongLongAndOverflow(object, &mut overflow);
    i32::try_from(value).ok().filter(|_| overflow == 0)
}

/// Returns a new scalar of NumPy's, or null for lack of memory.
#[inline(always)]
pub(crate) unsafe fn new_scalar<T>(class: *mut Type, value: T) -> *mut Object {
    let object = abi::_PyObject_New(class);
    if !object.is_null() {
        (&raw mut (*object.cast::<Scalar<T>>()).value).write(value);
    }
    object
}

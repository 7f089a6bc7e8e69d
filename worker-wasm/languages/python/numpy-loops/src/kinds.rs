//! Classification of values by the integers that they hold. `Kind` in `switches.py` has the same bits.

use crate::abi::number::{BOOL, DOUBLE, INT, LONG, LONGLONG, UINT, ULONG, ULONGLONG};
use crate::abi::{self, Array, Object};
use crate::python::{none, objects};

/// An array or a scalar of C's `long`, with either sign. The next four are arrays or scalars too.
pub(crate) const DEFAULT: isize = 1;
/// C's `int`, with either sign.
const EXPLICIT: isize = 1 << 1;
/// Integers of 8 or 16 bits.
const SMALL: isize = 1 << 2;
/// Integers of 64 bits.
const WIDE: isize = 1 << 3;
pub(crate) const BOOLEAN: isize = 1 << 4;
/// Python's `int` or `bool`.
pub(crate) const WEAK: isize = 1 << 5;
/// A list, a tuple or a range.
pub(crate) const SEQUENCE: isize = 1 << 6;
/// Any other array, a float, a string, or `None`.
const PLAIN: isize = 1 << 7;
pub(crate) const UNKNOWN: isize = 1 << 8;

pub(crate) unsafe fn kind_of(object: *mut Object) -> isize {
    let (class, objects) = ((*object).class, objects());
    if class == objects.ndarray {
        return kind_of_array(object);
    }
    if class == &raw mut abi::PyLong_Type || class == &raw mut abi::PyBool_Type {
        return WEAK;
    }
    if class == objects.scalar_classes[DOUBLE as usize]
        || class == &raw mut abi::PyFloat_Type
        || class == &raw mut abi::PyUnicode_Type
        || object == none()
    {
        return PLAIN;
    }
    if [
        &raw mut abi::PyList_Type,
        &raw mut abi::PyTuple_Type,
        &raw mut abi::PyRange_Type,
    ]
    .contains(&class)
    {
        return SEQUENCE;
    }
    match objects.scalar_classes.iter().position(|&it| it == class) {
        Some(number) => kind_of_number(number as _),
        None if abi::PyType_IsSubtype(class, objects.ndarray) != 0 => kind_of_array(object),
        None => UNKNOWN,
    }
}

unsafe fn kind_of_array(array: *mut Object) -> isize {
    kind_of_number((*(*array.cast::<Array>()).dtype).number)
}

fn kind_of_number(number: core::ffi::c_int) -> isize {
    match number {
        BOOL => BOOLEAN,
        1..INT => SMALL,
        INT | UINT => EXPLICIT,
        LONG | ULONG => DEFAULT,
        LONGLONG | ULONGLONG => WIDE,
        _ => PLAIN,
    }
}

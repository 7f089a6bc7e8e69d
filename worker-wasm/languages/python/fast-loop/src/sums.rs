//! A front for the built-in `sum`, which adds integers in 64 bits as it does on the caller's machine.
//!
//! CPython corrects the rounding errors of floats only if the integers before the first float have fitted C's `long`.
//! So unlike the shortcuts of this crate, this front changes results.

use core::ffi::c_char;
use core::ptr::{null, null_mut};

use crate::cpython::{BOOL, COMPLEX, FLOAT, INT, Object, Tuple};
use crate::numbers::compact_int;
use crate::references::items_of;

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "builtin_sum"]
    fn original_sum(
        module: *mut Object,
        arguments: *const *mut Object,
        count: usize,
        names: *const Tuple,
    ) -> *mut Object;
}

#[link(wasm_import_module = "pyodide")]
unsafe extern "C" {
    fn Py_DecRef(object: *mut Object);
    fn PyErr_Occurred() -> *mut Object;
    fn PyIter_Next(iterator: *mut Object) -> *mut Object;
    fn PyLong_AsLongLongAndOverflow(number: *mut Object, overflow: *mut i32) -> i64;
    fn PyLong_FromLongLong(value: i64) -> *mut Object;
    fn PyNumber_Add(left: *mut Object, right: *mut Object) -> *mut Object;
    fn PyObject_GetIter(iterable: *mut Object) -> *mut Object;
    fn PyUnicode_EqualToUTF8(text: *mut Object, other: *const c_char) -> i32;
    /// The page builder's `internals.rs` adds it.
    fn sum_of_iterator(
        module: *mut Object,
        arguments: *const *mut Object,
        count: usize,
        names: *const Tuple,
    ) -> *mut Object;
}

#[unsafe(export_name = "replacement_builtin_sum")]
unsafe extern "C" fn sum(
    module: *mut Object,
    arguments: *const *mut Object,
    count: usize,
    names: *mut Tuple,
) -> *mut Object {
    let is_start = |names: *mut Tuple| {
        (*names).length == 1 && PyUnicode_EqualToUTF8(*items_of(names), c"start".as_ptr()) != 0
    };
    let start = match (count, names.is_null()) {
        (1, true) => Some(0),
        (2, true) => exact_long(*arguments.add(1)),
        (1, false) if is_start(names) => exact_long(*arguments.add(1)),
        _ => None,
    };
    let Some(start) = start else {
        return original_sum(module, arguments, count, names);
    };
    let iterator = PyObject_GetIter(*arguments);
    if iterator.is_null() {
        return iterator;
    }
    let total = add_integers(module, start, iterator);
    Py_DecRef(iterator);
    total
}

unsafe fn add_integers(module: *mut Object, mut total: i64, iterator: *mut Object) -> *mut Object {
    loop {
        let item = PyIter_Next(iterator);
        if item.is_null() {
            let has_ended = PyErr_Occurred().is_null();
            return if has_ended {
                PyLong_FromLongLong(total)
            } else {
                null_mut()
            };
        }
        let is_integer = (*item).class == INT || (*item).class == BOOL;
        let value = is_integer.then(|| long(item)).flatten();
        match value.and_then(|it| total.checked_add(it)) {
            Some(next) => total = next,
            None => return add_rest(module, add(PyLong_FromLongLong(total), item), iterator),
        }
        Py_DecRef(item);
    }
}

/// Releases `total`, which is null after an error.
unsafe fn add_rest(
    module: *mut Object,
    mut total: *mut Object,
    iterator: *mut Object,
) -> *mut Object {
    if !total.is_null() && ((*total).class == FLOAT || (*total).class == COMPLEX) {
        let result = sum_of_iterator(module, [iterator, total].as_ptr(), 2, null());
        Py_DecRef(total);
        return result;
    }
    while !total.is_null() {
        let item = PyIter_Next(iterator);
        if item.is_null() && PyErr_Occurred().is_null() {
            break;
        }
        total = add(total, item);
    }
    total
}

/// Releases both operands. Either may be null after an error.
unsafe fn add(left: *mut Object, right: *mut Object) -> *mut Object {
    let result = if left.is_null() || right.is_null() {
        null_mut()
    } else {
        PyNumber_Add(left, right)
    };
    Py_DecRef(left);
    Py_DecRef(right);
    result
}

unsafe fn exact_long(object: *mut Object) -> Option<i64> {
    ((*object).class == INT).then(|| long(object)).flatten()
}

/// Reads an integer or a boolean that fits the `long` of a 64-bit machine.
#[inline(always)]
unsafe fn long(integer: *mut Object) -> Option<i64> {
    compact_int(integer).map(i64::from).or_else(|| {
        let mut overflow = 0;
        let value = PyLong_AsLongLongAndOverflow(integer, &raw mut overflow);
        (overflow == 0).then_some(value)
    })
}

//! A front for the built-in `sum`, which adds integers in 64 bits as it does on the caller's machine.
//!
//! CPython corrects the rounding errors of floats only if the integers before the first float have fitted C's `long`.
//! So unlike the shortcuts of this crate, this front changes results.

use core::ffi::c_char;
use core::ptr::{null, null_mut};

use crate::c_api::{PyErr_Clear, PyErr_ExceptionMatches, PyObject_GetIter};
use crate::cpython::{
    BOOL, COMPLEX, FLOAT, GENERATOR, Generator, INT, Object, STOP_ITERATION, StackRef, Tuple, Type,
};
use crate::entry::resume;
use crate::numbers::{compact_int, float};
use crate::records::note_sum;
use crate::references::{exactly, items_of};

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
    fn PyFloat_FromDouble(value: f64) -> *mut Object;
    fn PyLong_AsDouble(number: *mut Object) -> f64;
    fn PyIter_Next(iterator: *mut Object) -> *mut Object;
    fn PyLong_AsLongLongAndOverflow(number: *mut Object, overflow: *mut i32) -> i64;
    fn PyLong_FromLongLong(value: i64) -> *mut Object;
    fn PyNumber_Add(left: *mut Object, right: *mut Object) -> *mut Object;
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
    let total = add_numbers(module, start, iterator);
    Py_DecRef(iterator);
    total
}

/// A total of integers or of floats. A compiled generator adds its numbers itself, instead of yielding them.
#[repr(C)]
struct Sink {
    has_floats: bool,
    integer: i64,
    float: f64,
    /// The sum of the rounding errors of `float` (Neumaier, 1974).
    error: f64,
}

/// Adds an integer, unless `sink` is null or the total would overflow.
#[unsafe(export_name = "compiled_feed_int")]
unsafe extern "C" fn feed_int(sink: *mut Sink, value: i64) -> bool {
    match sink.as_mut() {
        Some(it) if !it.has_floats => (it.integer.checked_add(value)).is_some_and(|total| {
            it.integer = total;
            true
        }),
        _ => feed_float(sink, value as f64),
    }
}

/// Adds a float, unless `sink` is null or has had none yet.
#[unsafe(export_name = "compiled_feed_float")]
unsafe extern "C" fn feed_float(sink: *mut Sink, value: f64) -> bool {
    let Some(it) = sink.as_mut().filter(|it| it.has_floats) else {
        return false;
    };
    let total = it.float + value;
    it.error += match it.float.abs() >= value.abs() {
        true => it.float - total + value,
        false => value - total + it.float,
    };
    it.float = total;
    true
}

impl Sink {
    /// Returns a new reference, or null after an error.
    unsafe fn total(&self) -> *mut Object {
        match self.has_floats {
            false => PyLong_FromLongLong(self.integer),
            // An error that is not finite would turn an infinite total into NaN.
            true if self.error == 0.0 || !self.error.is_finite() => PyFloat_FromDouble(self.float),
            true => PyFloat_FromDouble(self.float + self.error),
        }
    }
}

/// A generator turns a `StopIteration` from its body into another error, and so has one only for a result.
#[inline(always)]
unsafe fn next_item(iterator: *mut Object, sink: *mut Sink) -> *mut Object {
    let Some(generator) = exactly::<Generator>(iterator, GENERATOR) else {
        return PyIter_Next(iterator);
    };
    note_sum((*generator).frame.code.object().cast());
    let item = resume(generator, sink.cast());
    if item.is_null() && !PyErr_Occurred().is_null() && PyErr_ExceptionMatches(*STOP_ITERATION) != 0
    {
        PyErr_Clear();
    }
    item
}

unsafe fn add_numbers(module: *mut Object, integer: i64, iterator: *mut Object) -> *mut Object {
    let mut sink = Sink {
        has_floats: false,
        integer,
        float: 0.0,
        error: 0.0,
    };
    let sink = &raw mut sink;
    loop {
        let item = next_item(iterator, sink);
        if item.is_null() {
            return match PyErr_Occurred().is_null() {
                true => (*sink).total(),
                false => null_mut(),
            };
        }
        let is_added = match (float(item), (*sink).has_floats) {
            (Some(value), true) => feed_float(sink, value),
            (Some(value), false) => {
                ((*sink).float, (*sink).has_floats) = ((*sink).integer as f64 + value, true);
                true
            }
            (None, false) => {
                let is_integer = (*item).class == INT || (*item).class == BOOL;
                is_integer && long(item).is_some_and(|it| feed_int(sink, it))
            }
            (None, true) if (*(*item).class).flags & Type::IS_INT != 0 => {
                let value = PyLong_AsDouble(item);
                if value == -1.0 && !PyErr_Occurred().is_null() {
                    Py_DecRef(item);
                    return null_mut();
                }
                feed_float(sink, value)
            }
            (None, true) => false,
        };
        if !is_added {
            let total = add((*sink).total(), item);
            return add_rest(module, total, iterator, (*sink).has_floats);
        }
        StackRef::taken(item).close();
    }
}

/// Releases `total`, which is null after an error. CPython corrects the errors of only one run of floats.
unsafe fn add_rest(
    module: *mut Object,
    mut total: *mut Object,
    iterator: *mut Object,
    has_had_floats: bool,
) -> *mut Object {
    if !total.is_null() && ((*total).class == FLOAT && !has_had_floats || (*total).class == COMPLEX)
    {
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

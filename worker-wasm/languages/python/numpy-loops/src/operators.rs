//! Operators in which the user's code meets the default integer without calling a function.

use core::ffi::c_int;
use core::mem::{replace, transmute};
use core::ptr::{null, null_mut};

use crate::abi::number::BOOL;
use crate::abi::operator::{
    ADD, AND, FLOOR_DIVIDE, LEFT_SHIFT, MULTIPLY, OR, POWER, REMAINDER, RIGHT_SHIFT, SUBTRACT, XOR,
};
use crate::abi::{
    self, Binary, Compare, Dtype, Function, Global, Object, Operators, Ternary, Type,
};
use crate::kinds::{BOOLEAN, kind_of};
use crate::macros::release;
use crate::python::objects;
use crate::resizing::{narrowed, wide_scalar};
use crate::sites::is_own_code;
use crate::wrappers::own_type;

/// NumPy's operators for arrays, and for boolean scalars.
static ORIGINALS: [Global<Operators>; 2] = [const { Global::new([null(); _]) }; _];
static ORIGINAL_COMPARISONS: [Global<Function>; 2] = [const { Global::new(null()) }; _];
static SUBSCRIPT: Global<Function> = Global::new(null());
/// NumPy's comparison, which the classes of all dtypes share.
static COMPARE_DTYPES: Global<Function> = Global::new(null());

/// Gives 64 bits to booleans that are combined with a Python integer, as in `mask * 1000` or `count += a < b`.
#[unsafe(no_mangle)]
unsafe extern "C" fn switch_arithmetic() {
    wrap::<0>(objects().ndarray);
    wrap::<1>(objects().scalar_classes[BOOL as usize]);
}

unsafe fn wrap<const CLASS: usize>(class: *mut Type) {
    let operators = &mut *(*class).number_methods;
    ORIGINALS[CLASS].0.set(*operators);
    operators[ADD] = binary::<CLASS, ADD> as Function;
    operators[SUBTRACT] = binary::<CLASS, SUBTRACT> as Function;
    operators[MULTIPLY] = binary::<CLASS, MULTIPLY> as Function;
    operators[REMAINDER] = binary::<CLASS, REMAINDER> as Function;
    operators[FLOOR_DIVIDE] = binary::<CLASS, FLOOR_DIVIDE> as Function;
    operators[LEFT_SHIFT] = binary::<CLASS, LEFT_SHIFT> as Function;
    operators[RIGHT_SHIFT] = binary::<CLASS, RIGHT_SHIFT> as Function;
    operators[AND] = binary::<CLASS, AND> as Function;
    operators[XOR] = binary::<CLASS, XOR> as Function;
    operators[OR] = binary::<CLASS, OR> as Function;
    operators[POWER] = power::<CLASS> as Function;
    ORIGINAL_COMPARISONS[CLASS].0.set(replace(
        &mut (*class).compare,
        compare_values::<CLASS> as Function,
    ));
}

unsafe extern "C" fn binary<const CLASS: usize, const AT: usize>(
    a: *mut Object,
    b: *mut Object,
) -> *mut Object {
    let operator = transmute::<Function, Binary>(ORIGINALS[CLASS].0.get()[AT]);
    with_wide_number(a, b, |a, b| operator(a, b))
}

unsafe extern "C" fn power<const CLASS: usize>(
    a: *mut Object,
    b: *mut Object,
    modulus: *mut Object,
) -> *mut Object {
    let operator = transmute::<Function, Ternary>(ORIGINALS[CLASS].0.get()[POWER]);
    // NumPy turns `** 2` into `square`, whose result for booleans has 8 bits on every machine.
    if CLASS == 0
        && (*b).class == &raw mut abi::PyLong_Type
        && abi::PyLong_AsLongLongAndOverflow(b, &mut 0) == 2
    {
        return operator(a, b, modulus);
    }
    with_wide_number(a, b, |a, b| operator(a, b, modulus))
}

unsafe extern "C" fn compare_values<const CLASS: usize>(
    a: *mut Object,
    b: *mut Object,
    operation: c_int,
) -> *mut Object {
    let operator = transmute::<Function, Compare>(ORIGINAL_COMPARISONS[CLASS].0.get());
    with_wide_number(a, b, |a, b| operator(a, b, operation))
}

unsafe fn with_wide_number(
    a: *mut Object,
    b: *mut Object,
    operator: impl Fn(*mut Object, *mut Object) -> *mut Object,
) -> *mut Object {
    let is_number = |it: *mut Object| (*it).class == &raw mut abi::PyLong_Type;
    let (number, other) = if is_number(a) { (a, b) } else { (b, a) };
    if !is_number(number) || kind_of(other) != BOOLEAN || !is_own_code() {
        return operator(a, b);
    }
    let value = abi::PyLong_AsLongLong(number);
    let wide = if abi::PyErr_Occurred().is_null() {
        wide_scalar(value)
    } else {
        null_mut()
    };
    if wide.is_null() {
        return wide;
    }
    let result = if number == a {
        operator(wide, b)
    } else {
        operator(a, wide)
    };
    release(wide);
    result
}

/// Makes up for the conversion that NumPy needs for an index of `int64`, which would double the time of `values[order]`.
#[unsafe(no_mangle)]
unsafe extern "C" fn switch_indexing() {
    let slot = &mut (*(*objects().ndarray).mapping_methods).subscript;
    SUBSCRIPT.0.set(replace(slot, subscript as Function));
}

unsafe extern "C" fn subscript(array: *mut Object, index: *mut Object) -> *mut Object {
    let original = transmute::<Function, Binary>(SUBSCRIPT.0.get());
    match narrowed(index) {
        None => original(array, index),
        Some(narrow) if narrow.is_null() => narrow,
        Some(narrow) => {
            let result = original(array, narrow);
            release(narrow);
            result
        }
    }
}

/// Makes `dtype == int` mean `dtype == np.int64`, for the class of one dtype.
///
/// That holds in libraries too, which compare for the user, as in `frame.dtypes == int`, or to convert integers to
/// floats. Their own default integer still equals `int`.
#[unsafe(no_mangle)]
unsafe extern "C" fn switch_comparison(dtype: &Dtype) {
    let original = replace(&mut (*dtype.head.class).compare, compare_dtypes as Function);
    COMPARE_DTYPES.0.set(original);
}

unsafe extern "C" fn compare_dtypes(
    dtype: *mut Object,
    other: *mut Object,
    operation: c_int,
) -> *mut Object {
    let original = transmute::<Function, Compare>(COMPARE_DTYPES.0.get());
    let is_name = other == (&raw mut abi::PyLong_Type).cast()
        || (*other).class == &raw mut abi::PyUnicode_Type;
    if !is_name {
        return original(dtype, other, operation);
    }
    let own = own_type(other);
    if own.is_null() {
        return own;
    }
    let result = original(dtype, own, operation);
    release(own);
    result
}

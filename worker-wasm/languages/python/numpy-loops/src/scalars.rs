//! Checks behind `**` and `<<` of NumPy's 32-bit scalars. NumPy itself reports overflow in their other operators.

use core::ffi::c_int;
use core::mem::transmute;
use core::ptr::{null, null_mut};

use crate::abi::{self, Function, Global, Object, Type, number};
use crate::integers::{LeftShift, Operation, Power};
use crate::overflow::{Integer, check};

type Binary = unsafe extern "C" fn(*mut Object, *mut Object) -> *mut Object;
type Ternary = unsafe extern "C" fn(*mut Object, *mut Object, *mut Object) -> *mut Object;

#[derive(Clone, Copy)]
struct Original {
    class: *mut Type,
    power: Function,
    left_shift: Function,
}

static ORIGINALS: [Global<Original>; 4] = [const {
    Global::new(Original {
        class: null_mut(),
        power: null(),
        left_shift: null(),
    })
}; 4];

fn original<const NUMBER: c_int>() -> &'static Global<Original> {
    &ORIGINALS[(NUMBER - number::INT) as usize]
}

/// Wraps the operators of the scalar type with that type number.
pub(crate) unsafe fn wrap<T: Integer, const NUMBER: c_int>(class: *mut Type) {
    let methods = &mut *(*class).number_methods;
    original::<NUMBER>().0.set(Original {
        class,
        power: methods.power,
        left_shift: methods.left_shift,
    });
    methods.power = power::<T, NUMBER> as Function;
    methods.left_shift = left_shift::<T, NUMBER> as Function;
}

unsafe extern "C" fn power<T: Integer, const NUMBER: c_int>(
    a: *mut Object,
    b: *mut Object,
    modulus: *mut Object,
) -> *mut Object {
    let Original { class, power, .. } = original::<NUMBER>().0.get();
    checked::<T, Power>(
        class,
        a,
        b,
        transmute::<Function, Ternary>(power)(a, b, modulus),
    )
}

unsafe extern "C" fn left_shift<T: Integer, const NUMBER: c_int>(
    a: *mut Object,
    b: *mut Object,
) -> *mut Object {
    let Original {
        class, left_shift, ..
    } = original::<NUMBER>().0.get();
    checked::<T, LeftShift>(class, a, b, transmute::<Function, Binary>(left_shift)(a, b))
}

unsafe fn checked<T: Integer, O: Operation>(
    class: *mut Type,
    a: *mut Object,
    b: *mut Object,
    result: *mut Object,
) -> *mut Object {
    if result.is_null() || (*result).class != class {
        return result;
    }
    let (Some(a), Some(b)) = (integer(a), integer(b)) else {
        return result;
    };
    if check::<T>(O::NAME, T::excess(O::apply(a, b))) < 0 {
        abi::Py_DecRef(result);
        return null_mut();
    }
    result
}

unsafe fn integer(object: *mut Object) -> Option<i64> {
    let value = abi::PyLong_AsLongLong(object);
    if value == -1 && !abi::PyErr_Occurred().is_null() {
        abi::PyErr_Clear();
        return None;
    }
    Some(value)
}

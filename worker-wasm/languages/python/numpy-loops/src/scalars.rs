//! Overflow checks for scalars of the default integer types, and for Python integers that are converted to them.
//!
//! NumPy's own checks are not enough: they only warn, `errstate` silences them, and they miss `**` and `<<`.

use core::ffi::{CStr, c_int, c_void};
use core::mem::{replace, transmute};
use core::ptr::{null, null_mut};

use crate::abi::operator::{
    ABSOLUTE, ADD, AND, FLOOR_DIVIDE, LEFT_SHIFT, MULTIPLY, NEGATIVE, OR, POWER, REMAINDER,
    SUBTRACT, XOR,
};
use crate::abi::{self, Binary, Function, Global, Object, Operators, Scalar, Ternary, Type};
use crate::integers::{Absolute, Add, LeftShift, Multiply, Negative, Operation, Power, Subtract};
use crate::macros::release;
use crate::overflow::{Integer, check};
use crate::sites::is_own_code;

type Unary = unsafe extern "C" fn(*mut Object) -> *mut Object;
type SetItem = unsafe extern "C" fn(*mut Object, *mut Object, *mut c_void) -> c_int;

/// NumPy's own definition of a default integer type.
struct Original {
    class: Global<*mut Type>,
    operators: Global<Operators>,
    /// The operators of C's `int` with the same sign.
    explicit_operators: Global<Operators>,
    set_item: Global<Function>,
}

/// Unsigned and signed.
static ORIGINALS: [Original; 2] = [const {
    Original {
        class: Global::new(null_mut()),
        operators: Global::new([null(); _]),
        explicit_operators: Global::new([null(); _]),
        set_item: Global::new(null()),
    }
}; 2];

fn original<T: Integer>() -> &'static Original {
    &ORIGINALS[usize::from(T::IS_SIGNED)]
}

/// Wraps the operators of a default type and of C's `int` with the same sign, and the default type's `setitem`.
pub(crate) unsafe fn wrap<T: Integer>(
    class: *mut Type,
    explicit: *mut Type,
    set_item_slot: &mut Function,
) {
    let saved = original::<T>();
    saved.class.0.set(class);
    saved
        .set_item
        .0
        .set(replace(set_item_slot, set_item::<T> as Function));

    let operators = &mut *(*class).number_methods;
    saved.operators.0.set(*operators);
    operators[ADD] = binary::<T, Add, ADD> as Function;
    operators[SUBTRACT] = binary::<T, Subtract, SUBTRACT> as Function;
    operators[MULTIPLY] = binary::<T, Multiply, MULTIPLY> as Function;
    operators[LEFT_SHIFT] = binary::<T, LeftShift, LEFT_SHIFT> as Function;
    operators[NEGATIVE] = unary::<T, Negative, NEGATIVE> as Function;
    operators[ABSOLUTE] = unary::<T, Absolute, ABSOLUTE> as Function;
    operators[POWER] = power::<T> as Function;
    operators[REMAINDER] = converting::<T, REMAINDER> as Function;
    operators[FLOOR_DIVIDE] = converting::<T, FLOOR_DIVIDE> as Function;
    operators[AND] = converting::<T, AND> as Function;
    operators[XOR] = converting::<T, XOR> as Function;
    operators[OR] = converting::<T, OR> as Function;

    let operators = &mut *(*explicit).number_methods;
    saved.explicit_operators.0.set(*operators);
    operators[ADD] = mixed::<T, Add, ADD> as Function;
    operators[SUBTRACT] = mixed::<T, Subtract, SUBTRACT> as Function;
    operators[MULTIPLY] = mixed::<T, Multiply, MULTIPLY> as Function;
    operators[LEFT_SHIFT] = mixed::<T, LeftShift, LEFT_SHIFT> as Function;
}

unsafe extern "C" fn unary<T: Integer, O: Operation, const AT: usize>(
    a: *mut Object,
) -> *mut Object {
    let operator = transmute::<Function, Unary>(original::<T>().operators.0.get()[AT]);
    checked::<T, O>(a, a, operator(a))
}

unsafe extern "C" fn binary<T: Integer, O: Operation, const AT: usize>(
    a: *mut Object,
    b: *mut Object,
) -> *mut Object {
    let operator = transmute::<Function, Binary>(original::<T>().operators.0.get()[AT]);
    checked::<T, O>(a, b, operator(a, b))
}

unsafe extern "C" fn power<T: Integer>(
    a: *mut Object,
    b: *mut Object,
    modulus: *mut Object,
) -> *mut Object {
    let operator = transmute::<Function, Ternary>(original::<T>().operators.0.get()[POWER]);
    checked::<T, Power>(a, b, operator(a, b, modulus))
}

/// An operator whose result always fits, though its Python operand may not.
unsafe extern "C" fn converting<T: Integer, const AT: usize>(
    a: *mut Object,
    b: *mut Object,
) -> *mut Object {
    let result = transmute::<Function, Binary>(original::<T>().operators.0.get()[AT])(a, b);
    if result.is_null() {
        check_refusal::<T>();
    }
    result
}

/// An operator of C's `int`. With a default integer on its right, NumPy would keep the type of the left.
unsafe extern "C" fn mixed<T: Integer, O: Operation, const AT: usize>(
    a: *mut Object,
    b: *mut Object,
) -> *mut Object {
    if (*b).class == original::<T>().class.0.get() {
        return binary::<T, O, AT>(a, b);
    }
    transmute::<Function, Binary>(original::<T>().explicit_operators.0.get()[AT])(a, b)
}

/// Passes on NumPy's result or its exception, unless the operation has overflowed.
unsafe fn checked<T: Integer, O: Operation>(
    a: *mut Object,
    b: *mut Object,
    result: *mut Object,
) -> *mut Object {
    if !result.is_null() && (*result).class != original::<T>().class.0.get() {
        return result;
    }
    if result.is_null() && check_refusal::<T>() {
        return result;
    }
    let error = abi::PyErr_GetRaisedException();
    let excess = match (integer::<T>(a), integer::<T>(b)) {
        (Some(_), Some(b)) if O::REFUSES_NEGATIVE && b < 0 => 0,
        (Some(a), Some(b)) => T::excess(O::apply(a, b)),
        _ => 0,
    };
    if check_instead_of::<T>(error, O::NAME, excess) < 0 {
        release(result);
        return null_mut();
    }
    result
}

/// Raises `error`, which may be null, unless the check raises. Returns -1 if an exception is set, or else 0.
unsafe fn check_instead_of<T: Integer>(error: *mut Object, operation: &CStr, excess: i64) -> c_int {
    if check::<T>(operation, excess) < 0 {
        release(error);
        return -1;
    }
    abi::PyErr_SetRaisedException(error);
    -c_int::from(!error.is_null())
}

unsafe fn integer<T: Integer>(object: *mut Object) -> Option<i64> {
    if (*object).class == original::<T>().class.0.get() {
        return Some((*object.cast::<Scalar<T>>()).value.widen());
    }
    let value = abi::PyLong_AsLongLong(object);
    if value == -1 && !abi::PyErr_Occurred().is_null() {
        abi::PyErr_Clear();
        return None;
    }
    Some(value)
}

/// Returns whether the exception that is set is NumPy's refusal of a large Python integer, and reports that as an
/// overflow. Libraries are left to handle the refusal, which they often expect.
unsafe fn check_refusal<T: Integer>() -> bool {
    let is_refusal = abi::PyErr_ExceptionMatches(abi::PyExc_OverflowError) != 0;
    if is_refusal {
        let error = abi::PyErr_GetRaisedException();
        check_instead_of::<T>(
            error,
            c"the conversion of a Python integer",
            is_own_code().into(),
        );
    }
    is_refusal
}

unsafe extern "C" fn set_item<T: Integer>(
    dtype: *mut Object,
    value: *mut Object,
    element: *mut c_void,
) -> c_int {
    let status =
        transmute::<Function, SetItem>(original::<T>().set_item.0.get())(dtype, value, element);
    if status < 0 {
        check_refusal::<T>();
    }
    status
}

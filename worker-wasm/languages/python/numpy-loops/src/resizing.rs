//! Conversions between the default integer of libraries and `int64`, without the overhead of NumPy's casts.

use core::ffi::c_int;
use core::mem::transmute;
use core::slice;

use crate::abi::flag::{ALIGNED, C_CONTIGUOUS, F_CONTIGUOUS};
use crate::abi::number::{LONG, LONGLONG};
use crate::abi::{self, Array, Function, Object, Scalar};
use crate::kinds::{DEFAULT, kind_of};
use crate::macros::{items, new_reference, new_scalar, release};
use crate::python::{call, objects};

type NewLikeArray = unsafe extern "C" fn(*mut Object, c_int, *mut Object, c_int) -> *mut Object;

/// The position of `PyArray_NewLikeArray` in NumPy's C API, and its argument `NPY_KEEPORDER`.
const NEW_LIKE_ARRAY: usize = 277;
const KEEP_ORDER: c_int = 2;

/// Returns the elements of a plain array of that type, if they are adjacent.
unsafe fn elements<'a, T>(object: *mut Object, number: c_int) -> Option<&'a [T]> {
    let array = ((*object).class == objects().ndarray).then(|| &*object.cast::<Array>())?;
    let is_plain = array.dtype == objects().dtypes[number as usize].cast_const().cast()
        && array.rank > 0
        && array.flags & (C_CONTIGUOUS | F_CONTIGUOUS) != 0
        && array.flags & ALIGNED != 0;
    is_plain.then(|| {
        let count = slice::from_raw_parts(array.shape, array.rank as usize)
            .iter()
            .product();
        slice::from_raw_parts(array.data.cast(), count)
    })
}

/// Returns a new array with the layout of `array`, which is filled with `values`.
unsafe fn filled_like<T>(
    array: *mut Object,
    number: c_int,
    values: impl Iterator<Item = T>,
) -> *mut Object {
    let create = transmute::<Function, NewLikeArray>(*objects().api.add(NEW_LIKE_ARRAY));
    let result = create(
        array,
        KEEP_ORDER,
        new_reference(objects().dtypes[number as usize]),
        0,
    );
    if let Some(target) = result.cast::<Array>().as_ref() {
        let data = target.data.cast::<T>();
        values
            .enumerate()
            .for_each(|(index, value)| data.add(index).write(value));
    }
    result
}

/// Gives 64 bits to a result that has the default integer.
pub(crate) unsafe fn widened(result: *mut Object) -> *mut Object {
    if (*result).class == objects().scalar_classes[LONG as usize] {
        wide_scalar((*result.cast::<Scalar<i32>>()).value.into())
    } else if let Some(values) = elements::<i32>(result, LONG) {
        filled_like(result, LONGLONG, values.iter().map(|&it| i64::from(it)))
    } else if (*result).class == &raw mut abi::PyTuple_Type {
        widened_items(items(result))
    } else {
        call(objects().widened, &[result])
    }
}

unsafe fn widened_items(members: &[*mut Object]) -> *mut Object {
    let tuple = abi::PyTuple_New(members.len() as isize);
    for (at, &member) in (0..).zip(members).take_while(|_| !tuple.is_null()) {
        let wide = match (*member).class == objects().ndarray && kind_of(member) != DEFAULT {
            true => new_reference(member),
            false => widened(member),
        };
        if wide.is_null() {
            release(tuple);
            return wide;
        }
        abi::PyTuple_SetItem(tuple, at, wide);
    }
    tuple
}

/// Returns a new `numpy.int64`.
pub(crate) unsafe fn wide_scalar(value: i64) -> *mut Object {
    new_scalar(objects().scalar_classes[LONGLONG as usize], value)
}

/// Converts a plain array of `int64` to NumPy's type for indices, if its values fit. Returns null for lack of memory.
pub(crate) unsafe fn narrowed(index: *mut Object) -> Option<*mut Object> {
    let values = elements::<i64>(index, LONGLONG)?;
    let fits = values
        .iter()
        .fold(true, |all, &it| all & i32::try_from(it).is_ok());
    fits.then(|| filled_like(index, LONG, values.iter().map(|&it| it as i32)))
}

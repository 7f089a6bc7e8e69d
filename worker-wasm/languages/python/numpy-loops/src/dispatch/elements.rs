//! Reading and writing one element of an array, as in `grid[i, j]`.

use core::ffi::c_int;
use core::mem::{replace, transmute};
use core::ptr::{self, null};
use core::slice;

use super::operand::{Kind, Number};
use super::{attempt, numpy};
use crate::abi::flag::{ALIGNED, WARNS_ON_WRITE, WRITEABLE};
use crate::abi::{self, Array, Binary, Function, Global, Object};
use crate::macros::items;

/// `objobjargproc`. A null value deletes the item.
type Assign = unsafe extern "C" fn(*mut Object, *mut Object, *mut Object) -> c_int;

static SUBSCRIPT: Global<Function> = Global::new(null());
static ASSIGN: Global<Function> = Global::new(null());

pub(super) unsafe fn hook() {
    let slots = &mut *(*numpy().ndarray).mapping_methods;
    (SUBSCRIPT.0).set(replace(&mut slots.subscript, subscript as Function));
    (ASSIGN.0).set(replace(&mut slots.assign, assign as Function));
}

/// Returns the kind and the address of an element, if `index` has an integer within the bounds for each axis.
#[inline(always)]
unsafe fn locate(object: *mut Object, index: &*mut Object) -> Option<(Kind, *mut u8)> {
    let array = ((*object).class == numpy().ndarray).then(|| &*object.cast::<Array>())?;
    let positions = match (**index).class == &raw mut abi::PyTuple_Type {
        true => items(*index),
        false => slice::from_ref(index),
    };
    if positions.len() != array.rank as usize || array.flags & ALIGNED == 0 {
        return None;
    }
    let mut element = array.data;
    for (axis, &position) in positions.iter().enumerate() {
        let (position, length) = (
            Number::of(position)?.integer()?,
            *array.shape.add(axis) as i64,
        );
        let from_start = position + if position < 0 { length } else { 0 };
        if !(0..length).contains(&from_start) {
            return None;
        }
        element = element.wrapping_offset(from_start as isize * *array.strides.add(axis));
    }
    Some((Kind::find(|it| ptr::eq(it, array.dtype))?, element))
}

unsafe extern "C" fn subscript(array: *mut Object, index: *mut Object) -> *mut Object {
    let front = || {
        let (kind, element) = locate(array, &index)?;
        Some(kind.new_scalar(kind.read_as(kind, element)))
    };
    attempt(front).unwrap_or_else(|| transmute::<Function, Binary>(SUBSCRIPT.0.get())(array, index))
}

unsafe extern "C" fn assign(array: *mut Object, index: *mut Object, value: *mut Object) -> c_int {
    let front = || {
        let (kind, element) = locate(array, &index)?;
        let flags = (*array.cast::<Array>()).flags;
        if value.is_null() || flags & (WRITEABLE | WARNS_ON_WRITE) != WRITEABLE {
            return None;
        }
        kind.write(element, Number::of(value)?.bits_as(kind)?);
        Some(0)
    };
    attempt(front)
        .unwrap_or_else(|| transmute::<Function, Assign>(ASSIGN.0.get())(array, index, value))
}

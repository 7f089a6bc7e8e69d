//! A front for NumPy's default sort. Numbers become unsigned integers of the same order, which Rust sorts without
//! branches.

use core::ffi::{c_int, c_void};
use core::mem::transmute;
use core::ptr::null;
use core::slice;

use crate::abi::number::{DOUBLE, FLOAT, INT, LONG, LONGLONG, UINT, ULONG, ULONGLONG};
use crate::abi::{Function, Global};

type Sort = unsafe extern "C" fn(*mut c_void, usize, *mut c_void) -> c_int;

/// NumPy's functions, by type number.
static ORIGINALS: [Global<Function>; DOUBLE as usize + 1] = [const { Global::new(null()) }; _];

macro_rules! sort_function {
    ($name:ident, $bits:ty, $float:ty) => {
        unsafe extern "C" fn $name<const NUMBER: c_int>(
            data: *mut c_void,
            count: usize,
            array: *mut c_void,
        ) -> c_int {
            const SIGN: $bits = 1 << (<$bits>::BITS - 1);
            let values = slice::from_raw_parts_mut(data.cast::<$bits>(), count);
            let is_float = matches!(NUMBER, FLOAT | DOUBLE);
            // Both zeros compare equal, so only NumPy's own algorithm puts them in its order.
            if is_float && values.contains(&SIGN) && values.contains(&0) {
                return transmute::<Function, Sort>(ORIGINALS[NUMBER as usize].0.get())(
                    data, count, array,
                );
            }
            let flipped = |is_negative: bool| match NUMBER {
                UINT | ULONG | ULONGLONG => 0,
                FLOAT | DOUBLE if is_negative => !0,
                _ => SIGN,
            };
            // The keys of negative NaNs come before that of -inf. They wrap around to the end, where NumPy has all NaNs.
            let lowest = if is_float {
                !<$float>::NEG_INFINITY.to_bits()
            } else {
                0
            };
            values
                .iter_mut()
                .for_each(|it| *it = (*it ^ flipped(*it & SIGN != 0)).wrapping_sub(lowest));
            values.sort_unstable();
            for value in values {
                let key = value.wrapping_add(lowest);
                *value = key ^ flipped(key & SIGN == 0);
            }
            0
        }
    };
}

sort_function!(sort_32, u32, f32);
sort_function!(sort_64, u64, f64);

pub(crate) fn front(number: c_int) -> Option<Function> {
    let front: Sort = match number {
        INT | LONG => sort_32::<INT>,
        UINT | ULONG => sort_32::<UINT>,
        FLOAT => sort_32::<FLOAT>,
        LONGLONG => sort_64::<LONGLONG>,
        ULONGLONG => sort_64::<ULONGLONG>,
        DOUBLE => sort_64::<DOUBLE>,
        _ => return None,
    };
    Some(front as Function)
}

/// Puts `front` into a type's slot for the default sort.
pub(crate) fn wrap(number: c_int, slot: &mut Function, front: Function) {
    ORIGINALS[number as usize]
        .0
        .set(core::mem::replace(slot, front));
}

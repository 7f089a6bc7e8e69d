//! Range checks in front of NumPy's casts to 32-bit integers. NumPy's own loop still converts the values.

use core::array::from_fn;
use core::ffi::{c_int, c_void};
use core::mem::transmute;
use core::ptr::null;

use crate::abi::{Function, Global, number};
use crate::overflow::{Integer, check};

type Loop =
    unsafe extern "C" fn(*mut c_void, &[*mut u8; 2], &usize, &[isize; 2], *mut c_void) -> c_int;

/// Elements that are checked and then converted while they are in the CPU's cache.
const BLOCK: usize = 2048;
/// Adjacent elements that one turn of the check's loop takes, in vectors.
const UNROLLED: usize = 8;
const SOURCES: usize = (number::DOUBLE - number::ULONG + 1) as usize;

/// NumPy's loops, by source type and by the sign of the target.
static ORIGINALS: [[Global<[Function; 4]>; 2]; SOURCES] =
    [const { [const { Global::new([null(); 4]) }; 2] }; SOURCES];

pub(crate) trait Source: Copy {
    const NUMBER: c_int;

    /// Not zero if the value is outside the range of `T`. NaN and floats beyond 64 bits have no integer on any
    /// machine, and do not count.
    fn excess<T: Integer>(self) -> i64;
}

macro_rules! source {
    ($type:ty, $number:ident, |$value:ident| $excess:expr) => {
        impl Source for $type {
            const NUMBER: c_int = number::$number;

            #[inline(always)]
            fn excess<T: Integer>(self) -> i64 {
                let $value = self;
                $excess
            }
        }
    };
}

source!(u32, ULONG, |value| T::excess(value.into()));
source!(i64, LONGLONG, |value| T::excess(value));
source!(
    u64,
    ULONGLONG,
    |value| (value >> (32 - u32::from(T::IS_SIGNED))) as i64
);
source!(f32, FLOAT, |value| f64::from(value).excess::<T>());
source!(f64, DOUBLE, |value| {
    let (below, above) = if T::IS_SIGNED {
        (-2_147_483_649.0, 2_147_483_648.0)
    } else {
        (-1.0, 4_294_967_296.0)
    };
    let limit = above * 4_294_967_296.0;
    -i64::from(((value <= below) | (value >= above)) & (value < limit) & (value >= -limit))
});

fn originals<S: Source, T: Integer>() -> &'static Global<[Function; 4]> {
    &ORIGINALS[(S::NUMBER - number::ULONG) as usize][usize::from(T::IS_SIGNED)]
}

/// Puts a check in front of each of a cast's loops.
pub(crate) fn wrap<S: Source, T: Integer>(loops: &mut [Function; 4]) {
    originals::<S, T>().0.set(*loops);
    let checked: [Loop; 4] = [
        cast::<S, T, 0>,
        cast::<S, T, 1>,
        cast::<S, T, 2>,
        cast::<S, T, 3>,
    ];
    *loops = checked.map(|it| it as Function);
}

unsafe extern "C" fn cast<S: Source, T: Integer, const VARIANT: usize>(
    context: *mut c_void,
    data: &[*mut u8; 2],
    &count: &usize,
    steps: &[isize; 2],
    extra: *mut c_void,
) -> c_int {
    let original = transmute::<Function, Loop>(originals::<S, T>().0.get()[VARIANT]);
    let mut excess = 0;
    for first in (0..count).step_by(BLOCK) {
        let block = [0, 1].map(|side| data[side].byte_offset(first as isize * steps[side]));
        let length = BLOCK.min(count - first);
        excess |= excess_of::<S, T>(block[0].cast(), steps[0], length);
        let status = original(context, &block, &length, steps, extra);
        if status < 0 {
            return status;
        }
    }
    check::<T>(c"cast", excess)
}

#[inline(never)]
unsafe fn excess_of<S: Source, T: Integer>(values: *const S, step: isize, count: usize) -> i64 {
    let excess = |value: *const S| value.read_unaligned().excess::<T>();
    let mut all = [0; UNROLLED];
    let whole = if step == size_of::<S>() as isize {
        count / UNROLLED
    } else {
        0
    };
    for group in 0..whole {
        all = from_fn(|index| all[index] | excess(values.add(group * UNROLLED + index)));
    }
    let rest =
        (whole * UNROLLED..count).map(|index| excess(values.byte_offset(index as isize * step)));
    rest.chain(all).fold(0, |all, it| all | it)
}

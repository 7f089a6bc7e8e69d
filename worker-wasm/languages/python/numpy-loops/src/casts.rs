//! Range checks in front of NumPy's casts to 32-bit integers. Values are converted in the same pass. If one does not
//! fit, NumPy's own loop converts them again.

use core::ffi::{c_int, c_void};
use core::mem::transmute;
use core::ptr::null;

use crate::abi::{Function, Global, number};
use crate::overflow::{Integer, check};

type Loop =
    unsafe extern "C" fn(*const Context, &[*mut u8; 2], &usize, &[isize; 2], *mut c_void) -> c_int;

/// The start of `PyArrayMethod_Context`.
#[repr(C)]
struct Context {
    _call: [usize; 4],
    /// Not zero under `casting='same_value'`.
    flags: u64,
}

/// Strided elements per turn of a loop.
const UNROLLED: isize = 8;
const SOURCES: usize = (number::DOUBLE - number::ULONG + 1) as usize;

/// NumPy's loops, by source type and by the sign of the target.
static ORIGINALS: [[Global<[Function; 4]>; 2]; SOURCES] =
    [const { [const { Global::new([null(); 4]) }; 2] }; SOURCES];

pub(crate) trait Source: Copy {
    const NUMBER: c_int;

    /// Not zero unless the value's integer part is in the range of `T`.
    fn misfit<T: Integer>(self) -> u32;
    fn converted<T: Integer>(self) -> T;

    /// NaN and floats beyond 64 bits have no integer on any machine, so their casts are no overflow.
    fn fits_64_bits<T: Integer>(self) -> bool {
        true
    }
}

macro_rules! integer_source {
    ($type:ty, $number:ident, |$value:ident| $misfit:expr) => {
        impl Source for $type {
            const NUMBER: c_int = number::$number;

            #[inline(always)]
            fn misfit<T: Integer>(self) -> u32 {
                let $value = self;
                $misfit
            }

            #[inline(always)]
            fn converted<T: Integer>(self) -> T {
                T::truncate(self as i64)
            }
        }
    };
}

macro_rules! float_source {
    ($type:ty, $number:ident) => {
        impl Source for $type {
            const NUMBER: c_int = number::$number;

            #[inline(always)]
            fn misfit<T: Integer>(self) -> u32 {
                let (min, end): (Self, Self) = if T::IS_SIGNED {
                    (i32::MIN as Self, -(i32::MIN as Self))
                } else {
                    (0.0, (1_u64 << 32) as Self)
                };
                // In single precision, subtracting 1 from the smallest `i32` changes nothing.
                let below = (min - 1.0).min(min.next_down());
                u32::from(!((self > below) & (self < end)))
            }

            #[inline(always)]
            fn converted<T: Integer>(self) -> T {
                T::truncate(if T::IS_SIGNED {
                    (self as i32).into()
                } else {
                    (self as u32).into()
                })
            }

            fn fits_64_bits<T: Integer>(self) -> bool {
                let limit = (1_u128 << (64 - u32::from(T::IS_SIGNED))) as Self;
                (-limit..limit).contains(&self)
            }
        }
    };
}

integer_source!(u32, ULONG, |value| if T::IS_SIGNED {
    value >> 31
} else {
    0
});
integer_source!(i64, LONGLONG, |value| (T::excess(value) >> 32) as u32);
integer_source!(u64, ULONGLONG, |value| (value >> 32) as u32
    | (value as u32).misfit::<T>());
float_source!(f32, FLOAT);
float_source!(f64, DOUBLE);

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
    context: *const Context,
    data: &[*mut u8; 2],
    &count: &usize,
    steps: &[isize; 2],
    extra: *mut c_void,
) -> c_int {
    let [from, to] = [0, 1].map(|side| {
        let last = data[side].wrapping_offset((count as isize - 1) * steps[side]);
        data[side].min(last)
            ..data[side]
                .max(last)
                .wrapping_add([size_of::<S>(), size_of::<T>()][side])
    });
    let is_plain = context.as_ref().is_none_or(|it| it.flags == 0)
        && (from.end <= to.start || to.end <= from.start);
    if is_plain && convert::<S, T>(data[0].cast(), data[1].cast(), *steps, count) {
        return 0;
    }
    let excess = excess_of::<S, T>(data[0].cast(), steps[0], count);
    let original = transmute::<Function, Loop>(originals::<S, T>().0.get()[VARIANT]);
    let status = original(context, data, &count, steps, extra);
    if status < 0 {
        return status;
    }
    check::<T>(c"cast", excess)
}

/// Returns whether all values were in range. If not, the output is left to NumPy.
#[inline(never)]
unsafe fn convert<S: Source, T: Integer>(
    from: *const S,
    to: *mut T,
    steps: [isize; 2],
    count: usize,
) -> bool {
    let convert_one = |index: isize, steps: [isize; 2]| {
        let value = from.byte_offset(index * steps[0]).read_unaligned();
        to.byte_offset(index * steps[1])
            .write_unaligned(value.converted());
        value.misfit::<T>()
    };
    let adjacent = [size_of::<S>(), size_of::<T>()].map(|it| it as isize);
    let count = count as isize;
    // With constant steps, the compiler vectorises the loop.
    if steps == adjacent {
        return (0..count).fold(0, |all, index| all | convert_one(index, adjacent)) == 0;
    }
    let convert_all =
        |first, length| (0..length).fold(0, |all, index| all | convert_one(first + index, steps));
    let rest = count % UNROLLED;
    (0..count / UNROLLED).fold(convert_all(0, rest), |all, group| {
        all | convert_all(rest + group * UNROLLED, UNROLLED)
    }) == 0
}

#[inline(never)]
unsafe fn excess_of<S: Source, T: Integer>(values: *const S, step: isize, count: usize) -> i64 {
    let values = (0..count as isize).map(|index| values.byte_offset(index * step).read_unaligned());
    values
        .filter(|it| it.fits_64_bits::<T>())
        .fold(0, |all, it| all | it.misfit::<T>())
        .into()
}

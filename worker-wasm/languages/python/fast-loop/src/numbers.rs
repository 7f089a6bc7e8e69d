//! Reads and creates floats, and integers of up to 63 bits.

use crate::coverage::case;
use crate::cpython::unexported::ERRNO;
use crate::cpython::{FLOAT, Float, FreeList, INT, Int, Object, RUNTIME, SmallInt, StackRef};
use crate::creation::allocate;
use crate::free_lists::{free_floats, free_ints};
use crate::references::{exactly, require};

pub(crate) const DIGIT_BITS: u32 = Int::DIGIT_BITS;
const DIGIT_LIMIT: i32 = 1 << DIGIT_BITS;
/// The magnitude of an integer with two digits is below this.
pub(crate) const INT_LIMIT: i64 = 1 << (2 * DIGIT_BITS);
const SMALL_INTS: core::ops::RangeInclusive<i32> = -5..=256;

const ONE_DIGIT: u32 = Int::ONE_DIGIT;
const SIGN: u32 = Int::SIGN;
const NEGATIVE: u32 = Int::NEGATIVE;

/// Leaves where CPython would clear `errno`. An old value can show, as in `abs` of a complex number with a NaN.
#[inline(always)]
pub(crate) unsafe fn check_no_errno() -> Option<()> {
    require(*ERRNO == 0)
}

#[inline(always)]
pub(crate) unsafe fn float(object: *mut Object) -> Option<f64> {
    Some((*exactly::<Float>(object, FLOAT)?).value)
}

/// Reads an integer of at most one digit.
#[inline(always)]
pub(crate) unsafe fn compact_int(object: *mut Object) -> Option<i32> {
    let int = exactly::<Int>(object, INT)?;
    require((*int).tag < 2 * ONE_DIGIT)?;
    Some((*int).digits[0] as i32 * (1 - ((*int).tag & SIGN) as i32))
}

/// Reads an integer of at most one digit that is not negative.
#[inline(always)]
pub(crate) unsafe fn index(object: *mut Object) -> Option<usize> {
    let int = exactly::<Int>(object, INT)?;
    require((*int).tag & !(2 * ONE_DIGIT - 1 - NEGATIVE) == 0)?;
    Some((*int).digits[0] as usize)
}

/// Reads an integer whose magnitude has at most 63 bits.
#[inline(always)]
pub(crate) unsafe fn int(object: *mut Object) -> Option<i64> {
    if let Some(value) = compact_int(object) {
        return Some(value.into());
    }
    let int = exactly::<Int>(object, INT)?;
    let digit = |index: usize| i64::from((*int).digits[index]);
    let mut magnitude = digit(1) << DIGIT_BITS | digit(0);
    if (*int).tag >= 3 * ONE_DIGIT {
        require((*int).tag < 4 * ONE_DIGIT && digit(2) <= i64::MAX / INT_LIMIT)?;
        magnitude |= case(digit(2) * INT_LIMIT);
    }
    Some(magnitude * (1 - i64::from((*int).tag & SIGN)))
}

/// Reads a float, or an integer that is exactly one.
#[inline(always)]
pub(crate) unsafe fn real(object: *mut Object) -> Option<f64> {
    match float(object) {
        Some(value) => Some(value),
        None => Some(compact_int(object)?.into()),
    }
}

/// Returns the shared object of an integer in `SMALL_INTS`.
#[inline(always)]
pub(crate) unsafe fn small_int(value: i32) -> StackRef {
    let first = (&raw mut (*RUNTIME).small_ints).cast::<SmallInt>();
    StackRef::uncounted(first.add((value - SMALL_INTS.start()) as usize).cast())
}

#[inline(always)]
pub(crate) unsafe fn new_float(value: f64) -> Option<StackRef> {
    let object = FreeList::pop(free_floats())?;
    (*object.cast::<Float>()).value = value;
    Some(StackRef(object as usize))
}

/// Creates an integer of at most one digit.
#[inline(always)]
pub(crate) unsafe fn new_compact_int(value: i32) -> Option<StackRef> {
    if SMALL_INTS.contains(&value) {
        return Some(small_int(value));
    }
    require(-DIGIT_LIMIT < value && value < DIGIT_LIMIT)?;
    let int = FreeList::pop(free_ints())?.cast::<Int>();
    (*int).tag = ONE_DIGIT | (value >> 31) as u32 & NEGATIVE;
    (*int).digits[0] = value.unsigned_abs();
    Some(StackRef(int as usize))
}

/// Creates an integer of at most two digits.
#[inline(always)]
pub(crate) unsafe fn new_int(value: i64) -> Option<StackRef> {
    let magnitude = value.unsigned_abs();
    if magnitude < DIGIT_LIMIT as u64 {
        return new_compact_int(value as i32);
    }
    require(magnitude < INT_LIMIT as u64)?;
    let int = FreeList::pop(free_ints())?.cast::<Int>();
    (*int).tag = (2 * ONE_DIGIT) | (value >> 63) as u32 & NEGATIVE;
    (*int).digits[0] = magnitude as u32 % DIGIT_LIMIT as u32;
    (*int).digits[1] = (magnitude >> DIGIT_BITS) as u32;
    Some(StackRef(int as usize))
}

/// Creates any integer. One of three digits needs a call.
#[inline(always)]
pub(crate) unsafe fn new_wide_int(value: i64, may_call: bool) -> Option<StackRef> {
    let magnitude = value.unsigned_abs();
    if magnitude < INT_LIMIT as u64 {
        return new_int(value);
    }
    require(may_call)?;
    let int = case(allocate::<(), Int>(INT, size_of::<Int>())?);
    write_int(int, value);
    Some(StackRef(int as usize))
}

/// Sets the value of an integer that has room for three digits. It must not be zero.
#[inline(always)]
pub(crate) unsafe fn write_int(int: *mut Int, value: i64) {
    let magnitude = value.unsigned_abs();
    let digits = (u64::BITS - magnitude.leading_zeros()).div_ceil(DIGIT_BITS);
    (*int).tag = (digits * ONE_DIGIT) | (value >> 63) as u32 & NEGATIVE;
    (*int).digits =
        [0, 1, 2].map(|it| (magnitude >> (it * DIGIT_BITS)) as u32 % DIGIT_LIMIT as u32);
}

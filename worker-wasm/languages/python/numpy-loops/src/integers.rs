//! Loops of the ufuncs that can overflow 32-bit integers. Steps are in bytes, and operands may overlap.

use core::ffi::{CStr, c_int, c_void};

use crate::abi;
use crate::overflow::{Integer, check};

/// The size of an element in bytes.
const SIZE: isize = 4;

/// An operation as a 64-bit machine does it.
pub(crate) trait Operation {
    const NAME: &CStr;
    /// Whether the low half of the result depends on the operands' low halves alone.
    const IS_MODULAR: bool = false;
    const REFUSES_NEGATIVE: bool = false;

    /// A unary operation ignores `b`.
    fn apply(a: i64, b: i64) -> i64;
}

macro_rules! operation {
    ($type:ident, $name:literal, $($flag:ident,)? |$a:pat_param, $b:pat_param| $result:expr) => {
        pub(crate) struct $type;

        impl Operation for $type {
            const NAME: &CStr = $name;
            $(const $flag: bool = true;)?

            #[inline(always)]
            fn apply($a: i64, $b: i64) -> i64 {
                $result
            }
        }
    };
}

operation!(Add, c"add", IS_MODULAR, |a, b| a.wrapping_add(b));
operation!(Subtract, c"subtract", IS_MODULAR, |a, b| a.wrapping_sub(b));
operation!(Multiply, c"multiply", IS_MODULAR, |a, b| a.wrapping_mul(b));
operation!(Power, c"power", REFUSES_NEGATIVE, |a, b| power(a, b as u32));
operation!(LeftShift, c"left_shift", |a, b| if (0..64).contains(&b) {
    a << b
} else {
    0
});
operation!(Lcm, c"lcm", |a, b| lcm(
    a.unsigned_abs() as u32,
    b.unsigned_abs() as u32
));
operation!(Square, c"square", |a, _| a.wrapping_mul(a));
operation!(Negative, c"negative", |a, _| -a);
operation!(Absolute, c"absolute", |a, _| a.abs());

#[inline(always)]
fn power(base: i64, exponent: u32) -> i64 {
    match exponent {
        2 => base.wrapping_mul(base),
        3 => base.wrapping_mul(base).wrapping_mul(base),
        _ => base.wrapping_pow(exponent),
    }
}

fn lcm(a: u32, b: u32) -> i64 {
    let (mut divisor, mut rest) = (a, b);
    while rest != 0 {
        (divisor, rest) = (rest, divisor % rest);
    }
    i64::from(a.checked_div(divisor).unwrap_or(0)).wrapping_mul(b.into())
}

/// Returns the results' excess. Inlined, so that constant steps and equal pointers let the compiler vectorise it.
#[inline(always)]
unsafe fn each<T: Integer, O: Operation>(
    [mut a, mut b, mut out]: [*mut T; 3],
    steps: [isize; 3],
    count: usize,
) -> i64 {
    let mut excess = 0;
    for _ in 0..count {
        let wide = O::apply((*a).widen(), (*b).widen());
        *out = T::truncate(wide);
        excess |= T::excess(wide);
        a = a.wrapping_byte_offset(steps[0]);
        b = b.wrapping_byte_offset(steps[1]);
        out = out.wrapping_byte_offset(steps[2]);
    }
    excess
}

/// Checks only the total, since partial sums may leave the range and return.
#[inline(always)]
unsafe fn reduce<T: Integer, O: Operation>(
    total: *mut T,
    mut next: *const T,
    step: isize,
    count: usize,
) -> i64 {
    let mut wide = (*total).widen();
    for _ in 0..count {
        wide = O::apply(wide, (*next).widen());
        next = next.wrapping_byte_offset(step);
    }
    *total = T::truncate(wide);
    T::excess(wide)
}

/// `reduce` for adjacent terms. Their 16-bit halves are added apart, so that a vector holds four sums and not two.
unsafe fn sum<T: Integer>(total: *mut T, terms: *const T, count: usize) -> i64 {
    let mut wide = (*total).widen();
    for block in core::slice::from_raw_parts(terms, count).chunks(1 << 15) {
        let (mut high, mut low) = (0, 0);
        for term in block.iter().map(|it| it.widen()) {
            high += (term >> 16) as i32;
            low += term as i32 & 0xffff;
        }
        wide += (i64::from(high) << 16) + i64::from(low);
    }
    *total = T::truncate(wide);
    T::excess(wide)
}

pub(crate) unsafe extern "C" fn binary<T: Integer, O: Operation>(
    data: &[*mut T; 3],
    &count: &usize,
    &steps: &[isize; 3],
    _: *mut c_void,
) {
    let [a, b, out] = *data;
    if O::REFUSES_NEGATIVE && T::IS_SIGNED {
        let distinct = if steps[1] == 0 { count.min(1) } else { count };
        if (0..distinct as isize).any(|index| (*b.byte_offset(index * steps[1])).widen() < 0) {
            let lock = abi::PyGILState_Ensure();
            let message = c"Integers to negative integer powers are not allowed.";
            abi::PyErr_SetString(abi::PyExc_ValueError, message.as_ptr());
            return abi::PyGILState_Release(lock);
        }
    }
    let excess = match steps {
        [0, SIZE, 0] if O::NAME == Add::NAME && a == out => sum(out, b, count),
        [0, step, 0] if O::IS_MODULAR && a == out => reduce::<T, O>(out, b, step, count),
        [SIZE, SIZE, SIZE] if a == out => each::<T, O>([out, b, out], [SIZE; 3], count),
        [SIZE, SIZE, SIZE] => each::<T, O>(*data, [SIZE; 3], count),
        [SIZE, 0, SIZE] if a == out => each::<T, O>([out, b, out], [SIZE, 0, SIZE], count),
        [SIZE, 0, SIZE] => each::<T, O>(*data, [SIZE, 0, SIZE], count),
        [0, SIZE, SIZE] => each::<T, O>(*data, [0, SIZE, SIZE], count),
        _ => each::<T, O>(*data, steps, count),
    };
    check::<T>(O::NAME, excess);
}

pub(crate) unsafe extern "C" fn unary<T: Integer, O: Operation>(
    &[a, out]: &[*mut T; 2],
    &count: &usize,
    steps: &[isize; 2],
    _: *mut c_void,
) {
    let excess = match *steps {
        [SIZE, SIZE] => each::<T, O>([a, a, out], [SIZE; 3], count),
        [from, to] => each::<T, O>([a, a, out], [from, from, to], count),
    };
    check::<T>(O::NAME, excess);
}

/// The loop of `ufunc.at`. NumPy has checked the indices; the last step is the length of the target.
pub(crate) unsafe extern "C" fn indexed<T: Integer, O: Operation>(
    _context: *mut c_void,
    &[target, indices, values]: &[*mut T; 3],
    &count: &isize,
    &[target_step, index_step, value_step, length]: &[isize; 4],
    _: *mut c_void,
) -> c_int {
    let mut excess = 0;
    for position in 0..count {
        let index = *indices.byte_offset(position * index_step).cast::<isize>();
        let element =
            target.byte_offset(if index < 0 { index + length } else { index } * target_step);
        excess |= each::<T, O>(
            [element, values.byte_offset(position * value_step), element],
            [0; 3],
            1,
        );
    }
    check::<T>(O::NAME, excess)
}

#[inline(always)]
unsafe fn sum_of_products<T: Integer>(
    [mut a, mut b, out]: [*mut T; 3],
    steps: [isize; 2],
    count: isize,
) -> i64 {
    let mut wide = 0_i64;
    let mut add_term = || {
        wide = wide.wrapping_add((*a).widen().wrapping_mul((*b).widen()));
        a = a.wrapping_byte_offset(steps[0]);
        b = b.wrapping_byte_offset(steps[1]);
    };
    // Unrolled, since neither the compiler nor the engines do that.
    (0..count / 4).for_each(|_| (0..4).for_each(|_| add_term()));
    (0..count % 4).for_each(|_| add_term());
    *out = T::truncate(wide);
    T::excess(wide)
}

/// The dtype's function behind `dot`, `inner`, `vdot` and `correlate`.
pub(crate) unsafe extern "C" fn dot<T: Integer>(
    a: *mut T,
    a_step: isize,
    b: *mut T,
    b_step: isize,
    out: *mut T,
    count: isize,
    _: *mut c_void,
) {
    check::<T>(
        c"dot",
        sum_of_products([a, b, out], [a_step, b_step], count),
    );
}

/// Sizes are those of the stack, the rows, the sum and the columns. Steps: three for the stack, two for each operand.
pub(crate) unsafe extern "C" fn matmul<T: Integer>(
    &[a, b, out]: &[*mut T; 3],
    &[count, rows, terms, columns]: &[isize; 4],
    steps: &[isize; 9],
    _: *mut c_void,
) {
    let mut excess = 0;
    for index in 0..count {
        for row in 0..rows {
            for column in 0..columns {
                let operands = [
                    a.wrapping_byte_offset(index * steps[0] + row * steps[3]),
                    b.wrapping_byte_offset(index * steps[1] + column * steps[6]),
                    out.byte_offset(index * steps[2] + row * steps[7] + column * steps[8]),
                ];
                excess |= sum_of_products(operands, [steps[4], steps[5]], terms);
            }
        }
    }
    check::<T>(c"matmul", excess);
}

pub(crate) unsafe extern "C" fn vecdot<T: Integer>(
    data: &[*mut T; 3],
    &[count, terms]: &[isize; 2],
    s: &[isize; 5],
    extra: *mut c_void,
) {
    matmul(
        data,
        &[count, 1, terms, 1],
        &[s[0], s[1], s[2], 0, s[3], s[4], 0, 0, 0],
        extra,
    );
}

pub(crate) unsafe extern "C" fn matvec<T: Integer>(
    data: &[*mut T; 3],
    &[count, rows, terms]: &[isize; 3],
    s: &[isize; 7],
    extra: *mut c_void,
) {
    matmul(
        data,
        &[count, rows, terms, 1],
        &[s[0], s[1], s[2], s[3], s[4], s[5], 0, s[6], 0],
        extra,
    );
}

pub(crate) unsafe extern "C" fn vecmat<T: Integer>(
    data: &[*mut T; 3],
    &[count, terms, columns]: &[isize; 3],
    s: &[isize; 7],
    extra: *mut c_void,
) {
    matmul(
        data,
        &[count, 1, terms, columns],
        &[s[0], s[1], s[2], 0, s[3], s[4], s[5], 0, s[6]],
        extra,
    );
}

//! The loops of 32-bit integers: the low half of each exact result, and a report exactly if one does not fit.

use std::cell::Cell;
use std::ffi::{c_char, c_int};
use std::ptr::null_mut;

use crate::casts::Source;
use crate::integers::{
    Absolute, Add, Lcm, LeftShift, Multiply, Negative, Operation, Power, Square, Subtract, binary,
    indexed, matmul, unary,
};
use crate::overflow::Integer;

thread_local!(static IS_REPORTED: Cell<bool> = const { Cell::new(false) });

/// Stands in for CPython. Each report begins with this call, and ends early because there is no frame.
#[unsafe(no_mangle)]
extern "C" fn PyGILState_Ensure() -> c_int {
    IS_REPORTED.set(true);
    0
}

#[unsafe(no_mangle)]
extern "C" fn PyGILState_Release(_: c_int) {}

#[unsafe(no_mangle)]
extern "C" fn PyErr_SetString(_: usize, _: *const c_char) {}

#[unsafe(no_mangle)]
static PyExc_ValueError: usize = 0;

macro_rules! null_functions {
    ($($name:ident)+) => {$(
        #[unsafe(no_mangle)]
        extern "C" fn $name() -> *mut u8 {
            null_mut()
        }
    )+};
}

null_functions!(PyEval_GetFrame PyErr_Occurred PyFrame_GetCode PyFrame_GetLasti Py_AddPendingCall Py_DecRef);
null_functions!(PyUnicode_FromString PyBool_FromLong PyObject_Vectorcall PyObject_IsTrue);

const EDGES: [i64; 12] = [
    0,
    1,
    2,
    3,
    -1,
    -7,
    31,
    46_340,
    46_341,
    65_536,
    i32::MAX as i64,
    i32::MIN as i64,
];

fn exact<T: Integer>(value: T) -> i128 {
    value.widen().into()
}

#[track_caller]
fn assert_results<T: Integer>(found: &[T], expected: &[i128]) {
    let low = Vec::from_iter(expected.iter().map(|it| exact(T::truncate(*it as i64))));
    assert_eq!(Vec::from_iter(found.iter().copied().map(exact)), low);
    assert_eq!(IS_REPORTED.take(), low != expected, "{expected:?}");
}

/// `reference` returns `None` for operands whose result does not fit 64 bits either.
fn check_binary<T: Integer, O: Operation>(reference: fn(i128, i128) -> Option<i128>) {
    let values = EDGES.map(T::truncate);
    for (x, y) in values.iter().flat_map(|x| values.map(|y| (*x, y))) {
        for [left, right] in [[1, 1], [1, 0], [0, 1], [2, 1]] {
            let (mut a, mut b, mut out) =
                ([x, values[1], values[2]], [y, values[2]], [values[0]; 2]);
            let expected = [0, 1].map(|at| reference(exact(a[at * left]), exact(b[at * right])));
            if let [Some(first), Some(second)] = expected {
                let steps = [left, right, 1].map(|it| 4 * it as isize);
                unsafe {
                    binary::<T, O>(
                        &[a.as_mut_ptr(), b.as_mut_ptr(), out.as_mut_ptr()],
                        &2,
                        &steps,
                        null_mut(),
                    )
                };
                assert_results(&out, &[first, second]);
            }
        }
    }
}

fn check_unary<T: Integer, O: Operation>(reference: fn(i128) -> i128) {
    for mut value in EDGES.map(T::truncate) {
        let (expected, pointer) = (reference(exact(value)), &raw mut value);
        unsafe { unary::<T, O>(&[pointer; 2], &1, &[4; 2], null_mut()) };
        assert_results(&[value], &[expected]);
    }
}

fn check_elementwise<T: Integer>() {
    fn gcd(a: i128, b: i128) -> i128 {
        if b == 0 { a.abs() } else { gcd(b, a % b) }
    }
    check_binary::<T, Add>(|a, b| Some(a + b));
    check_binary::<T, Subtract>(|a, b| Some(a - b));
    check_binary::<T, Multiply>(|a, b| Some(a * b));
    check_binary::<T, Power>(|a, b| (a as i64).checked_pow(b.try_into().ok()?).map(Into::into));
    check_binary::<T, LeftShift>(|a, b| (0..32).contains(&b).then(|| a << b));
    check_binary::<T, Lcm>(|a, b| Some((a * b).abs() / gcd(a, b).max(1)));
    check_unary::<T, Square>(|a| a * a);
    check_unary::<T, Negative>(|a| -a);
    check_unary::<T, Absolute>(i128::abs);
}

#[test]
fn elementwise_loops_match_exact_arithmetic() {
    check_elementwise::<i32>();
    check_elementwise::<u32>();
}

#[test]
fn sum_checks_only_its_total() {
    let mut terms = [vec![i32::MAX; 70_000], vec![-i32::MAX; 70_000]].concat();
    for (count, stride) in [(140_000, 1), (70_000, 2), (70_001, 1), (0, 1)] {
        let mut total = 5;
        let expected: i128 = terms
            .iter()
            .step_by(stride)
            .take(count)
            .copied()
            .map(exact)
            .sum();
        let data = [&raw mut total, terms.as_mut_ptr(), &raw mut total];
        unsafe { binary::<i32, Add>(&data, &count, &[0, 4 * stride as isize, 0], null_mut()) };
        assert_results(&[total], &[5 + expected]);
    }
}

#[test]
fn indexed_loop_repeats_an_element_and_counts_from_the_end() {
    let (mut target, mut indices, mut values) = ([1, 2], [1_isize, -1, 0], [i32::MAX, 3, 4]);
    let data = [
        target.as_mut_ptr(),
        indices.as_mut_ptr().cast(),
        values.as_mut_ptr(),
    ];
    let steps = [4, size_of::<isize>() as isize, 4, 2];
    unsafe { indexed::<i32, Add>(null_mut(), &data, &3, &steps, null_mut()) };
    assert_results(&target, &[5, 5 + exact(i32::MAX)]);
}

#[test]
fn matrix_product_matches_exact_arithmetic() {
    for scale in [1, 10_000] {
        let [mut a, mut b] =
            [2 * 7, 7 * 3].map(|count| Vec::from_iter((0..count).map(|it: i32| (it - 5) * scale)));
        let expected = [0, 1, 2, 3, 4, 5].map(|at| {
            (0..7)
                .map(|k| exact(a[at / 3 * 7 + k]) * exact(b[k * 3 + at % 3]))
                .sum()
        });
        let mut out = [0; 6];
        let data = [a.as_mut_ptr(), b.as_mut_ptr(), out.as_mut_ptr()];
        unsafe {
            matmul(
                &data,
                &[1, 2, 7, 3],
                &[0, 0, 0, 28, 4, 12, 4, 12, 4],
                null_mut(),
            )
        };
        assert_results(&out, &expected);
    }
}

#[test]
fn casts_accept_exactly_the_values_whose_integer_part_fits() {
    fn check(value: impl Source, whole: i128) {
        assert_eq!(
            (value.misfit::<i32>() == 0).then(|| value.converted()),
            i32::try_from(whole).ok()
        );
        assert_eq!(
            (value.misfit::<u32>() == 0).then(|| value.converted()),
            u32::try_from(whole).ok()
        );
    }
    for edge in [0_i64, -1 << 31, 1 << 31, 1 << 32] {
        for offset in [-300.0, -1.0, -0.5, 0.0, 0.5, 1.0] {
            let value = edge as f64 + offset;
            check(value, value as i128);
            check(value as f32, value as f32 as i128);
            check(value as i64, (value as i64).into());
            check(value as u64, (value as u64).into());
            check(value as u32, (value as u32).into());
        }
    }
}

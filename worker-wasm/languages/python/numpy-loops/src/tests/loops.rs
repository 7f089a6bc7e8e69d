//! The loops that must give NumPy's own bits.

use std::ffi::{c_int, c_void};
use std::iter::repeat_with;
use std::mem::transmute;
use std::ptr::null_mut;

use super::numbers;
use crate::abi::Function;
use crate::abi::number::{DOUBLE, INT};
use crate::{elementwise, product, sort};

fn awkward(count: usize) -> Vec<f64> {
    let special = [
        f64::NAN,
        -f64::NAN,
        f64::INFINITY,
        f64::NEG_INFINITY,
        -0.0,
        5e-324,
    ];
    special
        .into_iter()
        .chain(repeat_with(numbers()))
        .take(count)
        .collect()
}

/// Unlike the numbers themselves, their texts tell the zeros apart, and are equal for NaNs.
fn text(values: &[f64]) -> String {
    format!("{values:?}")
}

#[test]
fn matmul_adds_terms_in_order() {
    for [rows, terms, columns] in [
        [2, 3, 2],
        [1, 50, 41],
        [41, 50, 1],
        [3, 0, 2],
        [67, 259, 9],
        [5, 3, 517],
        [21, 30, 21],
    ] {
        for is_own_transpose in [false, rows == columns] {
            let mut both: Vec<_> = repeat_with(numbers())
                .take((rows + columns) * terms)
                .collect();
            let (first, down, across) = match is_own_transpose {
                true => (0, 1, terms),
                false => (rows * terms, columns, 1),
            };
            let term = |at: usize, k: usize| {
                both[at / columns * terms + k] * both[first + k * down + at % columns * across]
            };
            let expected = Vec::from_iter(
                (0..rows * columns).map(|at| (0..terms).fold(0.0, |sum, k| sum + term(at, k))),
            );
            let mut out = vec![f64::NAN; rows * columns];
            let steps = [0, 0, 0, terms, 1, down, across, columns, 1].map(|it| 8 * it as isize);
            let a = both.as_mut_ptr();
            unsafe {
                product::matmul(
                    &[a, a.add(first), out.as_mut_ptr()],
                    &[1, rows, terms, columns],
                    &steps,
                    null_mut(),
                )
            };
            assert_eq!(out, expected, "{rows} x {terms} x {columns}");
        }
    }
}

#[test]
fn sort_orders_signs_and_puts_nans_last() {
    fn sorted<T>(number: c_int, mut values: Vec<T>) -> Vec<T> {
        type Sort = unsafe extern "C" fn(*mut c_void, usize, *mut c_void) -> c_int;
        let front = sort::front(number).unwrap();
        unsafe {
            transmute::<Function, Sort>(front)(values.as_mut_ptr().cast(), values.len(), null_mut())
        };
        values
    }
    let mut expected = awkward(100);
    expected.sort_by(|a, b| a.is_nan().cmp(&b.is_nan()).then(a.total_cmp(b)));
    assert_eq!(text(&sorted(DOUBLE, awkward(100))), text(&expected));
    assert_eq!(
        sorted(INT, vec![0, i32::MAX, -1, i32::MIN]),
        [i32::MIN, -1, 0, i32::MAX]
    );
}

#[test]
fn elementwise_fronts_equal_a_plain_loop_in_every_layout() {
    type Loop = unsafe extern "C" fn(&[*mut f64; 3], &isize, &[isize; 3], Function);
    unsafe extern "C" fn plain<const SIGN: char>(
        data: &[*mut f64; 3],
        count: &isize,
        steps: &[isize; 3],
        _: Function,
    ) {
        for index in 0..*count {
            let [a, b, out] = [0, 1, 2].map(|it| data[it].byte_offset(index * steps[it]));
            *out = match SIGN {
                '+' => *a + *b,
                '-' => *a - *b,
                '*' => *a * *b,
                '/' => *a / *b,
                _ if (*a).is_nan() || (*b).is_nan() => f64::NAN,
                '<' => (*a).min(*b),
                _ => (*a).max(*b),
            };
        }
    }
    let loops: [(&str, Loop); 6] = [
        ("add", plain::<'+'>),
        ("subtract", plain::<'-'>),
        ("multiply", plain::<'*'>),
        ("divide", plain::<'/'>),
        ("minimum", plain::<'<'>),
        ("maximum", plain::<'>'>),
    ];
    // Apart, with a constant, in place, accumulating, strided, and reducing with and without NaNs.
    let layouts = [
        ([0, 3, 100], [8, 8, 8]),
        ([9, 0, 100], [0, 8, 8]),
        ([0, 50, 0], [8, 8, 8]),
        ([9, 60, 10], [8, 8, 8]),
        ([0, 9, 100], [16, 8, 8]),
        ([99, 0, 99], [0, 8, 0]),
        ([99, 9, 99], [0, 8, 0]),
    ];
    for (name, plain) in loops {
        let front = elementwise::front(name.as_bytes(), DOUBLE).unwrap();
        for (starts, steps) in layouts {
            let [ours, expected] = [front, plain as Function].map(|function| unsafe {
                let mut memory = awkward(150);
                let data = starts.map(|it| memory.as_mut_ptr().add(it));
                transmute::<Function, Loop>(function)(&data, &43, &steps, plain as Function);
                text(&memory)
            });
            assert_eq!(ours, expected, "{name} {starts:?} {steps:?}");
        }
    }
}

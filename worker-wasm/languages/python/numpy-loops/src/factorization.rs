//! Recursive LU and Cholesky factorizations, in LAPACK's storage format.

use core::ops::Range;
use core::slice;

use crate::abi;
use crate::matrix::{Matrix, Part};
use crate::number::Number;
use crate::triangular::{Operation, Triangle};
use crate::updates::{add_multiple, add_product, subtract_product};

/// Up to this many columns are factored one by one.
const LEAF: usize = 8;

/// Exchanges each of `rows` with the row that its pivot names. Pivots count from 1.
pub(crate) unsafe fn swap_rows<T>(
    a: Matrix<T>,
    pivots: *const i32,
    rows: impl Iterator<Item = usize> + Clone,
) {
    for column in 0..a.columns {
        for row in rows.clone() {
            a.at(row, column)
                .swap(a.at(*pivots.add(row) as usize - 1, column));
        }
    }
}

/// The index of the first zero on the diagonal.
pub(crate) unsafe fn first_zero<T: Number>(a: Matrix<T>) -> Option<usize> {
    (0..a.rows.min(a.columns)).find(|&index| *a.at(index, index) == T::default())
}

/// LU with partial pivoting, for an `a` with contiguous columns. A singular `a` leaves a zero on the diagonal.
pub(crate) unsafe fn lu<T: Number>(a: Matrix<T>, pivots: *mut i32) {
    let steps = a.rows.min(a.columns);
    factor_columns(a, pivots, 0..steps);
    eliminate(a, pivots, 0..steps, steps..a.columns);
}

#[inline(never)]
unsafe fn factor_columns<T: Number>(
    a: Matrix<T>,
    pivots: *mut i32,
    Range { start, end }: Range<usize>,
) {
    if end - start > LEAF {
        let middle = start + ((end - start) / 2).next_multiple_of(LEAF);
        factor_columns(a, pivots, start..middle);
        eliminate(a, pivots, start..middle, middle..end);
        factor_columns(a, pivots, middle..end);
        return swap_rows(a.slice(0..a.rows, start..middle), pivots, middle..end);
    }
    for step in start..end {
        let mut best = (step, a.get(step, step).magnitude());
        for row in step + 1..a.rows {
            let magnitude = a.get(row, step).magnitude();
            if magnitude > best.1 {
                best = (row, magnitude);
            }
        }
        *pivots.add(step) = best.0 as i32 + 1;
        swap_rows(a.slice(0..a.rows, start..end), pivots, step..step + 1);
        let below = |column| slice::from_raw_parts_mut(a.at(step + 1, column), a.rows - step - 1);
        let (pivot, multipliers) = (a.get(step, step), below(step));
        if pivot != T::default() {
            multipliers.iter_mut().for_each(|it| *it = it.over(pivot));
        }
        for column in step + 1..end {
            add_multiple(a.get(step, column).negated(), multipliers, below(column));
        }
    }
}

/// Applies the factored columns `done` to `columns`.
#[inline(never)]
unsafe fn eliminate<T: Number>(
    a: Matrix<T>,
    pivots: *const i32,
    done: Range<usize>,
    columns: Range<usize>,
) {
    swap_rows(a.slice(0..a.rows, columns.clone()), pivots, done.clone());
    let (upper, rest) = (a.slice(done.clone(), columns.clone()), done.end..a.rows);
    let lower = Triangle {
        matrix: a.slice(done.clone(), done.clone()),
        part: Part::Lower,
        is_unit: true,
    };
    lower.apply(Operation::Solve, upper);
    subtract_product(a.slice(rest.clone(), done), upper, a.slice(rest, columns));
}

/// Replaces the lower triangle with its Cholesky factor. Fails with the index of a pivot that is not positive.
#[inline(never)]
pub(crate) unsafe fn cholesky<T: Number>(a: Matrix<T>) -> Result<(), usize> {
    if a.rows > LEAF {
        let (middle, size) = ((a.rows / 2).next_multiple_of(LEAF), a.rows);
        let (first, below) = (
            a.slice(0..middle, 0..middle),
            a.slice(middle..size, 0..middle),
        );
        let second = a.slice(middle..size, middle..size);
        cholesky(first)?;
        let factor = Triangle {
            matrix: first.conjugated(),
            part: Part::Lower,
            is_unit: false,
        };
        factor.apply(Operation::Solve, below.transposed());
        add_product(T::real(-1.0), below, below.adjoint(), second, Part::Lower);
        return cholesky(second).map_err(|index| middle + index);
    }
    for step in 0..a.rows {
        let reduced = |row| {
            let terms = (0..step).map(|it| (a.get(row, it).negated(), a.get(step, it).conjugate()));
            terms.fold(a.get(row, step), |sum, (x, y)| sum.add_product(x, y))
        };
        let square = reduced(step).parts()[0];
        // NaN passes, as in OpenBLAS.
        if square <= 0.0 {
            *a.at(step, step) = T::real(square);
            return Err(step);
        }
        let pivot = T::real(abi::sqrt(square));
        *a.at(step, step) = pivot;
        (step + 1..a.rows).for_each(|row| *a.at(row, step) = reduced(row).over(pivot));
    }
    Ok(())
}

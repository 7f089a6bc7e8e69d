//! The products of BLAS, which add to a matrix or a vector. Vectors are matrices of one column.
//!
//! Every matrix has contiguous rows or contiguous columns.

use core::array::from_fn;
use core::ptr::null_mut;
use core::slice;

use crate::abi::Global;
use crate::blocked::{self, Copies, TILE_ROWS, Update};
use crate::matrix::{Matrix, Part};
use crate::number::{Complex, Number};
use crate::product::by_rows;

/// Memory that is reserved in advance, since BLAS cannot report a failed allocation.
pub(crate) static WORKSPACE: Global<*mut u8> = Global::new(null_mut());
pub(crate) const WORKSPACE_BYTES: usize = Copies::<Complex<f64>>::bytes(usize::MAX, usize::MAX);
/// Vectors are copied to the workspace in chunks of this many elements.
const CHUNK: usize = 4096;
/// Symmetric matrices up to this size are not split further.
const SYMMETRIC_LEAF: usize = 8;

/// `c += alpha * a * b`, for one part of `c`.
pub(crate) unsafe fn add_product<T: Number>(
    alpha: T,
    a: Matrix<T>,
    b: Matrix<T>,
    c: Matrix<T>,
    part: Part,
) {
    update(Update::Add(alpha), a, b, c, part);
}

/// `c -= a * b`.
pub(crate) unsafe fn subtract_product<T: Number>(a: Matrix<T>, b: Matrix<T>, c: Matrix<T>) {
    update(Update::Subtract, a, b, c, Part::Whole);
}

#[inline(never)]
unsafe fn update<T: Number>(how: Update<T>, a: Matrix<T>, b: Matrix<T>, c: Matrix<T>, part: Part) {
    let alpha = if let Update::Add(alpha) = how {
        alpha
    } else {
        T::real(-1.0)
    };
    let (a_t, b_t, c_t) = (a.transposed(), b.transposed(), c.transposed());
    let copies = |columns| Copies::new(WORKSPACE.0.get(), a.columns, columns);
    // A triangle is part of a square, so it is all of a single row or column.
    match (c.rows, c.columns) {
        (0, _) | (_, 0) => {}
        (_, 1) => add_vector_product(alpha, a, b, c),
        (1, _) => add_vector_product(alpha, b_t, a_t, c_t),
        _ if c.has_contiguous_rows() => blocked::multiply(a, b, c, part, how, &copies(c.columns)),
        _ => blocked::multiply(b_t, a_t, c_t, part.transposed(), how, &copies(c.rows)),
    }
}

/// Multiplies one part of `c` by `beta`. A `beta` of zero also clears NaNs.
#[inline(never)]
pub(crate) unsafe fn scale<T: Number>(beta: T, c: Matrix<T>, part: Part) {
    if beta == T::real(1.0) {
        return;
    }
    for column in 0..c.columns {
        let rows = match part {
            Part::Whole => 0..c.rows,
            Part::Lower => column..c.rows,
            Part::Upper => 0..column + 1,
        };
        let elements = rows.map(|row| c.at(row, column));
        if beta == T::default() {
            elements.for_each(|it| *it = beta);
        } else {
            elements.for_each(|it| *it = (*it).times(beta));
        }
    }
}

/// Copies the chunk of `x` that starts at `first` to the start of the workspace.
#[inline(never)]
unsafe fn gather<'a, T: Number>(x: Matrix<T>, first: usize) -> &'a mut [T] {
    let copy = slice::from_raw_parts_mut(WORKSPACE.0.get().cast(), CHUNK.min(x.rows - first));
    for (index, element) in copy.iter_mut().enumerate() {
        *element = x.get(first + index, 0);
    }
    copy
}

/// `y += alpha * a * x`.
#[inline(never)]
pub(crate) unsafe fn add_vector_product<T: Number>(
    alpha: T,
    a: Matrix<T>,
    x: Matrix<T>,
    y: Matrix<T>,
) {
    // conj(a) * x = conj(a * conj(x)), so the inner loops read `a` as it is stored.
    let x = if a.is_conjugate { x.conjugated() } else { x };
    let as_row = |data, length| Matrix::column_major(data, length, 1, length).transposed();
    for column in (0..a.columns).step_by(CHUNK) {
        let factors = gather(x, column);
        let sums = WORKSPACE.0.get().cast::<T>().add(CHUNK);
        for row in (0..a.rows).step_by(CHUNK) {
            let a = a.block((row, column), (CHUNK, CHUNK));
            if a.has_contiguous_rows() {
                let whole = a.rows - a.rows % TILE_ROWS;
                (0..whole)
                    .step_by(TILE_ROWS)
                    .for_each(|row| dots::<T, TILE_ROWS>(&a, row, factors, sums));
                (whole..a.rows).for_each(|row| dots::<T, 1>(&a, row, factors, sums));
            } else {
                by_rows(
                    as_row(factors.as_mut_ptr(), a.columns),
                    a.transposed(),
                    as_row(sums, a.rows),
                );
            }
            for index in 0..a.rows {
                let element = y.at(row + index, 0);
                *element =
                    (*element).add_product(alpha, (*sums.add(index)).conjugate_if(a.is_conjugate));
            }
        }
    }
}

/// The products of `N` rows with `x`. Each has one partial sum per position in a run, with SIMD or without.
#[inline(never)]
unsafe fn dots<T: Number, const N: usize>(a: &Matrix<T>, first: usize, x: &[T], out: *mut T) {
    let rows: [_; N] = from_fn(|index| a.at(first + index, 0));
    let mut partial = [T::run(|_| T::default()); N];
    add_runs(&mut partial, rows, x);
    for (index, (sums, row)) in partial.iter().zip(rows).enumerate() {
        let sum =
            (0..T::RUN_LENGTH).fold(T::default(), |sum, lane| sum.plus(T::element(sums, lane)));
        let rest = x.iter().enumerate().skip(x.len() - x.len() % T::RUN_LENGTH);
        *out.add(first + index) = rest.fold(sum, |sum, (term, &factor)| {
            sum.add_product(*row.add(term), factor)
        });
    }
}

/// Not inlined, because the compiler vectorises only sums that end up side by side in memory.
#[inline(never)]
unsafe fn add_runs<T: Number, const N: usize>(
    partial: &mut [T::Run; N],
    rows: [*mut T; N],
    x: &[T],
) {
    let mut sums = *partial;
    for (run, factors) in x.chunks_exact(T::RUN_LENGTH).enumerate() {
        for (sums, row) in sums.iter_mut().zip(rows) {
            let terms = row.add(run * T::RUN_LENGTH);
            *sums =
                T::run(|lane| T::element(sums, lane).add_product(*terms.add(lane), factors[lane]));
        }
    }
    *partial = sums;
}

/// `y += alpha * a * x`, for a Hermitian `a` of which the lower triangle is read.
pub(crate) unsafe fn add_hermitian_product<T: Number>(
    alpha: T,
    a: Matrix<T>,
    x: Matrix<T>,
    y: Matrix<T>,
) {
    if a.rows > SYMMETRIC_LEAF {
        let middle = (a.rows / 2).next_multiple_of(SYMMETRIC_LEAF);
        let [(a_1, x_1, y_1), (a_2, x_2, y_2)] = [0..middle, middle..a.rows].map(|it| {
            (
                a.slice(it.clone(), it.clone()),
                x.slice(it.clone(), 0..1),
                y.slice(it, 0..1),
            )
        });
        let below = a.slice(middle..a.rows, 0..middle);
        add_hermitian_product(alpha, a_1, x_1, y_1);
        add_vector_product(alpha, below, x_1, y_2);
        add_vector_product(alpha, below.adjoint(), x_2, y_1);
        return add_hermitian_product(alpha, a_2, x_2, y_2);
    }
    for row in 0..a.rows {
        let diagonal = T::real(a.get(row, row).parts()[0]).times(x.get(row, 0));
        let sum = (0..row).fold(diagonal, |sum, it| {
            sum.add_product(a.get(row, it), x.get(it, 0))
        });
        let sum = (row + 1..a.rows).fold(sum, |sum, it| {
            sum.add_product(a.get(it, row).conjugate(), x.get(it, 0))
        });
        *y.at(row, 0) = y.get(row, 0).add_product(alpha, sum);
    }
}

/// `a += alpha * x * transpose(y)`, for an `a` with contiguous columns.
pub(crate) unsafe fn add_outer_product<T: Number>(
    alpha: T,
    x: Matrix<T>,
    y: Matrix<T>,
    a: Matrix<T>,
) {
    for row in (0..a.rows).step_by(CHUNK) {
        let x = gather(x, row);
        for column in 0..a.columns {
            add_multiple(
                alpha.times(y.get(column, 0)),
                x,
                slice::from_raw_parts_mut(a.at(row, column), x.len()),
            );
        }
    }
}

/// `y += factor * x`.
#[inline(never)]
pub(crate) fn add_multiple<T: Number>(factor: T, x: &[T], y: &mut [T]) {
    for (y, &x) in y.iter_mut().zip(x) {
        *y = y.add_product(factor, x);
    }
}

//! The loop of `matmul` for floating-point numbers.
//!
//! Each element of a result starts at zero and takes its terms in ascending order, as in NumPy without BLAS. Speed comes
//! only from working on several elements at once, so the bits depend neither on block sizes nor on SIMD.

use core::array::from_fn;
use core::ffi::c_void;
use core::ptr::null_mut;

use crate::abi;
use crate::blocked::{self, Copies, TILE_ROWS, Update};
use crate::matrix::{Matrix, Part};
use crate::number::{Element, Number};

/// Below this many multiplications, copying into blocks costs more than it saves.
const MIN_BLOCKED: u64 = 2000;

/// The loop of `matmul`. Sizes are those of the stack, the rows, the sum and the columns.
pub(crate) unsafe extern "C" fn matmul<T: Number>(
    data: &[*mut T; 3],
    &[count, rows, terms, columns]: &[usize; 4],
    steps: &[isize; 9],
    _: *mut c_void,
) {
    if rows == 0 || columns == 0 {
        return;
    }
    let is_large =
        rows > 1 && columns > 1 && rows as u64 * columns as u64 * terms as u64 >= MIN_BLOCKED;
    // If memory is exhausted, the product is only slower.
    let memory = if is_large {
        abi::malloc(Copies::<T>::bytes(terms, columns))
    } else {
        null_mut()
    };
    let copies = (!memory.is_null()).then(|| Copies::new(memory.cast(), terms, columns));
    for index in 0..count as isize {
        let operand = |which: usize, rows, columns| Matrix {
            data: data[which].wrapping_byte_offset(index * steps[which]),
            rows,
            columns,
            row_step: steps[3 + 2 * which],
            column_step: steps[4 + 2 * which],
            is_conjugate: false,
        };
        let (a, b, out) = (
            operand(0, rows, terms),
            operand(1, terms, columns),
            operand(2, rows, columns),
        );
        // The transposed product has the same bits, since `x * y` and `x + y` commute.
        let (a_t, b_t, out_t) = (a.transposed(), b.transposed(), out.transposed());
        match &copies {
            Some(copies) if a == b_t => {
                blocked::multiply(a, b, out, Part::Lower, Update::Replace, copies);
                mirror(out);
            }
            Some(copies) => blocked::multiply(a, b, out, Part::Whole, Update::Replace, copies),
            None if rows == 1 && is_wide(b, out) => by_rows(a, b, out),
            None if columns == 1 && is_wide(a_t, out_t) => by_rows(b_t, a_t, out_t),
            None if rows == 1 => by_dots(b_t, a_t, out_t),
            None => by_dots(a, b, out),
        }
    }
    abi::free(memory);
}

/// Copies the lower triangle to the upper one, in strips that stay in the cache.
#[inline(never)]
unsafe fn mirror<T: Element>(out: Matrix<T>) {
    const STRIP: usize = 8;
    for first in (0..out.rows).step_by(STRIP) {
        for column in first..out.columns {
            for row in first..column.min(first + STRIP) {
                *out.at(row, column) = *out.at(column, row);
            }
        }
    }
}

fn is_wide<T: Element>(b: Matrix<T>, out: Matrix<T>) -> bool {
    b.columns >= 16 && b.has_contiguous_rows() && out.has_contiguous_rows()
}

/// A row vector times a matrix, which is read in memory order.
pub(crate) unsafe fn by_rows<T: Element>(a: Matrix<T>, b: Matrix<T>, out: Matrix<T>) {
    out.data.write_bytes(0, out.columns);
    let whole = b.rows - b.rows % TILE_ROWS;
    for term in (0..whole).step_by(TILE_ROWS) {
        add_rows::<T, TILE_ROWS>(a, b, term, out.data);
    }
    for term in whole..b.rows {
        add_rows::<T, 1>(a, b, term, out.data);
    }
}

#[inline(never)]
unsafe fn add_rows<T: Element, const N: usize>(
    a: Matrix<T>,
    b: Matrix<T>,
    first: usize,
    out: *mut T,
) {
    let terms: [_; N] = from_fn(|index| (*a.at(0, first + index), b.at(first + index, 0)));
    for (column, sum) in core::slice::from_raw_parts_mut(out, b.columns)
        .iter_mut()
        .enumerate()
    {
        *sum = terms.iter().fold(*sum, |sum, &(factor, row)| {
            sum.add_product(factor, *row.add(column))
        });
    }
}

/// Computes several dot products at once, so that no addition waits for the one before.
unsafe fn by_dots<T: Element>(a: Matrix<T>, b: Matrix<T>, out: Matrix<T>) {
    let whole = a.rows - a.rows % TILE_ROWS;
    for row in (0..whole).step_by(TILE_ROWS) {
        dots::<T, TILE_ROWS>(&a, &b, &out, row);
    }
    for row in whole..a.rows {
        dots::<T, 1>(&a, &b, &out, row);
    }
}

#[inline(always)]
unsafe fn dots<T: Element, const N: usize>(
    a: &Matrix<T>,
    b: &Matrix<T>,
    out: &Matrix<T>,
    first: usize,
) {
    for column in 0..b.columns {
        let mut sums = [T::default(); N];
        for term in 0..a.columns {
            let factor = *b.at(term, column);
            sums = from_fn(|index| sums[index].add_product(*a.at(first + index, term), factor));
        }
        for (index, sum) in sums.into_iter().enumerate() {
            *out.at(first + index, column) = sum;
        }
    }
}

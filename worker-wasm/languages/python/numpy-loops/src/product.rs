//! Matrix products of floating-point numbers.
//!
//! Each element of a result starts at zero and takes its terms in ascending order, as in NumPy without BLAS. Speed comes
//! only from working on several elements at once, so the bits depend neither on block sizes nor on SIMD.

use core::array::from_fn;
use core::ffi::c_void;

use crate::abi;
use crate::matrix::{Element, Matrix};

/// A tile has this many runs. Its sums take 8 of the 16 vector registers of x86-64.
const TILE_ROWS: usize = 4;
/// Terms per pass. The copies that one tile reads take at most 24 KiB, and stay in the first-level cache.
const BLOCK_TERMS: usize = 256;
/// The copy of the right operand takes 1 MiB.
const BLOCK_RUNS: usize = 128;
const BLOCK_ROWS: usize = 16 * TILE_ROWS;
/// Below this many multiplications, copying into blocks costs more than it saves.
const MIN_BLOCKED: u64 = 2000;

/// The loop of `matmul`. Sizes are those of the stack, the rows, the sum and the columns.
pub(crate) unsafe extern "C" fn matmul<T: Element>(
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
    let copies = if is_large {
        Copies::<T>::new(terms, columns)
    } else {
        None
    };
    for index in 0..count as isize {
        let operand = |which: usize, rows, columns| Matrix {
            data: data[which].wrapping_byte_offset(index * steps[which]),
            rows,
            columns,
            row_step: steps[3 + 2 * which],
            column_step: steps[4 + 2 * which],
        };
        let (a, b, out) = (
            operand(0, rows, terms),
            operand(1, terms, columns),
            operand(2, rows, columns),
        );
        // The transposed product has the same bits, since `x * y` and `x + y` commute.
        let (a_t, b_t, out_t) = (a.transposed(), b.transposed(), out.transposed());
        match &copies {
            Some(copies) => blocked(a, b, out, copies),
            None if rows == 1 && is_wide(b, out) => by_rows(a, b, out),
            None if columns == 1 && is_wide(a_t, out_t) => by_rows(b_t, a_t, out_t),
            None if rows == 1 => by_dots(b_t, a_t, out_t),
            None => by_dots(a, b, out),
        }
    }
}

fn is_wide<T: Element>(b: Matrix<T>, out: Matrix<T>) -> bool {
    b.columns >= 16 && b.has_contiguous_rows() && out.has_contiguous_rows()
}

/// A row vector times a matrix, which is read in memory order.
unsafe fn by_rows<T: Element>(a: Matrix<T>, b: Matrix<T>, out: Matrix<T>) {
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

/// Memory for a block of each operand, in the order in which tiles read it.
struct Copies<T: Element> {
    left: *mut [T; TILE_ROWS],
    right: *mut T::Run,
}

impl<T: Element> Copies<T> {
    /// `None` if memory is exhausted; the product is then slower.
    unsafe fn new(terms: usize, columns: usize) -> Option<Self> {
        let terms = terms.min(BLOCK_TERMS);
        let runs = terms * columns.div_ceil(T::RUN_LENGTH).min(BLOCK_RUNS);
        let bytes = runs * size_of::<T::Run>() + terms * BLOCK_ROWS * size_of::<T>();
        let right = abi::malloc(bytes).cast::<T::Run>();
        (!right.is_null()).then(|| Self {
            left: right.add(runs).cast(),
            right,
        })
    }
}

impl<T: Element> Drop for Copies<T> {
    fn drop(&mut self) {
        // SAFETY: `right` came from `malloc`.
        unsafe { abi::free(self.right.cast()) }
    }
}

unsafe fn blocked<T: Element>(a: Matrix<T>, b: Matrix<T>, out: Matrix<T>, copies: &Copies<T>) {
    let block_columns = BLOCK_RUNS * T::RUN_LENGTH;
    for column in (0..out.columns).step_by(block_columns) {
        for term in (0..a.columns).step_by(BLOCK_TERMS) {
            let b = b.block((term, column), (BLOCK_TERMS, block_columns));
            copy_right(b, copies.right);
            for row in (0..out.rows).step_by(BLOCK_ROWS) {
                copy_left(a.block((row, term), (BLOCK_ROWS, BLOCK_TERMS)), copies.left);
                let out = out.block((row, column), (BLOCK_ROWS, block_columns));
                multiply_copies(copies, b.rows, out, term == 0);
            }
        }
    }
}

/// Reads up to one run of a row. The last element fills the rest, whose results are never stored.
#[inline(always)]
unsafe fn read_run<T: Element>(matrix: &Matrix<T>, row: usize) -> T::Run {
    if matrix.columns == T::RUN_LENGTH && matrix.has_contiguous_rows() {
        T::run(|index| *matrix.at(row, 0).add(index))
    } else {
        T::run(|index| *matrix.at(row, index.min(matrix.columns - 1)))
    }
}

#[inline(never)]
unsafe fn copy_right<T: Element>(b: Matrix<T>, mut to: *mut T::Run) {
    for column in (0..b.columns).step_by(T::RUN_LENGTH) {
        let strip = b.block((0, column), (b.rows, T::RUN_LENGTH));
        for term in 0..strip.rows {
            *to = read_run(&strip, term);
            to = to.add(1);
        }
    }
}

#[inline(never)]
unsafe fn copy_left<T: Element>(a: Matrix<T>, mut to: *mut [T; TILE_ROWS]) {
    for row in (0..a.rows).step_by(TILE_ROWS) {
        for term in 0..a.columns {
            *to = from_fn(|index| *a.at((row + index).min(a.rows - 1), term));
            to = to.add(1);
        }
    }
}

#[inline(never)]
unsafe fn multiply_copies<T: Element>(
    copies: &Copies<T>,
    terms: usize,
    out: Matrix<T>,
    is_first: bool,
) {
    for (run, column) in (0..out.columns).step_by(T::RUN_LENGTH).enumerate() {
        for (strip, row) in (0..out.rows).step_by(TILE_ROWS).enumerate() {
            let tile = out.block((row, column), (TILE_ROWS, T::RUN_LENGTH));
            let mut sums = [T::run(|_| T::default()); TILE_ROWS];
            if !is_first {
                sums = from_fn(|row| read_run(&tile, row.min(tile.rows - 1)));
            }
            add_terms(
                &mut sums,
                copies.left.add(strip * terms),
                copies.right.add(run * terms),
                terms,
            );
            for (row, sums) in sums.iter().enumerate().take(tile.rows) {
                if tile.columns == T::RUN_LENGTH && tile.has_contiguous_rows() {
                    (0..T::RUN_LENGTH)
                        .for_each(|index| *tile.at(row, 0).add(index) = T::element(sums, index));
                } else {
                    (0..tile.columns.min(T::RUN_LENGTH))
                        .for_each(|index| *tile.at(row, index) = T::element(sums, index));
                }
            }
        }
    }
}

/// Not inlined: engines replace a function by its optimised code only between calls.
#[inline(never)]
unsafe fn add_terms<T: Element>(
    tile: &mut [T::Run; TILE_ROWS],
    left: *const [T; TILE_ROWS],
    right: *const T::Run,
    terms: usize,
) {
    let mut sums = *tile;
    for term in 0..terms {
        let (factors, run) = (&*left.add(term), *right.add(term));
        for (sums, &factor) in sums.iter_mut().zip(factors) {
            *sums = T::add_products(*sums, factor, run);
        }
    }
    *tile = sums;
}

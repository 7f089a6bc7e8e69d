//! The kernel of all large matrix products. It copies blocks of both operands, and computes the result in tiles.
//!
//! Each sum takes its terms in ascending order. Speed comes only from working on several sums at once, so the bits do
//! not depend on SIMD.

use core::array::from_fn;

use crate::matrix::{Matrix, Part};
use crate::number::{Element, Number};

/// A tile has this many runs. Its sums take 8 of the 16 vector registers of x86-64.
pub(crate) const TILE_ROWS: usize = 4;
/// Terms per pass. The copies that one tile reads take at most 24 KiB, and stay in the first-level cache.
const BLOCK_TERMS: usize = 256;
/// The copy of the right operand takes 1 MiB.
const BLOCK_RUNS: usize = 128;
const BLOCK_ROWS: usize = 16 * TILE_ROWS;

/// How a matrix product is combined with the output matrix.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Update<T> {
    /// `out = a * b`, with one running sum per element.
    Replace,
    /// `out -= a * b`, term by term as in Gaussian elimination, in which equal rows cancel exactly.
    Subtract,
    /// `out += factor * a * b`. Each pass sums from zero, which keeps the rounding error of long sums small.
    Add(T),
}

/// Memory for a block of each operand, in the order in which tiles read it.
pub(crate) struct Copies<T: Element> {
    left: *mut [T; TILE_ROWS],
    right: *mut T::Run,
}

impl<T: Element> Copies<T> {
    const fn runs(terms: usize, columns: usize) -> usize {
        at_most(terms, BLOCK_TERMS) * at_most(columns.div_ceil(T::RUN_LENGTH), BLOCK_RUNS)
    }

    pub(crate) const fn bytes(terms: usize, columns: usize) -> usize {
        Self::runs(terms, columns) * size_of::<T::Run>()
            + at_most(terms, BLOCK_TERMS) * BLOCK_ROWS * size_of::<T>()
    }

    /// `memory` has `Self::bytes(terms, columns)` bytes.
    pub(crate) unsafe fn new(memory: *mut u8, terms: usize, columns: usize) -> Self {
        let right = memory.cast::<T::Run>();
        Self {
            left: right.add(Self::runs(terms, columns)).cast(),
            right,
        }
    }
}

const fn at_most(value: usize, limit: usize) -> usize {
    if value < limit { value } else { limit }
}

/// Updates one part of `out` with the product of `a` and `b`, which has at least one term.
#[inline(never)]
pub(crate) unsafe fn multiply<T: Number>(
    a: Matrix<T>,
    b: Matrix<T>,
    out: Matrix<T>,
    part: Part,
    update: Update<T>,
    copies: &Copies<T>,
) {
    let block_columns = BLOCK_RUNS * T::RUN_LENGTH;
    for column in (0..out.columns).step_by(block_columns) {
        for term in (0..a.columns).step_by(BLOCK_TERMS) {
            let b = b.block((term, column), (BLOCK_TERMS, block_columns));
            copy_right(b, copies.right);
            let pass = Pass {
                terms: b.rows,
                part,
                continues: update == Update::Subtract || (update == Update::Replace && term > 0),
                factor: if let Update::Add(factor) = update {
                    Some(factor)
                } else {
                    None
                },
            };
            for row in (0..out.rows).step_by(BLOCK_ROWS) {
                let a = a.block((row, term), (BLOCK_ROWS, BLOCK_TERMS));
                copy_left(a, update == Update::Subtract, copies.left);
                let out = out.block((row, column), (BLOCK_ROWS, block_columns));
                multiply_copies(copies, &pass, out, (row, column));
            }
        }
    }
}

#[inline(never)]
unsafe fn copy_right<T: Number>(b: Matrix<T>, mut to: *mut T::Run) {
    for column in (0..b.columns).step_by(T::RUN_LENGTH) {
        let strip = b.block((0, column), (b.rows, T::RUN_LENGTH));
        for term in 0..strip.rows {
            let run = strip.read_run(term);
            *to = T::run(|index| T::element(&run, index).conjugate_if(b.is_conjugate));
            to = to.add(1);
        }
    }
}

#[inline(never)]
unsafe fn copy_left<T: Number>(a: Matrix<T>, negates: bool, mut to: *mut [T; TILE_ROWS]) {
    for row in (0..a.rows).step_by(TILE_ROWS) {
        for term in 0..a.columns {
            let factors: [T; TILE_ROWS] =
                from_fn(|index| a.get((row + index).min(a.rows - 1), term));
            *to = if negates {
                factors.map(T::negated)
            } else {
                factors
            };
            to = to.add(1);
        }
    }
}

/// The work on one block of terms.
struct Pass<T> {
    terms: usize,
    part: Part,
    /// Whether the sums start from the stored elements and not from zero.
    continues: bool,
    /// If set, the sums are multiplied by it and added to the stored elements.
    factor: Option<T>,
}

/// `origin` is the position of `out` in the whole result.
#[inline(never)]
unsafe fn multiply_copies<T: Number>(
    copies: &Copies<T>,
    pass: &Pass<T>,
    out: Matrix<T>,
    origin: (usize, usize),
) {
    let terms = pass.terms;
    for (run, column) in (0..out.columns).step_by(T::RUN_LENGTH).enumerate() {
        for (strip, row) in (0..out.rows).step_by(TILE_ROWS).enumerate() {
            let tile = out.block((row, column), (TILE_ROWS, T::RUN_LENGTH));
            let contains = |down, right| {
                pass.part
                    .contains(origin.0 + row + down, origin.1 + column + right)
            };
            let corners = [contains(tile.rows - 1, 0), contains(0, tile.columns - 1)];
            if corners == [false; 2] {
                continue;
            }
            let mut sums = [T::run(|_| T::default()); TILE_ROWS];
            if pass.continues {
                sums = from_fn(|row| tile.read_run(row.min(tile.rows - 1)));
            }
            add_terms(
                &mut sums,
                copies.left.add(strip * terms),
                copies.right.add(run * terms),
                terms,
            );
            for (row, &sums) in sums.iter().enumerate().take(tile.rows) {
                let sums = match pass.factor {
                    Some(factor) => T::add_products(tile.read_run(row), factor, sums),
                    None => sums,
                };
                if corners == [true; 2] {
                    tile.write_run(row, &sums);
                } else {
                    for index in
                        (0..tile.columns.min(T::RUN_LENGTH)).filter(|&it| contains(row, it))
                    {
                        *tile.at(row, index) = T::element(&sums, index);
                    }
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

//! Triangular systems and products. The triangle is halved until it is small, so most work is in matrix products.

use core::ops::Range;

use crate::matrix::{Matrix, Part};
use crate::number::Number;
use crate::updates::{add_product, subtract_product};

/// Triangles up to this size are not split further.
const LEAF: usize = 16;

/// A triangular matrix. The elements outside `part` are never read.
#[derive(Clone, Copy)]
pub(crate) struct Triangle<T> {
    pub(crate) matrix: Matrix<T>,
    pub(crate) part: Part,
    /// Whether the diagonal is taken to be all ones, and is not read.
    pub(crate) is_unit: bool,
}

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Operation {
    /// `b = inverse(triangle) * b`.
    Solve,
    /// `b = triangle * b`.
    Multiply,
}

impl<T: Number> Triangle<T> {
    pub(crate) fn transposed(self) -> Self {
        Self {
            matrix: self.matrix.transposed(),
            part: self.part.transposed(),
            ..self
        }
    }

    #[inline(never)]
    pub(crate) unsafe fn apply(self, operation: Operation, b: Matrix<T>) {
        let size = self.matrix.rows;
        if size <= LEAF {
            return self.substitute(operation, b);
        }
        // The rows of the second half depend on those of the first.
        let middle = (size / 2).next_multiple_of(LEAF);
        let (first, second) = if self.part == Part::Lower {
            (0..middle, middle..size)
        } else {
            (middle..size, 0..middle)
        };
        let half = |it: &Range<usize>| {
            let matrix = self.matrix.slice(it.clone(), it.clone());
            (Self { matrix, ..self }, b.slice(it.clone(), 0..b.columns))
        };
        let ((a_1, b_1), (a_2, b_2)) = (half(&first), half(&second));
        let between = self.matrix.slice(second, first);
        if operation == Operation::Solve {
            a_1.apply(operation, b_1);
            subtract_product(between, b_1, b_2);
            a_2.apply(operation, b_2);
        } else {
            a_2.apply(operation, b_2);
            add_product(T::real(1.0), between, b_1, b_2, Part::Whole);
            a_1.apply(operation, b_1);
        }
    }

    /// Works on one run of columns at a time. An upper triangle becomes a lower one by counting rows from the end.
    #[inline(never)]
    unsafe fn substitute(self, operation: Operation, b: Matrix<T>) {
        let (size, solves) = (self.matrix.rows.min(LEAF), operation == Operation::Solve);
        let stored = |index| {
            if self.part == Part::Lower {
                index
            } else {
                size - 1 - index
            }
        };
        let mut factors = [[T::default(); LEAF]; LEAF];
        for (row, factors) in factors.iter_mut().enumerate().take(size) {
            for (column, factor) in factors.iter_mut().enumerate().take(row) {
                let element = self.matrix.get(stored(row), stored(column));
                *factor = if solves { element.negated() } else { element };
            }
        }
        let mut runs = [T::run(|_| T::default()); LEAF];
        for column in (0..b.columns).step_by(T::RUN_LENGTH) {
            let strip = b.block((0, column), (size, T::RUN_LENGTH));
            (0..size).for_each(|row| runs[row] = strip.read_run(stored(row)));
            for step in 0..size {
                let row = if solves { step } else { size - 1 - step };
                let diagonal = || self.matrix.get(stored(row), stored(row));
                let mut sums = runs[row];
                if !solves && !self.is_unit {
                    let diagonal = diagonal();
                    sums = T::run(|lane| T::element(&sums, lane).times(diagonal));
                }
                for (&factor, &run) in factors[row].iter().zip(&runs).take(row) {
                    sums = T::add_products(sums, factor, run);
                }
                if solves && !self.is_unit {
                    let diagonal = diagonal();
                    sums = T::run(|lane| T::element(&sums, lane).over(diagonal));
                }
                runs[row] = sums;
            }
            (0..size).for_each(|row| strip.write_run(stored(row), &runs[row]));
        }
    }
}

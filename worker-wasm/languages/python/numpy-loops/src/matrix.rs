//! Strided views of matrices.

use core::ops::Range;

use crate::number::Number;

/// A view whose steps are in bytes. They may be negative or zero.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct Matrix<T> {
    pub(crate) data: *mut T,
    pub(crate) rows: usize,
    pub(crate) columns: usize,
    pub(crate) row_step: isize,
    pub(crate) column_step: isize,
    /// Whether the view stands for the complex conjugates of the stored elements. Results never do.
    pub(crate) is_conjugate: bool,
}

impl<T> Matrix<T> {
    /// Fortran's layout. `leading` is the distance between columns, in elements.
    pub(crate) fn column_major(data: *mut T, rows: usize, columns: usize, leading: usize) -> Self {
        Self {
            data,
            rows,
            columns,
            row_step: size_of::<T>() as isize,
            // It can wrap only where there is no second column.
            column_step: leading.wrapping_mul(size_of::<T>()) as isize,
            is_conjugate: false,
        }
    }

    #[inline(always)]
    pub(crate) fn at(&self, row: usize, column: usize) -> *mut T {
        self.data
            .wrapping_byte_offset(row as isize * self.row_step + column as isize * self.column_step)
    }

    pub(crate) fn transposed(self) -> Self {
        Self {
            rows: self.columns,
            columns: self.rows,
            row_step: self.column_step,
            column_step: self.row_step,
            ..self
        }
    }

    /// The block that starts at `(row, column)`, cut off at this matrix's edges.
    #[inline(always)]
    pub(crate) fn block(
        self,
        (row, column): (usize, usize),
        (rows, columns): (usize, usize),
    ) -> Self {
        Self {
            data: self.at(row, column),
            rows: rows.min(self.rows - row),
            columns: columns.min(self.columns - column),
            ..self
        }
    }

    pub(crate) fn slice(self, rows: Range<usize>, columns: Range<usize>) -> Self {
        self.block((rows.start, columns.start), (rows.len(), columns.len()))
    }

    pub(crate) fn has_contiguous_rows(&self) -> bool {
        self.column_step == size_of::<T>() as isize
    }
}

impl<T: Number> Matrix<T> {
    #[inline(always)]
    pub(crate) unsafe fn get(&self, row: usize, column: usize) -> T {
        (*self.at(row, column)).conjugate_if(self.is_conjugate)
    }

    pub(crate) fn conjugated(self) -> Self {
        Self {
            is_conjugate: !self.is_conjugate,
            ..self
        }
    }

    /// The conjugate transpose.
    pub(crate) fn adjoint(self) -> Self {
        self.transposed().conjugated()
    }

    /// Reads up to one run of a row. The last element fills the rest, whose results are never stored.
    #[inline(always)]
    pub(crate) unsafe fn read_run(&self, row: usize) -> T::Run {
        if self.columns == T::RUN_LENGTH && self.has_contiguous_rows() {
            T::run(|index| *self.at(row, 0).add(index))
        } else {
            T::run(|index| *self.at(row, index.min(self.columns - 1)))
        }
    }

    #[inline(always)]
    pub(crate) unsafe fn write_run(&self, row: usize, run: &T::Run) {
        if self.columns == T::RUN_LENGTH && self.has_contiguous_rows() {
            (0..T::RUN_LENGTH)
                .for_each(|index| *self.at(row, 0).add(index) = T::element(run, index));
        } else {
            (0..self.columns.min(T::RUN_LENGTH))
                .for_each(|index| *self.at(row, index) = T::element(run, index));
        }
    }
}

/// The elements of a matrix that an operation uses. Both triangles include the diagonal.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Part {
    Whole,
    Lower,
    Upper,
}

impl Part {
    pub(crate) fn transposed(self) -> Self {
        match self {
            Self::Whole => Self::Whole,
            Self::Lower => Self::Upper,
            Self::Upper => Self::Lower,
        }
    }

    #[inline(always)]
    pub(crate) fn contains(self, row: usize, column: usize) -> bool {
        match self {
            Self::Whole => true,
            Self::Lower => row >= column,
            Self::Upper => row <= column,
        }
    }
}

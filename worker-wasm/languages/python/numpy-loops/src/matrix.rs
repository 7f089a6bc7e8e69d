//! Strided views of NumPy's matrices, and their element types.

use core::array::from_fn;
use core::ops::{Add, Mul, Sub};

pub(crate) trait Real:
    Copy + Default + Add<Output = Self> + Sub<Output = Self> + Mul<Output = Self>
{
}

impl Real for f32 {}
impl Real for f64 {}

/// A number of a matrix product. Each multiplication and addition is rounded on its own, as in NumPy's loops.
pub(crate) trait Element: Copy + Default {
    /// Neighbours in a row, in the layout that suits vector instructions. It fills two 128-bit vectors.
    type Run: Copy;
    const RUN_LENGTH: usize;

    /// `self + a * b`.
    fn add_product(self, a: Self, b: Self) -> Self;
    fn run(element: impl Fn(usize) -> Self) -> Self::Run;
    fn element(run: &Self::Run, index: usize) -> Self;

    #[inline(always)]
    fn add_products(sums: Self::Run, a: Self, b: Self::Run) -> Self::Run {
        Self::run(|index| Self::element(&sums, index).add_product(a, Self::element(&b, index)))
    }
}

#[derive(Clone, Copy, Default)]
#[repr(C)]
pub(crate) struct Complex<R> {
    re: R,
    im: R,
}

impl<R: Real> Complex<R> {
    #[inline(always)]
    fn plus_product(self, a: Self, b: Self) -> Self {
        Self {
            re: self.re + (a.re * b.re - a.im * b.im),
            im: self.im + (a.re * b.im + a.im * b.re),
        }
    }
}

macro_rules! elements {
    ($real:ty, $lanes:literal $(, $complex_method:item)?) => {
        impl Element for $real {
            type Run = [Self; 2 * $lanes];
            const RUN_LENGTH: usize = 2 * $lanes;

            #[inline(always)]
            fn add_product(self, a: Self, b: Self) -> Self {
                self + a * b
            }

            #[inline(always)]
            fn run(element: impl Fn(usize) -> Self) -> Self::Run {
                from_fn(element)
            }

            #[inline(always)]
            fn element(run: &Self::Run, index: usize) -> Self {
                run[index]
            }
        }

        impl Element for Complex<$real> {
            type Run = Complex<[$real; $lanes]>;
            const RUN_LENGTH: usize = $lanes;

            #[inline(always)]
            fn add_product(self, a: Self, b: Self) -> Self {
                self.plus_product(a, b)
            }

            #[inline(always)]
            fn run(element: impl Fn(usize) -> Self) -> Self::Run {
                Complex {
                    re: from_fn(|index| element(index).re),
                    im: from_fn(|index| element(index).im),
                }
            }

            #[inline(always)]
            fn element(run: &Self::Run, index: usize) -> Self {
                Self {
                    re: run.re[index],
                    im: run.im[index],
                }
            }

            $($complex_method)?
        }
    };
}

elements!(f32, 4);
elements!(
    f64,
    2,
    /// The compiler vectorises the other three types by itself.
    #[cfg(target_feature = "simd128")]
    #[inline(always)]
    fn add_products(sums: Self::Run, a: Self, b: Self::Run) -> Self::Run {
        use core::arch::wasm32::{
            f64x2, f64x2_add, f64x2_extract_lane, f64x2_mul, f64x2_splat, f64x2_sub,
        };

        let vector = |[first, second]: [f64; 2]| f64x2(first, second);
        let times = |factor, run| f64x2_mul(f64x2_splat(factor), vector(run));
        let plus = |sums, terms| {
            let sums = f64x2_add(vector(sums), terms);
            [f64x2_extract_lane::<0>(sums), f64x2_extract_lane::<1>(sums)]
        };
        Complex {
            re: plus(sums.re, f64x2_sub(times(a.re, b.re), times(a.im, b.im))),
            im: plus(sums.im, f64x2_add(times(a.re, b.im), times(a.im, b.re))),
        }
    }
);

/// A view whose steps are in bytes. They may be negative or zero.
#[derive(Clone, Copy)]
pub(crate) struct Matrix<T> {
    pub(crate) data: *mut T,
    pub(crate) rows: usize,
    pub(crate) columns: usize,
    pub(crate) row_step: isize,
    pub(crate) column_step: isize,
}

impl<T> Matrix<T> {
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

    pub(crate) fn has_contiguous_rows(&self) -> bool {
        self.column_step == size_of::<T>() as isize
    }
}

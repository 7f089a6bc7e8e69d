//! BLAS and LAPACK routines with Fortran's arguments.
//!
//! Each returns `None`, and has then changed nothing, if the original must handle the call: for invalid arguments, which
//! it reports, and for the rare cases of a negative increment and of an `alpha` of zero.

use core::slice;

use crate::factorization::{cholesky, first_zero, lu, swap_rows};
use crate::matrix::{Matrix, Part};
use crate::number::{Complex, Number};
use crate::triangular::{Operation, Triangle};
use crate::updates::{
    add_hermitian_product, add_outer_product, add_product, add_vector_product, scale,
};

pub(crate) const MAX_ARGUMENTS: usize = 13;

/// The pointers that a routine receives, followed by unused ones.
pub(crate) type Arguments = [*mut u8; MAX_ARGUMENTS];

/// The arguments of every routine are options, sizes and operands, in this order.
#[derive(Clone, Copy)]
pub(crate) struct Routine {
    /// Without the letter of the precision.
    pub(crate) name: &'static str,
    /// The valid letters of each option.
    pub(crate) options: &'static [&'static [u8]],
    pub(crate) sizes: usize,
    /// One letter per argument: `s` scalar, `r` real scalar, `A` matrix or vector, `G` matrix that needs pivoting,
    /// `l` leading dimension, `i` increment, `P` pivots, `o` status.
    pub(crate) operands: &'static [u8],
    /// Below this product of the sizes, the original is at least as fast.
    pub(crate) min_work: u32,
    /// The replacement routine, which is called only with valid options and positive sizes.
    pub(crate) run: unsafe fn(Reader<'_>) -> Option<()>,
}

const SIDE: &[u8] = b"LR";
const PART: &[u8] = b"LU";
const TRANSPOSE: &[u8] = b"NTC";
const DIAGONAL: &[u8] = b"NU";

/// By the letter of their precision.
pub(crate) static ROUTINES: [(u8, [Routine; 13]); 4] = [
    (b's', routines::<f32>()),
    (b'd', routines::<f64>()),
    (b'c', routines::<Complex<f32>>()),
    (b'z', routines::<Complex<f64>>()),
];

#[rustfmt::skip]
const fn routines<T: Number>() -> [Routine; 13] {
    const fn routine(
        name: &'static str, options: &'static [&'static [u8]], sizes: usize, operands: &'static [u8], min_work: u32,
        run: unsafe fn(Reader<'_>) -> Option<()>,
    ) -> Routine {
        Routine { name, options, sizes, operands, min_work, run }
    }
    let ([outer, vector, rank_k, rank_2k], hermitian): (_, &[&[u8]]) = if T::IS_COMPLEX {
        (["gerc", "hemv", "herk", "her2k"], &[PART, b"NC"])
    } else {
        (["ger", "symv", "syrk", "syr2k"], &[PART, TRANSPOSE])
    };
    let triangular = &[SIDE, PART, TRANSPOSE, DIAGONAL];
    [
        routine("gemv",  &[TRANSPOSE],                 2, b"sAlAisAi", 512,  gemv::<T>),
        routine(outer,   &[],                          2, b"sAiAiAl",  512,  ger::<T>),
        routine(vector,  &[PART],                      1, b"sAlAisAi", 96,   symv::<T>),
        routine("gemm",  &[TRANSPOSE, TRANSPOSE],      3, b"sAlAlsAl", 2000, gemm::<T>),
        routine(rank_k,  hermitian,                    2, b"rAlrAl",   256,  syrk::<T>),
        routine(rank_2k, hermitian,                    2, b"sAlAlrAl", 256,  syr2k::<T>),
        routine("trmm",  triangular,                   2, b"sAlAl",    256,  trmm::<T>),
        routine("trsm",  triangular,                   2, b"sAlAl",    256,  trsm::<T>),
        routine("getrf", &[],                          2, b"GlPo",     1024, getrf::<T>),
        routine("getrs", &[TRANSPOSE],                 2, b"AlPAlo",   256,  getrs::<T>),
        routine("gesv",  &[],                          2, b"GlPAlo",   64,   gesv::<T>),
        routine("potrf", &[PART],                      1, b"Alo",      64,   potrf::<T>),
        routine("trtrs", &[PART, TRANSPOSE, DIAGONAL], 2, b"AlAlo",    256,  trtrs::<T>),
    ]
}

/// Takes a call's arguments in order.
pub(crate) struct Reader<'a>(slice::Iter<'a, *mut u8>);

impl<'a> Reader<'a> {
    pub(crate) fn new(arguments: &'a Arguments) -> Self {
        Self(arguments.iter())
    }

    fn pointer<T>(&mut self) -> Option<*mut T> {
        Some(self.0.next()?.cast())
    }

    unsafe fn value<T: Copy>(&mut self) -> Option<T> {
        Some(*self.pointer()?)
    }

    pub(crate) unsafe fn option(&mut self) -> Option<u8> {
        Some(self.value::<u8>()?.to_ascii_uppercase())
    }

    /// A size, leading dimension or increment.
    pub(crate) unsafe fn positive(&mut self) -> Option<usize> {
        usize::try_from(self.value::<i32>()?)
            .ok()
            .filter(|&it| it > 0)
    }

    unsafe fn part(&mut self) -> Option<Part> {
        Some(if self.option()? == b'L' {
            Part::Lower
        } else {
            Part::Upper
        })
    }

    unsafe fn alpha<T: Number>(&mut self) -> Option<T> {
        self.value().filter(|&it| it != T::default())
    }

    /// `rows` and `columns` are those after the transposition that `letter` asks for.
    #[inline(never)]
    unsafe fn matrix<T: Number>(
        &mut self,
        rows: usize,
        columns: usize,
        letter: u8,
    ) -> Option<Matrix<T>> {
        let (rows, columns) = if letter == b'N' {
            (rows, columns)
        } else {
            (columns, rows)
        };
        let (data, leading) = (self.pointer()?, self.positive().filter(|&it| it >= rows)?);
        let stored = Matrix::column_major(data, rows, columns, leading);
        Some(match letter {
            b'N' => stored,
            b'T' => stored.transposed(),
            _ => stored.adjoint(),
        })
    }

    unsafe fn vector<T: Number>(&mut self, length: usize) -> Option<Matrix<T>> {
        self.matrix(length, 1, b'T')
    }

    unsafe fn triangle<T: Number>(
        &mut self,
        size: usize,
        part: Part,
        letter: u8,
        diagonal: u8,
    ) -> Option<Triangle<T>> {
        Some(Triangle {
            matrix: self.matrix(size, size, letter)?,
            part: if letter == b'N' {
                part
            } else {
                part.transposed()
            },
            is_unit: diagonal == b'U',
        })
    }
}

/// LAPACK's `info`: zero, or the position at which a routine has failed, counted from 1.
fn status(failure: Option<usize>) -> i32 {
    failure.map_or(0, |index| index as i32 + 1)
}

unsafe fn gemv<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (letter, m, n, alpha) = (
        it.option()?,
        it.positive()?,
        it.positive()?,
        it.alpha::<T>()?,
    );
    let (rows, columns) = if letter == b'N' { (m, n) } else { (n, m) };
    let (a, x) = (it.matrix(rows, columns, letter)?, it.vector(columns)?);
    let (beta, y) = (it.value()?, it.vector(rows)?);
    scale(beta, y, Part::Whole);
    add_vector_product(alpha, a, x, y);
    Some(())
}

unsafe fn ger<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (m, n, alpha) = (it.positive()?, it.positive()?, it.alpha::<T>()?);
    add_outer_product(
        alpha,
        it.vector(m)?,
        it.vector(n)?.conjugated(),
        it.matrix(m, n, b'N')?,
    );
    Some(())
}

unsafe fn symv<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (part, n, alpha) = (it.part()?, it.positive()?, it.alpha::<T>()?);
    let a = it.matrix(n, n, if part == Part::Lower { b'N' } else { b'C' })?;
    let (x, beta, y) = (it.vector(n)?, it.value()?, it.vector(n)?);
    scale(beta, y, Part::Whole);
    add_hermitian_product(alpha, a, x, y);
    Some(())
}

unsafe fn gemm<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (a_letter, b_letter) = (it.option()?, it.option()?);
    let (m, n, k, alpha) = (
        it.positive()?,
        it.positive()?,
        it.positive()?,
        it.alpha::<T>()?,
    );
    let (a, b) = (it.matrix(m, k, a_letter)?, it.matrix(k, n, b_letter)?);
    let (beta, c) = (it.value()?, it.matrix(m, n, b'N')?);
    scale(beta, c, Part::Whole);
    add_product(alpha, a, b, c, Part::Whole);
    Some(())
}

unsafe fn syrk<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (part, letter, n, k) = (it.part()?, it.option()?, it.positive()?, it.positive()?);
    let (alpha, a) = (
        T::real(it.alpha::<T::Real>()?.parts()[0]),
        it.matrix(n, k, letter)?,
    );
    update_hermitian(it, part, n, &[(alpha, a, a)])
}

unsafe fn syr2k<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (part, letter, n, k) = (it.part()?, it.option()?, it.positive()?, it.positive()?);
    let (alpha, a, b) = (
        it.alpha::<T>()?,
        it.matrix(n, k, letter)?,
        it.matrix(n, k, letter)?,
    );
    update_hermitian(it, part, n, &[(alpha, a, b), (alpha.conjugate(), b, a)])
}

/// Reads `beta` and `c`, scales `c`, and adds `alpha * a * adjoint(b)` for each term. The diagonal is real.
#[inline(never)]
unsafe fn update_hermitian<T: Number>(
    mut it: Reader<'_>,
    part: Part,
    size: usize,
    terms: &[(T, Matrix<T>, Matrix<T>)],
) -> Option<()> {
    let (beta, c) = (
        T::real(it.value::<T::Real>()?.parts()[0]),
        it.matrix::<T>(size, size, b'N')?,
    );
    let make_diagonal_real = || {
        if T::IS_COMPLEX {
            (0..size)
                .for_each(|index| *c.at(index, index) = T::real(c.get(index, index).parts()[0]));
        }
    };
    make_diagonal_real();
    scale(beta, c, part);
    for &(alpha, a, b) in terms {
        add_product(alpha, a, b.adjoint(), c, part);
    }
    make_diagonal_real();
    Some(())
}

unsafe fn trmm<T: Number>(it: Reader<'_>) -> Option<()> {
    triangular::<T>(it, Operation::Multiply)
}

unsafe fn trsm<T: Number>(it: Reader<'_>) -> Option<()> {
    triangular::<T>(it, Operation::Solve)
}

#[inline(never)]
unsafe fn triangular<T: Number>(mut it: Reader<'_>, operation: Operation) -> Option<()> {
    let (is_left, part, letter, diagonal) =
        (it.option()? == b'L', it.part()?, it.option()?, it.option()?);
    let (m, n, alpha) = (it.positive()?, it.positive()?, it.alpha::<T>()?);
    let a = it.triangle(if is_left { m } else { n }, part, letter, diagonal)?;
    let b = it.matrix(m, n, b'N')?;
    scale(alpha, b, Part::Whole);
    if is_left {
        a.apply(operation, b);
    } else {
        a.transposed().apply(operation, b.transposed());
    }
    Some(())
}

unsafe fn getrf<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (m, n) = (it.positive()?, it.positive()?);
    let (a, pivots, info) = (it.matrix::<T>(m, n, b'N')?, it.pointer()?, it.pointer()?);
    lu(a, pivots);
    *info = status(first_zero(a));
    Some(())
}

unsafe fn getrs<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (letter, n, count) = (it.option()?, it.positive()?, it.positive()?);
    let (a, pivots) = (it.matrix::<T>(n, n, letter)?, it.pointer::<i32>()?);
    let (b, info) = (it.matrix(n, count, b'N')?, it.pointer()?);
    let is_row = |&pivot: &i32| (1..=n as i32).contains(&pivot);
    slice::from_raw_parts(pivots, n)
        .iter()
        .all(is_row)
        .then_some(())?;
    solve_factored(a, letter != b'N', pivots, b);
    *info = status(None);
    Some(())
}

/// `matrix` has both LU factors, or their transposes.
#[inline(never)]
unsafe fn solve_factored<T: Number>(
    matrix: Matrix<T>,
    is_transposed: bool,
    pivots: *const i32,
    b: Matrix<T>,
) {
    if !is_transposed {
        swap_rows(b, pivots, 0..b.rows);
    }
    for (part, is_unit) in [(Part::Lower, !is_transposed), (Part::Upper, is_transposed)] {
        Triangle {
            matrix,
            part,
            is_unit,
        }
        .apply(Operation::Solve, b);
    }
    if is_transposed {
        swap_rows(b, pivots, (0..b.rows).rev());
    }
}

unsafe fn gesv<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (n, count) = (it.positive()?, it.positive()?);
    let (a, pivots) = (it.matrix::<T>(n, n, b'N')?, it.pointer()?);
    let (b, info) = (it.matrix(n, count, b'N')?, it.pointer()?);
    lu(a, pivots);
    *info = status(first_zero(a));
    if *info == 0 {
        solve_factored(a, false, pivots, b);
    }
    Some(())
}

unsafe fn potrf<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (part, n) = (it.part()?, it.positive()?);
    let a = it.matrix::<T>(n, n, if part == Part::Lower { b'N' } else { b'T' })?;
    let info = it.pointer()?;
    *info = status(cholesky(a).err());
    Some(())
}

unsafe fn trtrs<T: Number>(mut it: Reader<'_>) -> Option<()> {
    let (part, letter, diagonal) = (it.part()?, it.option()?, it.option()?);
    let (n, count) = (it.positive()?, it.positive()?);
    let a = it.triangle::<T>(n, part, letter, diagonal)?;
    let (b, info) = (it.matrix(n, count, b'N')?, it.pointer()?);
    *info = status(if a.is_unit {
        None
    } else {
        first_zero(a.matrix)
    });
    if *info == 0 {
        a.apply(Operation::Solve, b);
    }
    Some(())
}

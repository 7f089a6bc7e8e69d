//! The element types of matrices: real and complex numbers of single and double precision.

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

#[derive(Clone, Copy, Default, PartialEq)]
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

/// The arithmetic that BLAS needs beyond products. A real number has an imaginary part of zero.
pub(crate) trait Number: Element + PartialEq {
    type Real: Number;
    const IS_COMPLEX: bool = size_of::<Self>() > size_of::<Self::Real>();

    fn from_parts(re: f64, im: f64) -> Self;
    fn parts(self) -> [f64; 2];
    fn conjugate(self) -> Self;
    fn negated(self) -> Self;
    fn plus(self, term: Self) -> Self;
    fn times(self, factor: Self) -> Self;
    fn over(self, divisor: Self) -> Self;

    fn real(value: f64) -> Self {
        Self::from_parts(value, 0.0)
    }

    #[inline(always)]
    fn conjugate_if(self, condition: bool) -> Self {
        if condition { self.conjugate() } else { self }
    }

    /// `|re| + |im|`, by which LAPACK chooses pivots.
    fn magnitude(self) -> f64 {
        let [re, im] = self.parts();
        if Self::IS_COMPLEX {
            re.abs() + im.abs()
        } else {
            re.abs()
        }
    }
}

macro_rules! numbers {
    ($real:ty) => {
        impl Number for $real {
            type Real = Self;

            fn from_parts(re: f64, _: f64) -> Self {
                re as Self
            }

            fn parts(self) -> [f64; 2] {
                [self.into(), 0.0]
            }

            fn conjugate(self) -> Self {
                self
            }

            fn negated(self) -> Self {
                -self
            }

            fn plus(self, term: Self) -> Self {
                self + term
            }

            fn times(self, factor: Self) -> Self {
                self * factor
            }

            fn over(self, divisor: Self) -> Self {
                self / divisor
            }
        }

        impl Number for Complex<$real> {
            type Real = $real;

            fn from_parts(re: f64, im: f64) -> Self {
                Self {
                    re: re as $real,
                    im: im as $real,
                }
            }

            fn parts(self) -> [f64; 2] {
                [self.re.into(), self.im.into()]
            }

            fn conjugate(self) -> Self {
                Self {
                    im: -self.im,
                    ..self
                }
            }

            fn negated(self) -> Self {
                Self {
                    re: -self.re,
                    im: -self.im,
                }
            }

            fn plus(self, Self { re, im }: Self) -> Self {
                Self {
                    re: self.re + re,
                    im: self.im + im,
                }
            }

            fn times(self, Self { re, im }: Self) -> Self {
                Self {
                    re: self.re * re - self.im * im,
                    im: self.re * im + self.im * re,
                }
            }

            /// Smith's method, which does not square the divisor and so does not overflow early.
            #[inline(never)]
            fn over(self, Self { re, im }: Self) -> Self {
                let (scaled, length) = if re.abs() >= im.abs() {
                    let ratio = im / re;
                    (
                        Self {
                            re: 1.0,
                            im: -ratio,
                        },
                        re + im * ratio,
                    )
                } else {
                    let ratio = re / im;
                    (
                        Self {
                            re: ratio,
                            im: -1.0,
                        },
                        im + re * ratio,
                    )
                };
                let product = self.times(scaled);
                Self {
                    re: product.re / length,
                    im: product.im / length,
                }
            }
        }
    };
}

numbers!(f32);
numbers!(f64);

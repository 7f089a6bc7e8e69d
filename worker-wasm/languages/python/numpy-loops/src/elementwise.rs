//! Vectorised fronts for NumPy's simplest loops, which Pyodide compiles without SIMD.
//!
//! A front takes whole groups of adjacent elements. It leaves the rest, and all other layouts, to NumPy's own loop,
//! which it receives as the loop's data pointer.

use core::array::from_fn;
use core::ffi::c_int;
use core::mem::transmute;
use core::ptr::null;
use core::slice;

use crate::abi::Function;
use crate::abi::number::{BOOL, DOUBLE, FLOAT, INT, LONG, LONGLONG};

type Loop = unsafe extern "C" fn(*const *mut u8, &usize, *const isize, Function);

/// Elements per turn of a loop. Their comparison fills one vector.
const GROUP: usize = 16;
/// Partial results of a reduction.
const LANES: usize = 8;

/// An inner loop's arguments. The last of the `N` operands is the output.
struct Call<const N: usize> {
    data: [*mut u8; N],
    count: usize,
    steps: [isize; N],
}

impl<const N: usize> Call<N> {
    /// Runs `original` on all but the first `done` elements.
    #[inline(never)]
    unsafe fn finish(&self, done: usize, original: Function) {
        if done < self.count {
            let data: [_; N] = from_fn(|it| self.data[it].offset(done as isize * self.steps[it]));
            transmute::<Function, Loop>(original)(
                data.as_ptr(),
                &(self.count - done),
                self.steps.as_ptr(),
                null(),
            );
        }
    }

    /// Whether the output is contiguous, and each input is contiguous or constant and is not changed before it is read.
    #[inline(never)]
    fn has_simple_layout(&self, input_size: usize, output_size: usize) -> bool {
        let out = self.data[N - 1].addr();
        let is_simple = |(data, &step): (&*mut u8, &isize)| {
            let bytes = input_size + (self.count - 1) * step.unsigned_abs();
            let is_apart =
                data.addr() + bytes <= out || out + self.count * output_size <= data.addr();
            (step == 0 && is_apart)
                || (step == input_size as isize && (is_apart || data.addr() == out))
        };
        self.steps[N - 1] == output_size as isize
            && self.data.iter().zip(&self.steps).take(N - 1).all(is_simple)
    }

    /// Returns the number of elements that it has computed. With one input, `a` and `b` are the same.
    #[inline(always)]
    unsafe fn map<T: Copy, U>(
        &self,
        operation: impl Fn([T; GROUP], [T; GROUP]) -> [U; GROUP],
    ) -> usize {
        if self.count < GROUP || !self.has_simple_layout(size_of::<T>(), size_of::<U>()) {
            return 0;
        }
        let constants = [0, N - 2].map(|it| [*self.data[it].cast::<T>(); GROUP]);
        let input = |which: usize, it: usize| match self.steps[it] {
            0 => (&raw const constants[which], 0),
            _ => (self.data[it].cast_const().cast(), 1),
        };
        let ((a, a_step), (b, b_step)) = (input(0, 0), input(1, N - 2));
        let out = self.data[N - 1].cast::<[U; GROUP]>();
        for group in 0..self.count / GROUP {
            *out.add(group) = operation(*a.add(group * a_step), *b.add(group * b_step));
        }
        self.count - self.count % GROUP
    }
}

/// A number whose maximum and minimum are computed here.
trait Ordered: Copy + Default + PartialOrd {
    fn is_nan(self) -> bool {
        false
    }

    fn is_negative_zero(self) -> bool {
        false
    }

    /// NaN if either is NaN.
    fn spread_nan(self, _: Self) -> Self {
        self
    }
}

impl Ordered for i32 {}
impl Ordered for i64 {}

/// Reduces `values` with `better`. `None` if a NaN or a signed zero could make the order of comparisons matter.
#[inline(always)]
fn best_of<T: Ordered>(first: T, values: &[T], better: impl Fn(T, T) -> T + Copy) -> Option<T> {
    let (groups, rest) = values.as_chunks();
    let mut lanes = [[first; LANES]; 2];
    fold_groups(&mut lanes, groups, better);
    let best = lanes[0]
        .iter()
        .chain(rest)
        .fold(first, |best, &it| better(best, it));
    let has_negative_zero = || {
        values.iter().fold(first.is_negative_zero(), |found, it| {
            found | it.is_negative_zero()
        })
    };
    let may_have_nan = lanes[1].iter().chain(rest).any(|it| it.is_nan());
    (!may_have_nan && (best != T::default() || !has_negative_zero())).then_some(best)
}

/// Keeps each lane's best element, and its NaNs. Not inlined, because the compiler vectorises only results that end up
/// side by side in memory.
#[inline(never)]
fn fold_groups<T: Ordered>(
    lanes: &mut [[T; LANES]; 2],
    groups: &[[T; LANES]],
    better: impl Fn(T, T) -> T,
) {
    *lanes = groups.iter().fold(*lanes, |[best, nans], group| {
        [
            from_fn(|it| better(best[it], group[it])),
            from_fn(|it| nans[it].spread_nan(group[it])),
        ]
    });
}

impl Call<3> {
    /// `maximum` or `minimum`, also as a reduction. `beats` is the strict comparison.
    #[inline(always)]
    unsafe fn extremes<T: Ordered>(&self, beats: impl Fn(T, T) -> bool + Copy) -> usize {
        if self.data[0] != self.data[2] || self.steps != [0, size_of::<T>() as isize, 0] {
            return self.map(each(|a: T, b: T| {
                if beats(b, a) | (b.is_nan() & !a.is_nan()) {
                    b
                } else {
                    a
                }
            }));
        }
        if self.count < 2 * GROUP {
            return 0;
        }
        let (out, values) = (
            self.data[0].cast::<T>(),
            slice::from_raw_parts(self.data[1].cast(), self.count),
        );
        let Some(best) = best_of(
            *out,
            values,
            |best, it| if beats(it, best) { it } else { best },
        ) else {
            return 0;
        };
        *out = best;
        self.count
    }
}

#[inline(always)]
fn each<T: Copy, U>(
    operation: impl Fn(T, T) -> U,
) -> impl Fn([T; GROUP], [T; GROUP]) -> [U; GROUP] {
    move |a, b| from_fn(|it| operation(a[it], b[it]))
}

/// The loop for `$operands` operands that lets `$body` compute the first elements.
macro_rules! front {
    ($operands:literal, |$call:ident| $body:expr) => {{
        unsafe extern "C" fn front(
            &data: &[*mut u8; $operands],
            &count: &usize,
            &steps: &[isize; $operands],
            original: Function,
        ) {
            let $call = Call { data, count, steps };
            $call.finish($body, original);
        }
        front as Function
    }};
}

/// The loops that all numbers have.
macro_rules! ordering_loop {
    ($type:ty, $name:expr) => {
        Some(match $name {
            b"maximum" => front!(3, |call| call.extremes::<$type>(|a, b| a > b)),
            b"minimum" => front!(3, |call| call.extremes::<$type>(|a, b| a < b)),
            b"equal" => front!(3, |call| call.map::<$type, _>(each(|a, b| a == b))),
            b"not_equal" => front!(3, |call| call.map::<$type, _>(each(|a, b| a != b))),
            b"less" => front!(3, |call| call.map::<$type, _>(each(|a, b| a < b))),
            b"less_equal" => front!(3, |call| call.map::<$type, _>(each(|a, b| a <= b))),
            b"greater" => front!(3, |call| call.map::<$type, _>(each(|a, b| a > b))),
            b"greater_equal" => front!(3, |call| call.map::<$type, _>(each(|a, b| a >= b))),
            _ => return None,
        })
    };
}

macro_rules! float_loops {
    ($function:ident, $type:ty, $square_root:ident) => {
        impl Ordered for $type {
            fn is_nan(self) -> bool {
                self.is_nan()
            }

            fn is_negative_zero(self) -> bool {
                self.to_bits() == (-0.0 as Self).to_bits()
            }

            fn spread_nan(self, other: Self) -> Self {
                self + other
            }
        }

        fn $function(name: &[u8]) -> Option<Function> {
            Some(match name {
                b"add" => front!(3, |call| call.map::<$type, _>(each(|a, b| a + b))),
                b"subtract" => front!(3, |call| call.map::<$type, _>(each(|a, b| a - b))),
                b"multiply" => front!(3, |call| call.map::<$type, _>(each(|a, b| a * b))),
                b"divide" => front!(3, |call| call.map::<$type, _>(each(|a, b| a / b))),
                b"absolute" => front!(2, |call| call.map(each(|a: $type, _| a.abs()))),
                b"negative" => front!(2, |call| call.map(each(|a: $type, _| -a))),
                b"square" => front!(2, |call| call.map(each(|a: $type, _| a * a))),
                // `core` has no scalar square root.
                #[cfg(target_feature = "simd128")]
                b"sqrt" => front!(2, |call| call.map::<$type, $type>(|a, _| {
                    use core::arch::wasm32::{v128, $square_root};
                    transmute(
                        transmute::<_, [v128; size_of::<$type>()]>(a).map(|it| $square_root(it)),
                    )
                })),
                #[cfg(not(target_feature = "simd128"))]
                b"sqrt" => front!(2, |call| 0),
                _ => return ordering_loop!($type, name),
            })
        }
    };
}

float_loops!(single_loop, f32, f32x4_sqrt);
float_loops!(double_loop, f64, f64x2_sqrt);

/// Arithmetic in 32 bits has the loops of `integers.rs` instead, which look for an overflow.
fn wide_integer_loop(name: &[u8]) -> Option<Function> {
    match name {
        b"add" => Some(front!(3, |call| call.map(each(i64::wrapping_add)))),
        b"subtract" => Some(front!(3, |call| call.map(each(i64::wrapping_sub)))),
        _ => ordering_loop!(i64, name),
    }
}

/// Any byte but zero is true, which a view of other data can show.
fn boolean_loop(name: &[u8]) -> Option<Function> {
    Some(match name {
        b"bitwise_and" | b"logical_and" => {
            front!(3, |call| call.map(each(|a: u8, b| a.min(b) != 0)))
        }
        b"bitwise_or" | b"logical_or" => front!(3, |call| call.map(each(|a: u8, b| a | b != 0))),
        b"invert" | b"logical_not" => front!(2, |call| call.map(each(|a: u8, _| a == 0))),
        _ => return None,
    })
}

/// The front for the loop of the ufunc `name` whose inputs have the type `number`.
pub(crate) fn front(name: &[u8], number: c_int) -> Option<Function> {
    match number {
        FLOAT => single_loop(name),
        DOUBLE => double_loop(name),
        INT | LONG => ordering_loop!(i32, name),
        LONGLONG => wide_integer_loop(name),
        BOOL => boolean_loop(name),
        _ => None,
    }
}

/// Whether a front gives the bits of `original` for all pairs of some numbers, among them both zeros.
pub(crate) unsafe fn agrees(
    front: Function,
    original: Function,
    number: c_int,
    sizes: &[isize],
) -> bool {
    const VALUES: [f64; 4] = [0.0, -0.0, 0.1, 3.0];
    let inputs: [[u64; GROUP]; 2] = [1, VALUES.len()].map(|period| {
        let value = |index: usize| VALUES[index / period % VALUES.len()];
        match number {
            FLOAT => from_fn(|it| {
                u64::from((value(2 * it) as f32).to_bits())
                    | u64::from((value(2 * it + 1) as f32).to_bits()) << 32
            }),
            _ => from_fn(|it| value(it).to_bits()),
        }
    });
    let [theirs, ours] = [(original, null()), (front, original)].map(|(function, data)| {
        let mut out = [0_u64; GROUP];
        let mut operands =
            [inputs[0].as_ptr(), inputs[1].as_ptr(), null()].map(|it| it.cast_mut().cast());
        operands[sizes.len() - 1] = out.as_mut_ptr().cast();
        transmute::<Function, Loop>(function)(operands.as_ptr(), &GROUP, sizes.as_ptr(), data);
        out
    });
    theirs.iter().eq(&ours)
}

//! Arithmetic and comparisons of `float64` and `int64` scalars.
//!
//! Any result for which NumPy might warn, such as that of an overflow or of a division by zero, is left to NumPy.

use core::ffi::c_int;
use core::mem::{replace, transmute};
use core::ptr::null;

use super::attempt;
use super::operand::{Kind, Number};
use crate::abi::operator::{ADD, FLOOR_DIVIDE, MULTIPLY, REMAINDER, SUBTRACT, TRUE_DIVIDE};
use crate::abi::{Binary, Compare, Function, Global, Object, Operators};

/// The kinds whose classes are hooked. The default integer of libraries has the checks of `scalars.rs`.
const CLASSES: [Kind; 2] = [Kind::LongLong, Kind::Double];
/// The outcomes for which `<`, `<=`, `==`, `!=`, `>` and `>=` are true, as bits for less, equal and greater.
const COMPARISONS: [u8; 6] = [0b001, 0b011, 0b010, 0b101, 0b100, 0b110];

static OPERATORS: [Global<Operators>; CLASSES.len()] = [const { Global::new([null(); _]) }; _];
static COMPARE: [Global<Function>; CLASSES.len()] = [const { Global::new(null()) }; _];

enum Operands {
    Integers(i64, i64),
    Floats(f64, f64),
}

impl Operands {
    #[inline(always)]
    unsafe fn of(a: *mut Object, b: *mut Object) -> Option<Self> {
        let (a, b) = (Number::of(a)?, Number::of(b)?);
        let float = |it: Number| it.bits_as(Kind::Double).map(f64::from_bits);
        Some(
            match (a.bits_as(Kind::LongLong), b.bits_as(Kind::LongLong)) {
                (Some(a), Some(b)) => Self::Integers(a.cast_signed(), b.cast_signed()),
                _ => Self::Floats(float(a)?, float(b)?),
            },
        )
    }
}

pub(super) unsafe fn hook() {
    hook_class::<0>();
    hook_class::<1>();
}

unsafe fn hook_class<const CLASS: usize>() {
    let class = &mut *(*CLASSES[CLASS].dtype()).scalar_type;
    let operators = &mut *class.number_methods;
    OPERATORS[CLASS].0.set(*operators);
    operators[ADD] = binary::<CLASS, ADD> as Function;
    operators[SUBTRACT] = binary::<CLASS, SUBTRACT> as Function;
    operators[MULTIPLY] = binary::<CLASS, MULTIPLY> as Function;
    operators[TRUE_DIVIDE] = binary::<CLASS, TRUE_DIVIDE> as Function;
    if CLASSES[CLASS] == Kind::LongLong {
        operators[FLOOR_DIVIDE] = binary::<CLASS, FLOOR_DIVIDE> as Function;
        operators[REMAINDER] = binary::<CLASS, REMAINDER> as Function;
    }
    (COMPARE[CLASS].0).set(replace(&mut class.compare, compare::<CLASS> as Function));
}

#[inline(always)]
fn integer_result(operator: usize, a: i64, b: i64) -> Option<i64> {
    match operator {
        ADD => a.checked_add(b),
        SUBTRACT => a.checked_sub(b),
        // `checked_mul` would compute 128 bits, which takes longer than NumPy does.
        MULTIPLY => Some(i64::from(i32::try_from(a).ok()?) * i64::from(i32::try_from(b).ok()?)),
        // For a positive divisor, Euclid's division is Python's.
        FLOOR_DIVIDE if b > 0 => Some(a.div_euclid(b)),
        REMAINDER if b > 0 => Some(a.rem_euclid(b)),
        _ => None,
    }
}

#[inline(always)]
fn float_result(operator: usize, a: f64, b: f64) -> Option<f64> {
    let result = match operator {
        ADD => a + b,
        SUBTRACT => a - b,
        MULTIPLY => a * b,
        TRUE_DIVIDE => a / b,
        _ => return None,
    };
    result.is_finite().then_some(result)
}

unsafe extern "C" fn binary<const CLASS: usize, const AT: usize>(
    a: *mut Object,
    b: *mut Object,
) -> *mut Object {
    let float = |a, b| Some(Kind::Double.new_scalar(float_result(AT, a, b)?.to_bits()));
    let front = || match Operands::of(a, b)? {
        Operands::Floats(a, b) => float(a, b),
        Operands::Integers(a, b) if AT == TRUE_DIVIDE => float(a as f64, b as f64),
        Operands::Integers(a, b) => {
            Some(Kind::LongLong.new_scalar(integer_result(AT, a, b)?.cast_unsigned()))
        }
    };
    attempt(front)
        .unwrap_or_else(|| transmute::<Function, Binary>(OPERATORS[CLASS].0.get()[AT])(a, b))
}

unsafe extern "C" fn compare<const CLASS: usize>(
    a: *mut Object,
    b: *mut Object,
    operation: c_int,
) -> *mut Object {
    let front = || {
        let order = match Operands::of(a, b)? {
            Operands::Integers(a, b) => a.cmp(&b),
            Operands::Floats(a, b) => a.partial_cmp(&b)?,
        };
        let outcomes = COMPARISONS.get(operation as usize)?;
        Some(Kind::Bool.new_scalar((outcomes & 1 << (order as i8 + 1)).into()))
    };
    attempt(front)
        .unwrap_or_else(|| transmute::<Function, Compare>(COMPARE[CLASS].0.get())(a, b, operation))
}

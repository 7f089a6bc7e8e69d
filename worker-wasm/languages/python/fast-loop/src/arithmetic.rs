//! Arithmetic on floats and complex numbers, and on integers whose operands and result have at most 63 bits.

use crate::coverage::case;
use crate::cpython::{COMPLEX, Complex, Float, StackRef, fmod, pow};
use crate::creation::allocate;
use crate::free_lists::{free_floats, free_ints};
use crate::machine::Machine;
use crate::numbers::{
    DIGIT_BITS, check_no_errno, compact_int, float, int, new_compact_int, new_float, new_wide_int,
    real,
};
use crate::opcodes::{operator, units};
use crate::references::{exactly, require};

/// Leaves where Python would raise, or where the result might not fit into 64 bits.
#[inline(always)]
fn of_ints(operator: usize, left: i64, right: i64) -> Option<i64> {
    let is_compact = (left | right) >> DIGIT_BITS == 0;
    Some(match operator {
        operator::AND => case(left & right),
        operator::OR => case(left | right),
        operator::XOR => case(left ^ right),
        // CPUs divide 32 bits much faster than 64.
        operator::REMAINDER if right > 0 && is_compact => case((left as u32 % right as u32).into()),
        // CPython may return a dividend that is its own remainder, instead of a new object.
        operator::REMAINDER if right > 0 && (left < 0 || left >= right) => {
            case(left.rem_euclid(right))
        }
        operator::FLOOR_DIVIDE if right > 0 && is_compact => {
            case((left as u32 / right as u32).into())
        }
        operator::FLOOR_DIVIDE if right > 0 => case(left.div_euclid(right)),
        // The same goes for a shift by zero.
        operator::RSHIFT if (1..64).contains(&right) => case(left >> right),
        operator::LSHIFT if (1..64).contains(&right) && left << right >> right == left => {
            case(left << right)
        }
        operator::POWER if right == 2 => case(product(left, left)?),
        operator::ADD => case(left.checked_add(right)?),
        operator::SUBTRACT => case(left.checked_sub(right)?),
        operator::MULTIPLY => case(product(left, right)?),
        _ => return None,
    })
}

/// `checked_mul` would call a library function for 128 bits.
#[inline(always)]
fn product(left: i64, right: i64) -> Option<i64> {
    /// This bound is below the largest `i64` by far more than the rounding error of the product of floats.
    const LIMIT: f64 = 9.2e18;
    require((left as f64 * right as f64).abs() < LIMIT)?;
    Some(left * right)
}

#[inline(always)]
fn of_reals(operator: usize, left: f64, right: f64) -> Option<f64> {
    Some(match operator {
        operator::TRUE_DIVIDE if right != 0.0 => case(left / right),
        operator::MULTIPLY => case(left * right),
        operator::ADD => case(left + right),
        operator::SUBTRACT => case(left - right),
        _ => return None,
    })
}

/// Applies an operator that needs the C library. Leaves for the operands that CPython treats specially.
#[inline(always)]
pub(crate) unsafe fn of_reals_with_library(operator: usize, left: f64, right: f64) -> Option<f64> {
    require(left.is_finite() && right.is_finite())?;
    let result = match operator {
        operator::POWER if left > 0.0 || right == 2.0 => {
            check_no_errno()?;
            case(pow(left.abs(), right))
        }
        operator::REMAINDER if left > 0.0 && right > 0.0 => case(fmod(left, right)),
        _ => return None,
    };
    require(result.is_finite())?;
    Some(result)
}

#[inline(always)]
fn of_complex_numbers(operator: usize, [a, b]: [f64; 2], [c, d]: [f64; 2]) -> Option<[f64; 2]> {
    let parts = match operator {
        operator::ADD => case([a + c, b + d]),
        operator::SUBTRACT => case([a - c, b - d]),
        operator::MULTIPLY => case([a * c - b * d, a * d + b * c]),
        _ => return None,
    };
    // CPython tries to recover infinities from a product that is NaN.
    require(!parts[0].is_nan() && !parts[1].is_nan())?;
    Some(parts)
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn on_floats(&mut self, compute: impl FnOnce(f64, f64) -> f64) -> Option<()> {
        let [left, right] = self.operands();
        let value = compute(float(left.object())?, float(right.object())?);
        // An operand that nothing else refers to takes the result.
        let result = if left.is_unique() {
            right.release_into(free_floats());
            case(left)
        } else if right.is_unique() {
            left.release_shared();
            case(right)
        } else {
            let result = case(new_float(value)?);
            left.release_shared();
            right.release_into(free_floats());
            result
        };
        (*(result.0 as *mut Float)).value = value;
        self.replace::<2>(result);
        self.advance(units::BINARY_OP)
    }

    /// Adds, subtracts or multiplies two integers.
    #[inline(always)]
    pub(crate) unsafe fn on_ints(&mut self, operator: usize) -> Option<()> {
        let [left, right] = self.operands();
        let value = match (compact_int(left.object()), compact_int(right.object())) {
            (Some(left), Some(right)) if operator == operator::MULTIPLY => {
                i64::from(left) * i64::from(right)
            }
            (Some(left), Some(right)) if operator == operator::ADD => (left + right).into(),
            (Some(left), Some(right)) => (left - right).into(),
            _ => of_ints(operator, int(left.object())?, int(right.object())?)?,
        };
        self.replace_ints(new_wide_int(value, self.may_call)?)
    }

    #[inline(always)]
    unsafe fn replace_ints(&mut self, result: StackRef) -> Option<()> {
        let [left, right] = self.operands();
        right.release_into(free_ints());
        left.release_into(free_ints());
        self.replace::<2>(result);
        self.advance(units::BINARY_OP)
    }

    /// Applies an operator that has no instruction of its own for these operands.
    #[inline(always)]
    pub(crate) unsafe fn any_operator(&mut self) -> Option<()> {
        let operator = match self.argument() {
            operator::SUBSCRIPT => return self.any_subscript(),
            argument @ operator::IN_PLACE.. => argument - operator::IN_PLACE,
            argument => argument,
        };
        let [left, right] = self.operands();
        if operator != operator::TRUE_DIVIDE
            && let Some(first) = int(left.object())
            && let Some(second) = int(right.object())
        {
            let value = of_ints(operator, first, second)?;
            return self.replace_ints(new_wide_int(value, self.may_call)?);
        }
        if self.may_call && (*left.object()).class == COMPLEX {
            return self.on_complex_numbers(operator);
        }
        let (first, second) = (real(left.object())?, real(right.object())?);
        let value = match of_reals(operator, first, second) {
            None if self.may_call => of_reals_with_library(operator, first, second),
            value => value,
        };
        let result = new_float(value?)?;
        right.release();
        left.release();
        self.replace::<2>(result);
        self.advance(units::BINARY_OP)
    }

    #[inline(always)]
    unsafe fn on_complex_numbers(&mut self, operator: usize) -> Option<()> {
        let parts = |it: StackRef| Some((*exactly::<Complex>(it.object(), COMPLEX)?).parts);
        let [left, right] = self.operands();
        let value = of_complex_numbers(operator, parts(left)?, parts(right)?)?;
        check_no_errno()?;
        self.check_release_of_both()?;
        let result = allocate::<(), Complex>(COMPLEX, size_of::<Complex>())?;
        (*result).parts = value;
        self.release_both();
        self.replace::<2>(StackRef(result as usize));
        self.advance(units::BINARY_OP)
    }

    #[inline(always)]
    pub(crate) unsafe fn negate(&mut self) -> Option<()> {
        let operand = self.top();
        let result = match float(operand.object()) {
            Some(value) => case(new_float(-value)?),
            None => case(new_compact_int(-compact_int(operand.object())?)?),
        };
        operand.release();
        self.replace::<1>(result);
        self.advance(1)
    }
}

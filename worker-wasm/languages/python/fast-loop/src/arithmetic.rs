//! Arithmetic on floats, and on integers whose operands and result have at most two digits.

use crate::coverage::case;
use crate::cpython::{Float, StackRef};
use crate::machine::Machine;
use crate::numbers::{
    DIGIT_BITS, INT_LIMIT, compact_int, float, int, new_compact_int, new_float, new_int, real,
};
use crate::opcodes::{operator, units};
use crate::references::{free_floats, free_ints, require};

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
        operator::RIGHT_SHIFT if (1..64).contains(&right) => case(left >> right),
        operator::LEFT_SHIFT if (1..64).contains(&right) && left << right >> right == left => {
            case(left << right)
        }
        operator::POWER if right == 2 => case(product(left, left)?),
        operator::ADD => case(left + right),
        operator::SUBTRACT => case(left - right),
        operator::MULTIPLY => case(product(left, right)?),
        _ => return None,
    })
}

/// `checked_mul` would call a library function for 128 bits.
#[inline(always)]
fn product(left: i64, right: i64) -> Option<i64> {
    require((left as f64 * right as f64).abs() < INT_LIMIT as f64)?;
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
        self.replace_ints(new_int(value)?)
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
            return self.replace_ints(new_int(of_ints(operator, first, second)?)?);
        }
        let value = of_reals(operator, real(left.object())?, real(right.object())?)?;
        let result = new_float(value)?;
        right.release();
        left.release();
        self.replace::<2>(result);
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

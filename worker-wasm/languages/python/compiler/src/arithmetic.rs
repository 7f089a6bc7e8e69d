//! Operators on floats, and on integers whose magnitude has at most 63 bits. A guard fails wherever Python would raise,
//! would need more bits, or would return an operand itself.

use crate::assembler::{Idioms, Label, local};
use crate::cpython::Int;
use crate::feedback::kind::{self, INTS, REALS};
use crate::imports::Import;
use crate::numbers::{Operand, Operands};
use crate::opcodes::operator::*;
use crate::state::{Number, Value};
use crate::translator::Translator;

/// This bound is below the largest `i64` by far more than the rounding error of a product of floats.
const PRODUCT_LIMIT: f64 = 9.2e18;
const DIGIT_LIMIT: i64 = 1 << Int::DIGIT_BITS;

impl Translator<'_> {
    pub(crate) fn apply_operator(&mut self) -> Option<()> {
        let operator = self.it.argument % IN_PLACE;
        let [left, right] = self.state.operands();
        // Programs count with comparisons. Other operators could give a boolean.
        let counts = matches!(operator, ADD | SUBTRACT | MULTIPLY);
        let is_int = |it| self.is_of(it, INTS) || counts && self.state.value(it) == Value::Bool;
        let are_ints = is_int(left) && is_int(right);
        let has_float = self.is_of(left, kind::FLOAT) || self.is_of(right, kind::FLOAT);
        let are_reals = self.is_of(left, REALS) && self.is_of(right, REALS);
        let number = match operator {
            TRUE_DIVIDE if are_reals => Number::Float,
            // The fast loop has the same limits for these.
            POWER | REMAINDER if self.it.site.often_leaves() && !are_ints => return None,
            POWER if are_ints && self.it.site.often_leaves() => return None,
            ADD | SUBTRACT | MULTIPLY | POWER | REMAINDER if are_reals && has_float => {
                Number::Float
            }
            MATRIX_MULTIPLY => return None,
            _ if are_ints => Number::Int,
            _ => return None,
        };
        let result = self.guarded(|it| match number {
            Number::Int => {
                let operands = [left, right].map(|place| it.check_number(place, number));
                it.compute_int(operator, operands, it.is_computed(left));
                local::INT
            }
            Number::Float => {
                let operands = [left, right].map(|place| it.check_real(place));
                it.compute_float(operator, operands);
                local::FLOAT
            }
        });
        self.code.emit().local_get(result);
        self.replace(2, Value::Computed(number));
        Some(())
    }

    fn compute_int(&mut self, operator: usize, [left, right]: [Operand; 2], is_new: bool) {
        match operator {
            ADD | SUBTRACT => self.add_or_subtract(operator == ADD, left, right),
            MULTIPLY => self.multiply(left, right),
            POWER => {
                self.code.emit().get(right).i64_const(2).i64_ne();
                self.fail_if();
                self.multiply(left, left);
            }
            FLOOR_DIVIDE | REMAINDER => self.divide(operator, left, right, is_new),
            LSHIFT | RSHIFT => self.shift(operator, left, right),
            _ => {
                let mut code = self.code.emit();
                code.get(left).get(right);
                match operator {
                    AND => code.i64_and(),
                    OR => code.i64_or(),
                    XOR => code.i64_xor(),
                    _ => unreachable!("the operator does not give an integer"),
                };
                code.local_set(local::INT);
                self.check_not_lowest();
                self.case();
            }
        }
    }

    fn check_not_lowest(&mut self) {
        let mut code = self.code.emit();
        code.local_get(local::INT).i64_const(i64::MIN).i64_eq();
        self.fail_if();
    }

    /// A sum has overflowed if its sign differs from those of both terms.
    fn add_or_subtract(&mut self, adds: bool, left: Operand, right: Operand) {
        if let Operand::Int(term) = right {
            return self.add_constant(left, if adds { term } else { -term });
        }
        let result = Operand::Local(local::INT);
        let mut code = self.code.emit();
        code.get(left).get(right);
        match adds {
            true => code.i64_add().local_tee(local::INT).get(right),
            false => code.i64_sub().local_set(local::INT).get(left).get(right),
        };
        code.i64_xor().get(result).get(left).i64_xor().i64_and();
        code.i64_const(0).i64_lt_s();
        self.fail_if();
        self.check_not_lowest();
        self.case();
    }

    fn add_constant(&mut self, left: Operand, term: i64) {
        let mut code = self.code.emit();
        match term >= 0 {
            true => code.get(left).i64_const(i64::MAX - term).i64_gt_s(),
            false => code.get(left).i64_const(-i64::MAX - term).i64_lt_s(),
        };
        self.fail_if();
        self.code
            .emit()
            .get(left)
            .i64_const(term)
            .i64_add()
            .local_set(local::INT);
        self.case();
    }

    fn multiply(&mut self, left: Operand, right: Operand) {
        // Factors of 31 bits need no closer look.
        let mut code = self.code.emit();
        for factor in [left, right] {
            code.get(factor).i64_const(1 << 31).i64_add();
        }
        code.i64_or().i64_const(1 << 32).i64_ge_u();
        self.code.open_if();
        let mut code = self.code.emit();
        code.get(left).f64_convert_i64_s();
        code.get(right).f64_convert_i64_s().f64_mul().f64_abs();
        code.f64_const(PRODUCT_LIMIT.into()).f64_ge();
        self.fail_if();
        self.code.close(Label::Unnamed);
        let mut code = self.code.emit();
        code.get(left).get(right).i64_mul().local_set(local::INT);
        self.case();
    }

    fn divide(&mut self, operator: usize, left: Operand, right: Operand, is_new: bool) {
        if let Operand::Int(divisor @ 1..DIGIT_LIMIT) = right
            && divisor.count_ones() == 1
        {
            let mut code = self.code.emit();
            match operator {
                REMAINDER => code.get(left).i64_const(divisor - 1).i64_and(),
                _ => code.get(left).i64_const(divisor.ilog2().into()).i64_shr_s(),
            };
            code.local_set(local::INT);
            return self.case();
        }
        self.code.emit().get(right).i64_const(0).i64_le_s();
        self.fail_if();
        // With a divisor of several digits, a dividend that is its own remainder keeps its identity.
        if operator == REMAINDER && !is_new {
            let mut code = self.code.emit();
            code.get(right).i64_const(DIGIT_LIMIT).i64_ge_s();
            code.get(left).get(right).i64_lt_u().i32_and();
            self.fail_if();
        }
        // WebAssembly rounds towards zero, and Python down. For a negative dividend, `!(!left / right)` does that.
        let mut code = self.code.emit();
        code.get(left).i64_const(63).i64_shr_s();
        code.local_tee(local::INT).get(left).i64_xor();
        code.get(right).i64_div_u().local_get(local::INT).i64_xor();
        code.local_set(local::INT);
        if operator == REMAINDER {
            code.get(left).local_get(local::INT).get(right).i64_mul();
            code.i64_sub().local_set(local::INT);
        }
        self.case();
    }

    fn shift(&mut self, operator: usize, left: Operand, right: Operand) {
        self.code.emit().get(right).i64_const(64).i64_ge_u();
        self.fail_if();
        let mut code = self.code.emit();
        if operator == LSHIFT {
            code.get(left).get(right).i64_shl().local_tee(local::INT);
            code.get(right).i64_shr_s().get(left).i64_ne();
            self.fail_if();
            self.check_not_lowest();
            self.case();
        } else {
            code.get(left).get(right).i64_shr_s().local_set(local::INT);
            // A negative integer that is shifted by zero may keep its identity.
            code.get(right).i64_eqz();
            code.get(left).i64_const(0).i64_lt_s().i32_and();
            self.fail_if();
            self.case();
        }
    }

    fn compute_float(&mut self, operator: usize, [left, right]: [Operand; 2]) {
        if operator == TRUE_DIVIDE {
            self.code.emit().get(right).f64_const(0.0.into()).f64_eq();
            self.fail_if();
        }
        let mut code = self.code.emit();
        code.get(left).get(right);
        match operator {
            ADD => code.f64_add(),
            SUBTRACT => code.f64_sub(),
            MULTIPLY => code.f64_mul(),
            TRUE_DIVIDE => code.f64_div(),
            _ => {
                code.word(operator).call_import(Import::REAL_OPERATOR);
                self.check_library_result();
                return self.case();
            }
        };
        code.local_set(local::FLOAT);
        self.case();
    }

    /// Moves what the runtime has computed into `FLOAT`, and guards that it is no refusal.
    pub(crate) fn check_library_result(&mut self) {
        let mut code = self.code.emit();
        code.local_tee(local::FLOAT)
            .local_get(local::FLOAT)
            .f64_ne();
        self.fail_if();
    }

    /// Returns the one kind of number that an operand can be expected to be.
    pub(crate) fn number_at(&self, place: usize) -> Option<Number> {
        match self.is_of(place, INTS) {
            true => Some(Number::Int),
            false => self.is_of(place, kind::FLOAT).then_some(Number::Float),
        }
    }

    pub(crate) fn negate(&mut self) -> Option<()> {
        let [top] = self.state.operands();
        let number = self.number_at(top)?;
        let operand = self.guarded(|it| it.check_number(top, number));
        self.case();
        let mut code = self.code.emit();
        match number {
            Number::Int => code.i64_const(0).get(operand).i64_sub(),
            Number::Float => code.get(operand).f64_neg(),
        };
        self.replace(1, Value::Computed(number));
        Some(())
    }

    pub(crate) fn invert_bits(&mut self) -> Option<()> {
        let [top] = self.state.operands();
        self.is_of(top, INTS).then_some(())?;
        self.guarded(|it| {
            let operand = it.check_number(top, Number::Int);
            let mut code = it.code.emit();
            code.get(operand).i64_const(-1).i64_xor();
            code.local_set(local::INT);
            it.check_not_lowest();
        });
        self.case();
        self.code.emit().local_get(local::INT);
        self.replace(1, Value::Computed(Number::Int));
        Some(())
    }
}

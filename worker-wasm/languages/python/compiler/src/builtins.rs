//! Calls of the built-in functions that take or give numbers, so that those need no objects.
//!
//! The stack has the callable, then null, and then the arguments.

use std::mem::offset_of;

use crate::assembler::{Idioms, local};
use crate::cpython::definitions::{
    ABS, COS, EXP, LEN, LOG, MAX, MIN, RANDOM_FLOAT, SIN, SQRT, TANH,
};
use crate::cpython::unexported::ERRNO;
use crate::cpython::{BUILTIN_FUNCTION, BuiltinFunction, FLOAT, INT, Sized};
use crate::feedback::kind::{self, INTS, REALS};
use crate::imports::Import;
use crate::numbers::Operands;
use crate::state::{Number, Value};
use crate::translator::Translator;

/// `int` of a smaller magnitude has at most 62 bits.
const TRUNCATION_LIMIT: f64 = (1_u64 << 62) as f64;

impl Translator<'_> {
    pub(crate) fn call_builtin(&mut self) -> Option<()> {
        let (callee, count) = (self.it.site.callee as usize, self.it.argument);
        let ([last], first) = (self.state.operands(), self.state.end() - count);
        (count > 0 && self.state.value(first - 1) == Value::Null).then_some(())?;
        match (callee, count) {
            (LEN, 1) => self.call_len(last),
            // For an integer that is not negative, the result is the argument itself.
            (ABS, 1) if self.is_computed(last) || self.is_of(last, kind::FLOAT) => {
                self.call_abs(last)
            }
            (SQRT | COS | EXP | LOG | SIN | TANH, 1) if self.is_of(last, REALS) => {
                self.call_on_real(last, callee)
            }
            (MIN | MAX, 2..) => self.call_min_or_max(first, callee == MIN),
            (_, 1) if callee == INT.addr() && self.is_of(last, kind::FLOAT) => self.call_int(last),
            (_, 1) if callee == FLOAT.addr() && self.is_of(last, INTS) => self.call_float(last),
            _ => None,
        }
    }

    /// Calls `random.Random.random`, as a bound function or as a method.
    pub(crate) fn call_random(&mut self) -> Option<()> {
        (self.it.site.callee as usize == RANDOM_FLOAT).then_some(())?;
        let places = self.state.operands::<2>();
        (!self.has_stored(places[0])).then_some(())?;
        for place in places {
            self.ensure_object(place);
        }
        self.guarded(|it| {
            for place in places {
                it.emit_reference(place);
            }
            it.code.emit().call_import(Import::Random);
            it.check_library_result();
        });
        self.case();
        self.code.emit().local_get(local::FLOAT);
        self.replace(2, Value::Computed(Number::Float));
        Some(())
    }

    /// Replaces the call with the number that `compute` leaves in `INT` or `FLOAT`. That may have guards.
    fn call_known(&mut self, number: Number, compute: impl FnOnce(&mut Self)) -> Option<()> {
        let (callee, operands) = (self.it.site.callee as usize, self.it.argument + 2);
        let callable = self.state.end() - operands;
        self.ensure_object(callable);
        self.guarded(|it| {
            if callee == INT.addr() || callee == FLOAT.addr() {
                it.emit_object(callable);
            } else {
                it.check_class(callable, BUILTIN_FUNCTION.addr());
                it.check_shared(callable, 1);
                it.emit_object(callable);
                it.code.emit().load(offset_of!(BuiltinFunction, definition));
            }
            it.code.emit().word(callee).i32_ne();
            it.fail_if();
            compute(it);
        });
        self.code.emit().local_get(match number {
            Number::Int => local::INT,
            Number::Float => local::FLOAT,
        });
        self.replace(operands, Value::Computed(number));
        Some(())
    }

    fn call_len(&mut self, argument: usize) -> Option<()> {
        let class = self.class_at(argument, &[kind::LIST, kind::TUPLE, kind::STR])?;
        self.ensure_object(argument);
        self.call_known(Number::Int, |it| {
            it.check_class(argument, class);
            it.check_shared(argument, 1);
            it.case();
            it.emit_object(argument);
            let mut code = it.code.emit();
            code.load(offset_of!(Sized, length)).i64_extend_i32_u();
            code.local_set(local::INT);
        })
    }

    fn call_abs(&mut self, argument: usize) -> Option<()> {
        let number = self.number_at(argument)?;
        self.call_known(number, |it| {
            let value = it.check_number(argument, number);
            it.case();
            let mut code = it.code.emit();
            if number == Number::Float {
                code.get(value).f64_abs().local_set(local::FLOAT);
            } else {
                code.i64_const(0).get(value).i64_sub().get(value);
                code.get(value).i64_const(0).i64_lt_s().select();
                code.local_set(local::INT);
            }
        })
    }

    fn call_on_real(&mut self, argument: usize, definition: usize) -> Option<()> {
        self.call_known(Number::Float, |it| {
            let value = it.check_real(argument);
            let mut code = it.code.emit();
            if definition != SQRT {
                code.get(value).word(definition);
                code.call_import(Import::RealFunction);
                it.check_library_result();
                return it.case();
            }
            // CPython would clear it, and an old value can show.
            code.word(ERRNO.addr()).load(0);
            it.fail_if();
            it.code.emit().get(value).f64_sqrt();
            it.check_library_result();
            it.case();
        })
    }

    /// The result is one of the arguments, so none of them may have an identity yet.
    fn call_min_or_max(&mut self, first: usize, is_min: bool) -> Option<()> {
        let arguments = first..self.state.end();
        let value @ Value::Computed(number) = self.state.value(first) else {
            return None;
        };
        (arguments.clone().all(|it| self.state.value(it) == value)).then_some(())?;
        self.call_known(number, |it| {
            let best = if number == Number::Int {
                local::INT
            } else {
                local::FLOAT
            };
            for place in arguments {
                let other = it.check_number(place, number);
                let mut code = it.code.emit();
                code.get(other);
                if place > first {
                    // Of equal or unordered values, both functions return the first.
                    code.local_get(best).get(other).local_get(best);
                    match (number, is_min) {
                        (Number::Int, true) => code.i64_lt_s(),
                        (Number::Int, false) => code.i64_gt_s(),
                        (Number::Float, true) => code.f64_lt(),
                        (Number::Float, false) => code.f64_gt(),
                    };
                    code.select();
                }
                code.local_set(best);
            }
            it.case();
        })
    }

    fn call_int(&mut self, argument: usize) -> Option<()> {
        self.call_known(Number::Int, |it| {
            let value = it.check_number(argument, Number::Float);
            let mut code = it.code.emit();
            code.get(value).f64_abs().f64_const(TRUNCATION_LIMIT.into());
            code.f64_lt().i32_eqz();
            it.fail_if();
            it.case();
            let mut code = it.code.emit();
            code.get(value).i64_trunc_f64_s().local_set(local::INT);
        })
    }

    fn call_float(&mut self, argument: usize) -> Option<()> {
        self.call_known(Number::Float, |it| {
            let value = it.check_real(argument);
            it.case();
            it.code.emit().get(value).local_set(local::FLOAT);
        })
    }
}

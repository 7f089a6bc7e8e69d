//! Calls of the built-in functions that take or give numbers, so that those need no objects.
//!
//! The stack has the callable, then null, and then the arguments.

use std::mem::offset_of;

use crate::assembler::{Idioms, local};
use crate::cpython::definitions::{
    ABS, CEIL, COS, EXP, FLOOR, INT_BIT_LENGTH, LEN, LOG, LOG2, MAX, MIN, RANDOM_BITS,
    RANDOM_FLOAT, SIN, SQRT, TANH,
};
use crate::cpython::unexported::ERRNO;
use crate::cpython::{
    BUILTIN_FUNCTION, BUILTIN_METHOD, BuiltinFunction, DICT, Descriptor, FLOAT, INT, LIST, STR,
    Sized, TUPLE,
};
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
        if callee == INT_BIT_LENGTH {
            return self.call_bit_length();
        }
        (count > 0 && self.state.value(first - 1) == Value::Null).then_some(())?;
        match (callee, count) {
            (LEN, 1) => self.call_len(last),
            // For an integer that is not negative, the result is the argument itself.
            (ABS, 1) if self.is_computed(last) || self.is_of(last, kind::FLOAT) => {
                self.call_abs(last)
            }
            (SQRT | COS | EXP | LOG | LOG2 | SIN | TANH, 1) if self.is_of(last, REALS) => {
                self.call_on_real(last, callee)
            }
            (FLOOR | CEIL, 1) if self.is_of(last, kind::FLOAT) => self.call_int(last),
            (MIN | MAX, 2..) => self.call_min_or_max(first, callee == MIN),
            (_, 1) if callee == INT.addr() && self.is_of(last, kind::FLOAT) => self.call_int(last),
            (_, 1) if callee == FLOAT.addr() && self.is_of(last, INTS) => self.call_float(last),
            _ => None,
        }
    }

    /// Calls `random` or `getrandbits` of `random.Random`, as a bound function or as a method.
    pub(crate) fn call_random(&mut self) -> Option<()> {
        let ([last], count) = (self.state.operands(), self.it.argument);
        let number = match (self.it.site.callee as usize, count) {
            (RANDOM_FLOAT, 0) => Number::Float,
            (RANDOM_BITS, 1) if self.is_of(last, INTS) && !self.it.site.often_leaves() => {
                Number::Int
            }
            _ => return None,
        };
        let places = [last - count - 1, last - count];
        for place in places {
            self.ensure_object(place);
        }
        self.guarded(|it| {
            for place in places {
                it.check_shared(place, 1);
            }
            let bits = (count > 0).then(|| it.check_number(last, Number::Int));
            for place in places {
                it.emit_reference(place);
            }
            let mut code = it.code.emit();
            let Some(bits) = bits else {
                code.call_import(Import::RANDOM);
                it.check_library_result();
                return it.case();
            };
            code.get(bits)
                .call_import(Import::RANDOM_BITS)
                .local_tee(local::INT);
            code.i64_const(0).i64_lt_s();
            it.fail_if();
            it.case();
        });
        self.conclude_call(number);
        Some(())
    }

    /// Replaces the call's operands with the number in `INT` or `FLOAT`.
    fn conclude_call(&mut self, number: Number) {
        self.code.emit().local_get(match number {
            Number::Int => local::INT,
            Number::Float => local::FLOAT,
        });
        self.replace(self.it.argument + 2, Value::Computed(number));
    }

    /// The method is shared, because the class `int` has it too.
    fn call_bit_length(&mut self) -> Option<()> {
        let [method, owner] = self.state.operands();
        (self.it.argument == 0 && self.is_of(owner, INTS)).then_some(())?;
        (self.state.value(owner) != Value::Null).then_some(())?;
        self.ensure_object(method);
        let value = self.guarded(|it| {
            it.check_class(method, BUILTIN_METHOD.addr());
            it.emit_object(method);
            it.code
                .emit()
                .load(offset_of!(Descriptor, definition))
                .word(INT_BIT_LENGTH)
                .i32_ne();
            it.fail_if();
            it.check_number(owner, Number::Int)
        });
        self.case();
        let mut code = self.code.emit();
        code.i64_const(i64::BITS.into())
            .i64_const(0)
            .get(value)
            .i64_sub()
            .get(value);
        code.get(value)
            .i64_const(0)
            .i64_lt_s()
            .select()
            .i64_clz()
            .i64_sub()
            .local_set(local::INT);
        self.conclude_call(Number::Int);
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
        self.conclude_call(number);
        Some(())
    }

    fn call_len(&mut self, argument: usize) -> Option<()> {
        let kinds = self.kinds_at(argument);
        self.is_of(argument, kind::LIST | kind::TUPLE | kind::STR | kind::DICT)
            .then_some(())?;
        self.ensure_object(argument);
        self.call_known(Number::Int, |it| {
            let classes = [
                (kind::LIST, LIST),
                (kind::TUPLE, TUPLE),
                (kind::STR, STR),
                (kind::DICT, DICT),
            ];
            it.code.emit().i32_const(1);
            for (_, class) in classes.into_iter().filter(|it| it.0 & kinds != 0) {
                it.emit_object(argument);
                it.code
                    .emit()
                    .load_class()
                    .word(class.addr())
                    .i32_ne()
                    .i32_and();
            }
            it.fail_if();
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
                code.call_import(Import::REAL_FUNCTION);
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

    /// Calls `int`, `math.floor` or `math.ceil` with a float.
    fn call_int(&mut self, argument: usize) -> Option<()> {
        self.call_known(Number::Int, |it| {
            let value = it.check_number(argument, Number::Float);
            let mut code = it.code.emit();
            code.get(value).f64_abs().f64_const(TRUNCATION_LIMIT.into());
            code.f64_lt().i32_eqz();
            it.fail_if();
            it.case();
            let mut code = it.code.emit();
            match it.it.site.callee as usize {
                FLOOR => code.get(value).f64_floor(),
                CEIL => code.get(value).f64_ceil(),
                _ => code.get(value),
            };
            code.i64_trunc_f64_s().local_set(local::INT);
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

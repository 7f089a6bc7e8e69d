//! Comparisons, truth tests and conditional jumps.

use std::mem::offset_of;

use crate::assembler::{Idioms, local};
use crate::cpython::{BOOL, FALSE, LIST, NONE, STR, Sized, TRUE, TUPLE};
use crate::feedback::kind::{self, INTS, REALS};
use crate::numbers::{Operand, Operands};
use crate::stack::uncounted;
use crate::state::{Number, Value};
use crate::translator::Translator;

/// `COMPARE_OP` has the index of `<`, `<=`, `==`, `!=`, `>` or `>=` above these bits.
const COMPARISON_FLAG_BITS: usize = 5;

impl Translator<'_> {
    pub(crate) fn compare_numbers(&mut self) -> Option<()> {
        let places @ [left, right] = self.state.operands::<2>();
        (self.is_of(left, REALS) && self.is_of(right, REALS)).then_some(())?;
        let are_ints = self.is_of(left, INTS) && self.is_of(right, INTS);
        let [left, right] = self.guarded(|it| match are_ints {
            true => places.map(|place| it.check_number(place, Number::Int)),
            false => places.map(|place| it.check_real(place)),
        });
        self.case();
        let mut code = self.code.emit();
        code.get(left).get(right);
        match (self.it.argument >> COMPARISON_FLAG_BITS, are_ints) {
            (0, true) => code.i64_lt_s(),
            (1, true) => code.i64_le_s(),
            (2, true) => code.i64_eq(),
            (3, true) => code.i64_ne(),
            (4, true) => code.i64_gt_s(),
            (_, true) => code.i64_ge_s(),
            (0, false) => code.f64_lt(),
            (1, false) => code.f64_le(),
            (2, false) => code.f64_eq(),
            (3, false) => code.f64_ne(),
            (4, false) => code.f64_gt(),
            (_, false) => code.f64_ge(),
        };
        self.replace(2, Value::Bool);
        Some(())
    }

    pub(crate) fn compare_identities(&mut self) -> Option<()> {
        let places = self.state.operands::<2>();
        (!places.iter().any(|it| self.is_temporary(*it))).then_some(())?;
        for place in places {
            self.ensure_object(place);
        }
        let stored = places.map(|it| usize::from(self.state.value(it) == Value::Stored));
        self.guarded(|it| places.map(|place| it.check_shared(place, stored.iter().sum())));
        self.case();
        for place in places {
            self.emit_object(place);
        }
        let mut code = self.code.emit();
        match self.it.argument {
            0 => code.i32_eq(),
            _ => code.i32_ne(),
        };
        self.replace(2, Value::Bool);
        Some(())
    }

    pub(crate) fn test_truth(&mut self) -> Option<()> {
        let [top] = self.state.operands();
        if self.state.value(top) == Value::Bool {
            return Some(());
        }
        if let Some(number) = self.number_at(top) {
            let operand = self.guarded(|it| it.check_number(top, number));
            self.case();
            self.emit_truth(operand, number);
        } else {
            let class = self.class_at(top, &[kind::BOOL, kind::LIST, kind::TUPLE, kind::STR])?;
            self.ensure_object(top);
            self.guarded(|it| {
                it.check_class(top, class);
                it.check_shared(top, 1);
            });
            self.case();
            self.emit_object(top);
            let mut code = self.code.emit();
            match class == BOOL.addr() {
                true => code.word(TRUE.addr()).i32_eq(),
                false => code.load(offset_of!(Sized, length)).i32_const(0).i32_ne(),
            };
        }
        self.replace(1, Value::Bool);
        Some(())
    }

    pub(crate) fn emit_truth(&mut self, operand: Operand, number: Number) {
        let mut code = self.code.emit();
        match number {
            Number::Int => code.get(operand).i64_const(0).i64_ne(),
            Number::Float => code.get(operand).f64_const(0.0.into()).f64_ne(),
        };
    }

    /// Returns the class of an operand that has always had the same one of these kinds.
    pub(crate) fn class_at(&self, place: usize, kinds: &[u16]) -> Option<usize> {
        let class = match *kinds.iter().find(|it| **it == self.kinds_at(place))? {
            kind::BOOL => BOOL,
            kind::LIST => LIST,
            kind::TUPLE => TUPLE,
            kind::STR => STR,
            _ => return None,
        };
        Some(class.addr())
    }

    /// Removes the top of the stack, which is a boolean, and pushes whether it is `value`.
    fn pop_boolean(&mut self, value: bool) {
        let [top] = self.state.operands();
        if self.state.value(top) == Value::Bool {
            let local = self.local_at(top).expect("a boolean is in a local");
            self.code.emit().local_get(local);
            if !value {
                self.code.emit().i32_eqz();
            }
        } else {
            self.case();
            self.ensure_object(top);
            self.emit_reference(top);
            let wanted = uncounted(if value { TRUE } else { FALSE });
            self.code.emit().word(wanted).i32_eq();
        }
        // Both booleans are immortal.
        self.state.stack.pop();
    }

    pub(crate) fn invert_boolean(&mut self) {
        self.case();
        self.pop_boolean(false);
        self.push_local(Value::Bool);
    }

    pub(crate) fn jump_if_boolean(&mut self, value: bool) {
        self.pop_boolean(value);
        self.divert_if(Self::jump_to_target);
    }

    pub(crate) fn jump_if_none(&mut self, jumps_for_none: bool) {
        let [top] = self.state.operands();
        match self.state.value(top) {
            // A marker is not `None` either.
            Value::Variable { index, .. } => drop(self.code.emit().load_place(index)),
            _ => {
                self.ensure_object(top);
                self.emit_reference(top);
            }
        }
        let mut code = self.code.emit();
        code.word(uncounted(NONE));
        match jumps_for_none {
            true => code.i32_eq(),
            false => code.i32_ne(),
        };
        code.local_set(local::INDEX);
        self.pop_top();
        self.case();
        self.code.emit().local_get(local::INDEX);
        self.divert_if(Self::jump_to_target);
    }
}

//! Local variables, cells and constants.
//!
//! A variable that is assigned a computed number gets a marker in the frame, and has the number in its local. It is
//! boxed in place when anything needs its object, so the number has one identity from then on.

use std::mem::offset_of;

use crate::assembler::{Idioms, Label, local, offset_of_place};
use crate::cpython::{Cell, RUNTIME, Runtime, SmallInt};
use crate::stack::NULL;
use crate::state::{Facts, Number, Value};
use crate::translator::Translator;

/// `Runtime::small_ints` starts at -5.
const NEGATIVE_SMALL_INTS: usize = 5;

impl Translator<'_> {
    pub(crate) fn load_small_int(&mut self) {
        let first = RUNTIME.addr() + offset_of!(Runtime, small_ints);
        let index = NEGATIVE_SMALL_INTS + self.it.argument;
        self.push(Value::Constant(first + index * size_of::<SmallInt>()));
    }

    pub(crate) fn load_variables(&mut self, indices: &[usize], is_borrowed: bool) {
        for &index in indices {
            self.push(Value::Variable { index, is_borrowed });
        }
    }

    pub(crate) fn load_variable_if_bound(&mut self) {
        let index = self.it.argument;
        self.guarded(|it| {
            it.code.emit().load_place(index).word(NULL).i32_eq();
            it.fail_if();
        });
        self.case();
        self.load_variables(&[index], false);
    }

    pub(crate) fn load_variable_and_clear(&mut self) {
        let index = self.it.argument;
        self.detach_from(index);
        self.box_variable(index);
        let mut code = self.code.emit();
        code.local_get(local::FRAME).load_place(index);
        code.store(offset_of_place(self.state.end()));
        self.case();
        self.push(Value::Stored);
        self.unbind(index);
    }

    /// A step does the work, and must find the variable's object.
    pub(crate) fn make_cell(&mut self) {
        let index = self.it.argument;
        self.store_stack();
        self.box_variable(index);
        self.call_step();
        self.state.variables[index] = Facts::of_object();
        self.follow();
    }

    pub(crate) fn load_from_cell(&mut self) {
        let index = self.it.argument;
        self.load_content(|it| {
            it.code.emit().load_place(index).untag();
        });
    }

    /// Pushes the content of the cell that `emit_cell` puts on WebAssembly's stack.
    pub(crate) fn load_content(&mut self, emit_cell: impl FnOnce(&mut Self)) {
        self.guarded(|it| {
            emit_cell(it);
            let mut code = it.code.emit();
            code.load(offset_of!(Cell, content));
            code.local_tee(local::POINTER).i32_eqz();
            it.fail_if();
        });
        self.case();
        self.code.emit().local_get(local::POINTER);
        self.push_local(Value::Peeked);
    }

    /// Moves the top of the stack into the first variable, and so on.
    pub(crate) fn store_variables(&mut self, indices: &[usize]) {
        if let [first, second] = *indices
            && first == second
        {
            return self.exit(crate::feedback::exit::TO_CPYTHON);
        }
        for (number, &index) in indices.iter().enumerate() {
            self.detach_from(index);
            if self.state.variables[index].is_unboxed != Some(true) {
                self.store_where(|it| it == Value::Peeked);
                self.guarded(|it| it.release_or_fail(index));
                // The next guard may exit, and the instruction then starts again.
                if number + 1 < indices.len() {
                    self.unbind(index);
                }
            }
        }
        for &index in indices {
            self.assign(index);
        }
    }

    /// Stores the values that would change with a variable.
    fn detach_from(&mut self, variable: usize) {
        self.store_where(|it| matches!(it, Value::Variable { index, .. } if index == variable));
    }

    fn unbind(&mut self, index: usize) {
        self.set_in_frame(index, NULL);
        self.state.variables[index] = Facts::of_object();
    }

    fn set_in_frame(&mut self, index: usize, word: usize) {
        let mut code = self.code.emit();
        code.local_get(local::FRAME).word(word);
        code.store(offset_of_place(index));
    }

    /// Moves the top of the stack into a variable that holds no reference.
    fn assign(&mut self, index: usize) {
        let [top] = self.state.operands();
        let mut facts = Facts::of_object();
        if let Value::Computed(number) = self.state.value(top) {
            self.case();
            let [from, to] = [top, index].map(|it| self.code.local_of(it, number.value_type()));
            self.code.emit().local_get(from).local_set(to);
            self.set_in_frame(index, number.marker());
            self.has_learnt |= self.lessons.unboxed.insert((index, number.marker()));
            (facts.number, facts.is_unboxed) = (Some(number), Some(true));
        } else {
            self.case();
            self.move_into(top, index);
        }
        self.state.variables[index] = facts;
        self.state.stack.pop();
    }

    /// Returns whether the frame may have the marker of this kind of number in a variable.
    pub(crate) fn may_be_unboxed(&self, index: usize, number: Number) -> bool {
        let facts = self.state.variables[index];
        self.lessons.unboxed.contains(&(index, number.marker()))
            && facts.is_unboxed != Some(false)
            && facts.number.is_none_or(|it| it == number)
    }

    pub(crate) fn box_variable(&mut self, index: usize) {
        let facts = self.state.variables[index];
        if let (Some(true), Some(number)) = (facts.is_unboxed, facts.number) {
            self.box_in_place(index, number);
        } else {
            for number in Number::ALL {
                if self.may_be_unboxed(index, number) {
                    self.box_if_marked(index, number);
                }
            }
        }
        self.state.variables[index].is_unboxed = Some(false);
    }

    pub(crate) fn box_if_marked(&mut self, index: usize, number: Number) {
        if self.lessons.unboxed.contains(&(index, number.marker())) {
            let mut code = self.code.emit();
            code.load_place(index).word(number.marker()).i32_eq();
            self.code.open_if();
            self.box_in_place(index, number);
            self.code.close(Label::Unnamed);
        }
    }

    fn box_in_place(&mut self, index: usize, number: Number) {
        let local = self.code.local_of(index, number.value_type());
        self.code.emit().local_get(local::FRAME);
        self.emit_box(local, number);
        self.code.emit().store(offset_of_place(index));
    }
}

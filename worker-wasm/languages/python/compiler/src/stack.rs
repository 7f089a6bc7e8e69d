//! The evaluation stack: storing its values with CPython's reference counts, releasing them, and moving them.

use std::mem::offset_of;

use wasm_encoder::{BlockType, ValType};

use crate::assembler::{Idioms, Label, local, offset_of_place};
use crate::cpython::{FALSE, IMMORTAL, Object, TRUE};
use crate::host;
use crate::imports::Import;
use crate::state::Value;
use crate::translator::Translator;

pub(crate) const COUNT: usize = offset_of!(Object, count);
pub(crate) const NULL: usize = 1;

/// Returns the `StackRef` of an immortal object.
pub(crate) fn uncounted(object: *mut Object) -> usize {
    object.addr() | 1
}

impl Translator<'_> {
    pub(crate) fn push(&mut self, value: Value) {
        self.state.stack.push(value);
    }

    /// Pushes a value that is on WebAssembly's stack, and belongs into a local.
    pub(crate) fn push_local(&mut self, value: Value) {
        self.push(value);
        let [place] = self.state.operands();
        let local = self.local_at(place).expect("the value is in a local");
        self.code.emit().local_set(local);
    }

    /// Returns the local that has the value at `place`, if one has.
    pub(crate) fn local_at(&mut self, place: usize) -> Option<u32> {
        let kind = match self.state.value(place) {
            Value::Peeked | Value::Bool => ValType::I32,
            Value::Computed(number) => number.value_type(),
            _ => return None,
        };
        Some(self.code.local_of(place, kind))
    }

    /// Returns whether any value from the place `first` on is in the frame.
    pub(crate) fn has_stored(&self, first: usize) -> bool {
        (first..self.state.end()).any(|it| self.state.value(it) == Value::Stored)
    }

    pub(crate) fn store_stack(&mut self) {
        self.store_where(|_| true);
    }

    pub(crate) fn store_where(&mut self, is_due: impl Fn(Value) -> bool) {
        for place in self.state.variables.len()..self.state.end() {
            if is_due(self.state.value(place)) {
                self.store(place);
            }
        }
    }

    /// Puts a value into the frame, as CPython would have.
    pub(crate) fn store(&mut self, place: usize) {
        if let Some(inlined) = &mut self.inlined {
            inlined.has_stored |= place >= inlined.variables;
        }
        if self.state.value(place) != Value::Stored {
            self.move_into(place, place);
            self.state.set(place, Value::Stored);
        }
    }

    /// Moves the value at `place` into the frame's slot `to`, and counts its reference.
    pub(crate) fn move_into(&mut self, place: usize, to: usize) {
        let value = self.state.value(place);
        if let Value::Variable { index, .. } = value {
            self.box_variable(index);
        }
        self.code.emit().local_get(local::FRAME);
        match value {
            Value::Computed(number) => {
                let local = self.code.local_of(place, number.value_type());
                self.emit_box(local, number);
            }
            Value::Constant(object) if (host::word(object + COUNT) as i32) < IMMORTAL => {
                self.emit_new_reference(place);
            }
            Value::Peeked => self.emit_new_reference(place),
            Value::Variable {
                index,
                is_borrowed: false,
            } => {
                self.code.emit().load_place(index);
                self.emit_duplicate();
            }
            _ => self.emit_reference(place),
        }
        self.code.emit().store(offset_of_place(to));
    }

    /// Gives a value an object, so that `emit_reference` and `emit_object` can take it. Guards must come after this.
    pub(crate) fn ensure_object(&mut self, place: usize) {
        match self.state.value(place) {
            Value::Variable { index, .. } => self.box_variable(index),
            Value::Computed(_) => self.store(place),
            _ => {}
        }
    }

    /// Pushes a value's own `StackRef` if it is stored, and otherwise one that is borrowed.
    pub(crate) fn emit_reference(&mut self, place: usize) {
        let (value, local) = (self.state.value(place), self.local_at(place));
        let mut code = self.code.emit();
        match (value, local) {
            (Value::Stored, _) => code.load_place(place),
            (Value::Null, _) => code.word(NULL),
            (Value::Constant(object), _) => code.word(object | 1),
            (Value::Variable { index, .. }, _) => {
                assert!(self.state.variables[index].is_unboxed == Some(false));
                code.load_place(index).tag()
            }
            (Value::Peeked, Some(local)) => code.local_get(local).tag(),
            (Value::Bool, Some(local)) => {
                code.word(uncounted(TRUE)).word(uncounted(FALSE));
                code.local_get(local).select()
            }
            _ => unreachable!("the value has no object"),
        };
    }

    pub(crate) fn emit_object(&mut self, place: usize) {
        match (self.state.value(place), self.local_at(place)) {
            (Value::Constant(object), _) => drop(self.code.emit().word(object)),
            (Value::Peeked, Some(local)) => drop(self.code.emit().local_get(local)),
            _ => {
                self.emit_reference(place);
                self.code.emit().untag();
            }
        }
    }

    pub(crate) fn emit_new_reference(&mut self, place: usize) {
        self.emit_object(place);
        let mut code = self.code.emit();
        code.local_tee(local::REFERENCE).load_count();
        code.i32_const(IMMORTAL).i32_lt_s();
        code.if_(BlockType::Result(ValType::I32));
        code.add_to(local::REFERENCE, COUNT, 1);
        code.local_get(local::REFERENCE);
        code.else_().local_get(local::REFERENCE).tag().end();
    }

    /// Counts the `StackRef` on WebAssembly's stack once more, if it is counted.
    fn emit_duplicate(&mut self) {
        let mut code = self.code.emit();
        code.local_tee(local::REFERENCE).is_counted();
        code.if_(BlockType::Empty);
        code.add_to(local::REFERENCE, COUNT, 1).end();
        code.local_get(local::REFERENCE);
    }

    /// Guards that an object has exactly this class.
    pub(crate) fn check_class(&mut self, place: usize, class: usize) {
        let facts = self.state.facts_at(place);
        if facts.is_none_or(|it| it.class.replace(class) != Some(class)) {
            self.emit_object(place);
            self.code.emit().load_class().word(class).i32_ne();
            self.fail_if();
        }
    }

    /// Guards that an operand outlives the release of `references` to it, so that `discard` frees nothing.
    pub(crate) fn check_shared(&mut self, place: usize, references: usize) {
        if self.state.value(place) == Value::Stored {
            self.code.emit().load_place(place);
            self.if_counted(|it| {
                let mut code = it.code.emit();
                code.local_get(local::REFERENCE).load_count();
                code.word(references).i32_le_u();
                it.fail_if();
            });
        }
    }

    /// Emits `body` for the case that the `StackRef` on WebAssembly's stack, and then in `REFERENCE`, is counted.
    pub(crate) fn if_counted(&mut self, body: impl FnOnce(&mut Self)) {
        self.code.emit().local_tee(local::REFERENCE).is_counted();
        self.code.open_if();
        body(self);
        self.code.close(Label::Unnamed);
    }

    /// Gives up the reference in a slot of the frame. `conclude` takes whether the object, if it had to, could be freed.
    fn release(&mut self, place: usize, conclude: impl FnOnce(&mut Self)) {
        self.release_with(place, |it| {
            it.code
                .emit()
                .local_get(local::REFERENCE)
                .call_import(Import::FREE);
            conclude(it);
        });
    }

    /// `free` takes the object in `REFERENCE`, if this is its last reference.
    fn release_with(&mut self, place: usize, free: impl FnOnce(&mut Self)) {
        self.code.emit().load_place(place);
        self.if_counted(|it| {
            let mut code = it.code.emit();
            code.local_get(local::REFERENCE).load_count();
            code.i32_const(1).i32_ne();
            it.code.open_if();
            it.code.emit().add_to(local::REFERENCE, COUNT, -1).else_();
            free(it);
            it.code.close(Label::Unnamed);
        });
    }

    /// Gives up a reference to any object, as an instruction's last guard. No value may be peeked.
    pub(crate) fn release_or_fail(&mut self, place: usize) {
        assert!(!self.state.stack.contains(&Value::Peeked));
        self.release(place, |it| {
            it.code.emit().i32_eqz();
            it.fail_if();
        });
    }

    /// Releases a variable that may be unboxed, and empties it.
    pub(crate) fn clear_or_fail(&mut self, index: usize) {
        self.release_or_fail(index);
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .word(NULL)
            .store(offset_of_place(index));
    }

    /// Removes operands, each of which is a number or has passed `check_shared`.
    pub(crate) fn discard(&mut self, count: usize) {
        for _ in 0..count {
            let [place] = self.state.operands();
            let number = self.stored_numbers.iter().find(|it| it.0 == place);
            match (self.state.stack.pop(), number) {
                (Some(Value::Stored), Some(&(_, number))) => {
                    self.release_with(place, |it| it.recycle(number))
                }
                (Some(Value::Stored), None) => self.release(place, |it| _ = it.code.emit().drop()),
                _ => {}
            }
        }
    }

    /// Replaces operands as `discard` does, with a value that is on WebAssembly's stack.
    pub(crate) fn replace(&mut self, count: usize, result: Value) {
        self.discard(count);
        self.push_local(result);
    }

    pub(crate) fn pop_top(&mut self) {
        let [top] = self.state.operands();
        if self.state.value(top) == Value::Stored {
            self.store_where(|it| it == Value::Peeked);
            self.guarded(|it| it.release_or_fail(top));
            self.case();
        }
        self.state.stack.pop();
    }

    pub(crate) fn copy(&mut self) {
        let place = self.state.end() - self.it.argument;
        // Both must be the same object.
        if let Value::Computed(_) = self.state.value(place) {
            self.case();
            self.store(place);
        }
        let value = self.state.value(place);
        if let Some(local) = self.local_at(place) {
            self.case();
            self.code.emit().local_get(local);
            return self.push_local(value);
        }
        if value == Value::Stored {
            self.code.emit().local_get(local::FRAME).load_place(place);
            self.emit_duplicate();
            self.code.emit().store(offset_of_place(self.state.end()));
        }
        self.push(value);
    }

    pub(crate) fn swap(&mut self) {
        let [top] = self.state.operands();
        self.exchange(top + 1 - self.it.argument, top);
    }

    pub(crate) fn exchange(&mut self, one: usize, other: usize) {
        let values = [one, other].map(|it| self.state.value(it));
        for from in [one, other] {
            if let Some(local) = self.local_at(from) {
                self.code.emit().local_get(local);
            } else if self.state.value(from) == Value::Stored {
                self.code.emit().local_get(local::FRAME).load_place(from);
            }
        }
        for (to, value) in [(one, values[1]), (other, values[0])] {
            self.state.set(to, value);
            if let Some(local) = self.local_at(to) {
                self.code.emit().local_set(local);
            } else if value == Value::Stored {
                self.code.emit().store(offset_of_place(to));
            }
        }
    }
}

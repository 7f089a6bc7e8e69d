//! Items of lists and tuples, and the steps of loops.

use std::mem::offset_of;

use crate::assembler::{Idioms, local};
use crate::cpython::{
    LIST, LIST_ITERATOR, List, RANGE_ITERATOR, RangeIterator, SequenceIterator, Sized, TUPLE,
    TUPLE_ITERATOR, Tuple,
};
use crate::feedback::kind::{self, INTS, REALS};
use crate::feedback::{Gain, exit};
use crate::imports::Import;
use crate::numbers::Operands;
use crate::state::{Number, Value};
use crate::translator::Translator;

const LENGTH: usize = offset_of!(Sized, length);
const ITEM_BYTES: usize = 4;
/// More items are unpacked by the fast loop, since each would need a local.
const MAX_UNPACKED: usize = 8;

impl Translator<'_> {
    /// Turns the sequence on WebAssembly's stack into the address of its items.
    fn emit_items(&mut self, class: usize) {
        let mut code = self.code.emit();
        match class == LIST.addr() {
            true => code.load(offset_of!(List, items)),
            false => code.word(offset_of!(Tuple, items)).i32_add(),
        };
    }

    /// Turns the sequence on WebAssembly's stack into the address of its item at `INDEX`.
    fn emit_slot(&mut self, class: usize) {
        self.emit_items(class);
        let mut code = self.code.emit();
        code.local_get(local::INDEX).word(ITEM_BYTES);
        code.i32_mul().i32_add();
    }

    /// Guards that a sequence has an item at an index, which may count from the end. Pushes that item's address.
    fn check_item(&mut self, sequence: usize, class: usize, index: usize) {
        self.check_class(sequence, class);
        self.check_shared(sequence, 1);
        let index = self.check_number(index, Number::Int);
        self.emit_object(sequence);
        let mut code = self.code.emit();
        code.local_tee(local::POINTER).load(LENGTH);
        code.i64_extend_i32_u().local_tee(local::INT);
        code.get(index).i64_const(63).i64_shr_s();
        code.local_get(local::INT).i64_and().get(index).i64_add();
        code.local_tee(local::INT).i64_le_u();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::INT).i32_wrap_i64();
        code.local_set(local::INDEX).local_get(local::POINTER);
        self.emit_slot(class);
    }

    pub(crate) fn load_item(&mut self) -> Option<()> {
        let [sequence, index] = self.state.operands();
        let class = self.class_at(sequence, &[kind::LIST, kind::TUPLE])?;
        self.is_of(index, INTS).then_some(())?;
        self.ensure_object(sequence);
        self.guarded(|it| {
            it.check_item(sequence, class, index);
            it.code.emit().load(0).local_set(local::POINTER);
        });
        self.case();
        self.code.emit().local_get(local::POINTER);
        self.replace(2, Value::Peeked);
        Some(())
    }

    pub(crate) fn store_item(&mut self) -> Option<()> {
        let [value, list, index] = self.state.operands();
        let class = self.class_at(list, &[kind::LIST])?;
        self.is_of(index, INTS).then_some(())?;
        self.prepare_replacement(value)?;
        self.ensure_object(list);
        self.guarded(|it| {
            it.check_item(list, class, index);
            it.replace_or_fail(value);
        });
        self.case();
        self.discard(2);
        self.state.stack.pop();
        Some(())
    }

    /// Prepares `replace_or_fail`. That frees no container, and what a value replaces is mostly of its own kind.
    pub(crate) fn prepare_replacement(&mut self, value: usize) -> Option<()> {
        (self.is_of(value, REALS | kind::BOOL | kind::STR | kind::TEMPORARY)).then_some(())?;
        for place in self.state.variables.len()..value {
            if self.state.value(place) == Value::Peeked {
                self.store(place);
            }
        }
        if !self.is_computed(value) {
            self.ensure_object(value);
        }
        Some(())
    }

    /// Moves a value into the slot whose address is on WebAssembly's stack, as an instruction's last guard.
    pub(crate) fn replace_or_fail(&mut self, value: usize) {
        let function = match self.state.value(value) {
            Value::Computed(number) => {
                let local = self.code.local_of(value, number.value_type());
                self.code.emit().local_get(local);
                match number {
                    Number::Int => Import::StoreInt,
                    Number::Float => Import::StoreFloat,
                }
            }
            _ => {
                self.emit_reference(value);
                Import::Store
            }
        };
        self.code.emit().call_import(function).i32_eqz();
        self.fail_if();
    }

    /// A stored tuple is mostly a new one, whose items the fast loop can move.
    pub(crate) fn unpack(&mut self) -> Option<()> {
        let ([top], count) = (self.state.operands(), self.it.argument);
        let class = self.class_at(top, &[kind::LIST, kind::TUPLE])?;
        (self.state.value(top) != Value::Stored && count <= MAX_UNPACKED).then_some(())?;
        self.ensure_object(top);
        self.guarded(|it| {
            it.check_class(top, class);
            it.emit_object(top);
            it.code.emit().load(LENGTH).word(count).i32_ne();
            it.fail_if();
        });
        self.case();
        self.emit_object(top);
        self.emit_items(class);
        self.code.emit().local_set(local::POINTER);
        self.discard(1);
        for index in (0..count).rev() {
            let mut code = self.code.emit();
            code.local_get(local::POINTER).load(index * ITEM_BYTES);
            self.push_local(Value::Peeked);
        }
        Some(())
    }

    pub(crate) fn next_item(&mut self) -> Option<()> {
        let [top] = self.state.operands();
        let (iterator, sequence) = match self.kinds_at(top) {
            kinds if kinds & !kind::TEMPORARY == kind::KEEPING_ITERATOR => {
                return self.next_kept_item();
            }
            kind::RANGE_ITERATOR => (RANGE_ITERATOR, None),
            kind::LIST_ITERATOR => (LIST_ITERATOR, Some(LIST)),
            kind::TUPLE_ITERATOR => (TUPLE_ITERATOR, Some(TUPLE)),
            _ => return None,
        };
        self.store_stack();
        self.guarded(|it| it.check_class(top, iterator.addr()));
        self.emit_object(top);
        self.code.emit().local_set(local::POINTER);
        match sequence {
            Some(class) => self.next_of_sequence(class.addr()),
            None => self.next_of_range(),
        }
        Some(())
    }

    /// The item is mostly a tuple that is unpacked at once, and so never needs a reference of its own.
    fn next_kept_item(&mut self) -> Option<()> {
        (!self.it.mostly_leaves()).then_some(())?;
        let [top] = self.state.operands();
        self.store_stack();
        self.emit_object(top);
        let mut code = self.code.emit();
        code.call_import(Import::NextItem)
            .local_tee(local::POINTER)
            .i32_eqz();
        // Each loop ends in this way, so it is no failure.
        self.divert_if(|it| it.exit(exit::TO_STEP));
        self.count(Gain::Call);
        self.case();
        self.code.emit().local_get(local::POINTER);
        self.push_local(Value::Peeked);
        Some(())
    }

    fn next_of_range(&mut self) {
        const NEXT: usize = offset_of!(RangeIterator, next);
        const REMAINING: usize = offset_of!(RangeIterator, remaining);
        let mut code = self.code.emit();
        code.local_get(local::POINTER).load(REMAINING);
        code.i32_const(0).i32_le_s();
        self.divert_if(Self::jump_to_target);
        self.case();
        let mut code = self.code.emit();
        code.add_to(local::POINTER, REMAINING, -1);
        code.local_get(local::POINTER).local_get(local::POINTER);
        code.load(NEXT).local_tee(local::INDEX);
        code.local_get(local::POINTER)
            .load(offset_of!(RangeIterator, step));
        code.i32_add().store(NEXT);
        code.local_get(local::INDEX).i64_extend_i32_s();
        self.push_local(Value::Computed(Number::Int));
    }

    fn next_of_sequence(&mut self, class: usize) {
        const POSITION: usize = offset_of!(SequenceIterator, index);
        const SEQUENCE: usize = offset_of!(SequenceIterator, sequence);
        let mut code = self.code.emit();
        code.local_get(local::POINTER).load(POSITION);
        code.local_tee(local::INDEX).local_get(local::POINTER);
        code.load(SEQUENCE).load(LENGTH).i32_ge_u();
        // The iterator releases its sequence at the end. If it has done so, that length has meant nothing.
        code.local_get(local::POINTER).load(SEQUENCE).i32_eqz();
        code.i32_or();
        self.divert_if(|it| {
            it.call_step();
            it.follow_step_to_target();
        });
        self.case();
        let mut code = self.code.emit();
        code.add_to(local::POINTER, POSITION, 1);
        code.local_get(local::POINTER).load(SEQUENCE);
        self.emit_slot(class);
        self.code.emit().load(0);
        self.push_local(Value::Peeked);
    }
}

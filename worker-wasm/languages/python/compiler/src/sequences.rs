//! Items of lists, tuples and ASCII strings.

use std::mem::offset_of;

use crate::assembler::{Idioms, at, local};
use crate::cpython::{Character, LIST, List, RUNTIME, Runtime, STR, Sized, Str, Tuple};
use crate::feedback::kind::{self, INTS, REALS};
use crate::imports::Import;
use crate::numbers::Operands;
use crate::state::{Number, Value};
use crate::translator::Translator;

pub(crate) const LENGTH: usize = offset_of!(Sized, length);
pub(crate) const ITEM_BYTES: usize = 4;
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

    /// Turns the sequence on WebAssembly's stack into its item at `INDEX`. A string must have only ASCII characters.
    pub(crate) fn emit_item(&mut self, class: usize) {
        if class != STR.addr() {
            self.emit_slot(class);
            self.code.emit().load(0);
            return;
        }
        let characters = RUNTIME.addr() + offset_of!(Runtime, characters);
        let mut code = self.code.emit();
        code.local_get(local::INDEX)
            .i32_add()
            .i32_load8_u(at(offset_of!(Str, ascii)));
        code.word(size_of::<Character>())
            .i32_mul()
            .word(characters)
            .i32_add();
    }

    /// Guards that a sequence has an item at an index, which may count from the end. Pushes the sequence, and sets `INDEX`.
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
    }

    pub(crate) fn load_item(&mut self) -> Option<()> {
        let [sequence, index] = self.state.operands();
        let class = self.class_at(sequence, &[kind::LIST, kind::TUPLE, kind::STR])?;
        (class != STR.addr() || !self.it.site.often_leaves()).then_some(())?;
        self.is_of(index, INTS).then_some(())?;
        self.ensure_object(sequence);
        self.guarded(|it| {
            if class == STR.addr() {
                it.check_class(sequence, class);
                it.emit_object(sequence);
                let (mut code, ascii) = (it.code.emit(), Str::COMPACT_ASCII as usize);
                code.load(offset_of!(Str, state))
                    .word(ascii)
                    .i32_and()
                    .word(ascii)
                    .i32_ne();
                it.fail_if();
                it.case();
            }
            it.check_item(sequence, class, index);
            it.emit_item(class);
            it.code.emit().local_set(local::POINTER);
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
            it.emit_slot(class);
            it.replace_or_fail(value);
        });
        self.case();
        self.discard(2);
        self.state.stack.pop();
        Some(())
    }

    /// Prepares `replace_or_fail`. That frees no container, and a new container mostly replaces one that was new.
    pub(crate) fn prepare_replacement(&mut self, value: usize) -> Option<()> {
        let is_leaf = self.is_of(value, REALS | kind::BOOL | kind::STR | kind::TEMPORARY);
        (is_leaf || !self.is_temporary(value) && self.it.site.strikes == 0).then_some(())?;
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
                    Number::Int => Import::STORE_INT,
                    Number::Float => Import::STORE_FLOAT,
                }
            }
            _ => {
                self.emit_reference(value);
                Import::STORE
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
}

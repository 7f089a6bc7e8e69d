//! The variables of code that is not in a function, and assignments to globals and cells.
//!
//! CPython caches nothing for these, so the feedback has the index of the name's entry in its dictionary.

use std::mem::offset_of;

use crate::assembler::{Idioms, at, local};
use crate::cpython::{Cell, DICT, Dict, DictKeys, Frame, StrEntry};
use crate::opcodes::STORE_GLOBAL;
use crate::state::Value;
use crate::translator::Translator;

impl Translator<'_> {
    /// Guards that the dictionary has the instruction's name where it had it, and pushes the address of its value.
    fn check_entry(&mut self, index: usize, stores: bool) {
        let dict = match self.it.family {
            STORE_GLOBAL => offset_of!(Frame, globals),
            _ => offset_of!(Frame, locals_mapping),
        };
        let mut code = self.code.emit();
        code.local_get(local::FRAME)
            .load(dict)
            .local_tee(local::POINTER);
        code.load_class().word(DICT.addr()).i32_ne();
        self.fail_if();
        if stores {
            self.code
                .emit()
                .local_get(local::POINTER)
                .i32_load8_u(at(offset_of!(Dict, watchers)));
            self.fail_if();
        }
        let mut code = self.code.emit();
        code.local_get(local::POINTER)
            .load(offset_of!(Dict, keys))
            .local_tee(local::POINTER);
        code.i32_load8_u(at(offset_of!(DictKeys, kind)))
            .word(DictKeys::STRINGS.into())
            .i32_ne();
        code.local_get(local::POINTER)
            .load(offset_of!(DictKeys, used_entries));
        code.word(index).i32_le_u().i32_or();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::POINTER)
            .i32_const(1)
            .local_get(local::POINTER);
        code.i32_load8_u(at(offset_of!(DictKeys, log2_index_bytes)))
            .i32_shl()
            .i32_add();
        code.word(offset_of!(DictKeys, indices) + index * size_of::<StrEntry>())
            .i32_add();
        code.local_tee(local::POINTER)
            .load(offset_of!(StrEntry, key));
        code.word(self.bytecode.name(self.it.argument)).i32_ne();
        self.fail_if();
        let mut code = self.code.emit();
        code.local_get(local::POINTER)
            .word(offset_of!(StrEntry, value))
            .i32_add();
    }

    fn entry_index(&self) -> Option<usize> {
        (self.it.site.callee as usize).checked_sub(1)
    }

    pub(crate) fn load_name(&mut self) -> Option<()> {
        let index = self.entry_index()?;
        self.guarded(|it| {
            it.check_entry(index, false);
            it.code.emit().load(0).local_set(local::POINTER);
        });
        self.case();
        self.code.emit().local_get(local::POINTER);
        self.push_local(Value::Peeked);
        Some(())
    }

    pub(crate) fn store_name(&mut self) -> Option<()> {
        let index = self.entry_index()?;
        self.replace_in(|it| it.check_entry(index, true))?;
        self.case();
        Some(())
    }

    pub(crate) fn store_in_cell(&mut self) -> Option<()> {
        let cell = self.it.argument;
        self.it.site.replaces_attribute.then_some(())?;
        self.replace_in(|it| {
            let mut code = it.code.emit();
            code.load_place(cell)
                .untag()
                .word(offset_of!(Cell, content))
                .i32_add();
        })?;
        self.case();
        Some(())
    }

    /// Moves the top of the stack into the slot whose address `emit_slot` pushes.
    fn replace_in(&mut self, emit_slot: impl FnOnce(&mut Self)) -> Option<()> {
        let [value] = self.state.operands();
        self.prepare_replacement(value)?;
        self.guarded(|it| {
            emit_slot(it);
            it.replace_or_fail(value);
        });
        self.state.stack.pop();
        Some(())
    }
}

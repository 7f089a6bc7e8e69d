//! Globals and attributes, for which CPython's inline caches are the feedback.
//!
//! Guards compare versions, which CPython never gives out twice. An address from a cache is used only after such a
//! guard, so compiled code needs no reference to a class or a function.

use std::mem::offset_of;

use crate::assembler::{Idioms, at, local};
use crate::cpython::cache::*;
use crate::cpython::{
    DICT, Dict, DictKeys, Frame, Function, InlineValues, MODULE, Module, Prefix, StrEntry, Type,
};
use crate::opcodes::*;
use crate::state::Value;
use crate::translator::Translator;

impl Translator<'_> {
    pub(crate) fn load_global(&mut self) -> Option<()> {
        let dicts = match self.inlined {
            Some(_) => [
                offset_of!(Function, globals),
                offset_of!(Function, builtins),
            ],
            None => [offset_of!(Frame, globals), offset_of!(Frame, builtins)],
        };
        let searched = match self.it.opcode {
            LOAD_GLOBAL_MODULE => &dicts[..1],
            LOAD_GLOBAL_BUILTIN => &dicts[..],
            _ => return None,
        };
        self.guarded(|it| {
            for (unit, dict) in (GLOBALS_VERSION..).zip(searched) {
                match it.inlined {
                    Some(inlined) => it.emit_object(inlined.function),
                    None => drop(it.code.emit().local_get(local::FRAME)),
                }
                let mut code = it.code.emit();
                code.load(*dict);
                code.local_tee(local::POINTER).load_class();
                code.word(DICT.addr()).i32_ne();
                it.fail_if();
                it.code.emit().local_get(local::POINTER);
                it.check_keys(it.it.cached_unit(unit));
            }
            it.check_cached_entry();
        });
        self.case();
        self.push_attribute(0);
        Some(())
    }

    /// Guards the version of the dictionary on WebAssembly's stack, and puts its keys into `POINTER`.
    fn check_keys(&mut self, version: usize) {
        let mut code = self.code.emit();
        code.load(offset_of!(Dict, keys)).local_tee(local::POINTER);
        code.load(offset_of!(DictKeys, version));
        code.word(version).i32_ne();
        self.fail_if();
    }

    /// Replaces the keys in `POINTER` with the value whose index is in the cache.
    fn check_cached_entry(&mut self) {
        let entry =
            offset_of!(DictKeys, indices) + self.it.cached_unit(INDEX) * size_of::<StrEntry>();
        let mut code = self.code.emit();
        code.local_get(local::POINTER).i32_const(1);
        code.local_get(local::POINTER);
        code.i32_load8_u(at(offset_of!(DictKeys, log2_index_bytes)));
        code.i32_shl().i32_add();
        self.check_present(entry + offset_of!(StrEntry, value));
    }

    /// Loads an object into `POINTER`, from the address on WebAssembly's stack.
    fn check_present(&mut self, offset: usize) {
        let mut code = self.code.emit();
        code.load(offset).local_tee(local::POINTER).i32_eqz();
        self.fail_if();
    }

    /// Replaces operands with the object in `POINTER`, and with the null that a call without `self` needs.
    fn push_attribute(&mut self, operands: usize) {
        self.code.emit().local_get(local::POINTER);
        self.replace(operands, Value::Peeked);
        if self.it.argument & 1 != 0 {
            self.push(Value::Null);
        }
    }

    fn check_class_version(&mut self, owner: usize) {
        let version = self.it.cached_word(TYPE_VERSION);
        let facts = self.state.facts_at(owner);
        if facts.is_none_or(|it| it.class_version.replace(version) != Some(version)) {
            self.emit_object(owner);
            let mut code = self.code.emit();
            code.load_class().load(offset_of!(Type, version));
            code.word(version).i32_ne();
            self.fail_if();
        }
    }

    /// Guards that an instance's attributes have not moved into a dictionary.
    fn check_inline_values(&mut self, owner: usize) {
        self.emit_object(owner);
        let mut code = self.code.emit();
        code.local_tee(local::POINTER).local_get(local::POINTER);
        code.load_class().load(offset_of!(Type, instance_bytes));
        code.i32_add();
        code.i32_load8_u(at(offset_of!(InlineValues, is_valid)));
        code.i32_eqz();
        self.fail_if();
    }

    pub(crate) fn load_attribute(&mut self) -> Option<()> {
        let ([owner], opcode) = (self.state.operands(), self.it.opcode);
        match opcode {
            LOAD_ATTR_METHOD_NO_DICT | LOAD_ATTR_METHOD_WITH_VALUES => return self.load_method(),
            LOAD_ATTR_INSTANCE_VALUE | LOAD_ATTR_SLOT | LOAD_ATTR_MODULE
                if !self.is_temporary(owner) => {}
            _ => return None,
        }
        self.ensure_object(owner);
        self.guarded(|it| {
            it.check_shared(owner, 1);
            if opcode == LOAD_ATTR_MODULE {
                it.check_class(owner, MODULE.addr());
                it.emit_object(owner);
                it.code.emit().load(offset_of!(Module, dict));
                it.check_keys(it.it.cached_word(TYPE_VERSION));
                it.check_cached_entry();
                return it.case();
            }
            it.check_class_version(owner);
            if opcode == LOAD_ATTR_INSTANCE_VALUE {
                it.check_inline_values(owner);
                it.case();
            }
            it.emit_object(owner);
            it.check_present(it.it.cached_unit(OFFSET));
        });
        self.push_attribute(1);
        Some(())
    }

    /// Puts a method below its owner, which becomes `self`.
    fn load_method(&mut self) -> Option<()> {
        let [owner] = self.state.operands();
        self.ensure_object(owner);
        self.guarded(|it| {
            it.check_class_version(owner);
            if it.it.opcode == LOAD_ATTR_METHOD_WITH_VALUES {
                it.check_inline_values(owner);
                it.emit_object(owner);
                let mut code = it.code.emit();
                code.load_class().load(offset_of!(Type, shared_keys));
                code.load(offset_of!(DictKeys, version));
                code.word(it.it.cached_word(KEYS_VERSION)).i32_ne();
                it.fail_if();
                it.case();
            }
        });
        self.code.emit().word(self.it.cached_word(DESCRIPTOR));
        self.push_local(Value::Peeked);
        self.exchange(owner, owner + 1);
        Some(())
    }

    /// Replaces an attribute, or adds one as `__init__` does.
    pub(crate) fn store_attribute(&mut self) -> Option<()> {
        let ([value, owner], opcode) = (self.state.operands(), self.it.opcode);
        matches!(opcode, STORE_ATTR_INSTANCE_VALUE | STORE_ATTR_SLOT).then_some(())?;
        (!self.is_temporary(owner)).then_some(())?;
        let (offset, site) = (self.it.cached_unit(OFFSET), self.it.site);
        match (site.adds_attribute, site.replaces_attribute) {
            (true, true) => return None,
            (true, false) => self.store(value),
            (false, _) => self.prepare_replacement(value)?,
        }
        self.ensure_object(owner);
        self.guarded(|it| {
            it.check_shared(owner, 1);
            it.check_class_version(owner);
            if opcode == STORE_ATTR_INSTANCE_VALUE {
                it.check_inline_values(owner);
                it.emit_object(owner);
                let mut code = it.code.emit();
                code.word(size_of::<Prefix>()).i32_sub();
                code.load(offset_of!(Prefix, dict));
                it.fail_if();
            }
            it.emit_object(owner);
            if site.adds_attribute {
                it.code.emit().load(offset);
                it.fail_if();
            } else {
                it.code.emit().word(offset).i32_add();
                it.replace_or_fail(value);
            }
        });
        if site.adds_attribute {
            self.add_attribute(value, owner);
        }
        self.case();
        self.discard(1);
        self.state.stack.pop();
        Some(())
    }

    fn add_attribute(&mut self, value: usize, owner: usize) {
        let offset = self.it.cached_unit(OFFSET);
        self.own(value);
        self.emit_object(owner);
        self.emit_object(value);
        self.code.emit().store(offset);
        if self.it.opcode == STORE_ATTR_SLOT {
            return self.case();
        }
        // The indices of the attributes follow their values, in the order of insertion.
        let (size, values) = (
            at(offset_of!(InlineValues, size)),
            offset_of!(InlineValues, values),
        );
        self.emit_object(owner);
        let mut code = self.code.emit();
        code.local_tee(local::POINTER)
            .local_get(local::POINTER)
            .load_class();
        code.load(offset_of!(Type, instance_bytes))
            .local_tee(local::INDEX)
            .i32_add()
            .local_tee(local::POINTER);
        code.local_get(local::POINTER)
            .i32_load8_u(at(offset_of!(InlineValues, capacity)));
        code.i32_const(2).i32_shl().i32_add();
        code.local_get(local::POINTER).i32_load8_u(size).i32_add();
        code.word(offset - values)
            .local_get(local::INDEX)
            .i32_sub()
            .i32_const(2)
            .i32_shr_u();
        code.i32_store8(at(values));
        code.local_get(local::POINTER)
            .local_get(local::POINTER)
            .i32_load8_u(size);
        code.i32_const(1).i32_add().i32_store8(size);
        self.case();
    }
}

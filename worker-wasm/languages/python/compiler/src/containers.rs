//! Lookups, comparisons of strings and appends, which call the fast loop's code without the cost of a step.

use std::mem::offset_of;

use crate::assembler::{Idioms, Label, local};
use crate::cpython::{STR, Str, TRUE};
use crate::feedback::kind;
use crate::imports::Import;
use crate::sequences::LENGTH;
use crate::state::Value;
use crate::translator::Translator;

/// The bit of the argument of `COMPARE_OP` that is set if equal operands give true.
const IS_TRUE_IF_EQUAL: usize = 8;

impl Translator<'_> {
    /// Passes both operands to the runtime, and leaves its answer on WebAssembly's stack.
    ///
    /// The runtime takes only keys that it can also free. A temporary container is left to a step.
    fn ask(&mut self, function: Import, container: usize) -> Option<()> {
        let places = self.state.operands::<2>();
        (!self.it.site.often_leaves() && !self.is_temporary(places[container])).then_some(())?;
        for place in places {
            self.ensure_object(place);
        }
        self.guarded(|it| {
            it.check_shared(places[container], 1);
            if places
                .iter()
                .all(|place| it.state.value(*place) == Value::Stored)
            {
                it.emit_both(places, |_| {});
                it.code.emit().i32_eq();
                it.fail_if();
            }
            for place in places {
                it.emit_reference(place);
            }
            let mut code = it.code.emit();
            code.call_import(function).local_tee(local::POINTER);
            code.i32_eqz();
            it.fail_if();
        });
        self.code.emit().local_get(local::POINTER);
        Some(())
    }

    /// Replaces both operands with whether the runtime has answered `wanted`.
    fn conclude(&mut self, wanted: bool) {
        let mut code = self.code.emit();
        code.word(TRUE.addr());
        match wanted {
            true => code.i32_eq(),
            false => code.i32_ne(),
        };
        self.replace(2, Value::Bool);
    }

    pub(crate) fn load_from_dict(&mut self) -> Option<()> {
        self.ask(Import::FIND_VALUE, 0)?;
        self.case();
        self.replace(2, Value::Peeked);
        Some(())
    }

    pub(crate) fn test_membership(&mut self) -> Option<()> {
        self.ask(Import::CONTAINS, 1)?;
        self.case();
        self.conclude(self.it.argument == 0);
        Some(())
    }

    /// Tests strings for equality. Only two that differ in address, but not in length, need the runtime.
    pub(crate) fn compare_strings(&mut self) -> Option<()> {
        let places = self.state.operands::<2>();
        (!self.it.site.often_leaves()
            && places
                .iter()
                .all(|it| self.is_of(*it, kind::STR | kind::TEMPORARY)))
        .then_some(())?;
        for place in places {
            self.ensure_object(place);
        }
        self.guarded(|it| {
            for place in places {
                it.check_class(place, STR.addr());
            }
            it.code.open(Label::Unnamed);
            it.emit_both(places, |_| {});
            it.code.emit().i32_eq().local_tee(local::INDEX).br_if(0);
            it.emit_both(places, |it| _ = it.code.emit().load(LENGTH));
            it.code.emit().i32_ne().br_if(0);
            // Interned strings are equal only to themselves.
            it.emit_both(places, |it| {
                _ = it
                    .code
                    .emit()
                    .load(offset_of!(Str, state))
                    .word(Str::INTERNED)
                    .i32_and()
            });
            it.code.emit().i32_mul().br_if(0);
            it.emit_both(places, |_| {});
            let mut code = it.code.emit();
            code.call_import(Import::EQUAL_STRINGS)
                .local_tee(local::POINTER)
                .i32_eqz();
            it.fail_if();
            it.case();
            it.code
                .emit()
                .local_get(local::POINTER)
                .word(TRUE.addr())
                .i32_eq()
                .local_set(local::INDEX);
            it.code.close(Label::Unnamed);
        });
        let mut code = self.code.emit();
        code.local_get(local::INDEX);
        if self.it.argument & IS_TRUE_IF_EQUAL == 0 {
            code.i32_eqz();
        }
        self.replace(2, Value::Bool);
        Some(())
    }

    fn emit_both(&mut self, places: [usize; 2], then: impl Fn(&mut Self)) {
        for place in places {
            self.emit_object(place);
            then(self);
        }
    }

    /// Moves the top of the stack into a list. An append frees nothing, so values may stay peeked.
    fn append(&mut self, method: Option<usize>, list: usize) {
        let [item] = self.state.operands();
        for place in method.into_iter().chain([list, item]) {
            self.ensure_object(place);
        }
        self.guarded(|it| {
            if let Some(method) = method {
                // The item may be the list itself, but then keeps its reference.
                it.check_shared(list, 1);
                it.emit_object(method);
            } else {
                it.code.emit().word(0);
            }
            it.emit_object(list);
            it.emit_reference(item);
            it.code.emit().call_import(Import::APPEND).i32_eqz();
            it.fail_if();
        });
        self.state.stack.pop();
    }

    pub(crate) fn append_to_comprehension(&mut self) -> Option<()> {
        self.append(None, self.state.end() - 1 - self.it.argument);
        self.case();
        Some(())
    }

    /// The instruction includes the `POP_TOP` after it. The method is shared, because the class `list` has it too.
    pub(crate) fn call_append(&mut self) -> Option<()> {
        self.it.target()?;
        let [method, list, _] = self.state.operands();
        (self.state.value(list) != Value::Null && !self.is_temporary(list)).then_some(())?;
        self.append(Some(method), list);
        self.case();
        self.discard(2);
        self.jump_to_target();
        Some(())
    }
}

//! Lookups, comparisons of strings and appends, which call the fast loop's code without the cost of a step.

use crate::assembler::{Idioms, local};
use crate::cpython::TRUE;
use crate::feedback::Gain;
use crate::imports::Import;
use crate::state::Value;
use crate::translator::Translator;

/// The bit of the argument of `COMPARE_OP` that is set if equal operands give true.
const IS_TRUE_IF_EQUAL: usize = 8;

impl Translator<'_> {
    /// Passes both operands to the runtime, and leaves its answer on WebAssembly's stack.
    ///
    /// A stored operand is mostly a temporary one, which only a step can free. A computed one is a number.
    fn ask(&mut self, function: Import) -> Option<()> {
        let places = self.state.operands::<2>();
        (!self.it.mostly_leaves() && !self.has_stored(places[0])).then_some(())?;
        for place in places {
            self.ensure_object(place);
        }
        self.guarded(|it| {
            for place in places {
                it.emit_reference(place);
            }
            let mut code = it.code.emit();
            code.call_import(function).local_tee(local::POINTER);
            code.i32_eqz();
            it.fail_if();
        });
        self.count(Gain::Call);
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
        self.ask(Import::FindValue)?;
        self.case();
        self.replace(2, Value::Peeked);
        Some(())
    }

    pub(crate) fn test_membership(&mut self) -> Option<()> {
        self.ask(Import::Contains)?;
        self.case();
        self.conclude(self.it.argument == 0);
        Some(())
    }

    /// CPython specialises only `==` and `!=`.
    pub(crate) fn compare_strings(&mut self) -> Option<()> {
        self.ask(Import::EqualStrings)?;
        self.case();
        self.conclude(self.it.argument & IS_TRUE_IF_EQUAL != 0);
        Some(())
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
            it.code.emit().call_import(Import::Append).i32_eqz();
            it.fail_if();
        });
        self.count(Gain::Call);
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

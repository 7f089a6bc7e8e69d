//! Calls of the built-in functions and methods that do least work, so that the call itself costs most.
//!
//! The stack has the callable, then `self` or null, and then the arguments.

use crate::coverage::case;
use crate::cpython::{
    BUILTIN_FUNCTION, BUILTIN_METHOD, BYTES, BuiltinFunction, BuiltinMethod, DICT, FLOAT, INT,
    LIST, List, Object, STR, StackRef, TUPLE, definitions, interpreter,
};
use crate::hash_tables::find_in_dict;
use crate::machine::Machine;
use crate::numbers::{
    INT_LIMIT, compact_int, float, new_compact_int, new_float, new_int, real, small_int,
};
use crate::opcodes::units;
use crate::references::{exactly, require};
use crate::sequences::{append, ascii, length};

// The linker replaces this with the instruction, which `core` does not offer on stable Rust.
#[link(wasm_import_module = "linker")]
unsafe extern "C" {
    fn f64_sqrt(value: f64) -> f64;
}

#[inline(always)]
unsafe fn definition_of(callable: StackRef) -> Option<usize> {
    Some((*exactly::<BuiltinFunction>(callable.object(), BUILTIN_FUNCTION)?).definition)
}

impl Machine {
    /// Returns the callable and the one argument of a call without `self`, if both can be released.
    #[inline(always)]
    unsafe fn unary_call(&self) -> Option<(StackRef, *mut Object)> {
        require(self.argument() == 1)?;
        let [callable, owner, argument] = self.operands();
        require(owner == StackRef::NULL)?;
        callable.check_shared()?;
        argument.check_release([])?;
        Some((callable, argument.object()))
    }

    /// Ends a `unary_call` whose argument is not the callable itself.
    #[inline(always)]
    unsafe fn end_unary_call(&mut self, result: StackRef) -> Option<()> {
        let [callable, _, argument] = self.operands();
        argument.release();
        callable.release_shared();
        self.replace::<3>(result);
        self.advance(units::CALL)
    }

    #[inline(always)]
    pub(crate) unsafe fn call_len(&mut self) -> Option<()> {
        let (callable, argument) = self.unary_call()?;
        require(callable.object() == (*interpreter()).len)?;
        let class = (*argument).class;
        require(
            class == LIST || class == STR || class == TUPLE || class == DICT || class == BYTES,
        )?;
        self.end_unary_call(new_compact_int(length(argument) as i32)?)
    }

    /// Calls `abs`, `ord` or `math.sqrt`.
    #[inline(always)]
    pub(crate) unsafe fn call_unary_function(&mut self) -> Option<()> {
        let (callable, argument) = self.unary_call()?;
        self.check_no_event()?;
        let result = match definition_of(callable)? {
            definitions::ABS => match (float(argument), compact_int(argument)) {
                (Some(value), _) => case(new_float(value.abs())?),
                (_, Some(0..)) => case(StackRef::new(argument)),
                (_, value) => case(new_compact_int(-value?)?),
            },
            definitions::SQRT => {
                let value = real(argument).filter(|it| *it >= 0.0)?;
                case(new_float(f64_sqrt(value))?)
            }
            definitions::ORD => {
                let text = ascii(argument).filter(|_| length(argument) == 1)?;
                case(small_int((*text).into()))
            }
            _ => return None,
        };
        self.end_unary_call(result)
    }

    /// Calls `int` with a float, or `float` with an integer.
    #[inline(always)]
    pub(crate) unsafe fn convert_number(&mut self) -> Option<()> {
        let (callable, argument) = self.unary_call()?;
        self.check_no_event()?;
        let class = callable.object().cast_const().cast();
        let result = if class == INT {
            let value = float(argument).filter(|it| it.abs() < INT_LIMIT as f64)?;
            case(new_int(value as i64)?)
        } else {
            require(class == FLOAT)?;
            case(new_float(compact_int(argument)?.into())?)
        };
        self.end_unary_call(result)
    }

    /// Calls `min` or `max` with two numbers.
    #[inline(always)]
    pub(crate) unsafe fn call_min_or_max(&mut self) -> Option<()> {
        require(self.argument() == 2)?;
        let [callable, owner, first, second] = self.operands();
        let definition = definition_of(callable)?;
        require(owner == StackRef::NULL)?;
        require(definition == definitions::MIN || definition == definitions::MAX)?;
        let (left, right) = (real(first.object())?, real(second.object())?);
        self.check_no_event()?;
        callable.check_shared()?;
        // Of equal or unordered values, both functions return the first.
        let is_second = match definition {
            definitions::MIN => case(right < left),
            _ => case(right > left),
        };
        let (result, other) = if is_second {
            (second, first)
        } else {
            (first, second)
        };
        self.replace::<4>(result.owned());
        other.release();
        callable.release_shared();
        self.advance(units::CALL)
    }

    /// Calls `isinstance` with an object of exactly that class.
    #[inline(always)]
    pub(crate) unsafe fn call_isinstance(&mut self) -> Option<()> {
        require(self.argument() == 2)?;
        let [callable, owner, instance, class] = self.operands();
        require(owner == StackRef::NULL && callable.object() == (*interpreter()).isinstance)?;
        require((*instance.object()).class == class.object().cast_const().cast())?;
        // The interpreter keeps the function alive, and the instance its class.
        instance.check_release([callable])?;
        instance.release();
        class.release_shared();
        callable.release_shared();
        self.replace::<4>(StackRef::boolean(true));
        self.advance(units::CALL)
    }

    #[inline(always)]
    pub(crate) unsafe fn call_append(&mut self) -> Option<()> {
        let [callable, list, item] = self.operands();
        require(callable.object() == (*interpreter()).list_append && list != StackRef::NULL)?;
        list.check_shared()?;
        append(exactly(list.object(), LIST)?, item)?;
        list.release_shared();
        callable.release_shared();
        self.discard(3);
        // The next instruction would only discard the result.
        self.advance(units::CALL + 1)
    }

    /// Calls `dict.get` or `list.pop`. Their types keep these methods alive.
    #[inline(always)]
    pub(crate) unsafe fn call_method(&mut self) -> Option<()> {
        let count = self.argument();
        let operands = self.slot(count + 2);
        let (callable, owner) = (*operands, *operands.add(1));
        let method = exactly::<BuiltinMethod>(callable.object(), BUILTIN_METHOD)?;
        require(owner != StackRef::NULL)?;
        owner.check_shared()?;
        self.check_no_event()?;
        *operands = match ((*method).definition, count) {
            (definitions::DICT_GET, 1 | 2) => {
                let default = if count == 2 {
                    self.top()
                } else {
                    StackRef::none()
                };
                get(owner, *operands.add(2), default)?
            }
            (definitions::LIST_POP, 0) => case(pop(owner)?),
            _ => return None,
        };
        owner.release_shared();
        callable.release_shared();
        self.discard(count + 1);
        self.advance(units::CALL)
    }
}

/// Releases `key` and `default`.
#[inline(always)]
unsafe fn get(dict: StackRef, key: StackRef, default: StackRef) -> Option<StackRef> {
    let entry = find_in_dict(dict.object(), key.object())?;
    key.check_release_deep([dict, default])?;
    let result = if entry.is_null() {
        case(default.owned())
    } else {
        default.check_release([dict, key])?;
        let value = case(StackRef::new((*entry).value));
        default.release();
        value
    };
    key.release_deep();
    Some(result)
}

/// Leaves if the list would shrink its array.
#[inline(always)]
unsafe fn pop(list: StackRef) -> Option<StackRef> {
    let list = exactly::<List>(list.object(), LIST)?;
    let remaining = (*list).length.checked_sub(1)?;
    require(remaining > 0 && remaining.cast_signed() >= (*list).capacity / 2)?;
    (*list).length = remaining;
    Some(StackRef::taken(*(*list).items.add(remaining)))
}

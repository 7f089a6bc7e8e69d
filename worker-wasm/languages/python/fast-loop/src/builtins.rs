//! Calls of the built-in functions and methods that do least work, so that the call itself costs most.
//!
//! The stack has the callable, then `self` or null, and then the arguments.

use crate::coverage::case;
use crate::cpython::{
    BUILTIN_FUNCTION, BYTES, BuiltinFunction, DICT, FLOAT, INT, LIST, Object, STR, StackRef, TUPLE,
    TYPE, definitions, interpreter,
};
use crate::instances::is_instance;
use crate::machine::Machine;
use crate::numbers::{
    INT_LIMIT, check_no_errno, compact_int, float, new_compact_int, new_float, new_int, real,
    small_int,
};
use crate::opcodes::units;
use crate::powers::f64_sqrt;
use crate::references::{exactly, require};
use crate::sequences::{append, length};
use crate::strings::ascii;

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

    #[inline(always)]
    pub(crate) unsafe fn call_type(&mut self) -> Option<()> {
        let (callable, argument) = self.unary_call()?;
        require(callable.object().cast_const().cast() == TYPE)?;
        self.end_unary_call(StackRef::new((*argument).class.cast_mut().cast()))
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
                check_no_errno()?;
                let value = real(argument).filter(|it| *it >= 0.0)?;
                case(new_float(f64_sqrt(value))?)
            }
            definitions::ORD if let [code] = ascii(argument)? => case(small_int((*code).into())),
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

    /// Calls `min` or `max` with several numbers.
    #[inline(always)]
    pub(crate) unsafe fn call_min_or_max(&mut self) -> Option<()> {
        let count = self.argument();
        let operands = self.slot(count + 2);
        let (callable, arguments) = (*operands, operands.add(2));
        let definition = definition_of(callable)?;
        require(count >= 2 && *operands.add(1) == StackRef::NULL)?;
        let sign = match definition {
            definitions::MIN => case(-1.0),
            definitions::MAX => case(1.0),
            _ => return None,
        };
        self.check_no_event()?;
        callable.check_shared()?;
        let (mut best, mut best_value) = (*arguments, sign * real((*arguments).object())?);
        for index in 1..count {
            let argument = *arguments.add(index);
            let value = sign * real(argument.object())?;
            // Of equal or unordered values, both functions return the first.
            if value > best_value {
                (best, best_value) = case((argument, value));
            }
        }
        *operands = StackRef::new(best.object());
        for index in 0..count {
            (*arguments.add(index)).release();
        }
        callable.release_shared();
        self.discard(count + 1);
        self.advance(units::CALL)
    }

    #[inline(always)]
    pub(crate) unsafe fn call_isinstance(&mut self) -> Option<()> {
        require(self.argument() == 2)?;
        let [callable, owner, instance, class] = self.operands();
        require(owner == StackRef::NULL && callable.object() == (*interpreter()).isinstance)?;
        let outcome = (*instance.object()).class == class.object().cast_const().cast() || {
            require(self.may_call)?;
            is_instance(instance.object(), class.object())?
        };
        // The interpreter keeps the function alive.
        instance.check_release([callable, class])?;
        class.check_shared()?;
        instance.release();
        class.release_shared();
        callable.release_shared();
        self.replace::<4>(StackRef::boolean(outcome));
        self.advance(units::CALL)
    }

    #[inline(always)]
    pub(crate) unsafe fn call_append(&mut self) -> Option<()> {
        let [callable, list, item] = self.operands();
        require(callable.object() == (*interpreter()).list_append && list != StackRef::NULL)?;
        list.check_shared()?;
        append(exactly(list.object(), LIST)?, item, self.may_call)?;
        list.release_shared();
        callable.release_shared();
        self.discard(3);
        // The next instruction would only discard the result.
        self.advance(units::CALL + 1)
    }
}

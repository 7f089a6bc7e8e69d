//! Calls of frequent functions and methods of the standard library, with arguments for which they cannot fail.
//!
//! They run apart from the loop. Unlike those of `builtins.rs`, they do not depend on the kind of call instruction.

use crate::coverage::case;
use crate::cpython::{
    BUILTIN_FUNCTION, BUILTIN_METHOD, BuiltinFunction, COMPLEX, Complex, Descriptor, LIST, List,
    Object, StackRef, cos, definitions, exp, genrand_uint32, hypot, log, log2, sin, tanh,
};
use crate::free_lists::{free_floats, free_ints};
use crate::hash_tables::{add_to_set, find_in_dict};
use crate::machine::Machine;
use crate::numbers::{
    INT_LIMIT, check_no_errno, compact_int, float, int, new_float, new_int, real, small_int,
};
use crate::opcodes::units;
use crate::references::{exactly, require};
use crate::strings::character;

/// Returns the definition of a built-in function or method, and its `self`.
#[inline(always)]
pub(crate) unsafe fn resolve(callable: StackRef, owner: StackRef) -> Option<(usize, *mut Object)> {
    if owner == StackRef::NULL {
        let function = exactly::<BuiltinFunction>(callable.object(), BUILTIN_FUNCTION)?;
        return case(Some(((*function).definition, (*function).receiver)));
    }
    let method = exactly::<Descriptor>(callable.object(), BUILTIN_METHOD)?;
    let mut class = (*owner.object()).class;
    while class != (*method).owner {
        class = case((*class).base);
        require(!class.is_null())?;
    }
    Some(((*method).definition, owner.object()))
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn call_library(&mut self) -> Option<()> {
        let count = self.argument();
        let operands = self.slot(count + 2);
        let (callable, owner) = (*operands, *operands.add(1));
        let (definition, receiver) = resolve(callable, owner)?;
        let first = if count > 0 {
            *operands.add(2)
        } else {
            StackRef::NULL
        };
        self.check_no_event()?;
        callable.check_release([first])?;
        owner.check_release([first])?;
        *operands = match (definition, count) {
            (definitions::DICT_GET, 1) => case(get(receiver, owner, first, StackRef::none())?),
            (definitions::DICT_GET, 2) => case(get(receiver, owner, first, self.top())?),
            (definitions::SET_ADD, 1) => {
                add_to_set(receiver.cast(), first)?;
                case(StackRef::none())
            }
            (definitions::DICT_ITEMS | definitions::DICT_KEYS | definitions::DICT_VALUES, 0) => {
                return self.start_view(definition, receiver);
            }
            (definitions::LIST_POP, 0) => case(pop(receiver)?),
            (definitions::RANDOM_FLOAT, 0) => case(random_float(receiver)?),
            (definitions::RANDOM_BITS, 1) => case(random_bits(receiver, first.object())?),
            (definitions::INT_BIT_LENGTH, 0) => {
                let zeros = int(receiver)?.unsigned_abs().leading_zeros();
                case(small_int((u64::BITS - zeros).cast_signed()))
            }
            (_, 1) => of_number(definition, first.object())?,
            _ => return None,
        };
        owner.release();
        callable.release_shared();
        self.release_last(first);
        self.discard(count + 1);
        self.advance(units::CALL)
    }
}

/// Calls `dict.get`, and releases `default`. The caller releases `owner` and `key`.
#[inline(always)]
unsafe fn get(
    dict: *mut Object,
    owner: StackRef,
    key: StackRef,
    default: StackRef,
) -> Option<StackRef> {
    let entry = find_in_dict(dict.cast(), key)?;
    if entry.is_null() {
        return case(Some(default.owned()));
    }
    default.check_release([owner, key])?;
    let value = StackRef::new((*entry).value);
    default.release();
    case(Some(value))
}

/// Leaves if the list would shrink its array.
#[inline(always)]
unsafe fn pop(list: *mut Object) -> Option<StackRef> {
    let list = exactly::<List>(list, LIST)?;
    let remaining = (*list).length.checked_sub(1)?;
    require(remaining > 0 && remaining.cast_signed() >= (*list).capacity / 2)?;
    (*list).length = remaining;
    Some(StackRef::taken(*(*list).items.add(remaining)))
}

#[inline(always)]
unsafe fn random_float(generator: *mut Object) -> Option<StackRef> {
    require((*free_floats()).length > 0)?;
    new_float(random_fraction(generator))
}

/// Returns 53 random bits as a fraction.
#[inline(always)]
pub(crate) unsafe fn random_fraction(generator: *mut Object) -> f64 {
    let high = u64::from(genrand_uint32(generator) >> 5);
    let low = u64::from(genrand_uint32(generator) >> 6);
    (high << 26 | low).cast_signed() as f64 / (1_u64 << 53) as f64
}

#[inline(always)]
unsafe fn random_bits(generator: *mut Object, count: *mut Object) -> Option<StackRef> {
    let count = compact_int(count).filter(|it| (1..=32).contains(it))?;
    require((*free_ints()).length > 0)?;
    new_int(random_word(generator, count.cast_unsigned()).into())
}

#[inline(always)]
pub(crate) unsafe fn random_word(generator: *mut Object, bits: u32) -> u32 {
    genrand_uint32(generator) >> (u32::BITS - bits)
}

#[inline(always)]
unsafe fn of_number(definition: usize, argument: *mut Object) -> Option<StackRef> {
    let value = match definition {
        definitions::ABS => {
            let [real, imaginary] = (*exactly::<Complex>(argument, COMPLEX)?).parts;
            case(without_error(hypot(real, imaginary))?)
        }
        definitions::FLOOR => return case(new_int(floor(float(argument)?)?)),
        definitions::CEIL => return case(new_int(-floor(-float(argument)?)?)),
        definitions::CHR => {
            let code = u8::try_from(compact_int(argument)?)
                .ok()
                .filter(u8::is_ascii)?;
            return case(Some(StackRef::uncounted(character(code))));
        }
        _ => of_real(definition, real(argument)?)?,
    };
    new_float(value)
}

#[inline(always)]
pub(crate) unsafe fn of_real(definition: usize, argument: f64) -> Option<f64> {
    without_error(match definition {
        definitions::COS => case(cos(argument)),
        definitions::EXP => case(exp(argument)),
        definitions::LOG => case(log(argument)),
        definitions::LOG2 => case(log2(argument)),
        definitions::SIN => case(sin(argument)),
        definitions::TANH => case(tanh(argument)),
        _ => return None,
    })
}

/// Leaves for a result that is not finite, which mostly is an error in Python.
#[inline(always)]
unsafe fn without_error(result: f64) -> Option<f64> {
    require(result.is_finite())?;
    check_no_errno()?;
    Some(result)
}

#[inline(always)]
fn floor(value: f64) -> Option<i64> {
    require(value.abs() < INT_LIMIT as f64)?;
    let truncated = value as i64;
    Some(truncated - i64::from(truncated as f64 > value))
}

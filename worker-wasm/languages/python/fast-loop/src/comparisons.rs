//! Comparisons of numbers, ASCII strings and tuples of those, and a shortcut for them in front of
//! `PyObject_RichCompare`, through which sorting, heaps and searches compare.

use crate::coverage::case;
use crate::cpython::{Object, STR, StackRef, Str, TUPLE, Tuple, Type};
use crate::numbers::{int, real};
use crate::references::{items_of, require};
use crate::strings::ascii;

/// The outcomes of a comparison. The argument of `COMPARE_OP` has the bits of those for which it is true.
pub(crate) const UNORDERED: usize = 0b0001;
pub(crate) const LESS: usize = 0b0010;
pub(crate) const GREATER: usize = 0b0100;
pub(crate) const EQUAL: usize = 0b1000;
pub(crate) const UNEQUAL: usize = UNORDERED | LESS | GREATER;

/// CPython compares longer strings faster.
const MAX_COMPARED_LENGTH: usize = 32;

#[inline(always)]
pub(crate) fn outcome_of<T: PartialOrd>(left: T, right: T) -> usize {
    1 << (2 * u32::from(left >= right) + u32::from(left <= right))
}

#[inline(always)]
pub(crate) unsafe fn compare_numbers(left: *mut Object, right: *mut Object) -> Option<usize> {
    Some(match (int(left), int(right)) {
        (Some(left), Some(right)) => case(outcome_of(left, right)),
        _ => case(outcome_of(real(left)?, real(right)?)),
    })
}

#[inline(always)]
pub(crate) unsafe fn equal_strings(left: *mut Str, right: *mut Str) -> Option<bool> {
    if left == right {
        return case(Some(true));
    }
    if (*left).length != (*right).length {
        return case(Some(false));
    }
    case(Some(compare_strings(left.cast(), right.cast())? == EQUAL))
}

#[inline(always)]
unsafe fn compare_strings(left: *mut Object, right: *mut Object) -> Option<usize> {
    let (left, right) = (ascii(left)?, ascii(right)?);
    require(left.len() <= MAX_COMPARED_LENGTH)?;
    for (left, right) in left.iter().zip(right) {
        if left != right {
            return case(Some(outcome_of(left, right)));
        }
    }
    case(Some(outcome_of(left.len(), right.len())))
}

#[inline(always)]
unsafe fn compare_scalars(left: *mut Object, right: *mut Object) -> Option<usize> {
    match (*left).class == STR {
        true => compare_strings(left, right),
        false => compare_numbers(left, right),
    }
}

/// Returns a tuple, or an instance of a subclass that compares like one, as a named tuple does.
#[inline(always)]
unsafe fn as_tuple(object: *mut Object) -> Option<*mut Tuple> {
    let class = (*object).class;
    require((*class).flags & Type::IS_TUPLE != 0 && (*class).compare == (*TUPLE).compare)?;
    Some(object.cast())
}

/// Compares as `<` and `==` do.
#[inline(always)]
pub(crate) unsafe fn compare(left: *mut Object, right: *mut Object) -> Option<usize> {
    let Some(left) = as_tuple(left) else {
        return compare_scalars(left, right);
    };
    let right = as_tuple(right)?;
    for index in 0..(*left).length.min((*right).length) {
        let (left, right) = (*items_of(left).add(index), *items_of(right).add(index));
        if left != right {
            let outcome = compare_scalars(left, right)?;
            if outcome != EQUAL {
                return case(Some(outcome));
            }
        }
    }
    case(Some(outcome_of((*left).length, (*right).length)))
}

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "PyObject_RichCompare"]
    fn original_compare(left: *mut Object, right: *mut Object, operator: u32) -> *mut Object;
}

#[unsafe(export_name = "replacement_PyObject_RichCompare")]
unsafe extern "C" fn rich_compare(
    left: *mut Object,
    right: *mut Object,
    operator: u32,
) -> *mut Object {
    match compare_directly(left, right, operator) {
        Some(result) => StackRef::boolean(result).object(),
        None => original_compare(left, right, operator),
    }
}

// If this function were inlined, its variables would take stack space in each level of CPython's recursion.
#[inline(never)]
unsafe fn compare_directly(left: *mut Object, right: *mut Object, operator: u32) -> Option<bool> {
    // The operators are `<`, `<=`, `==`, `!=`, `>` and `>=`.
    const TRUE_FOR: [usize; 6] = [LESS, LESS | EQUAL, EQUAL, UNEQUAL, GREATER, GREATER | EQUAL];
    require(!left.is_null() && !right.is_null())?;
    Some(*TRUE_FOR.get(operator as usize)? & compare(left, right)? != 0)
}

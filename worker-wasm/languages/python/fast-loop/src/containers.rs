//! Instructions on dictionaries and sets, and tests of membership.

use crate::collector::check_can_track;
use crate::comparisons::{EQUAL, compare};
use crate::coverage::case;
use crate::cpython::unexported::SET_ITEM_NAME;
use crate::cpython::{
    DICT, Descriptor, Dict, FROZEN_SET, LIST, Object, SET, SLOT_WRAPPER, StackRef, TUPLE, Type,
};
use crate::hash_tables::{
    add_to_set, existing_value, find_in_dict, find_or_add_in_dict, is_in_set,
};
use crate::instances::class_attribute;
use crate::machine::Machine;
use crate::opcodes::units;
use crate::references::{exactly, require};
use crate::sequences::{Sequence, length};
use crate::strings::ascii;

/// Returns a dictionary, or an instance of a subclass that `inherits` the operation.
#[inline(always)]
unsafe fn as_dict(
    object: *mut Object,
    inherits: impl FnOnce(*const Type) -> bool,
) -> Option<*mut Dict> {
    let class = (*object).class;
    require(class == DICT || (*class).flags & Type::IS_DICT != 0 && inherits(class))?;
    Some(object.cast())
}

#[inline(always)]
unsafe fn inherits_store(class: *const Type) -> bool {
    (*(*class).mapping).store == (*(*DICT).mapping).store || check_inherited_method(class).is_some()
}

/// A class such as `Counter` has a function of its own in the slot, because that is also for `del`.
#[inline(always)]
unsafe fn check_inherited_method(class: *const Type) -> Option<()> {
    let method = class_attribute(class, SET_ITEM_NAME).filter(|it| !it.is_null())?;
    let method = exactly::<Descriptor>(method, SLOT_WRAPPER)?;
    require((*method).owner == DICT && (*method).name == SET_ITEM_NAME)?;
    // CPython calls it through two tuples of arguments.
    case(check_can_track(2))
}

#[inline(always)]
unsafe fn is_in_sequence(kind: Sequence, sequence: *mut Object, wanted: StackRef) -> Option<bool> {
    for index in 0..length(sequence) {
        let item = *kind.items(sequence).add(index);
        if item == wanted.object() || compare(item, wanted.object())? == EQUAL {
            return case(Some(true));
        }
    }
    case(Some(false))
}

#[inline(always)]
pub(crate) unsafe fn contains(container: *mut Object, key: StackRef) -> Option<bool> {
    let inherits = |it: *const Type| (*(*it).sequence).contains == (*(*DICT).sequence).contains;
    let class = (*container).class;
    if class == SET || class == FROZEN_SET {
        case(is_in_set(container.cast(), key))
    } else if let Some(dict) = as_dict(container, inherits) {
        case(Some(!find_in_dict(dict, key)?.is_null()))
    } else if class == LIST || class == TUPLE {
        // A search can end before it has seen what a new tuple holds.
        require(!key.is_unique() || (*(*key.object()).class).flags & Type::HAS_GC == 0)?;
        require(length(container) > 0)?;
        let kind = if class == LIST {
            Sequence::List
        } else {
            Sequence::Tuple
        };
        is_in_sequence(kind, container, key)
    } else {
        let [wanted] = ascii(key.object())? else {
            return None;
        };
        case(Some(ascii(container)?.contains(wanted)))
    }
}

/// Leaves if the key is missing.
#[inline(always)]
pub(crate) unsafe fn value_in_dict(dict: *mut Object, key: StackRef) -> Option<*mut Object> {
    let inherits = |it: *const Type| (*(*it).mapping).load == (*(*DICT).mapping).load;
    existing_value(as_dict(dict, inherits)?, key)
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn load_from_dict(&mut self) -> Option<()> {
        let [dict, key] = self.operands();
        let value = value_in_dict(dict.object(), key)?;
        dict.check_release([key])?;
        self.replace::<2>(StackRef::new(value));
        dict.release_shared();
        self.release_last(key);
        self.advance(units::BINARY_OP)
    }

    /// Moves `value` into `dict`, and releases `dict` and `key`.
    #[inline(always)]
    pub(crate) unsafe fn put(
        &mut self,
        dict: StackRef,
        key: StackRef,
        value: StackRef,
    ) -> Option<()> {
        dict.check_release([key])?;
        let entry = find_or_add_in_dict(dict.object().cast(), key)?;
        let old = StackRef::in_slot(&raw mut (*entry).value);
        old.check_release([dict, key])?;
        (*entry).value = value.into_object();
        old.release();
        dict.release_shared();
        self.release_last(key);
        Some(())
    }

    #[inline(always)]
    pub(crate) unsafe fn store_in_dict(&mut self) -> Option<()> {
        let [value, dict, key] = self.operands();
        as_dict(dict.object(), |it| inherits_store(it))?;
        self.put(dict, key, value)?;
        self.discard(3);
        self.advance(units::STORE_SUBSCR)
    }

    #[inline(always)]
    pub(crate) unsafe fn add_to_dict_comprehension(&mut self) -> Option<()> {
        let [key, value] = self.operands();
        self.put((*self.slot(2 + self.argument())).borrowed(), key, value)?;
        self.discard(2);
        self.advance(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn add_to_set_comprehension(&mut self) -> Option<()> {
        let key = self.top();
        add_to_set((*self.slot(1 + self.argument())).object().cast(), key)?;
        self.release_last(key);
        self.discard(1);
        self.advance(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn test_membership(&mut self) -> Option<()> {
        let [key, container] = self.operands();
        container.check_release([key])?;
        let is_member = contains(container.object(), key)?;
        container.release_shared();
        self.release_last(key);
        self.conclude(is_member != (self.argument() != 0), 2, units::CONTAINS_OP)
    }
}

//! Instances of Python classes: their creation, and lookups that the instruction's own cache does not answer.

use core::mem::offset_of;
use core::ptr::null_mut;

use crate::c_api::{PyErr_Clear, PyType_GenericAlloc};
use crate::collector::{check_can_track, track};
use crate::coverage::case;
use crate::cpython::unexported::CLASS_NAME;
use crate::cpython::{
    CachedAttribute, Descriptor, GETTER, InlineValues, OBJECT, Object, Prefix, StackRef, StrEntry,
    TYPE, Type, interpreter,
};
use crate::creation::allocate;
use crate::hash_tables::{entries_of, find_in_keys};
use crate::references::{exactly, items_of, require};

/// Creates an instance that has only inline attributes.
#[inline(always)]
pub(crate) unsafe fn new_instance(class: *mut Type) -> Option<StackRef> {
    const FLAGS: u32 = Type::HAS_INLINE_VALUES | Type::HAS_GC;
    require((*class).flags & FLAGS == FLAGS && (*class).instance_bytes == size_of::<Object>())?;
    check_can_track(1)?;
    let keys = (*class).shared_keys;
    let slots = (*keys).used_entries + (*keys).free_entries as usize;
    let value_bytes = slots * size_of::<*mut Object>() + slots.next_multiple_of(4);
    let bytes = size_of::<Object>() + offset_of!(InlineValues, values) + value_bytes;
    let instance = allocate::<Prefix, Object>(class, bytes)?;
    StackRef::new(class.cast());
    // Each new instance reduces the capacity for attributes that no instance has had so far.
    if (*keys).free_entries > 1 {
        (*keys).free_entries -= case(1);
    }
    let attributes = instance.add(1).cast::<InlineValues>();
    let capacity = (*keys).used_entries + (*keys).free_entries as usize;
    attributes.write(InlineValues {
        capacity: capacity as u8,
        size: 0,
        is_embedded: 1,
        is_valid: 1,
        values: [],
    });
    for index in 0..capacity {
        // Volatile, because `memory.fill` is slow for a few words.
        values_of(attributes).add(index).write_volatile(null_mut());
    }
    track(instance);
    Some(StackRef(instance as usize))
}

/// Lets CPython create an instance of any other layout, as with `__slots__`.
#[inline(never)]
pub(crate) unsafe fn new_slotted_instance(class: *mut Type) -> Option<StackRef> {
    check_can_track(1)?;
    let instance = PyType_GenericAlloc(class, 0);
    if instance.is_null() {
        // CPython meets the lack of memory again.
        PyErr_Clear();
        return None;
    }
    case(Some(StackRef(instance.addr())))
}

/// Returns an instance's attributes, unless they have moved into a dictionary.
#[inline(always)]
pub(crate) unsafe fn inline_values(owner: *mut Object) -> Option<*mut InlineValues> {
    let values = owner
        .byte_add((*(*owner).class).instance_bytes)
        .cast::<InlineValues>();
    require((*values).is_valid != 0)?;
    Some(values)
}

#[inline(always)]
pub(crate) unsafe fn values_of(attributes: *mut InlineValues) -> *mut *mut Object {
    (&raw mut (*attributes).values).cast()
}

/// Returns the slot of an inline attribute, or null if no instance of the class has had it.
#[inline(always)]
pub(crate) unsafe fn own_slot(owner: *mut Object, name: *mut Object) -> Option<*mut *mut Object> {
    let class = (*owner).class;
    require((*class).flags & Type::HAS_INLINE_VALUES != 0)?;
    let (attributes, keys) = (inline_values(owner)?, (*class).shared_keys);
    let entry = find_in_keys(keys, StackRef::uncounted(name))?;
    Some(match entry.is_null() {
        true => case(null_mut()),
        false => {
            case(values_of(attributes).offset(entry.offset_from(entries_of::<StrEntry>(keys))))
        }
    })
}

/// Returns what `name` means in `class` or its bases, or null. Leaves unless CPython's cache has the answer.
#[inline(always)]
pub(crate) unsafe fn class_attribute(class: *const Type, name: *mut Object) -> Option<*mut Object> {
    let cache = &raw const (*interpreter()).class_attributes;
    let index = ((*class).version as usize ^ name as usize >> 3) % (*cache).len();
    let entry = cache.cast::<CachedAttribute>().add(index);
    require((*entry).version == (*class).version && (*entry).name == name)?;
    Some((*entry).value)
}

/// Answers as `isinstance` does, for a class without a metaclass.
#[inline(always)]
pub(crate) unsafe fn is_instance(instance: *mut Object, wanted: *mut Object) -> Option<bool> {
    let class = (*instance).class;
    exactly::<Type>(wanted, TYPE)?;
    let order = (*class).order;
    require(!order.is_null())?;
    if (0..(*order).length).any(|index| *items_of(order).add(index) == wanted) {
        return case(Some(true));
    }
    // An object can claim another class through the attribute `__class__`.
    require((*class).get_attribute == (*OBJECT).get_attribute)?;
    let getter = class_attribute(class, CLASS_NAME).filter(|it| !it.is_null())?;
    require((*exactly::<Descriptor>(getter, GETTER)?).owner == OBJECT)?;
    case(Some(false))
}

//! Lookups in dictionaries and sets, for keys that are strings, small integers or tuples of those.
//!
//! Each follows CPython's own sequence of probes, and leaves where CPython would compare with any other kind of key.

use core::ptr::null_mut;

use crate::coverage::case;
use crate::cpython::{
    DICT, Dict, DictEntry, DictKeys, FROZEN_SET, Object, SET, STR, Set, StackRef, Str, StrEntry,
    TUPLE, Tuple,
};
use crate::machine::{Machine, store};
use crate::numbers::compact_int;
use crate::opcodes::units;
use crate::references::{exactly, items_of, require};

const PERTURB_SHIFT: u32 = 5;
/// A set tries this many further slots before it jumps.
const LINEAR_PROBES: usize = 9;
/// CPython compares longer strings faster.
const MAX_COMPARED_LENGTH: usize = 32;
/// No object has this hash. It stands for one that is not known yet.
const NO_HASH: i32 = -1;

/// The constants of xxHash, with which tuples are hashed.
const PRIME_1: u32 = 2_654_435_761;
const PRIME_2: u32 = 2_246_822_519;
const PRIME_5: u32 = 374_761_393;
const LENGTH_MASK: u32 = PRIME_5 ^ 3_527_539;

#[inline(always)]
unsafe fn plain_hash(key: *mut Object) -> Option<i32> {
    if let Some(string) = exactly::<Str>(key, STR) {
        require((*string).hash != NO_HASH)?;
        return case(Some((*string).hash));
    }
    match compact_int(key)? {
        NO_HASH => case(Some(-2)),
        value => case(Some(value)),
    }
}

#[inline(always)]
unsafe fn hash(key: *mut Object) -> Option<i32> {
    let Some(tuple) = exactly::<Tuple>(key, TUPLE) else {
        return plain_hash(key);
    };
    if (*tuple).hash != NO_HASH {
        return case(Some((*tuple).hash));
    }
    let mut sum = PRIME_5;
    for index in 0..(*tuple).length {
        let lane = plain_hash(*items_of(tuple).add(index))? as u32;
        sum = sum.wrapping_add(lane.wrapping_mul(PRIME_2));
        sum = sum.rotate_left(13).wrapping_mul(PRIME_1);
    }
    let hash = sum.wrapping_add((*tuple).length as u32 ^ LENGTH_MASK) as i32;
    require(hash != NO_HASH)?;
    case(Some(hash))
}

#[inline(always)]
pub(crate) unsafe fn equal_strings(left: *mut Str, right: *mut Str) -> Option<bool> {
    if left == right {
        return case(Some(true));
    }
    let length = (*left).length;
    if length != (*right).length {
        return case(Some(false));
    }
    require((*left).state & (*right).state & Str::COMPACT_ASCII == Str::COMPACT_ASCII)?;
    require(length <= MAX_COMPARED_LENGTH)?;
    let text = |string: *mut Str| (&raw const (*string).ascii).cast::<u8>();
    case(Some(
        (0..length).all(|at| *text(left).add(at) == *text(right).add(at)),
    ))
}

#[inline(always)]
unsafe fn equal_plain_keys(left: *mut Object, right: *mut Object) -> Option<bool> {
    let string = |key| exactly::<Str>(key, STR);
    match string(left) {
        Some(left) => equal_strings(left, string(right)?),
        None => case(Some(compact_int(left)? == compact_int(right)?)),
    }
}

/// Compares two keys that have the same hash.
#[inline(always)]
unsafe fn equal_keys(left: *mut Object, right: *mut Object) -> Option<bool> {
    if left == right {
        return case(Some(true));
    }
    let tuple = |key| exactly::<Tuple>(key, TUPLE);
    let Some(left) = tuple(left) else {
        return equal_plain_keys(left, right);
    };
    let right = tuple(right)?;
    require((*left).length == (*right).length)?;
    for index in 0..(*left).length {
        // Different tuples rarely have the same hash.
        require(equal_plain_keys(
            *items_of(left).add(index),
            *items_of(right).add(index),
        )?)?;
    }
    case(Some(true))
}

#[inline(always)]
pub(crate) unsafe fn entries_of<Entry>(keys: *mut DictKeys) -> *mut Entry {
    let indices = (&raw mut (*keys).indices).cast::<u8>();
    indices.add(1 << (*keys).log2_index_bytes).cast()
}

#[inline(always)]
unsafe fn entry_index(keys: *mut DictKeys, slot: usize) -> i32 {
    let indices = &raw const (*keys).indices;
    match (*keys).log2_size {
        ..8 => case(i32::from(*indices.cast::<i8>().add(slot))),
        8..16 => case(i32::from(*indices.cast::<i16>().add(slot))),
        16.. => case(*indices.cast::<i32>().add(slot)),
    }
}

/// Returns the entry of `key`, or null if `dict` has none.
#[inline(always)]
pub(crate) unsafe fn find_in_dict(dict: *mut Object, key: *mut Object) -> Option<*mut StrEntry> {
    let dict = exactly::<Dict>(dict, DICT)?;
    require((*dict).split_values.is_null())?;
    let (keys, hash) = ((*dict).keys, hash(key)?);
    let mask = (1 << (*keys).log2_size) - 1;
    let mut perturb = hash as u32 as usize;
    let mut slot = perturb & mask;
    loop {
        let index = entry_index(keys, slot);
        if index == DictKeys::EMPTY {
            return case(Some(null_mut()));
        }
        if let Ok(index) = usize::try_from(index) {
            let (entry, entry_hash) = if (*keys).kind == DictKeys::GENERAL {
                let entry = case(entries_of::<DictEntry>(keys).add(index));
                (&raw mut (*entry).pair, (*entry).hash)
            } else {
                let entry = case(entries_of::<StrEntry>(keys).add(index));
                (entry, (*(*entry).key.cast::<Str>()).hash)
            };
            if entry_hash == hash && equal_keys((*entry).key, key)? {
                return Some(entry);
            }
        }
        perturb >>= PERTURB_SHIFT;
        slot = case(slot.wrapping_mul(5).wrapping_add(perturb + 1) & mask);
    }
}

#[inline(always)]
unsafe fn is_in_set(set: *mut Object, key: *mut Object) -> Option<bool> {
    let class = (*set).class;
    require(class == SET || class == FROZEN_SET)?;
    let (set, hash) = (set.cast::<Set>(), hash(key)?);
    let mask = (*set).mask;
    let mut perturb = hash as u32 as usize;
    let mut start = perturb & mask;
    let mut slot = start;
    loop {
        let entry = (*set).table.add(slot);
        if (*entry).key.is_null() {
            return case(Some(false));
        }
        if (*entry).hash == hash && equal_keys((*entry).key, key)? {
            return case(Some(true));
        }
        if start + LINEAR_PROBES <= mask && slot < start + LINEAR_PROBES {
            slot = case(slot + 1);
        } else {
            perturb >>= PERTURB_SHIFT;
            start = start.wrapping_mul(5).wrapping_add(perturb + 1) & mask;
            slot = case(start);
        }
    }
}

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn load_from_dict(&mut self) -> Option<()> {
        let [dict, key] = self.operands();
        let entry = find_in_dict(dict.object(), key.object())?;
        require(!entry.is_null())?;
        dict.check_shared()?;
        key.check_release_deep([dict])?;
        self.replace::<2>(StackRef::new((*entry).value));
        dict.release_shared();
        key.release_deep();
        self.advance(units::BINARY_OP)
    }

    /// Replaces the value of a key that the dictionary has.
    #[inline(always)]
    pub(crate) unsafe fn store_in_dict(&mut self) -> Option<()> {
        let [value, dict, key] = self.operands();
        let entry = find_in_dict(dict.object(), key.object())?;
        require(!entry.is_null() && (*dict.object().cast::<Dict>()).watchers as u8 == 0)?;
        key.check_release_deep([dict, StackRef::taken((*entry).value)])?;
        store(&raw mut (*entry).value, value, dict, key)?;
        key.release_deep();
        self.discard(3);
        self.advance(units::STORE_SUBSCR)
    }

    #[inline(always)]
    pub(crate) unsafe fn test_membership(&mut self, is_dict: bool) -> Option<()> {
        let [key, container] = self.operands();
        let is_member = match is_dict {
            true => !find_in_dict(container.object(), key.object())?.is_null(),
            false => is_in_set(container.object(), key.object())?,
        };
        container.check_shared()?;
        key.check_release_deep([container])?;
        container.release_shared();
        key.release_deep();
        self.conclude(is_member != (self.argument() != 0), 2, units::CONTAINS_OP)
    }
}

//! Dictionaries and sets, for keys that are strings, small integers, tuples of those, or compared by identity.
//!
//! Each lookup follows CPython's own sequence of probes, and leaves where CPython would compare with any other kind of
//! key. An insertion leaves where the table would grow.

use core::ptr::null_mut;

use crate::comparisons::equal_strings;
use crate::coverage::case;
use crate::cpython::{
    Dict, DictEntry, DictKeys, OBJECT, Object, PyObject_Hash, STR, Set, SetEntry, StackRef, Str,
    StrEntry, TUPLE, Tuple,
};
use crate::free_lists::free_tuples;
use crate::numbers::compact_int;
use crate::references::{exactly, items_of, require};

const PERTURB_SHIFT: u32 = 5;
/// A set tries this many further slots before it jumps.
const LINEAR_PROBES: usize = 9;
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
        return Some(match (*string).hash {
            NO_HASH => case(PyObject_Hash(key)),
            hash => case(hash),
        });
    }
    match compact_int(key)? {
        NO_HASH => case(Some(-2)),
        value => case(Some(value)),
    }
}

/// Leaves for a key whose release could run Python code.
#[inline(always)]
unsafe fn hash(reference: StackRef) -> Option<i32> {
    let key = reference.object();
    if let Some(hash) = plain_hash(key) {
        return Some(hash);
    }
    let Some(tuple) = exactly::<Tuple>(key, TUPLE) else {
        require((*(*key).class).hash == (*OBJECT).hash)?;
        reference.check_shared()?;
        return case(Some((key as u32).rotate_right(4).cast_signed()));
    };
    if (*tuple).hash != NO_HASH && !reference.is_unique() {
        return case(Some((*tuple).hash));
    }
    // Compiled code could not free a longer one.
    free_tuples((*tuple).length)?;
    let mut sum = PRIME_5;
    for index in 0..(*tuple).length {
        let lane = plain_hash(*items_of(tuple).add(index))? as u32;
        sum = sum.wrapping_add(lane.wrapping_mul(PRIME_2));
        sum = sum.rotate_left(13).wrapping_mul(PRIME_1);
    }
    let hash = sum.wrapping_add((*tuple).length as u32 ^ LENGTH_MASK) as i32;
    require(hash != NO_HASH)?;
    (*tuple).hash = hash;
    case(Some(hash))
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

#[inline(always)]
unsafe fn set_entry_index(keys: *mut DictKeys, slot: usize, index: usize) {
    let indices = &raw mut (*keys).indices;
    match (*keys).log2_size {
        ..8 => *indices.cast::<u8>().add(slot) = case(index as u8),
        8..16 => *indices.cast::<u16>().add(slot) = case(index as u16),
        16.. => *indices.cast::<usize>().add(slot) = case(index),
    }
}

/// Returns the key and value of an entry.
#[inline(always)]
pub(crate) unsafe fn entry_at(keys: *mut DictKeys, index: usize) -> *mut StrEntry {
    match (*keys).kind {
        DictKeys::GENERAL => case(&raw mut (*entries_of::<DictEntry>(keys).add(index)).pair),
        _ => case(entries_of::<StrEntry>(keys).add(index)),
    }
}

/// Returns the hash in front of an entry whose keys are `GENERAL`.
#[inline(always)]
unsafe fn hash_in(entry: *mut StrEntry) -> *mut i32 {
    let entry = entry.byte_sub(core::mem::offset_of!(DictEntry, pair));
    &raw mut (*entry.cast::<DictEntry>()).hash
}

/// The slots that a table tries for a hash.
struct Probes {
    slot: usize,
    perturb: usize,
    mask: usize,
}

impl Probes {
    #[inline(always)]
    fn new(hash: i32, mask: usize) -> Self {
        let perturb = hash as u32 as usize;
        let slot = perturb & mask;
        Self {
            slot,
            perturb,
            mask,
        }
    }

    #[inline(always)]
    unsafe fn of_dict(keys: *mut DictKeys, hash: i32) -> Self {
        Self::new(hash, (1 << (*keys).log2_size) - 1)
    }

    #[inline(always)]
    fn jump(&mut self) {
        self.perturb >>= PERTURB_SHIFT;
        self.slot = self.slot.wrapping_mul(5).wrapping_add(self.perturb + 1) & self.mask;
    }
}

#[inline(always)]
unsafe fn find_by_hash(keys: *mut DictKeys, key: *mut Object, hash: i32) -> Option<*mut StrEntry> {
    let mut probes = Probes::of_dict(keys, hash);
    loop {
        let index = entry_index(keys, probes.slot);
        if index == DictKeys::EMPTY {
            return case(Some(null_mut()));
        }
        if let Ok(index) = usize::try_from(index) {
            let entry = entry_at(keys, index);
            let entry_hash = match (*keys).kind {
                DictKeys::GENERAL => *hash_in(entry),
                _ => (*(*entry).key.cast::<Str>()).hash,
            };
            if entry_hash == hash && equal_keys((*entry).key, key)? {
                return Some(entry);
            }
        }
        case(&mut probes).jump();
    }
}

/// Returns the entry of `key`, or null if there is none.
#[inline(always)]
pub(crate) unsafe fn find_in_keys(keys: *mut DictKeys, key: StackRef) -> Option<*mut StrEntry> {
    find_by_hash(keys, key.object(), hash(key)?)
}

#[inline(always)]
pub(crate) unsafe fn find_in_dict(dict: *mut Dict, key: StackRef) -> Option<*mut StrEntry> {
    require((*dict).split_values.is_null())?;
    find_in_keys((*dict).keys, key)
}

/// Returns the index of a name's entry, in a dictionary whose keys are `STRINGS`.
#[inline(never)]
pub(crate) unsafe fn find_index(dict: *mut Dict, name: *mut Object) -> Option<usize> {
    require((*(*dict).keys).kind == DictKeys::STRINGS)?;
    let entry = find_in_dict(dict, StackRef::uncounted(name)).filter(|it| !it.is_null())?;
    Some(entry.offset_from_unsigned(entries_of((*dict).keys)))
}

/// Leaves if the key is missing.
#[inline(always)]
pub(crate) unsafe fn existing_value(dict: *mut Dict, key: StackRef) -> Option<*mut Object> {
    let entry = find_in_dict(dict, key)?;
    require(!entry.is_null())?;
    Some((*entry).value)
}

/// Returns the entry of `key`. If that is new, it has a reference to `key`, and a null that the caller must replace.
#[inline(always)]
pub(crate) unsafe fn find_or_add_in_dict(dict: *mut Dict, key: StackRef) -> Option<*mut StrEntry> {
    require((*dict).split_values.is_null() && (*dict).watchers as u8 == 0)?;
    let (keys, hash, key) = ((*dict).keys, hash(key)?, key.object());
    let entry = find_by_hash(keys, key, hash)?;
    if !entry.is_null() {
        return Some(entry);
    }
    let is_general = (*keys).kind == DictKeys::GENERAL;
    require((*keys).free_entries > 0 && (is_general || (*key).class == STR))?;
    let mut probes = Probes::of_dict(keys, hash);
    while entry_index(keys, probes.slot) >= 0 {
        case(&mut probes).jump();
    }
    set_entry_index(keys, probes.slot, (*keys).used_entries);
    let entry = entry_at(keys, (*keys).used_entries);
    if is_general {
        *hash_in(entry) = case(hash);
    }
    (*entry).key = StackRef::new(key).object();
    (*entry).value = null_mut();
    (*keys).version = 0;
    (*keys).used_entries += 1;
    (*keys).free_entries -= 1;
    (*dict).length += 1;
    Some(entry)
}

/// Returns whether an entry of a set has a key that is not deleted.
#[inline(always)]
pub(crate) unsafe fn is_used(entry: *mut SetEntry) -> bool {
    !(*entry).key.is_null() && (*entry).hash != NO_HASH
}

/// Returns the entry of `key`, or the unused one at which the search has ended.
#[inline(always)]
unsafe fn find_in_set(set: *mut Set, key: *mut Object, hash: i32) -> Option<*mut SetEntry> {
    let mut probes = Probes::new(hash, (*set).mask);
    let mut slot = probes.slot;
    loop {
        let entry = (*set).table.add(slot);
        if (*entry).key.is_null() || (*entry).hash == hash && equal_keys((*entry).key, key)? {
            return Some(entry);
        }
        let last = probes.slot + LINEAR_PROBES;
        if last <= probes.mask && slot < last {
            slot = case(slot + 1);
        } else {
            probes.jump();
            slot = case(probes.slot);
        }
    }
}

#[inline(always)]
pub(crate) unsafe fn is_in_set(set: *mut Set, key: StackRef) -> Option<bool> {
    Some(!(*find_in_set(set, key.object(), hash(key)?)?).key.is_null())
}

/// Gives `set` a reference to `key`, unless it has an equal one.
#[inline(always)]
pub(crate) unsafe fn add_to_set(set: *mut Set, key: StackRef) -> Option<()> {
    let hash = hash(key)?;
    let entry = find_in_set(set, key.object(), hash)?;
    if (*entry).key.is_null() {
        // CPython would use a deleted entry again.
        require((*set).used_entries == (*set).length)?;
        require(((*set).length + 1) * 5 < (*set).mask * 3)?;
        (*entry).key = case(StackRef::new(key.object()).object());
        (*entry).hash = hash;
        (*set).used_entries += 1;
        (*set).length += 1;
    }
    Some(())
}

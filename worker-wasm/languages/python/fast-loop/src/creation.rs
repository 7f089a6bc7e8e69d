//! New objects that may need `malloc`. Each function leaves if there is no memory, so that CPython reports that.

use core::mem::offset_of;
use core::ptr::null_mut;

use crate::allocator::malloc;
use crate::collector::{check_can_track, track};
use crate::coverage::case;
use crate::cpython::{
    FreeList, LIST, Links, List, Object, PyMem_Free, STR, Str, TUPLE, Tuple, Type, interpreter,
};
use crate::free_lists::free_tuples;
use crate::references::require;

/// Allocates an object with one reference, after a `Prefix` of zeros. It does not count the reference to `class`.
#[inline(always)]
pub(crate) unsafe fn allocate<Prefix, T>(class: *const Type, bytes: usize) -> Option<*mut T> {
    let prefix = malloc(size_of::<Prefix>() + bytes).cast::<Prefix>();
    require(!prefix.is_null())?;
    prefix.write_bytes(0, 1);
    let object = prefix.add(1).cast::<Object>();
    object.write(Object { count: 1, class });
    Some(object.cast())
}

/// Takes an object from `list`, or allocates one.
#[inline(always)]
pub(crate) unsafe fn reuse<Prefix, T>(list: *mut FreeList, class: *const Type) -> Option<*mut T> {
    match FreeList::pop(list) {
        Some(object) => case(Some(object.cast())),
        None => case(allocate::<Prefix, T>(class, size_of::<T>())),
    }
}

/// Returns an untracked tuple, whose items and hash the caller must set.
#[inline(always)]
pub(crate) unsafe fn allocate_tuple(length: usize) -> Option<*mut Tuple> {
    let bytes = offset_of!(Tuple, items) + length * size_of::<*mut Object>();
    let tuple = allocate::<Links, Tuple>(TUPLE, bytes)?;
    (*tuple).length = length;
    Some(tuple)
}

/// Returns an untracked tuple of a length that has a free list. The caller must set its items.
#[inline(always)]
pub(crate) unsafe fn new_tuple(length: usize) -> Option<*mut Tuple> {
    let tuple = match FreeList::pop(free_tuples(length)?) {
        Some(tuple) => tuple.cast(),
        None => allocate_tuple(length)?,
    };
    (*tuple).hash = -1;
    Some(tuple)
}

/// Returns a list whose items the caller must set.
#[inline(always)]
pub(crate) unsafe fn new_list(length: usize) -> Option<*mut List> {
    check_can_track(1)?;
    let mut items = null_mut::<*mut Object>();
    if length > 0 {
        items = malloc(length * size_of::<*mut Object>()).cast();
        require(!items.is_null())?;
    }
    let Some(list) = reuse::<Links, List>(&raw mut (*interpreter()).free_lists, LIST) else {
        PyMem_Free(items);
        return None;
    };
    (*list).length = length;
    (*list).items = items;
    (*list).capacity = length.cast_signed();
    track(list.cast());
    Some(list)
}

/// Returns a new string with the ASCII characters of `parts`, which must be at least two.
#[inline(always)]
pub(crate) unsafe fn new_ascii<const N: usize>(parts: [&[u8]; N]) -> Option<*mut Object> {
    let length = parts.iter().map(|it| it.len()).sum();
    let string = allocate::<(), Str>(STR, offset_of!(Str, ascii) + length + 1)?;
    (*string).length = length;
    (*string).hash = -1;
    (*string).state = Str::PLAIN_ASCII.into();
    let mut end = (&raw mut (*string).ascii).cast::<u8>();
    for part in parts {
        copy_text(part, end);
        end = end.add(part.len());
    }
    *end = 0;
    Some(string.cast())
}

#[inline(always)]
unsafe fn copy_text(text: &[u8], to: *mut u8) {
    /// `memory.copy` takes as long as so many single bytes.
    const SHORT: usize = 16;
    if text.len() > SHORT {
        return case(to).copy_from_nonoverlapping(text.as_ptr(), text.len());
    }
    for (index, byte) in text.iter().enumerate() {
        to.add(index).write_volatile(case(*byte));
    }
}

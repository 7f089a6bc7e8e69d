//! The list of objects that the garbage collector tracks. Its counts stay exact, so that collections keep their times.

use crate::cpython::{Collector, Links, Object, interpreter};
use crate::references::require;

pub(crate) const FLAGS: usize = 0b11;
/// The flag of `Links::previous` that an untracked object keeps.
const IS_FINALISED: usize = 0b01;

#[inline(always)]
unsafe fn collector() -> *mut Collector {
    &raw mut (*interpreter()).collector
}

#[inline(always)]
pub(crate) unsafe fn links_of(object: *mut Object) -> *mut Links {
    object.cast::<Links>().sub(1)
}

#[inline(always)]
pub(crate) unsafe fn is_tracked(object: *mut Object) -> bool {
    (*links_of(object)).next != 0
}

/// Leaves if CPython would ask for a collection after tracking `count` more objects.
#[inline(always)]
pub(crate) unsafe fn check_can_track(count: i32) -> Option<()> {
    let collector = collector();
    let has_room = (*collector).young_count + count <= (*collector).young_threshold;
    require(has_room || (*collector).is_enabled == 0)
}

/// Adds an object to the young generation, after `check_can_track`.
#[inline(always)]
pub(crate) unsafe fn track(object: *mut Object) {
    let (collector, links) = (collector(), links_of(object));
    let young = &raw mut (*collector).young;
    let last = (*young).previous as *mut Links;
    (*last).next = links as usize | (*last).next & FLAGS;
    (*links).previous = last as usize | (*links).previous & FLAGS;
    (*links).next = young as usize | (*collector).visited_space ^ 1;
    (*young).previous = links as usize;
    (*collector).young_count += 1;
    (*collector).tracked_count += 1;
}

#[inline(always)]
pub(crate) unsafe fn untrack(object: *mut Object) {
    if !is_tracked(object) {
        return;
    }
    let (collector, links) = (collector(), links_of(object));
    let previous = ((*links).previous & !FLAGS) as *mut Links;
    let next = ((*links).next & !FLAGS) as *mut Links;
    (*previous).next = next as usize | (*previous).next & FLAGS;
    (*next).previous = previous as usize | (*next).previous & FLAGS;
    (*links).next = 0;
    (*links).previous &= IS_FINALISED;
    (*collector).young_count -= i32::from((*collector).young_count > 0);
    (*collector).tracked_count -= 1;
}

//! The schedule of a collector with three generations, which CPython has in all releases but 3.14.0 to 3.14.4.
//!
//! Those releases collect in increments, and skip them until the program has made twice as many objects as are alive,
//! so cyclic garbage piles up (CPython issue 142516). Here each increment becomes one of CPython's young or full
//! collections. Its list of visited objects serves as the middle generation, and the other list as the oldest.
//!
//! The schedule depends only on counts in the interpreter's memory, so it is the same on every device and after a
//! rollback. Unlike the shortcuts of this crate, it is visible to Python code.

use crate::collector::FLAGS;
use crate::cpython::{Collector, Links, Thread, interpreter};

/// The arguments of `gc.collect`.
const YOUNG: i32 = 0;
const MIDDLE: i32 = 1;
const FULL: i32 = 2;
/// `_Py_GC_REASON_HEAP`: the young generation has exceeded its threshold.
const AUTOMATIC: i32 = 0;
/// It stands for a third threshold of zero, which this release starts with, and which `gc.get_threshold` always reports.
const DEFAULT_FULL_THRESHOLD: i32 = 10;
/// A full collection waits until one in this many objects is new to the oldest generation. That keeps the total time
/// linear while a program builds a large structure.
const FULL_COLLECTION_DIVISOR: i32 = 5;

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "_PyGC_Collect"]
    fn original_collect(thread: *mut Thread, generation: i32, reason: i32) -> isize;
}

#[unsafe(export_name = "replacement__PyGC_Collect")]
unsafe extern "C" fn collect(thread: *mut Thread, generation: i32, reason: i32) -> isize {
    let collector = &raw mut (*interpreter()).collector;
    // Tests keep the increments with a negative threshold, to compare the rest of this crate with plain Pyodide.
    let keeps_increments = (*collector).old[1].threshold < 0;
    if generation != MIDDLE || (*collector).is_collecting != 0 || keeps_increments {
        return original_collect(thread, generation, reason);
    }
    let generation = match reason {
        AUTOMATIC => due_generation(&*collector),
        _ => generation,
    };
    match generation {
        MIDDLE => collect_middle(thread, collector, reason),
        other => original_collect(thread, other, reason),
    }
}

fn due_generation(collector: &Collector) -> i32 {
    let [middle, oldest] = [0, 1].map(|it| &collector.old[(collector.visited_space ^ it) & 1]);
    let full_threshold = match collector.old[1].threshold {
        0 => DEFAULT_FULL_THRESHOLD,
        chosen => chosen,
    };
    let has_grown = collector.work_to_do >= collector.tracked_count / FULL_COLLECTION_DIVISOR;
    if oldest.count > full_threshold && has_grown {
        FULL
    } else if middle.count > collector.old[0].threshold {
        MIDDLE
    } else {
        YOUNG
    }
}

/// Collects the two younger generations, and counts their survivors in `work_to_do`.
unsafe fn collect_middle(thread: *mut Thread, collector: *mut Collector, reason: i32) -> isize {
    let space = (*collector).visited_space & 1;
    let middle = &raw mut (*collector).old[space];
    let oldest = &raw mut (*collector).old[space ^ 1];
    let young = &raw mut (*collector).young;
    // CPython finalises objects in the order of their list, which has the older ones first.
    append(young, &raw mut (*middle).head);
    append(&raw mut (*middle).head, young);
    let found = original_collect(thread, YOUNG, reason);
    let survivors = mark_space(&raw mut (*middle).head, space ^ 1);
    append(&raw mut (*middle).head, &raw mut (*oldest).head);
    (*collector).work_to_do = (*collector).work_to_do.saturating_add(survivors);
    (*middle).count = 0;
    (*oldest).count += 1;
    found
}

/// Records in each object which of the old lists has it. Returns their number.
unsafe fn mark_space(head: *mut Links, space: usize) -> i32 {
    let (mut links, mut count) = (next(head), 0);
    while links != head {
        (*links).next = (*links).next & !1 | space;
        (links, count) = (next(links), count + 1);
    }
    count
}

/// Moves all objects of a circular list to the end of another.
unsafe fn append(from: *mut Links, to: *mut Links) {
    if next(from) != from {
        let (first, last) = (next(from), previous(from));
        join(previous(to), first);
        join(last, to);
        join(from, from);
    }
}

unsafe fn join(first: *mut Links, second: *mut Links) {
    (*first).next = second as usize | (*first).next & FLAGS;
    (*second).previous = first as usize | (*second).previous & FLAGS;
}

unsafe fn next(links: *mut Links) -> *mut Links {
    ((*links).next & !FLAGS) as *mut Links
}

unsafe fn previous(links: *mut Links) -> *mut Links {
    ((*links).previous & !FLAGS) as *mut Links
}

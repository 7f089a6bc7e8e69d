//! The functions without foreign code that compiled code and its translator import. The linker exports each `compiled_NAME` from Pyodide.
//!
//! Variables may be unboxed while they run. So none of them may run Python code, read a variable that can hold a
//! number, raise an exception or ask for a collection.

use core::ptr::null_mut;

use crate::arithmetic::of_reals_with_library;
use crate::branches::set_pause_countdown;
use crate::collector::{check_can_track, track};
use crate::comparisons::equal_strings;
use crate::containers::{self, value_in_dict};
use crate::coverage::case;
use crate::cpython::{
    CodeUnit, DictIterator, FLOAT, Float, Frame, FreeList, INT, Int, LIST, Object, PyObject_Malloc,
    STR, SetIterator, StackRef, Thread, Type, definitions, interpreter,
};
use crate::deallocation::{free_directly, free_leaf};
use crate::dispatch;
use crate::feedback::{Feedback, Site, exit};
use crate::free_lists::free_floats;
use crate::iteration::{self, keeps_items};
use crate::library::{of_real, random_fraction, random_word, resolve};
use crate::machine::Machine;
use crate::numbers::{self, write_int};
use crate::records::switch;
use crate::references::{exactly, require};
use crate::reserve::take_reserved_number;
use crate::sequences;
use crate::stops::{STOP, go_on, stop};

/// Runs one instruction of the loop that stays within its frame. Returns the next one, or null after it has left a note.
#[unsafe(export_name = "compiled_step")]
#[inline(never)]
pub(crate) unsafe extern "C" fn step(
    thread: *mut Thread,
    frame: *mut Frame,
    next: *mut CodeUnit,
    stack_end: *mut StackRef,
) -> *mut CodeUnit {
    loop {
        let mut machine = Machine::new(thread, frame, next, stack_end);
        machine.is_stepping = true;
        let is_done = dispatch::step(&mut machine).is_some();
        if !is_done && machine.balance_free_lists().is_some() {
            continue;
        }
        if is_done {
            return end_step(&machine);
        }
        (*frame).stack_end = stack_end;
        return stop(exit::FAILED_GUARD, next);
    }
}

#[inline(always)]
pub(crate) unsafe fn end_step(machine: &Machine) -> *mut CodeUnit {
    (*machine.frame).stack_end = machine.stack_end();
    if !machine.dying.is_null() {
        free_or_defer(machine.dying);
    }
    match STOP.dying.is_null() {
        true => go_on(machine.next),
        false => stop(exit::AFTER_STEP, machine.next),
    }
}

/// Frees what a step has released last, or leaves that to the driver if it needs CPython.
#[inline(always)]
pub(crate) unsafe fn free_or_defer(dying: *mut Object) {
    if free_directly(dying).is_none() {
        STOP.dying = dying;
    }
}

/// Returns a number whose value the caller must set. Without memory, compiled code ends at its next backward jump, and
/// is not entered again during this job. CPython then meets the lack of memory itself.
#[cold]
unsafe fn allocate_number(class: *const Type, bytes: usize) -> *mut Object {
    let mut number = PyObject_Malloc(bytes);
    if number.is_null() {
        switch(false);
        set_pause_countdown(1);
        number = take_reserved_number();
    }
    number.write(Object { count: 1, class });
    number
}

#[unsafe(export_name = "compiled_new_float")]
unsafe extern "C" fn new_float(value: f64) -> StackRef {
    let float = FreeList::pop(free_floats());
    let float = float.unwrap_or_else(|| case(allocate_number(FLOAT, size_of::<Float>())));
    (*float.cast::<Float>()).value = value;
    StackRef(float as usize)
}

#[unsafe(export_name = "compiled_new_int")]
unsafe extern "C" fn new_int(value: i64) -> StackRef {
    numbers::new_int(value).unwrap_or_else(|| {
        let int = case(allocate_number(INT, size_of::<Int>()));
        write_int(int.cast(), value);
        StackRef(int as usize)
    })
}

/// Reads an integer whose magnitude has at most 63 bits. Returns `i64::MIN` for any other object.
#[unsafe(export_name = "compiled_read_int")]
unsafe extern "C" fn read_int(object: *mut Object) -> i64 {
    case(numbers::int(object)).unwrap_or(i64::MIN)
}

/// Frees an object that has one reference, unless that needs CPython. In that case it may have lost some of its items,
/// so the instruction that releases it must run next.
#[unsafe(export_name = "compiled_free")]
unsafe extern "C" fn free(object: *mut Object) -> bool {
    case(free_directly(object)).is_some()
}

/// Replaces the item in a container's `slot`, unless there is none, or freeing it could free others.
#[inline(always)]
unsafe fn replace(slot: *mut *mut Object, new: impl FnOnce() -> *mut Object) -> Option<()> {
    require(!(*slot).is_null())?;
    let old = StackRef::taken(*slot);
    match old.is_unique() {
        true => free_leaf(old.object())?,
        false => old.release_shared(),
    }
    *slot = new();
    Some(())
}

/// Moves `value` into `slot`. The reference may be borrowed from the item that it replaces.
#[unsafe(export_name = "compiled_store")]
unsafe extern "C" fn store(slot: *mut *mut Object, value: StackRef) -> bool {
    if *slot == value.object() {
        case(value).release_shared();
        return true;
    }
    case(replace(slot, || value.into_object())).is_some()
}

#[unsafe(export_name = "compiled_store_int")]
unsafe extern "C" fn store_int(slot: *mut *mut Object, value: i64) -> bool {
    case(replace(slot, || new_int(value).object())).is_some()
}

#[unsafe(export_name = "compiled_store_float")]
unsafe extern "C" fn store_float(slot: *mut *mut Object, value: f64) -> bool {
    let old = *slot;
    if !old.is_null() && (*old).count == 1 && (*old).class == FLOAT {
        (*old.cast::<Float>()).value = case(value);
        return true;
    }
    case(replace(slot, || new_float(value).object())).is_some()
}

/// Lets the collector track an object again, unless CPython would then ask for a collection.
#[unsafe(export_name = "compiled_track")]
unsafe extern "C" fn track_again(object: *mut Object) -> bool {
    case(check_can_track(1).map(|()| track(object))).is_some()
}

/// Calls `random.Random.getrandbits`. Returns -1 for any other callable, and for more than 32 bits.
#[unsafe(export_name = "compiled_random_bits")]
unsafe extern "C" fn random_bits(callable: StackRef, owner: StackRef, count: i64) -> i64 {
    match resolve(callable, owner) {
        Some((definitions::RANDOM_BITS, generator)) if (1..=32).contains(&count) => {
            case(random_word(generator, count as u32)).into()
        }
        _ => case(-1),
    }
}

/// Applies `**` or `%`. Returns NaN where the loop would leave.
#[unsafe(export_name = "compiled_real_operator")]
unsafe extern "C" fn real_operator(left: f64, right: f64, operator: usize) -> f64 {
    case(of_reals_with_library(operator, left, right)).unwrap_or(f64::NAN)
}

/// Calls a function of the module `math`. Returns NaN where the loop would leave.
#[unsafe(export_name = "compiled_real_function")]
unsafe extern "C" fn real_function(argument: f64, definition: usize) -> f64 {
    case(of_real(definition, argument)).unwrap_or(f64::NAN)
}

/// Calls `random.Random.random`. Returns NaN for any other callable.
#[unsafe(export_name = "compiled_random")]
unsafe extern "C" fn random(callable: StackRef, owner: StackRef) -> f64 {
    match resolve(callable, owner) {
        Some((definitions::RANDOM_FLOAT, generator)) => case(random_fraction(generator)),
        _ => case(f64::NAN),
    }
}

/// Moves `item` to the end of `list` if `method` is null or `list.append`. Returns false where the loop would leave.
#[unsafe(export_name = "compiled_append")]
unsafe extern "C" fn append(method: *mut Object, list: *mut Object, item: StackRef) -> bool {
    let is_known = method.is_null() || method == (*interpreter()).list_append;
    let list = exactly(list, LIST).filter(|_| is_known);
    case(list.and_then(|it| sequences::append(it, item, true))).is_some()
}

// Each of the next functions returns an object without counting a reference, or null where the loop would leave.

#[unsafe(export_name = "compiled_find_value")]
unsafe extern "C" fn find_value(dict: StackRef, key: StackRef) -> *mut Object {
    case(value_in_dict(dict.object(), key)).unwrap_or_default()
}

#[unsafe(export_name = "compiled_contains")]
unsafe extern "C" fn contains(key: StackRef, container: StackRef) -> *mut Object {
    case(as_object(containers::contains(container.object(), key)))
}

#[unsafe(export_name = "compiled_equal_strings")]
unsafe extern "C" fn are_equal_strings(left: StackRef, right: StackRef) -> *mut Object {
    let strings = exactly(left.object(), STR).zip(exactly(right.object(), STR));
    case(as_object(strings.and_then(|it| equal_strings(it.0, it.1))))
}

#[unsafe(export_name = "compiled_next_item")]
unsafe extern "C" fn next_item(iterator: *mut Object) -> *mut Object {
    case(kept(
        keeps_items(iterator)
            .then(|| iteration::next_item(iterator))
            .flatten(),
    ))
}

#[unsafe(export_name = "compiled_next_of_dict")]
unsafe extern "C" fn next_of_dict(iterator: *mut DictIterator) -> *mut Object {
    case(kept(iteration::next_of_dict(iterator)))
}

#[unsafe(export_name = "compiled_next_of_set")]
unsafe extern "C" fn next_of_set(iterator: *mut SetIterator) -> *mut Object {
    case(kept(iteration::next_of_set(iterator)))
}

#[inline(always)]
unsafe fn kept(item: Option<StackRef>) -> *mut Object {
    item.map_or(null_mut(), |it| {
        it.release_shared();
        it.object()
    })
}

#[inline(always)]
fn as_object(outcome: Option<bool>) -> *mut Object {
    outcome.map_or(null_mut(), |it| StackRef::boolean(it).object())
}

/// Lets the translator, which has a memory of its own, read Python's.
#[unsafe(export_name = "compiled_read")]
unsafe extern "C" fn read(address: *const u32) -> u32 {
    address.read_unaligned()
}

#[unsafe(export_name = "compiled_set_entry")]
unsafe extern "C" fn set_entry(site: *mut Site, entry: u32) {
    (*site).entry = entry as u16;
}

#[unsafe(export_name = "compiled_set_gain")]
unsafe extern "C" fn set_gain(feedback: *mut Feedback, gain: u32) {
    (*feedback).gain = gain.try_into().unwrap_or(u16::MAX);
}

//! Direct calls of compiled functions from C code, as when `sorted` calls its key.

use core::mem::MaybeUninit;
use core::ptr::null_mut;

use crate::call_outs::hooks;
use crate::coverage::case;
use crate::cpython::{Function, Object, StackRef, Thread};
use crate::entry_frames::{
    Entry, MAX_DIRECT_ARGUMENTS, check_room, entry_frame, interpret, leave_entry,
};
use crate::feedback::{DIRECT_CALL, StackBudget, exit};
use crate::machine::Machine;
use crate::records::{Record, compiled_record};

/// Lets a compiled function make its own frame.
#[inline(always)]
pub(crate) unsafe fn call_directly(
    thread: *mut Thread,
    function: *mut Function,
    arguments: *const *mut Object,
    count: usize,
) -> Option<*mut Object> {
    let record = compiled_record((*function).code)
        .filter(|_| count <= MAX_DIRECT_ARGUMENTS && hooks() == 0)?;
    call_above_entry(thread, record, function, arguments, count)
}

// If this function were inlined, its `Entry` would take stack space in calls of cold code too.
#[inline(never)]
unsafe fn call_above_entry(
    thread: *mut Thread,
    record: *mut Record,
    function: *mut Function,
    arguments: *const *mut Object,
    count: usize,
) -> Option<*mut Object> {
    let mut entry = MaybeUninit::<Entry>::uninit();
    let entry = entry.as_mut_ptr();
    check_room(thread, entry.addr())?;
    let (below, references) = (
        entry_frame(entry, thread),
        (&raw mut (*entry).arguments).cast::<StackRef>(),
    );
    (*entry).result = StackRef::new(function.cast());
    for index in 0..count {
        *references.add(index) = StackRef::new(*arguments.add(index));
    }
    let result = Record::run(
        record,
        thread,
        below,
        DIRECT_CALL + count,
        StackBudget::FULL,
        references.addr(),
    );
    if result == exit::REFUSED {
        for index in 0..count {
            (*references.add(index)).release_shared();
        }
        case((*entry).result).release_shared();
        return case(None);
    }
    let mut machine = Machine::calling_out(thread, below, null_mut());
    Some(match machine.end_function(result) {
        true => case(leave_entry(entry, thread)),
        false => case(interpret(entry, thread)),
    })
}

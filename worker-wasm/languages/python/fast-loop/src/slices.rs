//! Slices of lists and ASCII strings, without a step.

use crate::collector::check_can_track;
use crate::coverage::case;
use crate::cpython::{LIST, List, NONE, Object, SLICE, Slice, StackRef};
use crate::creation::{new_ascii, new_list};
use crate::machine::Machine;
use crate::numbers::compact_int;
use crate::opcodes::units;
use crate::references::{exactly, require};
use crate::strings::{ascii, character};

#[inline(always)]
unsafe fn resolve(bound: *mut Object, default: usize, length: usize) -> Option<usize> {
    if bound == NONE {
        return case(Some(default));
    }
    Some(match compact_int(bound)? {
        bound @ ..0 => case(length.saturating_add_signed(bound as isize)),
        bound => case(length.min(bound as usize)),
    })
}

#[inline(always)]
unsafe fn slice_of(
    sequence: *mut Object,
    start: *mut Object,
    stop: *mut Object,
) -> Option<StackRef> {
    if let Some(list) = exactly::<List>(sequence, LIST) {
        let length = (*list).length;
        let start = resolve(start, 0, length)?;
        let result = new_list(resolve(stop, length, length)?.saturating_sub(start))?;
        let (from, to) = ((*list).items.add(start), (*result).items);
        for index in 0..(*result).length {
            *to.add(index) = StackRef::new(*from.add(index)).object();
        }
        return case(Some(StackRef(result as usize)));
    }
    let text = ascii(sequence)?;
    let length = text.len();
    match text.get(resolve(start, 0, length)?..resolve(stop, length, length)?)? {
        // CPython has shared objects for these.
        part if part.is_empty() || part.len() == length => None,
        [code] => case(Some(StackRef::uncounted(character(*code)))),
        part => case(Some(StackRef(new_ascii([part])? as usize))),
    }
}

impl Machine {
    /// Takes a slice whose bounds are on the stack.
    #[inline(always)]
    pub(crate) unsafe fn slice_between(&mut self) -> Option<()> {
        let [sequence, start, stop] = self.operands();
        // CPython also tracks a slice object for a moment.
        check_can_track(2)?;
        let result = slice_of(sequence.object(), start.object(), stop.object())?;
        start.release();
        stop.release();
        self.release_last(sequence);
        self.replace::<3>(result);
        self.advance(1)
    }

    /// Takes a slice whose object is a constant.
    #[inline(always)]
    pub(crate) unsafe fn slice_by_object(&mut self) -> Option<()> {
        let [sequence, bounds] = self.operands();
        let slice = exactly::<Slice>(bounds.object(), SLICE)?;
        require((*slice).step == NONE)?;
        bounds.check_shared()?;
        let result = slice_of(sequence.object(), (*slice).start, (*slice).stop)?;
        bounds.release_shared();
        self.release_last(sequence);
        self.replace::<2>(result);
        self.advance(units::BINARY_OP)
    }
}

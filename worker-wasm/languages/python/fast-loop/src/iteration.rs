//! The steps of `for` loops over ranges, lists and tuples.

use crate::coverage::case;
use crate::cpython::{
    LIST_ITERATOR, RANGE_ITERATOR, RangeIterator, SequenceIterator, StackRef, TUPLE_ITERATOR,
};
use crate::machine::Machine;
use crate::numbers::new_compact_int;
use crate::opcodes::units;
use crate::references::{exactly, require};
use crate::sequences::{Sequence, length};

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn next_of_range(&mut self) -> Option<()> {
        let range = exactly::<RangeIterator>(self.top().object(), RANGE_ITERATOR)?;
        if (*range).remaining <= 0 {
            // The jump also skips `END_FOR`.
            return case(self.advance(units::FOR_ITER + self.argument() + 1));
        }
        self.push(new_compact_int((*range).next)?);
        (*range).next = (*range).next.wrapping_add((*range).step);
        (*range).remaining -= 1;
        self.advance(units::FOR_ITER)
    }

    /// Leaves at the end, where the iterator releases its sequence.
    #[inline(always)]
    pub(crate) unsafe fn next_of_sequence(&mut self, kind: Sequence) -> Option<()> {
        let class = match kind {
            Sequence::List => LIST_ITERATOR,
            Sequence::Tuple => TUPLE_ITERATOR,
        };
        let iterator = exactly::<SequenceIterator>(self.top().object(), class)?;
        let (sequence, index) = ((*iterator).sequence, (*iterator).index);
        require(!sequence.is_null() && index < length(sequence))?;
        (*iterator).index = index + 1;
        self.push(StackRef::new(*kind.items(sequence).add(index)));
        self.advance(units::FOR_ITER)
    }
}

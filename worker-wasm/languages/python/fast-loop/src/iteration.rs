//! The steps of `for` loops over ranges, lists and tuples, also through `enumerate` and `zip`.

use crate::coverage::case;
use crate::cpython::{
    ENUMERATE, LIST_ITERATOR, Object, RANGE_ITERATOR, RangeIterator, SequenceIterator, StackRef,
    TUPLE_ITERATOR, TupleMaker, ZIP,
};
use crate::machine::Machine;
use crate::numbers::new_compact_int;
use crate::opcodes::units;
use crate::references::{exactly, items_of, prefix_of, require};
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

    #[inline(always)]
    pub(crate) unsafe fn next_of_sequence(&mut self, kind: Sequence) -> Option<()> {
        let iterator = self.top().object();
        self.push(take(iterator, peek(iterator, kind)?));
        self.advance(units::FOR_ITER)
    }

    /// Runs a step of `enumerate`, or of `zip` with two iterators, if that uses its previous pair again.
    #[inline(always)]
    pub(crate) unsafe fn next_pair(&mut self) -> Option<()> {
        let class = (*self.top().object()).class;
        require(class == ENUMERATE || class == ZIP)?;
        let maker = self.top().object().cast::<TupleMaker>();
        let (source, pair) = ((*maker).source, (*maker).result);
        // CPython would make the collector track the pair again.
        require((*prefix_of(pair.cast())).next_tracked != 0)?;
        require((*pair.cast::<Object>()).count == 1 && (*pair).length == 2)?;
        let old = [0, 1].map(|index| StackRef::taken(*items_of(pair).add(index)));
        old[0].check_release([old[1]])?;
        old[1].check_release([old[0]])?;
        let new = if class == ENUMERATE {
            let item = peek_any(source)?;
            let index = case(new_compact_int((*maker).number)?);
            (*maker).number += 1;
            [index, take(source, item)]
        } else {
            let [first, second] = [0, 1].map(|index| *items_of(source.cast()).add(index));
            require(first != second)?;
            let (left, right) = (peek_any(first)?, peek_any(second)?);
            case([take(first, left), take(second, right)])
        };
        *items_of(pair).cast() = new.map(StackRef::object);
        (*pair).hash = -1;
        old[0].release();
        old[1].release();
        self.push(StackRef::new(pair.cast()));
        self.advance(units::FOR_ITER)
    }
}

/// Returns the next item of a sequence's iterator. Leaves at the end, where the iterator releases its sequence.
#[inline(always)]
unsafe fn peek(iterator: *mut Object, kind: Sequence) -> Option<*mut Object> {
    let class = match kind {
        Sequence::List => LIST_ITERATOR,
        Sequence::Tuple => TUPLE_ITERATOR,
    };
    let iterator = exactly::<SequenceIterator>(iterator, class)?;
    let (sequence, index) = ((*iterator).sequence, (*iterator).index);
    require(!sequence.is_null() && index < length(sequence))?;
    Some(*kind.items(sequence).add(index))
}

#[inline(always)]
unsafe fn peek_any(iterator: *mut Object) -> Option<*mut Object> {
    match (*iterator).class == LIST_ITERATOR {
        true => case(peek(iterator, Sequence::List)),
        false => case(peek(iterator, Sequence::Tuple)),
    }
}

/// Moves the iterator past the `item` that `peek` has returned, and returns a new reference to that.
#[inline(always)]
unsafe fn take(iterator: *mut Object, item: *mut Object) -> StackRef {
    (*iterator.cast::<SequenceIterator>()).index += 1;
    StackRef::new(item)
}

//! The starts and steps of `for` loops over ranges, sequences, sets and dictionaries, also through `enumerate` and `zip`.

use core::ptr::null_mut;

use crate::collector::{check_can_track, is_tracked, track};
use crate::coverage::case;
use crate::cpython::unexported::ASCII_ITERATOR;
use crate::cpython::{
    DICT_ITEM_ITERATOR, DICT_KEY_ITERATOR, DICT_VALUE_ITERATOR, DictIterator, ENUMERATE, GENERATOR,
    LIST, LIST_ITERATOR, Links, Object, RANGE, RANGE_ITERATOR, RangeIterator, SET_ITERATOR,
    SequenceIterator, SetIterator, StackRef, TUPLE, TUPLE_ITERATOR, Tuple, TupleMaker, Type, ZIP,
    interpreter,
};
use crate::creation::reuse;
use crate::free_lists::free_ints;
use crate::hash_tables::{entry_at, is_used};
use crate::machine::Machine;
use crate::numbers::{compact_int, new_compact_int, new_int};
use crate::opcodes::{GET_ITER, STORE_FAST, units};
use crate::references::{exactly, is_number, items_of, require};
use crate::sequences::{Sequence, length};
use crate::strings::{ascii, character};

impl Machine {
    /// Calls `range`, and runs the `GET_ITER` that follows. So the range itself is never created.
    #[inline(always)]
    pub(crate) unsafe fn start_range(&mut self) -> Option<()> {
        let count = self.argument();
        let operands = self.slot(count + 2);
        require((*operands).object().cast_const().cast() == RANGE)?;
        require(*operands.add(1) == StackRef::NULL)?;
        require((*self.next.add(units::CALL)).opcode == GET_ITER)?;
        self.check_no_event()?;
        let argument = |index: usize| compact_int((*operands.add(2 + index)).object());
        let (start, stop, step) = match count {
            1 => case((0, argument(0)?, 1)),
            2 => case((argument(0)?, argument(1)?, 1)),
            3 => case((argument(0)?, argument(1)?, argument(2)?)),
            _ => return None,
        };
        let remaining = match step {
            0 => return None,
            1 => case(stop - start).max(0),
            _ if (stop - start).signum() == step.signum() => {
                case((stop - start - step.signum()) / step + 1)
            }
            _ => case(0),
        };
        let list = &raw mut (*interpreter()).free_range_iterators;
        let range = reuse::<(), RangeIterator>(list, RANGE_ITERATOR)?;
        ((*range).next, (*range).step, (*range).remaining) = (start, step, remaining);
        for index in 0..count {
            (*operands.add(2 + index)).release_into(free_ints());
        }
        self.discard(count + 2);
        self.advance(units::CALL)?;
        self.load(StackRef(range as usize))
    }

    #[inline(always)]
    pub(crate) unsafe fn start_loop(&mut self) -> Option<()> {
        let (iterable, lists) = (self.top(), interpreter());
        let class = (*iterable.object()).class;
        let (list, iterator_class) = if class == LIST {
            case((&raw mut (*lists).free_list_iterators, LIST_ITERATOR))
        } else if class == TUPLE {
            case((&raw mut (*lists).free_tuple_iterators, TUPLE_ITERATOR))
        } else {
            // These are their own iterators.
            require([GENERATOR, ENUMERATE, ZIP].contains(&class))?;
            self.replace::<1>(case(iterable.owned()));
            return self.advance(1);
        };
        check_can_track(1)?;
        let iterator = reuse::<Links, SequenceIterator>(list, iterator_class)?;
        ((*iterator).index, (*iterator).sequence) = (0, iterable.into_object());
        track(iterator.cast());
        self.replace::<1>(StackRef(iterator as usize));
        self.advance(1)
    }

    #[inline(always)]
    unsafe fn start_body(&mut self) -> Option<()> {
        self.advance(units::FOR_ITER)?;
        self.then(
            STORE_FAST,
            #[inline(always)]
            |it| case(it.store_fast()),
        )
    }

    /// Jumps past the loop's body and its `END_FOR`.
    #[inline(always)]
    unsafe fn skip_body(&mut self) -> Option<()> {
        self.advance(units::FOR_ITER + self.argument() + 1)
    }

    #[inline(always)]
    pub(crate) unsafe fn next_of_range(&mut self) -> Option<()> {
        let range = exactly::<RangeIterator>(self.top().object(), RANGE_ITERATOR)?;
        if (*range).remaining <= 0 {
            return case(self.skip_body());
        }
        self.push(new_compact_int((*range).next)?);
        move_on(range);
        self.start_body()
    }

    #[inline(always)]
    pub(crate) unsafe fn next_of_sequence(&mut self, kind: Sequence) -> Option<()> {
        let class = match kind {
            Sequence::List => LIST_ITERATOR,
            Sequence::Tuple => TUPLE_ITERATOR,
        };
        let iterator = exactly::<SequenceIterator>(self.top().object(), class)?;
        let (sequence, index) = ((*iterator).sequence, (*iterator).index);
        require(!sequence.is_null())?;
        if index >= length(sequence) {
            if let Sequence::List = kind {
                (*iterator).index = case(usize::MAX);
            }
            (*iterator).sequence = null_mut();
            self.release_last(StackRef::taken(sequence));
            return case(self.skip_body());
        }
        (*iterator).index = index + 1;
        self.push(StackRef::new(*kind.items(sequence).add(index)));
        self.start_body()
    }

    /// Runs a step of an iterator that has no instruction of its own. Leaves at its end.
    #[inline(always)]
    pub(crate) unsafe fn next_of_any(&mut self) -> Option<()> {
        self.push(next_item(self.top().object())?);
        self.advance(units::FOR_ITER)
    }
}

#[inline(always)]
pub(crate) unsafe fn next_item(iterator: *mut Object) -> Option<StackRef> {
    let class = (*iterator).class;
    Some(if class == ENUMERATE {
        case(next_numbered(iterator.cast())?)
    } else if class == ZIP {
        // A constant length unrolls the loops.
        match (*iterator.cast::<TupleMaker>()).number as usize {
            2 => case(next_zipped(iterator.cast(), 2)?),
            length => case(next_zipped(iterator.cast(), length)?),
        }
    } else if [DICT_ITEM_ITERATOR, DICT_KEY_ITERATOR, DICT_VALUE_ITERATOR].contains(&class) {
        next_of_dict(iterator.cast())?
    } else if class == SET_ITERATOR {
        case(next_of_set(iterator.cast())?)
    } else {
        check_not_ended(iterator, 1)?;
        case(take(iterator))
    })
}

/// Returns whether an iterator keeps a reference to each item that `next_item` returns, until its next step.
#[inline(always)]
pub(crate) fn keeps_items(class: *const Type) -> bool {
    let of_dicts = [DICT_ITEM_ITERATOR, DICT_KEY_ITERATOR, DICT_VALUE_ITERATOR];
    [ENUMERATE, ZIP].contains(&class) || of_dicts.contains(&class)
}

#[inline(always)]
unsafe fn move_on(range: *mut RangeIterator) {
    (*range).next = (*range).next.wrapping_add((*range).step);
    (*range).remaining -= 1;
}

/// Leaves unless `take` can advance `iterator`, in a step that creates up to `numbers` integers.
#[inline(always)]
unsafe fn check_not_ended(iterator: *mut Object, numbers: usize) -> Option<()> {
    let class = (*iterator).class;
    if class == RANGE_ITERATOR {
        require((*free_ints()).length as usize >= numbers)?;
        return require((*iterator.cast::<RangeIterator>()).remaining > 0);
    }
    require(class == LIST_ITERATOR || class == TUPLE_ITERATOR || class == ASCII_ITERATOR)?;
    let iterator = iterator.cast::<SequenceIterator>();
    let sequence = (*iterator).sequence;
    require(!sequence.is_null() && (*iterator).index < length(sequence))
}

/// Returns the next item of an iterator that has passed `check_not_ended`.
#[inline(always)]
unsafe fn take(iterator: *mut Object) -> StackRef {
    let class = (*iterator).class;
    if let Some(range) = exactly::<RangeIterator>(iterator, RANGE_ITERATOR) {
        let item = case(new_int((*range).next.into()).unwrap_unchecked());
        move_on(range);
        return item;
    }
    let iterator = iterator.cast::<SequenceIterator>();
    let (sequence, index) = ((*iterator).sequence, (*iterator).index);
    (*iterator).index += 1;
    if class == LIST_ITERATOR {
        case(StackRef::new(*Sequence::List.items(sequence).add(index)))
    } else if class == TUPLE_ITERATOR {
        case(StackRef::new(*Sequence::Tuple.items(sequence).add(index)))
    } else {
        let text = ascii(sequence).unwrap_unchecked();
        case(StackRef::uncounted(character(*text.get_unchecked(index))))
    }
}

/// Leaves unless an iterator would use its `result` again, and that frees only numbers.
#[inline(always)]
unsafe fn check_reusable(result: *mut Tuple, length: usize) -> Option<()> {
    // CPython would make the collector track the tuple again.
    require((*result.cast::<Object>()).count == 1 && is_tracked(result.cast()))?;
    let items = core::slice::from_raw_parts(items_of(result), length);
    for &item in items {
        let count = (*item).count as usize;
        let survives = || count > items.iter().filter(|it| **it == item).count();
        require(count > length || is_number(item) || survives())?;
    }
    Some(())
}

/// Replaces an item of a tuple that has passed `check_reusable`.
#[inline(always)]
unsafe fn refill(result: *mut Tuple, index: usize, item: StackRef) {
    StackRef::taken(items_of(result).add(index).replace(item.object())).release();
    (*result).hash = -1;
}

#[inline(always)]
unsafe fn next_numbered(enumerate: *mut TupleMaker) -> Option<StackRef> {
    let (source, result) = ((*enumerate).source, (*enumerate).result);
    check_not_ended(source, 2)?;
    check_reusable(result, 2)?;
    refill(result, 0, new_compact_int((*enumerate).number)?);
    refill(result, 1, take(source));
    (*enumerate).number += 1;
    Some(StackRef::new(result.cast()))
}

#[inline(always)]
unsafe fn next_zipped(zip: *mut TupleMaker, length: usize) -> Option<StackRef> {
    let result = (*zip).result;
    let sources = core::slice::from_raw_parts(items_of((*zip).source.cast()), length);
    require(length > 0)?;
    for &source in sources {
        // An iterator that occurs twice could end in the middle of the step.
        require((*source).count == 1)?;
        check_not_ended(source, length)?;
    }
    check_reusable(result, length)?;
    for (index, &source) in sources.iter().enumerate() {
        refill(result, index, take(source));
    }
    Some(StackRef::new(result.cast()))
}

#[inline(always)]
unsafe fn next_of_dict(iterator: *mut DictIterator) -> Option<StackRef> {
    let (class, dict) = ((*iterator.cast::<Object>()).class, (*iterator).dict);
    require(!dict.is_null() && (*dict).split_values.is_null())?;
    require((*dict).length == (*iterator).expected_length && (*iterator).remaining > 0)?;
    let keys = (*dict).keys;
    let has_value = |index: &usize| !(*entry_at(keys, *index)).value.is_null();
    let index = ((*iterator).index..(*keys).used_entries).find(has_value)?;
    let entry = entry_at(keys, index);
    let item = if class == DICT_KEY_ITERATOR {
        case((*entry).key)
    } else if class == DICT_VALUE_ITERATOR {
        case((*entry).value)
    } else {
        let result = (*iterator).result;
        check_reusable(result, 2)?;
        refill(result, 0, StackRef::new((*entry).key));
        refill(result, 1, StackRef::new((*entry).value));
        case(result.cast())
    };
    (*iterator).index = index + 1;
    (*iterator).remaining -= 1;
    Some(StackRef::new(item))
}

#[inline(always)]
unsafe fn next_of_set(iterator: *mut SetIterator) -> Option<StackRef> {
    let set = (*iterator).set;
    require(!set.is_null() && (*iterator).remaining > 0)?;
    require((*set).length == (*iterator).expected_length)?;
    let mut indices = (*iterator).index..(*set).mask + 1;
    let index = indices.find(|it| is_used((*set).table.add(*it)))?;
    (*iterator).index = index + 1;
    (*iterator).remaining -= 1;
    Some(StackRef::new((*(*set).table.add(index)).key))
}

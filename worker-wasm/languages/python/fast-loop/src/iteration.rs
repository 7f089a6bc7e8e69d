//! The steps of `for` loops over ranges, sequences, sets and dictionaries, also through `enumerate` and `zip`.

use core::ptr::null_mut;

use crate::collector::{check_can_track, is_tracked, track};
use crate::coverage::case;
use crate::cpython::unexported::{ASCII_ITERATOR, NEXT_REPETITION};
use crate::cpython::{
    DICT_ITEM_ITERATOR, DICT_KEY_ITERATOR, DICT_VALUE_ITERATOR, DictIterator, ENUMERATE,
    LIST_ITERATOR, Object, RANGE_ITERATOR, RangeIterator, Repetition, SET_ITERATOR,
    SequenceIterator, SetIterator, StackRef, TUPLE_ITERATOR, Tuple, TupleMaker, Type, ZIP, Zip,
};
use crate::feedback::source;
use crate::free_lists::free_ints;
use crate::hash_tables::{entry_at, is_used};
use crate::machine::Machine;
use crate::numbers::{new_compact_int, new_int};
use crate::opcodes::{STORE_FAST, units};
use crate::references::{exactly, is_number, items_of, require};
use crate::sequences::{Sequence, length};
use crate::strings::{ascii, character};

impl Machine {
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
    pub(crate) unsafe fn skip_body(&mut self) -> Option<()> {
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

    /// Runs a step of an iterator that has no instruction of its own.
    #[inline(always)]
    pub(crate) unsafe fn next_of_any(&mut self) -> Option<()> {
        let iterator = self.top().object();
        let Some(item) = next_item(iterator) else {
            self.release_last(exhaust(iterator)?);
            return self.skip_body();
        };
        self.push(item);
        self.advance(units::FOR_ITER)
    }
}

/// Ends an iterator that has no further item. Returns the reference that it gives up, which may be null.
#[inline(always)]
unsafe fn exhaust(iterator: *mut Object) -> Option<StackRef> {
    let class = (*iterator).class;
    let container = if class == ENUMERATE {
        return case(exhaust_sequence((*iterator.cast::<TupleMaker>()).source));
    } else if class == ZIP {
        return case(exhaust_zip(iterator.cast()));
    } else if is_of_dict(class) {
        let iterator = iterator.cast::<DictIterator>();
        require((*iterator).remaining == 0 && next_entry(iterator)?.is_none())?;
        case((&raw mut (*iterator).dict).cast())
    } else if class == SET_ITERATOR {
        let iterator = iterator.cast::<SetIterator>();
        require((*iterator).remaining == 0 && next_member(iterator)?.is_none())?;
        case((&raw mut (*iterator).set).cast::<*mut Object>())
    } else if (*class).next == NEXT_REPETITION {
        require((*iterator.cast::<Repetition>()).remaining == 0)?;
        return case(Some(StackRef::NULL));
    } else {
        return exhaust_sequence(iterator);
    };
    Some(StackRef::taken(container.replace(null_mut())))
}

#[inline(always)]
unsafe fn has_ended(iterator: *mut Object) -> Option<bool> {
    if let Some(range) = exactly::<RangeIterator>(iterator, RANGE_ITERATOR) {
        return Some((*range).remaining <= 0);
    }
    require(is_of_sequence((*iterator).class))?;
    let iterator = iterator.cast::<SequenceIterator>();
    require(!(*iterator).sequence.is_null())?;
    Some((*iterator).index >= length((*iterator).sequence))
}

#[inline(always)]
unsafe fn exhaust_sequence(iterator: *mut Object) -> Option<StackRef> {
    require(has_ended(iterator)?)?;
    let (class, iterator) = ((*iterator).class, iterator.cast::<SequenceIterator>());
    if class == RANGE_ITERATOR {
        return case(Some(StackRef::NULL));
    } else if class == LIST_ITERATOR {
        (*iterator).index = usize::MAX;
    }
    let sequence = (&raw mut (*iterator).sequence).replace(null_mut());
    case(Some(StackRef::taken(sequence)))
}

/// The sources before the one that has ended each lose an item.
#[inline(always)]
unsafe fn exhaust_zip(zip: *mut Zip) -> Option<StackRef> {
    let (result, length) = ((*zip).maker.result, (*zip).maker.number as usize);
    require((*zip).is_strict == 0)?;
    let sources = sources_of(zip);
    let ended = (sources.iter()).position(|it| check_not_ended(*it, length).is_none())?;
    require(sources.iter().all(|it| (**it).count == 1) && has_ended(sources[ended])?)?;
    // Otherwise CPython makes a tuple, and frees it again.
    check_reusable(result, length)?;
    for (index, &source) in sources[..ended].iter().enumerate() {
        refill(result, index, case(take(source)));
    }
    (*result).hash = -1;
    exhaust_sequence(sources[ended])
}

#[inline(always)]
unsafe fn sources_of<'a>(zip: *mut Zip) -> &'a [*mut Object] {
    let TupleMaker { source, number, .. } = (*zip).maker;
    core::slice::from_raw_parts(items_of(source.cast()), number as usize)
}

#[inline(always)]
pub(crate) fn is_of_dict(class: *const Type) -> bool {
    class == DICT_ITEM_ITERATOR || class == DICT_KEY_ITERATOR || class == DICT_VALUE_ITERATOR
}

#[inline(always)]
fn is_of_sequence(class: *const Type) -> bool {
    class == LIST_ITERATOR || class == TUPLE_ITERATOR || class == ASCII_ITERATOR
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
    } else if is_of_dict(class) {
        next_of_dict(iterator.cast())?
    } else if class == SET_ITERATOR {
        case(next_of_set(iterator.cast())?)
    } else if (*class).next == NEXT_REPETITION {
        let repetition = iterator.cast::<Repetition>();
        require((*repetition).remaining != 0)?;
        (*repetition).remaining -= isize::from((*repetition).remaining > 0);
        case(StackRef::new((*repetition).item))
    } else {
        check_not_ended(iterator, 1)?;
        case(take(iterator))
    })
}

/// Returns whether an iterator keeps a reference to each item that `next_item` returns, until its next step.
#[inline(always)]
pub(crate) unsafe fn keeps_items(iterator: *mut Object) -> bool {
    let class = (*iterator).class;
    class == ZIP
        || class == ENUMERATE
        || is_of_dict(class)
        || is_of_sequence(class)
        || class == SET_ITERATOR
        || (*class).next == NEXT_REPETITION
}

/// Returns a `source` for each iterator from which a `zip` or an `enumerate` draws, followed by zeros.
pub(crate) unsafe fn source_kinds(iterator: *mut Object) -> [u8; 4] {
    let sources = match (*iterator).class {
        class if class == ZIP => sources_of(iterator.cast()),
        class if class == ENUMERATE => {
            core::slice::from_ref(&(*iterator.cast::<TupleMaker>()).source)
        }
        _ => &[],
    };
    core::array::from_fn(|index| match sources.get(index).map(|it| (**it).class) {
        None => 0,
        Some(class) if class == LIST_ITERATOR => source::LIST,
        Some(class) if class == TUPLE_ITERATOR => source::TUPLE,
        Some(class) if class == ASCII_ITERATOR => source::ASCII,
        Some(class) if class == RANGE_ITERATOR => source::RANGE,
        Some(_) => source::OTHER,
    })
}

/// Returns whether `next_item` can be expected to run the steps of an iterator that `keeps_items`.
pub(crate) unsafe fn has_plain_steps(iterator: *mut Object) -> bool {
    let (class, maker) = ((*iterator).class, iterator.cast::<TupleMaker>());
    let is_plain =
        |it: &*mut Object| (**it).class == RANGE_ITERATOR || is_of_sequence((**it).class);
    let is_unshared = |result: *mut Tuple| (*result.cast::<Object>()).count == 1;
    if class == ZIP {
        sources_of(iterator.cast()).iter().all(is_plain) && is_unshared((*maker).result)
    } else if class == ENUMERATE {
        is_plain(&(*maker).source) && is_unshared((*maker).result)
    } else {
        class != DICT_ITEM_ITERATOR || is_unshared((*iterator.cast::<DictIterator>()).result)
    }
}

#[inline(always)]
unsafe fn move_on(range: *mut RangeIterator) {
    (*range).next = (*range).next.wrapping_add((*range).step);
    (*range).remaining -= 1;
}

/// Leaves unless `take` can advance `iterator`, in a step that creates up to `numbers` integers.
#[inline(always)]
unsafe fn check_not_ended(iterator: *mut Object, numbers: usize) -> Option<()> {
    require((*iterator).class != RANGE_ITERATOR || (*free_ints()).length as usize >= numbers)?;
    require(!has_ended(iterator)?)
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
    require((*result.cast::<Object>()).count == 1)?;
    check_can_track((!is_tracked(result.cast())).into())?;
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
}

/// Returns a new reference to a tuple that has been refilled.
#[inline(always)]
unsafe fn recycled(result: *mut Tuple) -> StackRef {
    (*result).hash = -1;
    if !is_tracked(result.cast()) {
        track(case(result.cast()));
    }
    StackRef::new(result.cast())
}

#[inline(always)]
unsafe fn next_numbered(enumerate: *mut TupleMaker) -> Option<StackRef> {
    let (source, result) = ((*enumerate).source, (*enumerate).result);
    check_not_ended(source, 2)?;
    check_reusable(result, 2)?;
    refill(result, 0, new_compact_int((*enumerate).number)?);
    refill(result, 1, take(source));
    (*enumerate).number += 1;
    Some(recycled(result))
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
    Some(recycled(result))
}

/// Returns the index of the next entry, if there is one. Leaves if the iterator would raise.
#[inline(always)]
unsafe fn next_entry(iterator: *mut DictIterator) -> Option<Option<usize>> {
    let dict = (*iterator).dict;
    require(!dict.is_null() && (*dict).split_values.is_null())?;
    require((*dict).length == (*iterator).expected_length)?;
    let keys = (*dict).keys;
    let has_value = |index: &usize| !(*entry_at(keys, *index)).value.is_null();
    Some(((*iterator).index..(*keys).used_entries).find(has_value))
}

#[inline(always)]
pub(crate) unsafe fn next_of_dict(iterator: *mut DictIterator) -> Option<StackRef> {
    let class = (*iterator.cast::<Object>()).class;
    require((*iterator).remaining > 0)?;
    let index = next_entry(iterator)??;
    let entry = entry_at((*(*iterator).dict).keys, index);
    let item = if class == DICT_KEY_ITERATOR {
        case(StackRef::new((*entry).key))
    } else if class == DICT_VALUE_ITERATOR {
        case(StackRef::new((*entry).value))
    } else {
        let result = (*iterator).result;
        check_reusable(result, 2)?;
        refill(result, 0, StackRef::new((*entry).key));
        refill(result, 1, StackRef::new((*entry).value));
        case(recycled(result))
    };
    (*iterator).index = index + 1;
    (*iterator).remaining -= 1;
    Some(item)
}

/// Like `next_entry`.
#[inline(always)]
unsafe fn next_member(iterator: *mut SetIterator) -> Option<Option<usize>> {
    let set = (*iterator).set;
    require(!set.is_null() && (*set).length == (*iterator).expected_length)?;
    Some(((*iterator).index..(*set).mask + 1).find(|it| is_used((*set).table.add(*it))))
}

#[inline(always)]
pub(crate) unsafe fn next_of_set(iterator: *mut SetIterator) -> Option<StackRef> {
    require((*iterator).remaining > 0)?;
    let (set, index) = ((*iterator).set, next_member(iterator)??);
    (*iterator).index = index + 1;
    (*iterator).remaining -= 1;
    Some(StackRef::new((*(*set).table.add(index)).key))
}

//! The starts of `for` loops: new iterators of ranges, sequences, sets and dictionaries, and `zip` and `enumerate`.

use core::ptr::null_mut;

use crate::collector::{check_can_track, track};
use crate::coverage::case;
use crate::cpython::unexported::ASCII_ITERATOR;
use crate::cpython::{
    DICT, DICT_ITEM_ITERATOR, DICT_KEY_ITERATOR, DICT_VALUE_ITERATOR, Dict, DictIterator,
    ENUMERATE, Enumeration, FROZEN_SET, GENERATOR, LIST, LIST_ITERATOR, Links, NONE, Object, RANGE,
    RANGE_ITERATOR, RangeIterator, SET, SET_ITERATOR, SequenceIterator, Set, SetIterator, StackRef,
    TUPLE, TUPLE_ITERATOR, Tuple, TupleMaker, Type, ZIP, Zip, definitions, interpreter,
};
use crate::creation::{allocate, new_tuple, reuse};
use crate::deallocation::free_directly;
use crate::free_lists::free_ints;
use crate::machine::Machine;
use crate::numbers::{compact_int, small_int};
use crate::opcodes::{GET_ITER, units};
use crate::references::{items_of, require};
use crate::strings::ascii;

/// A longer `zip` is left to CPython.
const MAX_ZIPPED: usize = 4;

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
        let iterable = self.top();
        let class = (*iterable.object()).class;
        // These are their own iterators.
        if class == GENERATOR || class == ENUMERATE || class == ZIP {
            self.replace::<1>(case(iterable.owned()));
            return self.advance(1);
        }
        check_can_track(1)?;
        let iterator = if class == DICT {
            case(dict_iterator(iterable.object().cast(), DICT_KEY_ITERATOR)?)
        } else if class == SET || class == FROZEN_SET {
            case(set_iterator(iterable.object().cast())?)
        } else {
            sequence_iterator(iterable.object())?
        };
        iterable.release_shared();
        self.replace::<1>(StackRef(iterator.addr()));
        self.advance(1)
    }

    /// Calls `items`, `keys` or `values` of a dictionary, and runs the `GET_ITER` that follows. So the view itself is
    /// never created.
    #[inline(always)]
    pub(crate) unsafe fn start_view(&mut self, definition: usize, dict: *mut Object) -> Option<()> {
        let [callable, owner] = self.operands();
        require((*self.next.add(units::CALL)).opcode == GET_ITER && owner != StackRef::NULL)?;
        // They are the view, the iterator and its tuple.
        check_can_track(3)?;
        let class = match definition {
            definitions::DICT_ITEMS => case(DICT_ITEM_ITERATOR),
            definitions::DICT_KEYS => case(DICT_KEY_ITERATOR),
            _ => case(DICT_VALUE_ITERATOR),
        };
        let iterator = dict_iterator(dict.cast(), class)?;
        owner.release_shared();
        callable.release_shared();
        self.discard(2);
        self.advance(units::CALL)?;
        self.load(StackRef(iterator.addr()))
    }

    /// Calls `zip` or `enumerate` with sequences.
    #[inline(always)]
    pub(crate) unsafe fn start_tuple_maker(&mut self) -> Option<()> {
        let count = self.argument();
        let operands = self.slot(count + 2);
        let class = (*operands).object().cast_const().cast();
        require(*operands.add(1) == StackRef::NULL)?;
        require(
            class == ZIP && (1..=MAX_ZIPPED).contains(&count) || class == ENUMERATE && count == 1,
        )?;
        self.check_no_event()?;
        // CPython also makes a tuple of the arguments.
        check_can_track(count as i32 + 4)?;
        let sequences = core::slice::from_raw_parts(operands.add(2), count);
        require(
            sequences
                .iter()
                .all(|it| iterator_class(it.object()).is_some()),
        )?;
        let maker = match class == ZIP {
            true => case(new_zip(sequences)?),
            false => case(new_enumeration(self.top().object())?),
        };
        for sequence in sequences {
            sequence.release_shared();
        }
        *operands = StackRef(maker.addr());
        self.discard(count + 1);
        self.advance(units::CALL)
    }
}

// Each of the next functions follows `check_can_track`, and returns a tracked object with references of its own.

#[inline(always)]
unsafe fn iterator_class(sequence: *mut Object) -> Option<*const Type> {
    match (*sequence).class {
        class if class == LIST => Some(LIST_ITERATOR),
        class if class == TUPLE => Some(TUPLE_ITERATOR),
        _ => ascii(sequence).map(|_| ASCII_ITERATOR),
    }
}

#[inline(always)]
unsafe fn sequence_iterator(sequence: *mut Object) -> Option<*mut Object> {
    let (class, lists) = (iterator_class(sequence)?, interpreter());
    let iterator: *mut SequenceIterator = if class == LIST_ITERATOR {
        case(reuse::<Links, _>(
            &raw mut (*lists).free_list_iterators,
            class,
        )?)
    } else if class == TUPLE_ITERATOR {
        case(reuse::<Links, _>(
            &raw mut (*lists).free_tuple_iterators,
            class,
        )?)
    } else {
        case(allocate::<Links, _>(class, size_of::<SequenceIterator>())?)
    };
    ((*iterator).index, (*iterator).sequence) = (0, StackRef::new(sequence).object());
    Some(tracked(iterator))
}

#[inline(always)]
unsafe fn set_iterator(set: *mut Set) -> Option<*mut Object> {
    let iterator = allocate::<Links, SetIterator>(SET_ITERATOR, size_of::<SetIterator>())?;
    (*iterator).set = StackRef::new(set.cast()).object().cast();
    ((*iterator).expected_length, (*iterator).index) = ((*set).length, 0);
    (*iterator).remaining = (*set).length.cast_signed();
    Some(tracked(iterator))
}

#[inline(always)]
unsafe fn dict_iterator(dict: *mut Dict, class: *const Type) -> Option<*mut Object> {
    let result = match class == DICT_ITEM_ITERATOR {
        true => pair_of_none()?,
        false => null_mut(),
    };
    let Some(iterator) = allocate::<Links, DictIterator>(class, size_of::<DictIterator>()) else {
        return abandon(result.cast());
    };
    (*iterator).dict = StackRef::new(dict.cast()).object().cast();
    ((*iterator).expected_length, (*iterator).remaining) = ((*dict).length, (*dict).length);
    ((*iterator).index, (*iterator).result) = (0, result);
    Some(tracked(iterator))
}

#[inline(always)]
unsafe fn new_enumeration(sequence: *mut Object) -> Option<*mut Object> {
    let it = allocate::<Links, Enumeration>(ENUMERATE, size_of::<Enumeration>())?;
    ((*it).large_number, (*it).one) = (null_mut(), small_int(1).object());
    let maker = it.cast::<TupleMaker>();
    (*maker).number = 0;
    tracked(it);
    (*maker).source = sequence_iterator(sequence).unwrap_or_default();
    (*maker).result = pair_of_none().unwrap_or_default();
    match (*maker).source.is_null() || (*maker).result.is_null() {
        true => abandon(it.cast()),
        false => Some(it.cast()),
    }
}

#[inline(always)]
unsafe fn new_zip(sequences: &[StackRef]) -> Option<*mut Object> {
    let sources = tracked(tuple_of_none(sequences.len())?);
    for (index, sequence) in sequences.iter().enumerate() {
        let iterator = sequence_iterator(sequence.object()).or_else(|| abandon(sources))?;
        *items_of(sources.cast()).add(index) = iterator;
    }
    let result = tracked(tuple_of_none(sequences.len()).or_else(|| abandon(sources))?);
    let Some(zip) = allocate::<Links, Zip>(ZIP, size_of::<Zip>()) else {
        return abandon(sources).or(abandon(result));
    };
    let maker = zip.cast::<TupleMaker>();
    ((*maker).source, (*maker).result) = (sources, result.cast());
    ((*maker).number, (*zip).is_strict) = (sequences.len() as i32, 0);
    Some(tracked(zip))
}

/// The collector ignores this tuple until its first use.
#[inline(always)]
unsafe fn pair_of_none() -> Option<*mut Tuple> {
    tuple_of_none(2)
}

#[inline(always)]
unsafe fn tuple_of_none(length: usize) -> Option<*mut Tuple> {
    let tuple = new_tuple(length)?;
    for index in 0..length {
        items_of(tuple).add(index).write_volatile(NONE);
    }
    Some(tuple)
}

#[inline(always)]
unsafe fn tracked<T>(object: *mut T) -> *mut Object {
    track(object.cast());
    object.cast()
}

/// Frees a new object, or nothing for null, because there is no memory for the next one.
#[cold]
unsafe fn abandon<T>(object: *mut Object) -> Option<T> {
    if !object.is_null() {
        free_directly(object);
    }
    None
}

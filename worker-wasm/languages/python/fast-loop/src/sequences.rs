//! Instructions that index, build, extend and unpack sequences.

use crate::collector::{check_can_track, track, untrack};
use crate::coverage::case;
use crate::cpython::unexported::{LOAD_FROM_ARRAY, STORE_IN_ARRAY};
use crate::cpython::{
    Array, BYTE_ARRAY, BYTES, ByteArray, Bytes, FreeList, LIST, List, MappingSlots, Object,
    PyMem_Realloc, SLICE, Sized, StackRef, TUPLE, Tuple, Type,
};
use crate::creation::{allocate_tuple, new_list};
use crate::free_lists::{free_ints, free_tuples};
use crate::machine::Machine;
use crate::numbers::{compact_int, index, new_float, new_int, real, small_int};
use crate::opcodes::{STORE_FAST_STORE_FAST, units};
use crate::references::{exactly, items_of, require};
use crate::strings::{ascii, character};

/// A type whose items are an array of objects.
#[derive(Clone, Copy)]
pub(crate) enum Sequence {
    List,
    Tuple,
}

impl Sequence {
    /// Returns the items of an object of exactly this type.
    #[inline(always)]
    unsafe fn checked_items(self, object: *mut Object) -> Option<*mut *mut Object> {
        let class = match self {
            Self::List => LIST,
            Self::Tuple => TUPLE,
        };
        Some(self.items(exactly(object, class)?))
    }

    #[inline(always)]
    pub(crate) unsafe fn items(self, object: *mut Object) -> *mut *mut Object {
        match self {
            Self::List => (*object.cast::<List>()).items,
            Self::Tuple => items_of(object.cast()),
        }
    }

    /// Returns the slot of an item whose index is not negative.
    #[inline(always)]
    unsafe fn slot(self, sequence: StackRef, at: StackRef) -> Option<*mut *mut Object> {
        let (items, at) = (self.checked_items(sequence.object())?, index(at.object())?);
        require(at < length(sequence.object()))?;
        Some(items.add(at))
    }
}

#[inline(always)]
pub(crate) unsafe fn length(sequence: *mut Object) -> usize {
    (*sequence.cast::<Sized>()).length
}

/// Resolves an index that may count from the end.
#[inline(always)]
unsafe fn position(sequence: *mut Object, at: StackRef) -> Option<usize> {
    let at = compact_int(at.object())? as isize;
    let at = length(sequence)
        .wrapping_mul((at < 0).into())
        .wrapping_add_signed(at);
    require(at < length(sequence))?;
    Some(at)
}

#[inline(always)]
unsafe fn byte_object(byte: u8) -> *mut Object {
    small_int(byte.into()).object()
}

/// Returns an `array.array` whose class `inherits` the operation.
#[inline(always)]
unsafe fn as_array(
    object: *mut Object,
    inherits: impl FnOnce(&MappingSlots) -> bool,
) -> Option<*mut Array> {
    require((*(*object).class).mapping.as_ref().is_some_and(inherits))?;
    Some(object.cast())
}

/// Moves `item` to the end of a list.
#[inline(always)]
pub(crate) unsafe fn append(list: *mut List, item: StackRef, may_call: bool) -> Option<()> {
    let length = (*list).length + 1;
    if length.cast_signed() > (*list).capacity {
        require(may_call && (*list).capacity >= 0)?;
        let capacity = (length + length / 8 + 6) & !3;
        let items = PyMem_Realloc(
            (*list).items,
            capacity.checked_mul(size_of::<*mut Object>())?,
        );
        require(!items.is_null())?;
        ((*list).items, (*list).capacity) = case((items, capacity.cast_signed()));
    }
    *(*list).items.add(length - 1) = item.into_object();
    (*list).length = length;
    Some(())
}

impl Machine {
    /// Replaces a sequence and an integer with a new reference to `item`.
    #[inline(always)]
    pub(crate) unsafe fn load_item(&mut self, item: *mut Object) -> Option<()> {
        self.replace_with_item(StackRef::new(item))
    }

    #[inline(always)]
    unsafe fn replace_with_item(&mut self, item: StackRef) -> Option<()> {
        let [sequence, at] = self.operands();
        at.release_into(free_ints());
        self.release_last(sequence);
        self.replace::<2>(item);
        self.advance_and_borrow(units::BINARY_OP)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_from_sequence(&mut self, kind: Sequence) -> Option<()> {
        let [sequence, at] = self.operands();
        self.load_item(*kind.slot(sequence, at)?)
    }

    /// Loads an item for which there is no instruction of its own, such as a byte, or one that is counted from the end.
    #[inline(always)]
    pub(crate) unsafe fn any_subscript(&mut self) -> Option<()> {
        let [sequence, at] = self.operands();
        let sequence = sequence.object();
        if self.may_call && (*at.object()).class == SLICE {
            return case(self.slice_by_object());
        }
        let item = if let Some(items) = Sequence::List.checked_items(sequence) {
            case(*items.add(position(sequence, at)?))
        } else if let Some(items) = Sequence::Tuple.checked_items(sequence) {
            case(*items.add(position(sequence, at)?))
        } else if let Some(bytes) = exactly::<Bytes>(sequence, BYTES) {
            let content = (&raw const (*bytes).content).cast::<u8>();
            case(byte_object(*content.add(position(sequence, at)?)))
        } else if let Some(array) = exactly::<ByteArray>(sequence, BYTE_ARRAY) {
            case(byte_object(*(*array).content.add(position(sequence, at)?)))
        } else if let Some(text) = ascii(sequence) {
            case(character(*text.get(position(sequence, at)?)?))
        } else if let Some(array) = as_array(sequence, |it| it.load == LOAD_FROM_ARRAY) {
            let (items, at) = ((*array).items, position(sequence, at)?);
            return self.replace_with_item(match *(*array).type_code {
                b'd' => case(new_float(*items.cast::<f64>().add(at))?),
                b'i' | b'l' => case(new_int((*items.cast::<i32>().add(at)).into())?),
                _ => return None,
            });
        } else {
            require(self.may_call)?;
            return case(self.load_from_dict());
        };
        self.load_item(item)
    }

    #[inline(always)]
    unsafe fn store_item(&mut self, slot: *mut *mut Object) -> Option<()> {
        let [value, list, at] = self.operands();
        self.store(slot, value, list)?;
        at.release_into(free_ints());
        self.discard(3);
        self.advance(units::STORE_SUBSCR)
    }

    #[inline(always)]
    pub(crate) unsafe fn store_in_list(&mut self) -> Option<()> {
        let [list, at] = self.operands();
        self.store_item(Sequence::List.slot(list, at)?)
    }

    /// Stores an item for which there is no instruction of its own, such as a byte, or one that is counted from the end.
    #[inline(always)]
    pub(crate) unsafe fn store_any_item(&mut self) -> Option<()> {
        let [value, container, at] = self.operands();
        let sequence = container.object();
        container.check_shared()?;
        if let Some(items) = Sequence::List.checked_items(sequence) {
            let slot = items.add(position(sequence, at)?);
            // CPython releases its operands only after the old item.
            StackRef::in_slot(slot).check_release([container])?;
            return case(self.store_item(slot));
        } else if let Some(array) = exactly::<ByteArray>(sequence, BYTE_ARRAY) {
            let byte = u8::try_from(index(value.object())?).ok()?;
            *(*array).content.add(position(sequence, at)?) = case(byte);
        } else if let Some(array) = as_array(sequence, |it| it.store == STORE_IN_ARRAY) {
            let (items, at) = ((*array).items, position(sequence, at)?);
            match *(*array).type_code {
                b'd' => *items.cast::<f64>().add(at) = case(real(value.object())?),
                b'i' | b'l' => *items.cast::<i32>().add(at) = case(compact_int(value.object())?),
                _ => return None,
            }
        } else {
            require(self.may_call)?;
            return case(self.store_in_dict());
        }
        container.release_shared();
        value.release();
        at.release_into(free_ints());
        self.discard(3);
        self.advance(units::STORE_SUBSCR)
    }

    /// Appends to the list of a comprehension.
    #[inline(always)]
    pub(crate) unsafe fn append_to_comprehension(&mut self) -> Option<()> {
        let list = (*self.slot(1 + self.argument())).object();
        append(list.cast(), self.top(), self.may_call)?;
        self.discard(1);
        self.advance(1)
    }

    /// Replaces the instruction's operands with `sequence`, and moves them into its `items`.
    #[inline(always)]
    unsafe fn fill(&mut self, sequence: *mut Object, items: *mut *mut Object) -> Option<()> {
        let length = self.argument();
        let values = self.slot(length);
        for index in 0..length {
            *items.add(index) = (*values.add(index)).into_object();
        }
        self.discard(length);
        self.load(StackRef(sequence as usize))
    }

    #[inline(always)]
    pub(crate) unsafe fn build_list(&mut self) -> Option<()> {
        let list = new_list(self.argument())?;
        self.fill(list.cast(), (*list).items)
    }

    #[inline(always)]
    pub(crate) unsafe fn build_tuple(&mut self) -> Option<()> {
        let length = self.argument();
        let (list, values) = (free_tuples(length)?, self.slot(length));
        // The collector ignores a tuple that cannot be part of a cycle.
        let flags_at = |index| (*(*(*values.add(index)).object()).class).flags;
        let is_tracked = (0..length).any(|index| flags_at(index) & Type::HAS_GC != 0);
        if is_tracked {
            check_can_track(1)?;
        }
        let tuple = match FreeList::pop(list) {
            Some(tuple) => tuple.cast::<Tuple>(),
            None if self.may_call => case(allocate_tuple(length)?),
            None => return None,
        };
        (*tuple).hash = -1;
        if is_tracked {
            track(case(tuple.cast()));
        }
        self.fill(tuple.cast(), items_of(tuple))
    }

    #[inline(always)]
    pub(crate) unsafe fn unpack(&mut self, kind: Sequence, count: usize) -> Option<()> {
        let sequence = self.top();
        let items = kind.checked_items(sequence.object())?;
        require(length(sequence.object()) == count)?;
        self.discard(1);
        if let Sequence::Tuple = kind
            && sequence.is_unique()
            && let Some(list) = free_tuples(count)
            && (*list).length < FreeList::MAX_TUPLES
        {
            for index in (0..count).rev() {
                self.push(StackRef::taken(*items.add(index)));
            }
            untrack(sequence.object());
            FreeList::push(list, case(sequence.object()));
        } else {
            for index in (0..count).rev() {
                self.push(StackRef::new(*items.add(index)));
            }
            self.release_last(case(sequence));
        }
        self.advance(units::UNPACK_SEQUENCE)?;
        self.then(
            STORE_FAST_STORE_FAST,
            #[inline(always)]
            |it| case(it.store_two_fast()),
        )
    }
}

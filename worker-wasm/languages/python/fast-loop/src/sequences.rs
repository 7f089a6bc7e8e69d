//! Instructions that index, build, extend and unpack sequences.

use crate::coverage::case;
use crate::cpython::{
    BYTE_ARRAY, BYTES, ByteArray, Bytes, FreeList, LIST, List, Object, RUNTIME, STR, Sized,
    StackRef, Str, TUPLE, Tuple, Type,
};
use crate::machine::{Machine, store};
use crate::numbers::{compact_int, index, small_int};
use crate::opcodes::units;
use crate::references::{exactly, free_ints, free_tuples, items_of, recycle_tuple, require};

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

/// Returns the text of a string that has only ASCII characters.
#[inline(always)]
pub(crate) unsafe fn ascii(object: *mut Object) -> Option<*const u8> {
    let string = exactly::<Str>(object, STR)?;
    require((*string).state & Str::COMPACT_ASCII == Str::COMPACT_ASCII)?;
    Some((&raw const (*string).ascii).cast())
}

/// Moves `item` to the end of a list that has spare capacity.
#[inline(always)]
pub(crate) unsafe fn append(list: *mut List, item: StackRef) -> Option<()> {
    require((*list).length.cast_signed() < (*list).capacity)?;
    *(*list).items.add((*list).length) = item.into_object();
    (*list).length += 1;
    Some(())
}

impl Machine {
    /// Replaces a sequence and an integer with a new reference to `item`.
    #[inline(always)]
    unsafe fn load_item(&mut self, item: *mut Object) -> Option<()> {
        let [sequence, at] = self.operands();
        sequence.check_shared()?;
        sequence.release_shared();
        self.replace::<2>(StackRef::new(item));
        at.release_into(free_ints());
        self.advance(units::BINARY_OP)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_from_sequence(&mut self, kind: Sequence) -> Option<()> {
        let [sequence, at] = self.operands();
        self.load_item(*kind.slot(sequence, at)?)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_character(&mut self) -> Option<()> {
        let [string, at] = self.operands();
        let (text, at) = (ascii(string.object())?, index(at.object())?);
        require(at < length(string.object()))?;
        let characters = (&raw mut (*RUNTIME).characters).cast::<[u32; 6]>();
        self.load_item(characters.add((*text.add(at)).into()).cast())
    }

    /// Loads an item for which there is no instruction of its own: a byte, or one that is counted from the end.
    #[inline(always)]
    pub(crate) unsafe fn any_subscript(&mut self) -> Option<()> {
        let [sequence, at] = self.operands();
        let sequence = sequence.object();
        let item = if let Some(items) = Sequence::List.checked_items(sequence) {
            case(*items.add(position(sequence, at)?))
        } else if let Some(items) = Sequence::Tuple.checked_items(sequence) {
            case(*items.add(position(sequence, at)?))
        } else if let Some(bytes) = exactly::<Bytes>(sequence, BYTES) {
            let content = (&raw const (*bytes).content).cast::<u8>();
            case(byte_object(*content.add(position(sequence, at)?)))
        } else {
            let content = (*exactly::<ByteArray>(sequence, BYTE_ARRAY)?).content;
            case(byte_object(*content.add(position(sequence, at)?)))
        };
        self.load_item(item)
    }

    #[inline(always)]
    unsafe fn store_item(&mut self, slot: *mut *mut Object) -> Option<()> {
        let [value, list, at] = self.operands();
        // The index is a number, so it does not matter whether the old item is the same object.
        store(slot, value, list, StackRef::NULL)?;
        at.release_into(free_ints());
        self.discard(3);
        self.advance(units::STORE_SUBSCR)
    }

    #[inline(always)]
    pub(crate) unsafe fn store_in_list(&mut self) -> Option<()> {
        let [list, at] = self.operands();
        self.store_item(Sequence::List.slot(list, at)?)
    }

    /// Stores an item for which there is no instruction of its own: a byte, or one that is counted from the end.
    #[inline(always)]
    pub(crate) unsafe fn store_any_item(&mut self) -> Option<()> {
        let [value, sequence, at] = self.operands();
        if let Some(items) = Sequence::List.checked_items(sequence.object()) {
            return case(self.store_item(items.add(position(sequence.object(), at)?)));
        }
        let array = exactly::<ByteArray>(sequence.object(), BYTE_ARRAY)?;
        let byte = u8::try_from(index(value.object())?).ok()?;
        sequence.check_shared()?;
        *(*array).content.add(position(sequence.object(), at)?) = case(byte);
        sequence.release_shared();
        value.release_into(free_ints());
        at.release_into(free_ints());
        self.discard(3);
        self.advance(units::STORE_SUBSCR)
    }

    /// Appends to the list of a comprehension.
    #[inline(always)]
    pub(crate) unsafe fn append_to_comprehension(&mut self) -> Option<()> {
        append(
            (*self.slot(1 + self.argument())).object().cast(),
            self.top(),
        )?;
        self.discard(1);
        self.advance(1)
    }

    /// Builds a tuple that cannot be part of a cycle, and that CPython's collector therefore ignores.
    #[inline(always)]
    pub(crate) unsafe fn build_tuple(&mut self) -> Option<()> {
        let length = self.argument();
        let (list, values) = (free_tuples(length)?, self.slot(length));
        for index in 0..length {
            require((*(*(*values.add(index)).object()).class).flags & Type::HAS_GC == 0)?;
        }
        let tuple = FreeList::pop(list)?.cast::<Tuple>();
        (*tuple).hash = -1;
        for index in 0..length {
            *items_of(tuple).add(index) = (*values.add(index)).into_object();
        }
        self.discard(length);
        self.load(StackRef(tuple as usize))
    }

    #[inline(always)]
    pub(crate) unsafe fn unpack(&mut self, kind: Sequence, count: usize) -> Option<()> {
        let sequence = self.top();
        let items = kind.checked_items(sequence.object())?;
        require(length(sequence.object()) == count)?;
        if sequence.is_unique() {
            let tuple = case(sequence.reusable_tuple()?);
            self.discard(1);
            for index in (0..count).rev() {
                self.push(StackRef::taken(*items.add(index)));
            }
            recycle_tuple(tuple);
        } else {
            case(sequence).release_shared();
            self.discard(1);
            for index in (0..count).rev() {
                self.push(StackRef::new(*items.add(index)));
            }
        }
        self.advance(units::UNPACK_SEQUENCE)
    }
}

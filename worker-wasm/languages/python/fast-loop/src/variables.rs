//! Instructions that move references between the stack, variables and constants.

use crate::collector::{check_can_track, track};
use crate::coverage::case;
use crate::cpython::cache;
use crate::cpython::{
    CELL, Cell, DICT, Dict, DictKeys, Links, Object, StackRef, StrEntry, interpreter,
};
use crate::creation::allocate;
use crate::hash_tables::{entries_of, find_in_dict, find_index};
use crate::machine::Machine;
use crate::numbers::small_int;
use crate::opcodes::{LOAD_FAST_BORROW, STORE_GLOBAL, units};
use crate::references::{exactly, items_of, require};

impl Machine {
    #[inline(always)]
    pub(crate) unsafe fn load(&mut self, value: StackRef) -> Option<()> {
        self.push(value);
        self.advance(1)
    }

    /// Ends an instruction after which most code loads a variable.
    #[inline(always)]
    pub(crate) unsafe fn advance_and_borrow(&mut self, units: usize) -> Option<()> {
        self.advance(units)?;
        self.then(
            LOAD_FAST_BORROW,
            #[inline(always)]
            |it| case(it.borrow_fast()),
        )
    }

    #[inline(always)]
    pub(crate) unsafe fn push_null(&mut self) -> Option<()> {
        self.push(StackRef::NULL);
        self.advance_and_borrow(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn pop_top(&mut self) -> Option<()> {
        self.release_last(self.top());
        self.discard(1);
        self.advance(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn copy(&mut self) -> Option<()> {
        self.load((*self.slot(self.argument())).duplicate())
    }

    #[inline(always)]
    pub(crate) unsafe fn swap(&mut self) -> Option<()> {
        let other = self.slot(self.argument()).replace(self.top());
        self.replace::<1>(other);
        self.advance(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_small_int(&mut self) -> Option<()> {
        self.load(small_int(self.argument() as i32))
    }

    #[inline(always)]
    unsafe fn constant(&self) -> *mut Object {
        *items_of((*self.code()).constants).add(self.argument())
    }

    #[inline(always)]
    pub(crate) unsafe fn load_immortal_constant(&mut self) -> Option<()> {
        self.load(StackRef::uncounted(self.constant()))
    }

    #[inline(always)]
    pub(crate) unsafe fn load_mortal_constant(&mut self) -> Option<()> {
        self.load(StackRef(self.constant() as usize).duplicate())
    }

    #[inline(always)]
    pub(crate) unsafe fn load_common_constant(&mut self) -> Option<()> {
        let constants = (&raw const (*interpreter()).common_constants).cast::<*mut Object>();
        self.load(StackRef::new(*constants.add(self.argument())))
    }

    #[inline(always)]
    unsafe fn named_variable(&self) -> *mut StackRef {
        self.variable(self.argument())
    }

    /// Returns the two variables of a combined instruction.
    #[inline(always)]
    unsafe fn named_variables(&self) -> [*mut StackRef; 2] {
        [self.argument() >> 4, self.argument() & 15].map(|index| self.variable(index))
    }

    #[inline(always)]
    pub(crate) unsafe fn load_fast(&mut self) -> Option<()> {
        self.load((*self.named_variable()).duplicate())
    }

    #[inline(always)]
    pub(crate) unsafe fn load_fast_if_bound(&mut self) -> Option<()> {
        require(*self.named_variable() != StackRef::NULL)?;
        self.load_fast()
    }

    #[inline(always)]
    pub(crate) unsafe fn load_fast_and_clear(&mut self) -> Option<()> {
        self.load(self.named_variable().replace(StackRef::NULL))
    }

    #[inline(always)]
    pub(crate) unsafe fn borrow_fast(&mut self) -> Option<()> {
        self.load((*self.named_variable()).borrowed())
    }

    #[inline(always)]
    pub(crate) unsafe fn load_two_fast(&mut self) -> Option<()> {
        let [first, second] = self.named_variables();
        self.push((*first).duplicate());
        self.load((*second).duplicate())
    }

    #[inline(always)]
    pub(crate) unsafe fn borrow_two_fast(&mut self) -> Option<()> {
        let [first, second] = self.named_variables();
        self.push((*first).borrowed());
        self.load((*second).borrowed())
    }

    #[inline(always)]
    pub(crate) unsafe fn store_fast(&mut self) -> Option<()> {
        self.release_last(self.named_variable().replace(self.top()));
        self.discard(1);
        self.advance_and_borrow(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn store_and_load_fast(&mut self) -> Option<()> {
        let [stored, loaded] = self.named_variables();
        let old = stored.replace(self.top());
        self.replace::<1>((*loaded).duplicate());
        self.release_last(old);
        self.advance(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn store_two_fast(&mut self) -> Option<()> {
        let [first, second] = self.named_variables();
        let (old_first, old_second) = (*first, *second);
        require(first != second)?;
        old_first.check_release([])?;
        old_first.release();
        self.release_last(old_second);
        [*second, *first] = self.operands();
        self.discard(2);
        self.advance_and_borrow(1)
    }

    /// Moves a variable's value, if it has one, into a new cell.
    #[inline(always)]
    pub(crate) unsafe fn make_cell(&mut self) -> Option<()> {
        check_can_track(1)?;
        let cell = allocate::<Links, Cell>(CELL, size_of::<Cell>())?;
        (*cell).content = self
            .named_variable()
            .replace(StackRef(cell.addr()))
            .owned()
            .object();
        track(cell.cast());
        self.advance(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn cell_content(&self) -> *mut *mut Object {
        &raw mut (*(*self.named_variable()).object().cast::<Cell>()).content
    }

    #[inline(always)]
    pub(crate) unsafe fn load_from_cell(&mut self) -> Option<()> {
        let content = *self.cell_content();
        require(!content.is_null())?;
        self.push(StackRef::new(content));
        self.advance_and_borrow(1)
    }

    #[inline(always)]
    pub(crate) unsafe fn store_in_cell(&mut self) -> Option<()> {
        self.store(self.cell_content(), self.top(), StackRef::NULL)?;
        self.discard(1);
        self.advance(1)
    }

    /// Returns the keys of `dict`, if they have the version in the cache's `unit`.
    #[inline(always)]
    unsafe fn unchanged_keys(&self, dict: *const Dict, unit: usize) -> Option<*mut DictKeys> {
        let keys = (*exactly::<Dict>(dict.cast_mut().cast(), DICT)?).keys;
        require((*keys).version == u32::from(self.cached::<u16>(unit)))?;
        Some(keys)
    }

    /// Returns the value whose index among `keys` is in the cache.
    #[inline(always)]
    pub(crate) unsafe fn cached_entry(&self, keys: *mut DictKeys) -> Option<*mut Object> {
        let value =
            (*entries_of::<StrEntry>(keys).add(self.cached::<u16>(cache::INDEX).into())).value;
        require(!value.is_null())?;
        Some(value)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_global(&mut self, is_builtin: bool) -> Option<()> {
        let mut keys = self.unchanged_keys((*self.frame).globals, cache::GLOBALS_VERSION)?;
        if is_builtin {
            keys = case(self.unchanged_keys((*self.frame).builtins, cache::GLOBALS_VERSION + 1)?);
        }
        self.push(StackRef::new(self.cached_entry(keys)?));
        self.push_null_for_call();
        self.advance_and_borrow(units::LOAD_GLOBAL)
    }

    /// Returns the variables of code that is not in a function, if they are in an ordinary dictionary.
    #[inline(always)]
    unsafe fn namespace(&self) -> Option<*mut Dict> {
        let mapping = (*self.frame).locals_mapping;
        require(!mapping.is_null())?;
        exactly(mapping, DICT)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_name(&mut self) -> Option<()> {
        let (frame, name) = (self.frame, self.name(self.argument()));
        for dict in [
            self.namespace()?,
            (*frame).globals.cast_mut(),
            (*frame).builtins.cast_mut(),
        ] {
            let entry = find_in_dict(exactly(dict.cast(), DICT)?, StackRef::uncounted(name))?;
            if !entry.is_null() {
                return self.load(StackRef::new((*entry).value));
            }
        }
        None
    }

    #[inline(always)]
    unsafe fn dict_to_change(&self, is_global: bool) -> Option<*mut Dict> {
        match is_global {
            true => exactly((*self.frame).globals.cast_mut().cast(), DICT),
            false => self.namespace(),
        }
    }

    /// Returns the index of the entry that has the instruction's name, in the first dictionary that it searches.
    pub(crate) unsafe fn index_of_name(&self) -> Option<usize> {
        let dict = self.dict_to_change(self.opcode() == STORE_GLOBAL)?;
        find_index(dict, self.name(self.argument()))
    }

    #[inline(always)]
    pub(crate) unsafe fn store_name(&mut self, is_global: bool) -> Option<()> {
        let dict = self.dict_to_change(is_global)?;
        let name = StackRef::uncounted(self.name(self.argument()));
        self.put(StackRef::uncounted(dict.cast()), name, self.top())?;
        self.discard(1);
        self.advance(1)
    }
}

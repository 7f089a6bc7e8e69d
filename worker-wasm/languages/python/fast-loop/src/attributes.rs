//! Instructions that load and store attributes, where the inline cache knows the owner's type.

use crate::coverage::case;
use crate::cpython::{InlineValues, MODULE, Module, Object, StackRef, Type};
use crate::machine::{Machine, store};
use crate::opcodes::units;
use crate::references::{exactly, prefix_of, require};

/// The code units of the inline cache.
const TYPE_VERSION: usize = 2;
const OFFSET: usize = 4;
const KEYS_VERSION: usize = 4;
pub(crate) const DESCRIPTOR: usize = 6;

/// Returns an instance's attributes, unless they have moved into a dictionary.
#[inline(always)]
unsafe fn inline_values(owner: *mut Object) -> Option<*mut InlineValues> {
    let values = owner
        .byte_add((*(*owner).class).instance_bytes)
        .cast::<InlineValues>();
    require((*values).is_valid != 0)?;
    Some(values)
}

impl Machine {
    /// Returns the object on top of the stack, if its type is the cached one.
    #[inline(always)]
    pub(crate) unsafe fn known_owner(&self) -> Option<*mut Object> {
        let owner = self.top().object();
        require((*(*owner).class).version == self.cached::<u32>(TYPE_VERSION))?;
        Some(owner)
    }

    /// Leaves unless the owner's type is the cached one, and no instance has an attribute that hides the class's.
    #[inline(always)]
    unsafe fn check_not_hidden(&self) -> Option<()> {
        let owner = self.known_owner()?;
        inline_values(owner)?;
        require((*(*(*owner).class).shared_keys).version == self.cached::<u32>(KEYS_VERSION))
    }

    #[inline(always)]
    unsafe fn cached_slot(&self, owner: *mut Object) -> *mut *mut Object {
        owner.byte_add(self.cached::<u16>(OFFSET).into()).cast()
    }

    /// Replaces the owner with `attribute`, which may be missing.
    #[inline(always)]
    unsafe fn load_attribute(&mut self, attribute: *mut Object) -> Option<()> {
        let owner = self.top();
        require(!attribute.is_null())?;
        owner.check_shared()?;
        owner.release_shared();
        self.replace::<1>(StackRef::new(attribute));
        self.push_null_for_call();
        self.advance(units::LOAD_ATTR)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_instance_value(&mut self) -> Option<()> {
        let owner = self.known_owner()?;
        inline_values(owner)?;
        self.load_attribute(*self.cached_slot(owner))
    }

    #[inline(always)]
    pub(crate) unsafe fn load_slot(&mut self) -> Option<()> {
        self.load_attribute(*self.cached_slot(self.known_owner()?))
    }

    #[inline(always)]
    pub(crate) unsafe fn load_from_module(&mut self) -> Option<()> {
        let module = exactly::<Module>(self.top().object(), MODULE)?;
        let keys = (*(*module).dict).keys;
        require((*keys).version == self.cached::<u32>(TYPE_VERSION))?;
        self.load_attribute(self.cached_entry(keys)?)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_from_class(&mut self) -> Option<()> {
        let owner = self.top().object();
        require((*(*owner).class).flags & Type::IS_TYPE != 0)?;
        require((*owner.cast::<Type>()).version == self.cached::<u32>(TYPE_VERSION))?;
        self.load_attribute(self.cached(DESCRIPTOR))
    }

    #[inline(always)]
    pub(crate) unsafe fn load_from_class_of_instance(&mut self) -> Option<()> {
        self.check_not_hidden()?;
        self.load_attribute(self.cached(DESCRIPTOR))
    }

    /// Puts the cached method below its owner, which becomes `self`.
    #[inline(always)]
    unsafe fn load_method(&mut self) -> Option<()> {
        let owner = self.top();
        self.replace::<1>(StackRef::new(self.cached(DESCRIPTOR)));
        self.push(owner);
        self.advance(units::LOAD_ATTR)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_method_without_dict(&mut self) -> Option<()> {
        self.known_owner()?;
        self.load_method()
    }

    #[inline(always)]
    pub(crate) unsafe fn load_method_with_values(&mut self) -> Option<()> {
        self.check_not_hidden()?;
        self.load_method()
    }

    #[inline(always)]
    unsafe fn store_attribute(&mut self, slot: *mut *mut Object) -> Option<()> {
        let [value, owner] = self.operands();
        store(slot, value, owner, StackRef::NULL)?;
        self.discard(2);
        self.advance(units::STORE_ATTR)
    }

    #[inline(always)]
    pub(crate) unsafe fn store_slot(&mut self) -> Option<()> {
        self.store_attribute(self.cached_slot(self.known_owner()?))
    }

    #[inline(always)]
    pub(crate) unsafe fn store_instance_value(&mut self) -> Option<()> {
        let owner = self.known_owner()?;
        require((*prefix_of(owner)).dict.is_null())?;
        let attributes = inline_values(owner)?;
        let slot = self.cached_slot(owner);
        let is_new = (*slot).is_null();
        self.store_attribute(slot)?;
        if is_new {
            let values = case((&raw mut (*attributes).values).cast::<*mut Object>());
            let order = values.add((*attributes).capacity.into()).cast::<u8>();
            *order.add((*attributes).size.into()) = slot.offset_from(values) as u8;
            (*attributes).size += 1;
        }
        Some(())
    }
}

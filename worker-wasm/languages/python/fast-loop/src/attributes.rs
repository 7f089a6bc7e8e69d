//! Instructions that load and store attributes.

use crate::coverage::case;
use crate::cpython::cache::{DESCRIPTOR, KEYS_VERSION, OFFSET, TYPE_VERSION};
use crate::cpython::unexported::GET_FIELD;
use crate::cpython::{FUNCTION, Field, MODULE, Module, OBJECT, Object, StackRef, TYPE, Type};
use crate::hash_tables::existing_value;
use crate::instances::{class_attribute, inline_values, own_slot, values_of};
use crate::machine::Machine;
use crate::opcodes::units;
use crate::references::{exactly, items_of, prefix_of, require};
use crate::sequences::length;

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
    pub(crate) unsafe fn cached_slot(&self, owner: *mut Object) -> *mut *mut Object {
        owner.byte_add(self.cached::<u16>(OFFSET).into()).cast()
    }

    /// Replaces the owner with `attribute`, which may be missing.
    #[inline(always)]
    unsafe fn load_attribute(&mut self, attribute: *mut Object) -> Option<()> {
        let owner = self.top();
        require(!attribute.is_null())?;
        self.replace::<1>(StackRef::new(attribute));
        self.release_last(owner);
        self.push_null_for_call();
        self.advance_and_borrow(units::LOAD_ATTR)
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
        // CPython releases the owner first.
        self.top().check_shared()?;
        self.load_attribute(self.cached(DESCRIPTOR))
    }

    /// Puts `method` below its owner, which becomes `self`.
    #[inline(always)]
    unsafe fn load_method(&mut self, method: *mut Object) -> Option<()> {
        let owner = self.top();
        self.replace::<1>(StackRef::new(method));
        self.push(owner);
        self.advance_and_borrow(units::LOAD_ATTR)
    }

    #[inline(always)]
    pub(crate) unsafe fn load_method_without_dict(&mut self) -> Option<()> {
        self.known_owner()?;
        self.load_method(self.cached(DESCRIPTOR))
    }

    #[inline(always)]
    pub(crate) unsafe fn load_method_with_values(&mut self) -> Option<()> {
        self.check_not_hidden()?;
        self.load_method(self.cached(DESCRIPTOR))
    }

    /// Loads an attribute or a method that the instruction has not cached.
    #[inline(always)]
    pub(crate) unsafe fn load_any_attribute(&mut self) -> Option<()> {
        let (owner, name) = (self.top().object(), self.name(self.argument() >> 1));
        let class = (*owner).class;
        let shared = class_attribute(class, name)?;
        if (*class).get_attribute == (*TYPE).get_attribute {
            // A constant of a class, such as a member of an enumeration.
            let constant = class_attribute(owner.cast(), name)?;
            require(shared.is_null() && !constant.is_null())?;
            require((*(*constant).class).descriptor_get == 0)?;
            return case(self.load_attribute(constant));
        }
        if let Some(module) = exactly::<Module>(owner, MODULE) {
            // CPython caches nothing for a module that has `__getattr__`, as NumPy does.
            let value = existing_value((*module).dict.cast_mut(), StackRef::uncounted(name))?;
            require(shared.is_null())?;
            return case(self.load_attribute(value));
        }
        require((*class).get_attribute == (*OBJECT).get_attribute)?;
        if (*class).flags & Type::IS_TUPLE != 0 {
            require(!shared.is_null() && (*(*shared).class).descriptor_get == GET_FIELD)?;
            let index = (*shared.cast::<Field>()).index;
            require(index < length(owner))?;
            return case(self.load_attribute(*items_of(owner.cast()).add(index)));
        }
        let slot = own_slot(owner, name)?;
        let is_method = !shared.is_null() && (*shared).class == FUNCTION;
        require(is_method || shared.is_null() || (*(*shared).class).descriptor_get == 0)?;
        if !slot.is_null() && !(*slot).is_null() {
            case(self.load_attribute(*slot))
        } else if is_method {
            require(self.argument() & 1 != 0)?;
            case(self.load_method(shared))
        } else {
            case(self.load_attribute(shared))
        }
    }

    #[inline(always)]
    unsafe fn store_attribute(&mut self, slot: *mut *mut Object) -> Option<()> {
        let [value, owner] = self.operands();
        self.store(slot, value, owner)?;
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
        self.store_inline_value(owner, self.cached_slot(owner))
    }

    /// Stores an attribute of an instance whose type is not the cached one.
    #[inline(always)]
    pub(crate) unsafe fn store_any_attribute(&mut self) -> Option<()> {
        let (owner, name) = (self.top().object(), self.name(self.argument()));
        require((*(*owner).class).set_attribute == (*OBJECT).set_attribute)?;
        let slot = own_slot(owner, name).filter(|it| !it.is_null())?;
        let shared = class_attribute((*owner).class, name)?;
        require(shared.is_null() || (*(*shared).class).descriptor_set == 0)?;
        // CPython releases its operands only after the old value.
        StackRef::in_slot(slot).check_release([self.top()])?;
        case(self.store_inline_value(owner, slot))
    }

    #[inline(always)]
    unsafe fn store_inline_value(
        &mut self,
        owner: *mut Object,
        slot: *mut *mut Object,
    ) -> Option<()> {
        require((*prefix_of(owner)).dict.is_null())?;
        let attributes = inline_values(owner)?;
        let is_new = (*slot).is_null();
        self.store_attribute(slot)?;
        if is_new {
            let values = case(values_of(attributes));
            let order = values.add((*attributes).capacity.into()).cast::<u8>();
            *order.add((*attributes).size.into()) = slot.offset_from(values) as u8;
            (*attributes).size += 1;
        }
        Some(())
    }
}

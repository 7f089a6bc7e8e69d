//! Attributes that have one value for the user's code, and another for libraries.
//!
//! The choice is made at the lookup, and not at the call. Compiled code has no frame, so its calls seem to come from the
//! user's. Its lookups show that frame too, but at an instruction that is no lookup.

use core::mem::{offset_of, replace, transmute};
use core::ptr::null_mut;

use crate::abi::{self, Binary, Function, Module, Object};
use crate::classes::{self, Member, Slot, slot};
use crate::macros::{items, new_reference, release};
use crate::python::{call, objects};
use crate::sites::{self, Purpose};

/// Returns the class of modules whose attributes are switched.
#[unsafe(no_mangle)]
unsafe extern "C" fn module_class() -> *mut Object {
    let slots = [
        Slot(slot::GET_ATTRIBUTE, module_attribute as Function),
        Slot::END,
    ];
    classes::create::<()>(c"_cluster.Module", &raw mut abi::PyModule_Type, 0, &slots)
}

unsafe extern "C" fn module_attribute(module: *mut Object, name: *mut Object) -> *mut Object {
    // NumPy's modules have no variable that a data descriptor of their class would hide.
    let variable = abi::PyDict_GetItemWithError((*module.cast::<Module>()).namespace, name);
    let value = match variable.is_null() {
        true => transmute::<Function, Binary>(abi::PyModule_Type.get_attribute)(module, name),
        false => new_reference(variable),
    };
    let Some(entry) = (!value.is_null()).then(|| sites::current()).flatten() else {
        return value;
    };
    let site = entry.get();
    if site.purpose == Purpose::Library {
        return value;
    }
    let (known_name, known) = site.attribute;
    let versions = if known_name == name && are_versions_of(value, known) {
        new_reference(known)
    } else {
        find_versions(module, name, value, site.purpose)
    };
    release(value);
    if versions.is_null() {
        return versions;
    }
    let own = new_reference(items(versions)[site.purpose as usize]);
    release(versions);
    own
}

/// A program may have replaced the attribute since its versions were made.
unsafe fn are_versions_of(value: *mut Object, versions: *mut Object) -> bool {
    items(versions).first() == Some(&value)
}

/// Returns the tuple of an attribute's versions, and notes it for the running instruction.
unsafe fn find_versions(
    module: *mut Object,
    name: *mut Object,
    value: *mut Object,
    purpose: Purpose,
) -> *mut Object {
    let table = abi::PyDict_GetItemWithError(objects().attributes, module);
    let known = if table.is_null() {
        table
    } else {
        abi::PyDict_GetItemWithError(table, name)
    };
    let versions = if are_versions_of(value, known) {
        new_reference(known)
    } else {
        call(objects().resolve, &[module, name, value])
    };
    // Only these instructions keep their name alive.
    if matches!(purpose, Purpose::Call | Purpose::Value)
        && !versions.is_null()
        && let Some(entry) = sites::current()
    {
        let mut site = entry.get();
        let (_, old) = replace(&mut site.attribute, (name, new_reference(versions)));
        entry.set(site);
        release(old);
    }
    versions
}

/// A method with two functions. Python sets both before it puts the object into a class.
#[repr(C)]
struct Method {
    head: Object,
    library: *mut Object,
    own: *mut Object,
}

/// Returns the class of [`Method`].
#[unsafe(no_mangle)]
unsafe extern "C" fn method_class() -> *mut Object {
    let members = [
        Member::object(c"library", offset_of!(Method, library)),
        Member::object(c"own", offset_of!(Method, own)),
        Member::END,
    ];
    let slots = [
        Slot(slot::DESCRIPTOR_GET, bind as Function),
        Slot(slot::MEMBERS, members.as_ptr().cast()),
        Slot::END,
    ];
    classes::create::<Method>(c"_cluster.Method", null_mut(), 0, &slots)
}

unsafe extern "C" fn bind(
    method: &Method,
    instance: *mut Object,
    _class: *mut Object,
) -> *mut Object {
    let function = match sites::purpose() {
        Purpose::Library | Purpose::Indirect => method.library,
        Purpose::Call | Purpose::Import | Purpose::Value => method.own,
    };
    if instance.is_null() {
        new_reference(function)
    } else {
        abi::PyMethod_New(function, instance)
    }
}

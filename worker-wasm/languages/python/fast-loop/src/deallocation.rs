//! A shortcut in front of `_Py_Dealloc`, for the objects that programs free most often.
//!
//! It neither recurses nor runs Python code. It empties a container in CPython's order, so that CPython can continue
//! with the first item that needs more.

use core::ptr::null_mut;

use crate::collector::{check_can_track, links_of, untrack};
use crate::coverage::case;
use crate::cpython::unexported::FREE_INSTANCE;
use crate::cpython::{
    COMPLEX, Code, FLOAT, FUNCTION, FreeList, Function, GENERATOR, Generator, IMMORTAL, INT, LIST,
    LIST_ITERATOR, List, OBJECT, Object, PyMem_Free, PyObject_Free, RANGE_ITERATOR, RUNTIME, STR,
    SequenceIterator, StackRef, Str, TUPLE, TUPLE_ITERATOR, Tuple, Type, interpreter,
};
use crate::free_lists::{free_floats, free_ints, free_tuples};
use crate::instances::{inline_values, values_of};
use crate::references::{exactly, is_number, items_of, prefix_of, require};

#[link(wasm_import_module = "replaced")]
unsafe extern "C" {
    #[link_name = "_Py_Dealloc"]
    fn original_deallocate(object: *mut Object);
}

#[unsafe(export_name = "replacement__Py_Dealloc")]
unsafe extern "C" fn deallocate(object: *mut Object) {
    if (*RUNTIME).reference_tracer != 0 || free_directly(object).is_none() {
        original_deallocate(object);
    }
}

// If this function were inlined, its variables would take stack space in each level of CPython's recursion.
#[inline(never)]
pub(crate) unsafe fn free_directly(object: *mut Object) -> Option<()> {
    let (class, lists) = ((*object).class, interpreter());
    if (*class).flags & Type::HAS_GC == 0 {
        return free_leaf(object);
    }
    let (list, limit) = if class == TUPLE {
        return case(free_tuple(object.cast()));
    } else if class == LIST {
        let list = object.cast::<List>();
        clear_backwards((*list).items, (*list).length)?;
        PyMem_Free((&raw mut (*list).items).replace(null_mut()));
        case((&raw mut (*lists).free_lists, FreeList::MAX_LISTS))
    } else if class == LIST_ITERATOR || class == TUPLE_ITERATOR {
        clear(&raw mut (*object.cast::<SequenceIterator>()).sequence)?;
        let list = match class == LIST_ITERATOR {
            true => case(&raw mut (*lists).free_list_iterators),
            false => case(&raw mut (*lists).free_tuple_iterators),
        };
        (list, FreeList::MAX_SEQUENCE_ITERATORS)
    } else if class == FUNCTION {
        return free_function(object.cast());
    } else if class == GENERATOR {
        return free_generator(object.cast());
    } else {
        return free_instance(object);
    };
    untrack(object);
    recycle(list, limit, object, links_of(object).cast());
    Some(())
}

#[inline(always)]
unsafe fn free_tuple(tuple: *mut Tuple) -> Option<()> {
    let (object, list) = (tuple.cast(), free_tuples((*tuple).length)?);
    clear_backwards(items_of(tuple), (*tuple).length)?;
    untrack(object);
    recycle(list, FreeList::MAX_TUPLES, object, links_of(object).cast());
    Some(())
}

/// Frees a function that has nothing of its own but a closure and defaults.
#[inline(always)]
unsafe fn free_function(function: *mut Function) -> Option<()> {
    let it = &mut *function;
    let others = [it.keyword_defaults, it.dict, it.weak_references];
    require(others.iter().chain(&it.annotations).all(|it| it.is_null()))?;
    require((*interpreter()).function_watchers == 0)?;
    clear((&raw mut it.globals).cast())?;
    clear((&raw mut it.builtins).cast())?;
    clear(&raw mut it.module)?;
    clear((&raw mut it.defaults).cast())?;
    clear(&raw mut it.documentation)?;
    if clear((&raw mut it.closure).cast()).is_none() {
        free_tuple(exactly(it.closure.cast(), TUPLE)?)?;
        it.closure = case(null_mut());
    }
    let names = [it.name, it.qualified_name];
    case(free_with_code(function.cast(), it.code, names))
}

#[inline(always)]
unsafe fn free_generator(generator: *mut Generator) -> Option<()> {
    let it = &*generator;
    require(it.state == Generator::CLEARED && it.weak_references.is_null())?;
    // CPython tracks it again for its finaliser, which could ask for a collection.
    check_can_track(0)?;
    let (code, names) = (it.frame.code.object(), [it.name, it.qualified_name]);
    case(free_with_code(generator.cast(), code.cast(), names))
}

/// Frees an object whose only references are to code that outlives it, and to the names of that code.
#[inline(always)]
unsafe fn free_with_code(
    object: *mut Object,
    code: *mut Code,
    names: [*mut Object; 2],
) -> Option<()> {
    require(names[0] == (*code).name && names[1] == (*code).qualified_name)?;
    StackRef::taken(code.cast()).check_shared()?;
    for reference in [code.cast(), names[0], names[1]] {
        StackRef::taken(reference).release_shared();
    }
    untrack(object);
    PyObject_Free(links_of(object).cast());
    Some(())
}

/// Frees an object that refers to no other.
#[inline(always)]
pub(crate) unsafe fn free_leaf(object: *mut Object) -> Option<()> {
    let class = (*object).class;
    let (list, limit) = if class == FLOAT {
        case((free_floats(), FreeList::MAX_NUMBERS))
    } else if class == INT && is_number(object) {
        case((free_ints(), FreeList::MAX_NUMBERS))
    } else if class == RANGE_ITERATOR {
        let list = &raw mut (*interpreter()).free_range_iterators;
        case((list, FreeList::MAX_RANGE_ITERATORS))
    } else {
        let is_plain_text = class == STR && (*object.cast::<Str>()).state as u8 == Str::PLAIN_ASCII;
        require(is_plain_text || class == INT || class == COMPLEX)?;
        PyObject_Free(case(object));
        return Some(());
    };
    recycle(list, limit, object, object);
    Some(())
}

/// Adds `object` to `list`. If that is full, it frees the `memory` that was allocated for the object.
#[inline(always)]
unsafe fn recycle(list: *mut FreeList, limit: i32, object: *mut Object, memory: *mut Object) {
    match (*list).length < limit {
        true => FreeList::push(list, case(object)),
        false => PyObject_Free(case(memory)),
    }
}

/// Empties a slot, unless that would free an object which refers to others.
#[inline(always)]
unsafe fn clear(slot: *mut *mut Object) -> Option<()> {
    let item = *slot;
    if !item.is_null() {
        match (*item).count {
            IMMORTAL.. => {}
            2.. => (*item).count -= 1,
            _ => free_leaf(item)?,
        }
        *slot = null_mut();
    }
    Some(())
}

#[inline(always)]
unsafe fn clear_backwards(items: *mut *mut Object, length: usize) -> Option<()> {
    for index in (0..length).rev() {
        clear(items.add(index))?;
    }
    Some(())
}

/// Frees an instance of a Python class that has only inline attributes: no slots, finaliser or weak references.
#[inline(always)]
unsafe fn free_instance(instance: *mut Object) -> Option<()> {
    let (class, prefix) = ((*instance).class, prefix_of(instance));
    require((*class).flags & Type::HAS_INLINE_VALUES != 0)?;
    require((*class).instance_bytes == size_of::<Object>())?;
    require((*class).finalize == 0 && (*class).legacy_finalize == 0)?;
    let mut base = class;
    while (*base).deallocate == FREE_INSTANCE {
        base = (*base).base;
    }
    require(base == OBJECT && (*prefix).weak_references.is_null() && (*prefix).dict.is_null())?;
    let class = class.cast::<Object>().cast_mut();
    let attributes = inline_values(instance)?;
    require((2..IMMORTAL).contains(&(*class).count))?;

    let values = values_of(attributes);
    // If an attribute refers to the class, the instance's own reference might become the last.
    for index in 0..(*attributes).capacity.into() {
        require(*values.add(index) != class)?;
        clear(values.add(index))?;
    }
    (*class).count -= 1;
    untrack(instance);
    PyObject_Free(case(prefix.cast()));
    Some(())
}

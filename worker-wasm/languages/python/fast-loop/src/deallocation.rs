//! A shortcut in front of `_Py_Dealloc`, for the objects that programs free most often.
//!
//! It runs no Python code, and recurses only a few levels. It empties a container in CPython's order, so that CPython can
//! continue with the first item that needs more.

use core::ptr::null_mut;

use crate::allocator::free;
use crate::collector::{check_can_track, links_of, untrack};
use crate::coverage::case;
use crate::cpython::unexported::{ASCII_ITERATOR, FREE_INSTANCE};
use crate::cpython::{
    CELL, COMPLEX, Cell, Code, DictIterator, ENUMERATE, Enumeration, FLOAT, FUNCTION, FreeList,
    Function, GENERATOR, Generator, IMMORTAL, INT, LIST, LIST_ITERATOR, List, OBJECT, Object,
    RANGE_ITERATOR, RUNTIME, SET_ITERATOR, STR, SequenceIterator, SetIterator, StackRef, Str,
    TUPLE, TUPLE_ITERATOR, Tuple, TupleMaker, Type, ZIP, interpreter,
};
use crate::free_lists::{free_floats, free_ints, free_tuples};
use crate::instances::{inline_values, values_of};
use crate::iteration::is_of_dict;
use crate::references::{is_number, items_of, prefix_of, require};

/// The levels of containers within the one that is freed. A generator of a `zip` of new lists of tuples has five.
const MAX_DEPTH: usize = 5;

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

#[inline(always)]
pub(crate) unsafe fn free_directly(object: *mut Object) -> Option<()> {
    free_nested(object, MAX_DEPTH)
}

// If this function were inlined, its variables would take stack space in each level of CPython's recursion.
#[inline(never)]
unsafe fn free_nested(object: *mut Object, depth: usize) -> Option<()> {
    let (class, lists) = ((*object).class, interpreter());
    if (*class).flags & Type::HAS_GC == 0 {
        return free_leaf(object);
    }
    let depth = depth.checked_sub(1)?;
    let (list, limit) = if class == TUPLE {
        return case(free_tuple(object.cast(), depth));
    } else if class == LIST {
        let list = object.cast::<List>();
        clear_backwards((*list).items, (*list).length, depth)?;
        free((&raw mut (*list).items).replace(null_mut()));
        case((&raw mut (*lists).free_lists, FreeList::MAX_LISTS))
    } else if class == LIST_ITERATOR || class == TUPLE_ITERATOR {
        clear(
            &raw mut (*object.cast::<SequenceIterator>()).sequence,
            depth,
        )?;
        let list = match class == LIST_ITERATOR {
            true => case(&raw mut (*lists).free_list_iterators),
            false => case(&raw mut (*lists).free_tuple_iterators),
        };
        (list, FreeList::MAX_SEQUENCE_ITERATORS)
    } else if class == FUNCTION {
        return free_function(object.cast(), depth);
    } else if class == GENERATOR {
        return free_generator(object.cast());
    } else if (*class).flags & Type::HAS_INLINE_VALUES != 0 {
        return free_instance(object, depth);
    } else {
        return free_holder(object, depth);
    };
    untrack(object);
    recycle(list, limit, object, links_of(object).cast());
    Some(())
}

/// Frees a cell or an iterator, which has one or two references and no free list.
#[inline(never)]
unsafe fn free_holder(object: *mut Object, depth: usize) -> Option<()> {
    let (class, maker) = ((*object).class, object.cast::<TupleMaker>());
    if class == CELL {
        case(clear(&raw mut (*object.cast::<Cell>()).content, depth)?);
    } else if class == ZIP
        || class == ENUMERATE && (*object.cast::<Enumeration>()).large_number.is_null()
    {
        clear(&raw mut (*maker).source, depth)?;
        case(clear((&raw mut (*maker).result).cast(), depth)?);
    } else if is_of_dict(class) {
        let iterator = object.cast::<DictIterator>();
        clear((&raw mut (*iterator).dict).cast(), depth)?;
        case(clear((&raw mut (*iterator).result).cast(), depth)?);
    } else if class == SET_ITERATOR {
        case(clear(
            (&raw mut (*object.cast::<SetIterator>()).set).cast(),
            depth,
        )?);
    } else {
        require(class == ASCII_ITERATOR)?;
        case(clear(
            &raw mut (*object.cast::<SequenceIterator>()).sequence,
            depth,
        )?);
    }
    untrack(object);
    free(links_of(object));
    Some(())
}

#[inline(always)]
unsafe fn free_tuple(tuple: *mut Tuple, depth: usize) -> Option<()> {
    let (object, list) = (tuple.cast(), free_tuples((*tuple).length)?);
    clear_backwards(items_of(tuple), (*tuple).length, depth)?;
    untrack(object);
    recycle(list, FreeList::MAX_TUPLES, object, links_of(object).cast());
    Some(())
}

/// Frees a function that has nothing of its own but a closure and defaults.
#[inline(never)]
unsafe fn free_function(function: *mut Function, depth: usize) -> Option<()> {
    let it = &mut *function;
    let others = [it.keyword_defaults, it.dict, it.weak_references];
    require(others.iter().chain(&it.annotations).all(|it| it.is_null()))?;
    require((*interpreter()).function_watchers == 0)?;
    clear((&raw mut it.globals).cast(), depth)?;
    clear((&raw mut it.builtins).cast(), depth)?;
    clear(&raw mut it.module, depth)?;
    clear((&raw mut it.defaults).cast(), depth)?;
    clear(&raw mut it.documentation, depth)?;
    clear((&raw mut it.closure).cast(), depth)?;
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
    free(links_of(object));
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
        if class == STR && (*object.cast::<Str>()).state as u8 != Str::PLAIN_ASCII {
            (*object).count = 0;
            original_deallocate(case(object));
        } else {
            require(class == STR || class == INT || class == COMPLEX)?;
            free(case(object));
        }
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
        false => free(case(memory)),
    }
}

/// Empties a slot, unless that would free an object which needs CPython.
#[inline(always)]
unsafe fn clear(slot: *mut *mut Object, depth: usize) -> Option<()> {
    let item = *slot;
    if !item.is_null() {
        match (*item).count {
            IMMORTAL.. => {}
            2.. => (*item).count -= 1,
            _ => free_nested(item, depth)?,
        }
        *slot = null_mut();
    }
    Some(())
}

#[inline(always)]
unsafe fn clear_backwards(items: *mut *mut Object, length: usize, depth: usize) -> Option<()> {
    for index in (0..length).rev() {
        clear(items.add(index), depth)?;
    }
    Some(())
}

/// Frees an instance of a Python class that has only inline attributes: no slots, finaliser or weak references.
#[inline(never)]
unsafe fn free_instance(instance: *mut Object, depth: usize) -> Option<()> {
    let (class, prefix) = ((*instance).class, prefix_of(instance));
    require((*class).instance_bytes == size_of::<Object>())?;
    require((*class).finalize == 0 && (*class).legacy_finalize == 0)?;
    let mut base = class;
    while (*base).deallocate == FREE_INSTANCE {
        base = (*base).base;
    }
    require(base == OBJECT && (*prefix).weak_references.is_null() && (*prefix).dict.is_null())?;
    let class = class.cast::<Object>().cast_mut();
    let attributes = inline_values(instance)?;
    require((*class).count < IMMORTAL)?;

    let values = values_of(attributes);
    for index in 0..(*attributes).capacity.into() {
        clear(values.add(index), depth)?;
    }
    // The attributes may have had the other references to the class.
    require((*class).count > 1)?;
    (*class).count -= 1;
    untrack(instance);
    free(case(prefix));
    Some(())
}

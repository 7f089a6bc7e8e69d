//! A compiled wrapper for a function of NumPy. It handles the frequent cases, and passes the others on to Python.

use core::mem::offset_of;
use core::ptr::{self, null_mut};
use core::slice;

use crate::abi::number::LONGLONG;
use crate::abi::{self, Function, HAS_SPARE_SLOT, Object, Type};
use crate::classes::{self, Member, Slot, slot};
use crate::kinds::{BOOLEAN, DEFAULT, SEQUENCE, UNKNOWN, WEAK, kind_of};
use crate::macros::{items, new_reference, release};
use crate::python::{ask, call, none, objects};
use crate::resizing::widened;

/// Values of `Widening` in `switches.py`.
const NEVER: isize = 0;
const UNLESS_INHERITED: isize = 1;
/// NumPy's limit for dimensions. It also ends the search in a list that contains itself.
const MAX_NESTING: u32 = 64;

/// `switches.wrapper` sets and explains the fields.
#[repr(C)]
struct Wrapper {
    head: Object,
    vectorcall: Function,
    function: *mut Object,
    adapted: *mut Object,
    triggers: isize,
    operand: Parameter,
    dtype: Parameter,
    widening: isize,
}

#[repr(C)]
struct Parameter {
    /// Negative if it cannot be passed by position.
    position: isize,
    /// `None` if it cannot be passed by name.
    name: *mut Object,
}

/// The arguments of a call: first those that are passed by position, and then one for each of `names`.
struct Arguments<'a> {
    values: &'a [*mut Object],
    positional: usize,
    names: *mut Object,
}

impl Arguments<'_> {
    unsafe fn index_of(&self, parameter: &Parameter) -> Option<usize> {
        if (0..self.positional as isize).contains(&parameter.position) {
            return Some(parameter.position as usize);
        }
        (self.positional..self.values.len()).find(|index| {
            let name = items(self.names)[index - self.positional];
            name == parameter.name
                || parameter.name != none() && abi::PyUnicode_Compare(name, parameter.name) == 0
        })
    }

    unsafe fn pass_to(&self, function: *mut Object) -> *mut Object {
        abi::PyObject_Vectorcall(function, self.values.as_ptr(), self.positional, self.names)
    }

    /// Like `pass_to`, with another value at `index`.
    unsafe fn pass_changed(
        &self,
        function: *mut Object,
        index: usize,
        value: *mut Object,
    ) -> *mut Object {
        let copy = abi::malloc(size_of_val(self.values)).cast::<*mut Object>();
        if copy.is_null() {
            return abi::PyErr_NoMemory();
        }
        ptr::copy_nonoverlapping(self.values.as_ptr(), copy, self.values.len());
        *copy.add(index) = value;
        let result = abi::PyObject_Vectorcall(function, copy, self.positional, self.names);
        abi::free(copy.cast());
        result
    }
}

/// Returns the class of [`Wrapper`].
#[unsafe(no_mangle)]
unsafe extern "C" fn wrapper_class() -> *mut Object {
    let members = [
        Member::vectorcall(offset_of!(Wrapper, vectorcall)),
        Member::object(c"_function", offset_of!(Wrapper, function)),
        Member::object(c"_adapted", offset_of!(Wrapper, adapted)),
        Member::number(c"_triggers", offset_of!(Wrapper, triggers)),
        Member::number(c"_operand_position", offset_of!(Wrapper, operand.position)),
        Member::object(c"_operand_name", offset_of!(Wrapper, operand.name)),
        Member::number(c"_dtype_position", offset_of!(Wrapper, dtype.position)),
        Member::object(c"_dtype_name", offset_of!(Wrapper, dtype.name)),
        Member::number(c"_widening", offset_of!(Wrapper, widening)),
        Member::END,
    ];
    let slots = [
        Slot(slot::NEW, create as Function),
        Slot(slot::CALL, invoke_with_tuple as Function),
        Slot(slot::MEMBERS, members.as_ptr().cast()),
        Slot::END,
    ];
    classes::create::<Wrapper>(
        c"_cluster.Wrapper",
        null_mut(),
        classes::HAS_VECTORCALL,
        &slots,
    )
}

unsafe extern "C" fn create(
    class: *mut Type,
    _arguments: *mut Object,
    _named: *mut Object,
) -> *mut Object {
    let object = abi::PyType_GenericAlloc(class, 0);
    if let Some(wrapper) = object.cast::<Wrapper>().as_mut() {
        wrapper.vectorcall = invoke as Function;
    }
    object
}

/// The dynamic linker cannot give this library the address of an imported function.
unsafe extern "C" fn invoke_with_tuple(
    wrapper: *mut Object,
    arguments: *mut Object,
    named: *mut Object,
) -> *mut Object {
    abi::PyVectorcall_Call(wrapper, arguments, named)
}

unsafe extern "C" fn invoke(
    wrapper: &Wrapper,
    first: *const *mut Object,
    count: usize,
    names: *mut Object,
) -> *mut Object {
    let positional = count & !HAS_SPARE_SLOT;
    let total = positional + items(names).len();
    let values = if total == 0 {
        &[]
    } else {
        slice::from_raw_parts(first, total)
    };
    let arguments = Arguments {
        values,
        positional,
        names,
    };
    let function = if is_triggered(wrapper, &arguments) {
        wrapper.adapted
    } else {
        wrapper.function
    };
    if let Some(index) = arguments
        .index_of(&wrapper.dtype)
        .filter(|&it| values[it] != none())
    {
        return call_with_type(function, &arguments, index);
    }
    let result = arguments.pass_to(function);
    if wrapper.widening == NEVER
        || result.is_null()
        || !has_default(result)
        || (wrapper.widening == UNLESS_INHERITED
            && values.iter().any(|&it| may_hold_default(it, MAX_NESTING)))
    {
        return result;
    }
    let wide = widened(result);
    release(result);
    wide
}

unsafe fn is_triggered(wrapper: &Wrapper, arguments: &Arguments<'_>) -> bool {
    let Some(index) = (wrapper.triggers != 0)
        .then(|| arguments.index_of(&wrapper.operand))
        .flatten()
    else {
        return false;
    };
    let kind = kind_of(arguments.values[index]) & wrapper.triggers;
    // Beside an array, as in `maximum(0, values)`, these do not lead to the default type.
    kind != 0
        && (kind & (WEAK | BOOLEAN) == 0
            || arguments.values[..arguments.positional]
                .iter()
                .all(|&it| kind_of(it) & (WEAK | BOOLEAN | SEQUENCE) != 0))
}

/// Makes a call whose argument at `index` names the type of the result.
unsafe fn call_with_type(
    function: *mut Object,
    arguments: &Arguments<'_>,
    index: usize,
) -> *mut Object {
    let dtype = own_type(arguments.values[index]);
    if dtype.is_null() {
        return dtype;
    }
    let mut result = arguments.pass_changed(function, index, dtype);
    if !result.is_null() && kind_of(result) == DEFAULT {
        let default = result;
        result = call(objects().as_requested, &[default, dtype]);
        release(default);
    }
    release(dtype);
    result
}

/// Returns what the name of a type means in the user's code.
pub(crate) unsafe fn own_type(dtype: *mut Object) -> *mut Object {
    let compound = [
        &raw mut abi::PyUnicode_Type,
        &raw mut abi::PyList_Type,
        &raw mut abi::PyTuple_Type,
        &raw mut abi::PyDict_Type,
    ];
    if dtype == (&raw mut abi::PyLong_Type).cast() {
        new_reference(objects().scalar_classes[LONGLONG as usize].cast())
    } else if compound.contains(&(*dtype).class) {
        call(objects().own_type, &[dtype])
    } else {
        new_reference(dtype)
    }
}

/// Whether a result has the default integer, or is a tuple with such a member.
unsafe fn has_default(result: *mut Object) -> bool {
    let kind = kind_of(result);
    if kind & (SEQUENCE | UNKNOWN) == 0
        || abi::PyType_IsSubtype((*result).class, &raw mut abi::PyTuple_Type) == 0
    {
        return kind == DEFAULT;
    }
    items(result).iter().any(|&it| kind_of(it) == DEFAULT)
}

/// Whether a result may have its 32 bits from this argument. The first member of a sequence stands for all.
unsafe fn may_hold_default(argument: *mut Object, depth: u32) -> bool {
    let class = (*argument).class;
    let first = if class == &raw mut abi::PyList_Type && abi::PyList_Size(argument) > 0 {
        abi::PyList_GetItem(argument, 0)
    } else if class == &raw mut abi::PyTuple_Type
        && let [first, ..] = *items(argument)
    {
        first
    } else {
        return match kind_of(argument) {
            UNKNOWN => ask(objects().may_hold_default, argument).unwrap_or(true),
            kind => kind == DEFAULT,
        };
    };
    depth == 0 || may_hold_default(first, depth - 1)
}

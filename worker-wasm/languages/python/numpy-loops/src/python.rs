//! The Python objects that `switches.py` provides, and helpers for calling them.

use core::ffi::CStr;
use core::ptr::null_mut;

use crate::abi::number::DOUBLE;
use crate::abi::{self, Function, Object, Type, WrittenOnce};
use crate::macros::release;

/// Each object is the attribute of that name in the argument of [`set_python_objects`], where it is explained.
pub(crate) struct Objects {
    /// The table of NumPy's C API.
    pub(crate) api: *const Function,
    pub(crate) ndarray: *mut Type,
    pub(crate) scalar_classes: [*mut Type; DOUBLE as usize + 1],
    pub(crate) dtypes: [*mut Object; DOUBLE as usize + 1],
    pub(crate) origin_keys: [*mut Object; 2],
    pub(crate) origins: *mut Object,
    pub(crate) is_own_namespace: *mut Object,
    pub(crate) attributes: *mut Object,
    pub(crate) resolve: *mut Object,
    pub(crate) own_type: *mut Object,
    pub(crate) as_requested: *mut Object,
    pub(crate) may_hold_default: *mut Object,
    pub(crate) widened: *mut Object,
}

// SAFETY: All fields are raw pointers.
static OBJECTS: WrittenOnce<Objects> = unsafe { WrittenOnce::null() };

/// All pointers are null until [`set_python_objects`] has run.
pub(crate) fn objects() -> &'static Objects {
    OBJECTS.get()
}

/// Keeps the references for good.
#[unsafe(no_mangle)]
unsafe extern "C" fn set_python_objects(namespace: *mut Object, api: *const Function) {
    let get = |name: &CStr| abi::PyObject_GetAttrString(namespace, name.as_ptr());
    let (classes, dtypes, keys) = (get(c"scalar_classes"), get(c"dtypes"), get(c"origin_keys"));
    OBJECTS.set(Objects {
        api,
        ndarray: get(c"ndarray").cast(),
        scalar_classes: core::array::from_fn(|at| {
            abi::PyTuple_GetItem(classes, at as isize).cast()
        }),
        dtypes: core::array::from_fn(|at| abi::PyTuple_GetItem(dtypes, at as isize)),
        origin_keys: [0, 1].map(|at| abi::PyTuple_GetItem(keys, at)),
        origins: get(c"origins"),
        is_own_namespace: get(c"is_own_namespace"),
        attributes: get(c"attributes"),
        resolve: get(c"resolve"),
        own_type: get(c"own_type"),
        as_requested: get(c"as_requested"),
        may_hold_default: get(c"may_hold_default"),
        widened: get(c"widened"),
    });
}

pub(crate) fn none() -> *mut Object {
    &raw mut abi::_Py_NoneStruct
}

pub(crate) unsafe fn call(function: *mut Object, arguments: &[*mut Object]) -> *mut Object {
    abi::PyObject_Vectorcall(function, arguments.as_ptr(), arguments.len(), null_mut())
}

/// Calls a predicate. Returns `None`, with no exception set, if it fails.
pub(crate) unsafe fn ask(predicate: *mut Object, argument: *mut Object) -> Option<bool> {
    let answer = call(predicate, &[argument]);
    if answer.is_null() {
        abi::PyErr_Clear();
        return None;
    }
    let is_true = abi::PyObject_IsTrue(answer) == 1;
    release(answer);
    Some(is_true)
}

//! The C structures and functions of CPython 3.14 and NumPy 2.4 to 2.6 that this crate uses.

use core::cell::Cell;
use core::ffi::{c_char, c_int, c_void};

/// A function pointer of any signature.
pub(crate) type Function = *const ();

/// NumPy's type numbers. `INT` and `LONG` both have 32 bits here.
pub(crate) mod number {
    use core::ffi::c_int;

    pub(crate) const BOOL: c_int = 0;
    pub(crate) const INT: c_int = 5;
    pub(crate) const UINT: c_int = 6;
    pub(crate) const LONG: c_int = 7;
    pub(crate) const ULONG: c_int = 8;
    pub(crate) const LONGLONG: c_int = 9;
    pub(crate) const ULONGLONG: c_int = 10;
    pub(crate) const FLOAT: c_int = 11;
    pub(crate) const DOUBLE: c_int = 12;
    pub(crate) const CFLOAT: c_int = 14;
    pub(crate) const CDOUBLE: c_int = 15;
}

/// A mutable static.
pub(crate) struct Global<T>(pub(crate) Cell<T>);

// SAFETY: Pyodide has no threads.
unsafe impl<T> Sync for Global<T> {}

impl<T> Global<T> {
    pub(crate) const fn new(value: T) -> Self {
        Self(Cell::new(value))
    }
}

/// `PyObject`.
#[repr(C)]
pub(crate) struct Object {
    _references: isize,
    pub(crate) class: *mut Type,
}

/// The start of `PyTypeObject`.
#[repr(C)]
pub(crate) struct Type {
    _head: Object,
    _size: isize,
    pub(crate) name: *const c_char,
    pub(crate) instance_size: usize,
    _other: [usize; 7],
    pub(crate) number_methods: *mut NumberMethods,
}

/// The start of `PyNumberMethods`.
#[repr(C)]
pub(crate) struct NumberMethods {
    _arithmetic: [Function; 5],
    pub(crate) power: Function,
    _unary: [Function; 5],
    pub(crate) left_shift: Function,
}

/// The start of `PyArray_Descr`.
#[repr(C)]
pub(crate) struct Dtype {
    pub(crate) head: Object,
    pub(crate) scalar_type: *mut Type,
    _codes: [c_char; 4],
    pub(crate) number: c_int,
}

/// `PyUFuncObject`.
#[repr(C)]
pub(crate) struct Ufunc {
    pub(crate) head: Object,
    pub(crate) inputs: c_int,
    pub(crate) outputs: c_int,
    pub(crate) operands: c_int,
    _identity: c_int,
    pub(crate) loops: *mut Function,
    /// The last argument of each loop.
    pub(crate) data: *mut Function,
    pub(crate) loop_count: c_int,
    _reserved: c_int,
    pub(crate) name: *const c_char,
    /// The type numbers of each loop's operands.
    pub(crate) types: *const u8,
    _other: [usize; 20],
    /// Pairs of `(dtype classes, ArrayMethod or promoter)`: a list, or from NumPy 2.5 on the values of a dictionary.
    pub(crate) methods: *mut Object,
    _process_core_dims: Function,
}

/// `PyArrayMethodObject`, which is private to NumPy.
#[repr(C)]
pub(crate) struct ArrayMethod {
    pub(crate) head: Object,
    _name: *const c_char,
    pub(crate) inputs: c_int,
    pub(crate) outputs: c_int,
    _casting: c_int,
    pub(crate) flags: c_int,
    _resolution: [usize; 5],
    /// Strided and contiguous, each aligned and unaligned.
    pub(crate) loops: [Function; 4],
    /// The loop of `ufunc.at`.
    pub(crate) indexed_loop: Function,
    _wrapping: [usize; 4],
    _initial: [u8; 32],
}

/// The fields with which newer versions of NumPy continue an [`ArrayMethod`]. They call this copy of the ufunc's loop.
#[repr(C)]
pub(crate) struct CachedLoop {
    pub(crate) function: Function,
    pub(crate) data: Function,
}

/// The known numbers of bytes after an [`ArrayMethod`]: none, a [`CachedLoop`], and that with two functions for
/// reductions.
pub(crate) const METHOD_EXTENSIONS: [usize; 3] = [
    0,
    size_of::<CachedLoop>(),
    size_of::<(CachedLoop, [Function; 2])>(),
];

/// `PyBoundArrayMethodObject`, which is private to NumPy.
#[repr(C)]
pub(crate) struct BoundArrayMethod {
    pub(crate) head: Object,
    _dtypes: usize,
    pub(crate) method: *mut ArrayMethod,
}

// The linker imports data by another route, and would not find it under an import module.
unsafe extern "C" {
    pub(crate) static PyExc_ValueError: *mut Object;
}

#[link(wasm_import_module = "env")]
unsafe extern "C" {
    pub(crate) fn Py_AddPendingCall(
        call: extern "C" fn(*mut c_void) -> c_int,
        data: *mut c_void,
    ) -> c_int;
    pub(crate) fn Py_DecRef(object: *mut Object);
    pub(crate) fn PyBool_FromLong(value: isize) -> *mut Object;
    pub(crate) fn PyDict_Values(dictionary: *mut Object) -> *mut Object;
    pub(crate) fn PyErr_Clear();
    pub(crate) fn PyErr_Occurred() -> *mut Object;
    pub(crate) fn PyErr_SetString(class: *mut Object, message: *const c_char);
    pub(crate) fn PyEval_GetFrame() -> *mut Object;
    pub(crate) fn PyFrame_GetCode(frame: *mut Object) -> *mut Object;
    pub(crate) fn PyFrame_GetLasti(frame: *mut Object) -> c_int;
    pub(crate) fn PyGILState_Ensure() -> c_int;
    pub(crate) fn PyGILState_Release(state: c_int);
    pub(crate) fn PyList_GetItem(list: *mut Object, index: isize) -> *mut Object;
    pub(crate) fn PyList_Size(list: *mut Object) -> isize;
    pub(crate) fn PyLong_AsLongLong(number: *mut Object) -> i64;
    pub(crate) fn PyNumber_MatrixMultiply(a: *mut Object, b: *mut Object) -> *mut Object;
    pub(crate) fn PyObject_GetAttrString(object: *mut Object, name: *const c_char) -> *mut Object;
    pub(crate) fn PyObject_IsTrue(object: *mut Object) -> c_int;
    pub(crate) fn PyObject_Vectorcall(
        callable: *mut Object,
        arguments: *const *mut Object,
        count: usize,
        names: *mut Object,
    ) -> *mut Object;
    pub(crate) fn PySequence_List(sequence: *mut Object) -> *mut Object;
    pub(crate) fn PyTuple_GetItem(tuple: *mut Object, index: isize) -> *mut Object;
    pub(crate) fn PyUnicode_FromString(text: *const c_char) -> *mut Object;
    pub(crate) fn free(memory: *mut c_void);
    pub(crate) fn malloc(bytes: usize) -> *mut c_void;
    pub(crate) safe fn sqrt(value: f64) -> f64;
}

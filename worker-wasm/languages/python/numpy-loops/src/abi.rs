//! The C structures and functions of CPython 3.14 and NumPy 2.4 to 2.6 that this crate uses.

use core::cell::{Cell, UnsafeCell};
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

/// The flags of an array.
pub(crate) mod flag {
    use core::ffi::c_int;

    pub(crate) const C_CONTIGUOUS: c_int = 1;
    pub(crate) const F_CONTIGUOUS: c_int = 1 << 1;
    pub(crate) const ALIGNED: c_int = 1 << 8;
    pub(crate) const WRITEABLE: c_int = 1 << 10;
    pub(crate) const WARNS_ON_WRITE: c_int = 1 << 31;
}

/// `PY_VECTORCALL_ARGUMENTS_OFFSET`, a flag in the number of arguments.
pub(crate) const HAS_SPARE_SLOT: usize = 1 << (usize::BITS - 1);
/// Flags of a [`Definition`].
pub(crate) const METH_KEYWORDS: c_int = 0x02;
pub(crate) const METH_FASTCALL: c_int = 0x80;

/// A mutable static.
pub(crate) struct Global<T>(pub(crate) Cell<T>);

// SAFETY: Pyodide has no threads.
unsafe impl<T> Sync for Global<T> {}

impl<T> Global<T> {
    pub(crate) const fn new(value: T) -> Self {
        Self(Cell::new(value))
    }
}

/// A static that is written once, before the functions that read it are installed. Unlike [`Global`], it lends its value.
pub(crate) struct WrittenOnce<T>(UnsafeCell<T>);

// SAFETY: Pyodide has no threads.
unsafe impl<T> Sync for WrittenOnce<T> {}

impl<T> WrittenOnce<T> {
    /// `T` must consist of raw pointers.
    pub(crate) const unsafe fn null() -> Self {
        Self(UnsafeCell::new(core::mem::zeroed()))
    }

    /// No reference from [`Self::get`] may be alive.
    pub(crate) unsafe fn set(&self, value: T) {
        *self.0.get() = value;
    }

    pub(crate) fn get(&self) -> &T {
        // SAFETY: The caller of `set` rules out a write while this reference lives.
        unsafe { &*self.0.get() }
    }
}

/// `PyObject`.
#[repr(C)]
pub(crate) struct Object {
    pub(crate) references: isize,
    pub(crate) class: *mut Type,
}

/// `PyTupleObject`.
#[repr(C)]
pub(crate) struct Tuple {
    _head: Object,
    pub(crate) length: usize,
    _hash: isize,
    pub(crate) items: [*mut Object; 0],
}

/// The start of `PyLongObject`.
#[repr(C)]
pub(crate) struct Int {
    _head: Object,
    /// The number of digits times 8, plus 0 for a positive value, 1 for zero, or 2 for a negative one.
    pub(crate) tag: usize,
    pub(crate) lowest_digit: u32,
}

/// The start of `PyModuleObject`.
#[repr(C)]
pub(crate) struct Module {
    _head: Object,
    pub(crate) namespace: *mut Object,
}

/// The start of `PyTypeObject`.
#[repr(C)]
pub(crate) struct Type {
    _head: Object,
    _size: isize,
    pub(crate) name: *const c_char,
    pub(crate) instance_size: usize,
    _item_size_and_deallocator: [usize; 2],
    pub(crate) vectorcall_offset: usize,
    _other: [usize; 4],
    pub(crate) number_methods: *mut Operators,
    _sequence_methods: usize,
    pub(crate) mapping_methods: *mut MappingMethods,
    _hash_to_str: [usize; 3],
    pub(crate) get_attribute: Function,
    _set_attribute_to_clear: [usize; 6],
    pub(crate) compare: Function,
}

/// The start of `PyNumberMethods`.
pub(crate) type Operators = [Function; operator::TRUE_DIVIDE + 1];

/// Positions in [`Operators`].
pub(crate) mod operator {
    pub(crate) const ADD: usize = 0;
    pub(crate) const SUBTRACT: usize = 1;
    pub(crate) const MULTIPLY: usize = 2;
    pub(crate) const REMAINDER: usize = 3;
    pub(crate) const POWER: usize = 5;
    pub(crate) const NEGATIVE: usize = 6;
    pub(crate) const ABSOLUTE: usize = 8;
    pub(crate) const LEFT_SHIFT: usize = 11;
    pub(crate) const RIGHT_SHIFT: usize = 12;
    pub(crate) const AND: usize = 13;
    pub(crate) const XOR: usize = 14;
    pub(crate) const OR: usize = 15;
    pub(crate) const FLOOR_DIVIDE: usize = 29;
    pub(crate) const TRUE_DIVIDE: usize = 30;
}

/// `PyMappingMethods`.
#[repr(C)]
pub(crate) struct MappingMethods {
    _length: Function,
    pub(crate) subscript: Function,
    pub(crate) assign: Function,
}

/// `PyMethodDef`.
#[repr(C)]
pub(crate) struct Definition {
    pub(crate) name: *const c_char,
    pub(crate) function: Function,
    pub(crate) flags: c_int,
}

/// The start of `PyMethodDescrObject`.
#[repr(C)]
pub(crate) struct MethodDescriptor {
    pub(crate) head: Object,
    pub(crate) owner: *mut Type,
    _names: [usize; 2],
    pub(crate) definition: *mut Definition,
}

/// The start of `PyThreadState`.
#[repr(C)]
pub(crate) struct ThreadState {
    _other: [usize; 13],
    pub(crate) frame: *const InterpreterFrame,
}

/// The start of `_PyInterpreterFrame`, which is private to CPython.
#[repr(C)]
pub(crate) struct InterpreterFrame {
    _code_to_function: [usize; 3],
    pub(crate) globals: *mut Object,
    _builtins_to_object: [usize; 3],
    pub(crate) instruction: *const u16,
    _stack: usize,
    _return_offset: u16,
    pub(crate) owner: u8,
}

/// `binaryfunc`, which is also the signature of `tp_getattro`.
pub(crate) type Binary = unsafe extern "C" fn(*mut Object, *mut Object) -> *mut Object;
/// `ternaryfunc`.
pub(crate) type Ternary =
    unsafe extern "C" fn(*mut Object, *mut Object, *mut Object) -> *mut Object;
/// `richcmpfunc`.
pub(crate) type Compare = unsafe extern "C" fn(*mut Object, *mut Object, c_int) -> *mut Object;

/// The start of `PyArrayObject`.
#[repr(C)]
pub(crate) struct Array {
    _head: Object,
    pub(crate) data: *mut u8,
    pub(crate) rank: c_int,
    pub(crate) shape: *const usize,
    pub(crate) strides: *const isize,
    _base: usize,
    pub(crate) dtype: *const Dtype,
    pub(crate) flags: c_int,
}

/// One of NumPy's scalars.
#[repr(C)]
pub(crate) struct Scalar<T> {
    _head: Object,
    pub(crate) value: T,
}

/// The start of `PyArray_Descr`.
#[repr(C)]
pub(crate) struct Dtype {
    pub(crate) head: Object,
    pub(crate) scalar_type: *mut Type,
    _codes: [c_char; 4],
    pub(crate) number: c_int,
}

/// `PyArray_DTypeMeta`, the class of a dtype, after its `PyHeapTypeObject`. That may end at an odd multiple of four.
#[repr(C)]
pub(crate) struct DtypeClass {
    pub(crate) singleton: *const Dtype,
    _number: c_int,
    pub(crate) scalar_type: *mut Type,
}

/// The fields that follow a [`DtypeClass`], at the next multiple of eight.
#[repr(C)]
pub(crate) struct DtypeSlots {
    _flags: u64,
    pub(crate) slots: *mut Function,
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
    _documentation_to_signature: [usize; 10],
    pub(crate) type_resolver: Function,
    _other: [usize; 9],
    /// Pairs of `(dtype classes, ArrayMethod or promoter)`: a list, or from NumPy 2.5 on the values of a dictionary.
    pub(crate) methods: *mut Object,
    _process_core_dims: Function,
}

/// `PyArrayMethodObject`, which is private to NumPy.
#[repr(C)]
pub(crate) struct ArrayMethod {
    pub(crate) head: Object,
    pub(crate) name: *const c_char,
    pub(crate) inputs: c_int,
    pub(crate) outputs: c_int,
    /// For a cast, the strictest `NPY_CASTING` that allows it.
    pub(crate) casting: c_int,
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
    pub(crate) static PyExc_OverflowError: *mut Object;
    pub(crate) static PyExc_ValueError: *mut Object;
    pub(crate) static mut PyBool_Type: Type;
    pub(crate) static mut PyDict_Type: Type;
    pub(crate) static mut PyFloat_Type: Type;
    pub(crate) static mut PyList_Type: Type;
    pub(crate) static mut PyLong_Type: Type;
    pub(crate) static mut PyModule_Type: Type;
    pub(crate) static mut PyRange_Type: Type;
    pub(crate) static mut PyTuple_Type: Type;
    pub(crate) static mut PyType_Type: Type;
    pub(crate) static mut PyUnicode_Type: Type;
    pub(crate) static mut _Py_FalseStruct: Object;
    pub(crate) static mut _Py_NoneStruct: Object;
    pub(crate) static mut _Py_TrueStruct: Object;
}

#[link(wasm_import_module = "env")]
unsafe extern "C" {
    pub(crate) fn Py_AddPendingCall(
        call: extern "C" fn(*mut c_void) -> c_int,
        data: *mut c_void,
    ) -> c_int;
    pub(crate) fn Py_DecRef(object: *mut Object);
    pub(crate) fn PyBool_FromLong(value: isize) -> *mut Object;
    pub(crate) fn PyBytes_AsString(bytes: *mut Object) -> *const u8;
    pub(crate) fn PyCode_GetCode(code: *mut Object) -> *mut Object;
    pub(crate) fn PyDict_GetItemWithError(dictionary: *mut Object, key: *mut Object)
    -> *mut Object;
    pub(crate) fn PyDict_SetItem(
        dictionary: *mut Object,
        key: *mut Object,
        value: *mut Object,
    ) -> c_int;
    pub(crate) fn PyDict_Values(dictionary: *mut Object) -> *mut Object;
    pub(crate) fn PyErr_Clear();
    pub(crate) fn PyErr_ExceptionMatches(class: *mut Object) -> c_int;
    pub(crate) fn PyErr_GetRaisedException() -> *mut Object;
    pub(crate) fn PyErr_NoMemory() -> *mut Object;
    pub(crate) fn PyErr_Occurred() -> *mut Object;
    pub(crate) fn PyErr_SetRaisedException(error: *mut Object);
    pub(crate) fn PyErr_SetString(class: *mut Object, message: *const c_char);
    pub(crate) fn PyEval_GetFrame() -> *mut Object;
    pub(crate) fn PyFrame_GetCode(frame: *mut Object) -> *mut Object;
    pub(crate) fn PyFrame_GetLasti(frame: *mut Object) -> c_int;
    pub(crate) fn PyGILState_Ensure() -> c_int;
    pub(crate) fn PyGILState_Release(state: c_int);
    pub(crate) fn PyList_GetItem(list: *mut Object, index: isize) -> *mut Object;
    pub(crate) fn PyList_Size(list: *mut Object) -> isize;
    pub(crate) fn PyLong_AsLongLong(number: *mut Object) -> i64;
    pub(crate) fn PyLong_AsLongLongAndOverflow(number: *mut Object, overflow: *mut c_int) -> i64;
    pub(crate) fn PyMethod_New(function: *mut Object, owner: *mut Object) -> *mut Object;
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
    pub(crate) fn PyThreadState_GetUnchecked() -> *const ThreadState;
    pub(crate) fn PyTuple_GetItem(tuple: *mut Object, index: isize) -> *mut Object;
    pub(crate) fn PyTuple_New(size: isize) -> *mut Object;
    pub(crate) fn PyTuple_SetItem(tuple: *mut Object, index: isize, item: *mut Object) -> c_int;
    pub(crate) fn PyType_FromSpecWithBases(
        specification: *const c_void,
        base: *mut Type,
    ) -> *mut Object;
    pub(crate) fn PyType_GenericAlloc(class: *mut Type, items: isize) -> *mut Object;
    pub(crate) fn PyType_IsSubtype(class: *mut Type, base: *mut Type) -> c_int;
    pub(crate) fn PyUnicode_Compare(a: *mut Object, b: *mut Object) -> c_int;
    pub(crate) fn PyUnicode_FromString(text: *const c_char) -> *mut Object;
    pub(crate) fn PyUnstable_InterpreterFrame_GetCode(
        frame: *const InterpreterFrame,
    ) -> *mut Object;
    pub(crate) fn PyUnstable_InterpreterFrame_GetLasti(frame: *const InterpreterFrame) -> c_int;
    pub(crate) fn PyVectorcall_Call(
        callable: *mut Object,
        arguments: *mut Object,
        named: *mut Object,
    ) -> *mut Object;
    pub(crate) fn _PyObject_New(class: *mut Type) -> *mut Object;
    pub(crate) fn free(memory: *mut c_void);
    pub(crate) fn malloc(bytes: usize) -> *mut c_void;
    pub(crate) safe fn sqrt(value: f64) -> f64;
}

//! The functions of CPython's C API that can run foreign code, or raise.

use crate::cpython::{CodeUnit, Frame, Object, StackRef, Thread, Tuple, Type};

type Any = *mut Object;

#[link(wasm_import_module = "pyodide")]
unsafe extern "C" {
    pub(crate) fn PyDict_SetItem(dict: Any, key: Any, value: Any) -> i32;
    pub(crate) fn PyErr_Clear();
    pub(crate) fn PyErr_ExceptionMatches(class: Any) -> i32;
    pub(crate) fn PyList_AsTuple(list: Any) -> Any;
    pub(crate) fn PyNumber_Invert(operand: Any) -> Any;
    pub(crate) fn PyNumber_Negative(operand: Any) -> Any;
    pub(crate) fn PyObject_Call(callable: Any, arguments: Any, named: Any) -> Any;
    pub(crate) fn PyObject_DelItem(container: Any, key: Any) -> i32;
    pub(crate) fn PyObject_Format(value: Any, specification: Any) -> Any;
    pub(crate) fn PyObject_GetAttr(owner: Any, name: Any) -> Any;
    pub(crate) fn PyObject_GetItem(container: Any, key: Any) -> Any;
    pub(crate) fn PyObject_GetIter(iterable: Any) -> Any;
    pub(crate) fn PyObject_IsTrue(value: Any) -> i32;
    pub(crate) fn PyObject_RichCompare(left: Any, right: Any, operator: u32) -> Any;
    pub(crate) fn PyObject_SetAttr(owner: Any, name: Any, value: Any) -> i32;
    pub(crate) fn PyObject_SetItem(container: Any, key: Any, value: Any) -> i32;
    pub(crate) fn PyObject_Vectorcall(
        callable: Any,
        arguments: *const Any,
        count: usize,
        names: *mut Tuple,
    ) -> Any;
    pub(crate) fn PySequence_Contains(container: Any, key: Any) -> i32;
    pub(crate) fn PySet_Add(set: Any, key: Any) -> i32;
    pub(crate) fn PySet_New(items: Any) -> Any;
    pub(crate) fn PySlice_New(start: Any, stop: Any, step: Any) -> Any;
    pub(crate) fn PyType_GenericAlloc(class: *mut Type, items: usize) -> Any;
    pub(crate) fn PyUnicode_Append(text: *mut Any, tail: Any);
    pub(crate) fn _PyDict_FromItems(
        keys: *const Any,
        key_stride: usize,
        values: *const Any,
        value_stride: usize,
        count: usize,
    ) -> Any;
    pub(crate) fn _PyEvalFramePushAndInit(
        thread: *mut Thread,
        function: StackRef,
        locals: Any,
        arguments: *const StackRef,
        positional: usize,
        names: *mut Tuple,
        previous: *mut Frame,
    ) -> *mut Frame;
    pub(crate) fn _PyEval_MonitorRaise(thread: *mut Thread, frame: *mut Frame, at: *mut CodeUnit);
    pub(crate) fn _PyEval_UnpackIterableStackRef(
        thread: *mut Thread,
        iterable: Any,
        before: usize,
        after: i32,
        end: *mut StackRef,
    ) -> i32;
    pub(crate) fn _PyGen_SetStopIterationValue(value: Any) -> i32;
    pub(crate) fn _PyList_Extend(list: Any, items: Any) -> Any;
    pub(crate) fn _PyObject_GetMethod(owner: Any, name: Any, method: *mut Any) -> i32;
    pub(crate) fn _PySuper_Lookup(class: Any, owner: Any, name: Any, takes_self: *mut i32) -> Any;
    pub(crate) fn _PyUnicode_JoinArray(separator: Any, parts: *const Any, count: usize) -> Any;
    pub(crate) fn _Py_HandlePending(thread: *mut Thread) -> i32;
}

//! Fronts for `numpy.dot`, `ndarray.dot` and `numpy.inner`, which pass large products on to `matmul`.
//!
//! Without BLAS, NumPy computes these one element at a time, with no loop that could be replaced. So the C function in
//! their method definitions is exchanged, which reaches every reference to them.

use core::ffi::{CStr, c_int};
use core::mem::transmute;
use core::ptr::{null, null_mut};

use crate::abi::flag::C_CONTIGUOUS;
use crate::abi::number::{CDOUBLE, CFLOAT, DOUBLE, FLOAT};
use crate::abi::{
    self, Array, Definition, Function, Global, METH_FASTCALL, METH_KEYWORDS, MethodDescriptor,
    Object, Type,
};
use crate::macros::release;

type Positional = unsafe extern "C" fn(*mut Object, *const *mut Object, usize) -> *mut Object;
type WithKeywords =
    unsafe extern "C" fn(*mut Object, *const *mut Object, usize, *mut Object) -> *mut Object;

/// Below this many multiplications, the overhead of a ufunc outweighs its speed.
const MIN_MULTIPLICATIONS: u64 = 2000;

/// The start of `PyCFunctionObject`.
#[repr(C)]
struct Builtin {
    head: Object,
    definition: *mut Definition,
}

static NDARRAY: Global<*mut Type> = Global::new(null_mut());
/// NumPy's `dot`, `ndarray.dot` and `inner`.
static ORIGINALS: Global<[Function; 3]> = Global::new([null(); 3]);

/// Like the functions in `hooks.rs`.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_dot(
    function: &Builtin,
    method: &MethodDescriptor,
    inner_function: &Builtin,
    apply: bool,
) -> bool {
    let is = |object: &Object, name| CStr::from_ptr((*object.class).name) == name;
    if !is(&function.head, c"builtin_function_or_method")
        || !is(&method.head, c"method_descriptor")
        || !is(&inner_function.head, c"builtin_function_or_method")
    {
        return false;
    }
    let hooks = [
        (
            function.definition,
            c"dot",
            METH_FASTCALL | METH_KEYWORDS,
            dot as Function,
        ),
        (
            method.definition,
            c"dot",
            METH_FASTCALL | METH_KEYWORDS,
            dot_method as Function,
        ),
        (
            inner_function.definition,
            c"inner",
            METH_FASTCALL,
            inner as Function,
        ),
    ];
    let is_known = hooks
        .iter()
        .all(|&(it, name, flags, _)| CStr::from_ptr((*it).name) == name && (*it).flags == flags);
    if is_known && apply {
        NDARRAY.0.set(method.owner);
        ORIGINALS
            .0
            .set(hooks.map(|(it, .., front)| core::mem::replace(&mut (*it).function, front)));
    }
    is_known
}

/// The shape and type number of a plain array of numbers that `matmul` promotes as `dot` does.
unsafe fn described<'a>(object: *mut Object) -> Option<(&'a [usize], c_int)> {
    if (*object).class != NDARRAY.0.get() {
        return None;
    }
    let array = &*object.cast::<Array>();
    let number = (*array.dtype).number;
    // The result of `dot` is in C order, whereas `matmul` follows the order of a stack.
    let has_order =
        matches!(array.rank, 1 | 2) || (array.rank > 2 && array.flags & C_CONTIGUOUS != 0);
    (has_order && matches!(number, 0..=DOUBLE | CFLOAT | CDOUBLE)).then(|| {
        (
            core::slice::from_raw_parts(array.shape, array.rank as usize),
            number,
        )
    })
}

/// Whether `a @ b`, or `a @ b.T`, is valid, is a floating-point product, and is worth a call of `matmul`.
unsafe fn suits_matmul(a: *mut Object, b: *mut Object, is_transposed: bool) -> bool {
    let (Some((a_shape, a_number)), Some((b_shape, b_number))) = (described(a), described(b))
    else {
        return false;
    };
    let (terms, columns) = match *b_shape {
        [terms] => (terms, 1),
        [columns, terms] if is_transposed => (terms, columns),
        [terms, columns] => (terms, columns),
        _ => return false,
    };
    let Some((&length, outer)) = a_shape.split_last() else {
        return false;
    };
    let results = outer.iter().fold(columns as u64, |count, &size| {
        count.saturating_mul(size as u64)
    });
    a_number.max(b_number) >= FLOAT
        && length == terms
        && results > 1
        && results.saturating_mul(terms as u64) >= MIN_MULTIPLICATIONS
}

unsafe extern "C" fn dot(
    module: *mut Object,
    arguments: *const *mut Object,
    count: usize,
    names: *mut Object,
) -> *mut Object {
    if count == 2 && names.is_null() && suits_matmul(*arguments, *arguments.add(1), false) {
        return abi::PyNumber_MatrixMultiply(*arguments, *arguments.add(1));
    }
    transmute::<Function, WithKeywords>(ORIGINALS.0.get()[0])(module, arguments, count, names)
}

unsafe extern "C" fn dot_method(
    array: *mut Object,
    arguments: *const *mut Object,
    count: usize,
    names: *mut Object,
) -> *mut Object {
    if count == 1 && names.is_null() && suits_matmul(array, *arguments, false) {
        return abi::PyNumber_MatrixMultiply(array, *arguments);
    }
    transmute::<Function, WithKeywords>(ORIGINALS.0.get()[1])(array, arguments, count, names)
}

unsafe extern "C" fn inner(
    module: *mut Object,
    arguments: *const *mut Object,
    count: usize,
) -> *mut Object {
    if count != 2 || !suits_matmul(*arguments, *arguments.add(1), true) {
        return transmute::<Function, Positional>(ORIGINALS.0.get()[2])(module, arguments, count);
    }
    let transposed = abi::PyObject_GetAttrString(*arguments.add(1), c"T".as_ptr());
    if transposed.is_null() {
        return transposed;
    }
    let result = abi::PyNumber_MatrixMultiply(*arguments, transposed);
    release(transposed);
    result
}

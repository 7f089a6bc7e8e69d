//! Fronts for ufuncs, which call NumPy's inner loop directly for small, plain arrays, and for work on single numbers.
//!
//! For such arrays, NumPy spends most of a call on choosing the loop and setting up an iterator. A front asks NumPy for
//! the loop once, and handles the layouts for which it knows the result's order. It passes every other call on before it
//! has changed anything: the functions here then return `None`. `Some` of a null pointer is an exception.

mod arithmetic;
mod elements;
mod elementwise;
mod matmul;
mod operand;
mod plan;
mod reduction;

use core::ffi::CStr;
use core::mem::{replace, transmute};

use crate::abi::{
    self, Dtype, Function, Global, HAS_SPARE_SLOT, MethodDescriptor, Object, Type, Ufunc,
    WrittenOnce,
};
use crate::hooks::is;
use operand::Kind;

type Call = unsafe extern "C" fn(&Ufunc, *const *mut Object, usize, *mut Object) -> *mut Object;

/// Above this many elements, NumPy's own overhead is negligible. It is the default size of NumPy's buffers, beyond which
/// it may cut a loop into pieces.
const MAX_ELEMENTS: usize = 8192;
/// The most calls of the inner loop for one call of a ufunc. NumPy gathers many short rows in a buffer, which is faster.
const MAX_ROWS: usize = 256;

/// The tables and objects of NumPy that the fronts use.
struct Numpy {
    api: *const Function,
    ufunc_api: *const Function,
    ndarray: *mut Type,
    /// In the order of [`Kind::DTYPES`].
    dtypes: [*mut Dtype; Kind::DTYPES.len()],
    /// NumPy's two boolean scalars.
    booleans: [*mut Object; 2],
    /// The default of `initial`, and a tuple with the interned names of the parameters of `ufunc.reduce`.
    no_value: *mut Object,
    reduce_parameters: *mut Object,
}

// SAFETY: All fields are raw pointers.
static NUMPY: WrittenOnce<Numpy> = unsafe { WrittenOnce::null() };
/// NumPy's functions for a call of any ufunc, and for `ufunc.reduce`.
static CALL: Global<Function> = Global::new(core::ptr::null());
static REDUCE: Global<Function> = Global::new(core::ptr::null());
static IS_ON: Global<bool> = Global::new(false);
static HANDLED_CALLS: Global<u32> = Global::new(0);

fn numpy() -> &'static Numpy {
    NUMPY.get()
}

/// Lets tests compare calls with and without the fronts. Returns the number of calls that these have handled.
#[unsafe(no_mangle)]
extern "C" fn switch_dispatch(is_on: bool) -> u32 {
    IS_ON.0.set(is_on);
    HANDLED_CALLS.0.get()
}

/// Takes NumPy's objects for good, hooks `ufunc.reduce` and the operators, and switches the fronts on. Like the
/// functions in `hooks.rs`.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_dispatch(
    api: *const Function,
    ufunc_api: *const Function,
    objects: *mut Object,
    method: &MethodDescriptor,
    apply: bool,
) -> bool {
    let is_known = CStr::from_ptr((*method.head.class).name) == c"method_descriptor"
        && (*method.definition).flags == abi::METH_FASTCALL | abi::METH_KEYWORDS;
    if is_known && apply {
        let get = |name: &CStr| abi::PyObject_GetAttrString(objects, name.as_ptr());
        let dtypes = get(c"dtypes");
        NUMPY.set(Numpy {
            api,
            ufunc_api,
            ndarray: get(c"ndarray").cast(),
            dtypes: core::array::from_fn(|at| abi::PyTuple_GetItem(dtypes, at as isize).cast()),
            booleans: [get(c"false"), get(c"true")],
            no_value: get(c"no_value"),
            reduce_parameters: get(c"reduce_parameters"),
        });
        let function = &mut (*method.definition).function;
        REDUCE.0.set(replace(function, reduce as Function));
        elements::hook();
        arithmetic::hook();
        IS_ON.0.set(true);
    }
    is_known
}

/// Puts a front before a ufunc, which must never be freed. Like the functions in `hooks.rs`.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_call(ufunc: *mut Ufunc, apply: bool) -> bool {
    if !is::<Ufunc>(&(*ufunc).head, c"numpy.ufunc") {
        return false;
    }
    let slot = call_slot(ufunc);
    if CALL.0.get().is_null() {
        CALL.0.set(*slot);
    }
    let is_known = *slot == CALL.0.get();
    if is_known && apply {
        *slot = match CStr::from_ptr((*ufunc).name).to_bytes() {
            b"matmul" => call::<true> as Function,
            _ => call::<false> as Function,
        };
    }
    is_known
}

unsafe fn call_slot(ufunc: *const Ufunc) -> *mut Function {
    let offset = (*(*ufunc).head.class).vectorcall_offset;
    ufunc.byte_add(offset).cast_mut().cast()
}

/// Returns the result of `front`, unless that is switched off or has declined.
#[inline(always)]
unsafe fn attempt<T>(front: impl FnOnce() -> Option<T>) -> Option<T> {
    let result = IS_ON.0.get().then(front)??;
    HANDLED_CALLS.0.update(|count| count.wrapping_add(1));
    Some(result)
}

unsafe extern "C" fn call<const IS_MATMUL: bool>(
    ufunc: &Ufunc,
    first: *const *mut Object,
    flagged_count: usize,
    names: *mut Object,
) -> *mut Object {
    let count = flagged_count & !HAS_SPARE_SLOT;
    let front = || {
        let arguments =
            (count > 0 && names.is_null()).then(|| core::slice::from_raw_parts(first, count))?;
        match (arguments, ufunc.inputs) {
            (&[a, b], 2) if IS_MATMUL => matmul::call(ufunc, a, b),
            _ if IS_MATMUL => None,
            (&[a], 1) => elementwise::call(ufunc, [a], false),
            (&[a, b], 2) => elementwise::call(ufunc, [a, b], false),
            // NumPy makes this call for `a += b`.
            (&[a, b, out], 2) if out == a => elementwise::call(ufunc, [a, b], true),
            _ => None,
        }
    };
    attempt(front).unwrap_or_else(|| {
        transmute::<Function, Call>(CALL.0.get())(ufunc, first, flagged_count, names)
    })
}

unsafe extern "C" fn reduce(
    ufunc: &Ufunc,
    first: *const *mut Object,
    count: usize,
    names: *mut Object,
) -> *mut Object {
    // The ufuncs of other libraries have this method too.
    let is_numpys = *call_slot(ufunc) == call::<false> as Function;
    attempt(|| is_numpys.then(|| reduction::call(ufunc, first, count, names))?)
        .unwrap_or_else(|| transmute::<Function, Call>(REDUCE.0.get())(ufunc, first, count, names))
}

//! The loop that NumPy chooses for a ufunc and its operands' kinds.
//!
//! NumPy itself is asked, so promotion is exactly its own, with the changes of `promotion.rs` and `narrowing.rs`.

use core::ffi::{CStr, c_char, c_int};
use core::mem::transmute;
use core::ptr::{self, null, null_mut};

use super::numpy;
use super::operand::Kind;
use crate::abi::{self, Function, Global, Object, Ufunc};
use crate::hooks::Loop;
use crate::macros::{new_reference, release};
use crate::python::{call, none};

type InnerLoop = unsafe extern "C" fn(*const *mut u8, *const usize, *const isize, Function);

/// The positions of `PyUFunc_clearfperr`, `PyUFunc_getfperr` and `PyUFunc_GiveFloatingpointErrors` in the C API.
const CLEAR_FLOAT_STATUS: usize = 27;
const TAKE_FLOAT_STATUS: usize = 28;
const REPORT_FLOAT_STATUS: usize = 46;
/// `NPY_METH_NO_FLOATINGPOINT_ERRORS`.
const HAS_NO_FLOAT_ERRORS: c_int = 1 << 1;
/// The start of the name of each method that calls one of its ufunc's `loops`.
const PLAIN_METHOD: &[u8] = b"legacy_ufunc_wrapper";
const CACHE_BITS: u32 = 10;

/// The kind of call for which a loop is needed.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Request {
    /// A call with operands of these kinds. They are equal if there is only one.
    Call(Kind, Kind),
    /// A reduction in this type.
    Reduction(Kind),
}

#[derive(Clone, Copy)]
pub(super) struct Plan {
    /// The ufunc's own entry for the inner loop, which `PyUFunc_ReplaceLoopBySignature` may change.
    function: *const Function,
    data: Function,
    /// The kind of all inputs of the loop.
    pub(super) input: Kind,
    pub(super) output: Kind,
    /// Whether the loop's bits are the same for all strides. `power`, for one, has shortcuts for a stride of zero.
    pub(super) ignores_strides: bool,
    /// For a reduction, the value that it starts from, unless that is the first element.
    pub(super) identity: Option<u8>,
    checks_floats: bool,
}

#[derive(Clone, Copy)]
struct Entry {
    ufunc: *const Ufunc,
    request: Request,
    plan: Option<Plan>,
}

/// A direct-mapped cache. NumPy never frees a ufunc that has a plan.
static PLANS: [Global<Entry>; 1 << CACHE_BITS] = [const {
    Global::new(Entry {
        ufunc: null(),
        request: Request::Call(Kind::Bool, Kind::Bool),
        plan: None,
    })
}; _];

impl Plan {
    #[inline(always)]
    pub(super) unsafe fn find(ufunc: &Ufunc, request: Request) -> Option<Self> {
        let number = match request {
            Request::Call(a, b) => a as u32 * 8 + b as u32,
            Request::Reduction(kind) => 56 + kind as u32,
        };
        // Fibonacci hashing.
        let key = ((ptr::from_ref(ufunc).addr() as u32) << 3) + number;
        let index = key.wrapping_mul(0x9e37_79b9) >> (u32::BITS - CACHE_BITS);
        let slot = &PLANS[index as usize].0;
        let entry = slot.get();
        if ptr::eq(entry.ufunc, ufunc) && entry.request == request {
            return entry.plan;
        }
        let plan = Self::make(ufunc, request);
        slot.set(Entry {
            ufunc,
            request,
            plan,
        });
        plan
    }

    #[cold]
    unsafe fn make(ufunc: &Ufunc, request: Request) -> Option<Self> {
        let name = CStr::from_ptr(ufunc.name).to_bytes();
        let ((input, output), identity) = match request {
            Request::Call(a, b) => (resolve(ufunc, [a, b])?, None),
            Request::Reduction(kind) => match name {
                b"add" | b"logical_or" => ((kind, kind), Some(0)),
                b"multiply" | b"logical_and" => ((kind, kind), Some(1)),
                b"maximum" | b"minimum" => ((kind, kind), None),
                _ => return None,
            },
        };
        let found = Loop::find(ufunc, &*input.dtype())?;
        let method = &*found.method;
        let is_plain = found.output == (*output.dtype()).number
            && !found.function().is_null()
            && (CStr::from_ptr(method.name).to_bytes()).starts_with(PLAIN_METHOD);
        is_plain.then(|| Self {
            function: found.entry(),
            data: found.data(),
            input,
            output,
            ignores_strides: output != Kind::Double
                || matches!(name, b"add" | b"subtract" | b"multiply" | b"divide"),
            identity,
            checks_floats: method.flags & HAS_NO_FLOAT_ERRORS == 0,
        })
    }

    /// Calls the inner loop. Only `work` of [`Self::fails`] may do that.
    #[inline(always)]
    pub(super) unsafe fn run(&self, places: &[*mut u8], sizes: &[usize], steps: &[isize]) {
        let function = transmute::<Function, InnerLoop>(*self.function);
        function(places.as_ptr(), sizes.as_ptr(), steps.as_ptr(), self.data);
    }

    /// Calls `work`, and reports floating-point errors of the operation `name`. Returns whether an exception is set.
    #[inline(always)]
    pub(super) unsafe fn fails(&self, name: *const c_char, work: impl FnOnce()) -> bool {
        type Report = unsafe extern "C" fn(*const c_char, c_int) -> c_int;
        let api = |position| *numpy().ufunc_api.add(position);
        if self.checks_floats {
            transmute::<Function, unsafe extern "C" fn()>(api(CLEAR_FLOAT_STATUS))();
        }
        work();
        if !abi::PyErr_Occurred().is_null() {
            return true;
        }
        self.checks_floats && {
            let take =
                transmute::<Function, unsafe extern "C" fn() -> c_int>(api(TAKE_FLOAT_STATUS));
            let status = take();
            status != 0 && transmute::<Function, Report>(api(REPORT_FLOAT_STATUS))(name, status) < 0
        }
    }
}

/// Returns the kinds of the inputs and of the output of NumPy's loop, if the fronts can convert the operands for it.
unsafe fn resolve(ufunc: &Ufunc, mut kinds: [Kind; 2]) -> Option<(Kind, Kind)> {
    let inputs = ufunc.inputs as usize;
    if inputs == 1 {
        // A Python number has no other operand whose type it could adopt.
        kinds = kinds.map(|kind| match kind {
            Kind::PythonInt => Kind::Long,
            Kind::PythonFloat => Kind::Double,
            Kind::Bool | Kind::Long | Kind::LongLong | Kind::Double => kind,
        });
    }
    let dtypes = resolve_dtypes(ufunc, kinds.get(..inputs)?);
    if dtypes.is_null() {
        // NumPy raises that error again for the call.
        abi::PyErr_Clear();
        return None;
    }
    let [first, last, output] = [0, inputs - 1, inputs].map(|at| {
        let dtype = abi::PyTuple_GetItem(dtypes, at as isize);
        Kind::find(|it| ptr::eq(it, dtype.cast()))
    });
    release(dtypes);
    let input = first.filter(|&it| last == Some(it))?;
    let are_convertible = kinds.iter().all(|it| it.converts_to(input));
    are_convertible.then_some((input, output?))
}

/// Calls `ufunc.resolve_dtypes((*kinds, None))`.
unsafe fn resolve_dtypes(ufunc: &Ufunc, kinds: &[Kind]) -> *mut Object {
    let question = abi::PyTuple_New(kinds.len() as isize + 1);
    if question.is_null() {
        return null_mut();
    }
    let types = kinds.iter().map(|&kind| match kind {
        Kind::PythonInt => (&raw mut abi::PyLong_Type).cast(),
        Kind::PythonFloat => (&raw mut abi::PyFloat_Type).cast(),
        Kind::Bool | Kind::Long | Kind::LongLong | Kind::Double => kind.dtype().cast(),
    });
    for (at, object) in (0..).zip(types.chain([none()])) {
        abi::PyTuple_SetItem(question, at, new_reference(object));
    }
    let object = ptr::from_ref(ufunc).cast_mut().cast();
    let method = abi::PyObject_GetAttrString(object, c"resolve_dtypes".as_ptr());
    let answer = match method.is_null() {
        true => null_mut(),
        false => call(method, &[question]),
    };
    release(method);
    release(question);
    answer
}

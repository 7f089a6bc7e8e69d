//! The exported functions, which put this crate's loops into NumPy's structures.
//!
//! Each `hook_` function returns whether the structure has the expected layout, and changes it only if `apply` is set.
//! So the caller can verify all of them before it changes any.

use core::ffi::{CStr, c_int};
use core::{ptr, slice};

use crate::abi::number::{
    BOOL, CDOUBLE, CFLOAT, DOUBLE, FLOAT, INT, LONG, LONGLONG, UINT, ULONG, ULONGLONG,
};
use crate::abi::{
    self, ArrayMethod, BoundArrayMethod, CachedLoop, Dtype, DtypeClass, DtypeSlots, Function,
    Object, Ufunc,
};
use crate::integers::{
    self, Absolute, Add, Lcm, LeftShift, Multiply, Negative, Power, Square, Subtract, binary,
    indexed, unary,
};
use crate::macros::{new_reference, release};
use crate::number::Complex;
use crate::overflow::{self, Integer};
use crate::{casts, elementwise, narrowing, product, promotion, scalars, sort};

/// `NPY_METH_REQUIRES_PYAPI`: NumPy looks for an exception after the loop.
const MAY_RAISE: c_int = 1;
/// The positions of `_PyDataType_GetArrFuncs` in NumPy's C API, and of `dotfunc` and `sort` in what it returns.
const GET_DTYPE_FUNCTIONS: usize = 365;
const DOT_FUNCTION: usize = 27;
const SORT_FUNCTION: usize = 33;
/// The position of `PyUFunc_DefaultTypeResolver` in NumPy's C API for ufuncs.
const DEFAULT_RESOLVER: usize = 39;
/// The position of `NPY_DT_setitem` among the slots of a dtype's class.
const SET_ITEM_SLOT: usize = 6;

/// Whether `object` has the type `name`, and its instances are as large as `T`.
pub(crate) unsafe fn is<T>(object: &Object, name: &CStr) -> bool {
    let class = &*object.class;
    CStr::from_ptr(class.name) == name && class.instance_size == size_of::<T>()
}

unsafe fn is_method(method: &ArrayMethod, inputs: c_int) -> bool {
    let class = &*method.head.class;
    let is_size = |extension| class.instance_size == size_of::<ArrayMethod>() + extension;
    CStr::from_ptr(class.name) == c"numpy._ArrayMethod"
        && abi::METHOD_EXTENSIONS.into_iter().any(is_size)
        && (method.inputs, method.outputs) == (inputs, 1)
}

/// One loop of a ufunc, with each place from which NumPy may call it.
pub(crate) struct Loop<'a> {
    ufunc: &'a Ufunc,
    position: usize,
    /// The type number of the output.
    pub(crate) output: c_int,
    pub(crate) method: *mut ArrayMethod,
    cached: Option<*mut CachedLoop>,
}

impl<'a> Loop<'a> {
    /// Finds the first loop whose inputs all have `dtype`, unless its structures are not the expected ones.
    pub(crate) unsafe fn find(ufunc: &'a Ufunc, dtype: &Dtype) -> Option<Self> {
        let (position, output) = position_of(ufunc, dtype)?;
        let method = method_of(ufunc, dtype)?;
        let is_extended = (*(*method).head.class).instance_size > size_of::<ArrayMethod>();
        let found = Self {
            ufunc,
            position,
            output,
            method,
            cached: is_extended.then(|| method.add(1).cast()),
        };
        let is_copy = |cached: *mut CachedLoop| {
            ((*cached).function, (*cached).data) == (found.function(), found.data())
        };
        found.cached.is_none_or(is_copy).then_some(found)
    }

    pub(crate) unsafe fn entry(&self) -> *mut Function {
        self.ufunc.loops.add(self.position)
    }

    pub(crate) unsafe fn function(&self) -> Function {
        *self.entry()
    }

    /// The last argument of the function.
    pub(crate) unsafe fn data(&self) -> Function {
        if self.ufunc.data.is_null() {
            return ptr::null();
        }
        *self.ufunc.data.add(self.position)
    }

    unsafe fn replace(&self, function: Function, data: Function) {
        *self.entry() = function;
        if !self.ufunc.data.is_null() {
            *self.ufunc.data.add(self.position) = data;
        }
        if let Some(cached) = self.cached {
            *cached = CachedLoop { function, data };
        }
    }
}

/// Keeps a reference for good.
#[unsafe(no_mangle)]
unsafe extern "C" fn set_overflow_handler(handler: *mut Object) {
    overflow::HANDLER.0.set(new_reference(handler));
}

/// The loop of a ufunc, and the one for `ufunc.at` if NumPy has such.
fn integer_loops<T: Integer>(name: &[u8]) -> Option<(Function, Option<Function>)> {
    Some(match name {
        b"add" => (
            binary::<T, Add> as Function,
            Some(indexed::<T, Add> as Function),
        ),
        b"subtract" => (
            binary::<T, Subtract> as _,
            Some(indexed::<T, Subtract> as _),
        ),
        b"multiply" => (
            binary::<T, Multiply> as _,
            Some(indexed::<T, Multiply> as _),
        ),
        b"power" => (binary::<T, Power> as _, None),
        b"left_shift" => (binary::<T, LeftShift> as _, None),
        b"lcm" => (binary::<T, Lcm> as _, None),
        b"square" => (unary::<T, Square> as _, None),
        b"negative" => (unary::<T, Negative> as _, None),
        b"absolute" => (unary::<T, Absolute> as _, None),
        b"matmul" => (integers::matmul::<T> as _, None),
        b"vecdot" => (integers::vecdot::<T> as _, None),
        b"matvec" => (integers::matvec::<T> as _, None),
        b"vecmat" => (integers::vecmat::<T> as _, None),
        _ => return None,
    })
}

/// Replaces the loop whose operands all have `dtype`.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_ufunc(ufunc: &Ufunc, dtype: &Dtype, apply: bool) -> bool {
    let Some(found) = Loop::find(ufunc, dtype).filter(|it| it.output == dtype.number) else {
        return false;
    };
    let replacement = match (CStr::from_ptr(ufunc.name).to_bytes(), dtype.number) {
        (name, LONG) => integer_loops::<i32>(name),
        (name, ULONG) => integer_loops::<u32>(name),
        (b"matmul", FLOAT) => Some((product::matmul::<f32> as Function, None)),
        (b"matmul", DOUBLE) => Some((product::matmul::<f64> as _, None)),
        (b"matmul", CFLOAT) => Some((product::matmul::<Complex<f32>> as _, None)),
        (b"matmul", CDOUBLE) => Some((product::matmul::<Complex<f64>> as _, None)),
        _ => None,
    };
    let Some((main, at)) = replacement else {
        return false;
    };
    let method = &mut *found.method;
    if method.indexed_loop.is_null() != at.is_none() {
        return false;
    }
    if apply {
        found.replace(main, found.data());
        method.indexed_loop = at.unwrap_or(method.indexed_loop);
        method.flags |= MAY_RAISE;
    }
    true
}

/// Puts a vectorised front before the loop whose inputs have `dtype`, if both give the same bits.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_elementwise(ufunc: &Ufunc, dtype: &Dtype, apply: bool) -> bool {
    let Some(found) = Loop::find(ufunc, dtype) else {
        return false;
    };
    let Some(front) = elementwise::front(CStr::from_ptr(ufunc.name).to_bytes(), dtype.number)
    else {
        return false;
    };
    if ufunc.data.is_null()
        || !found.data().is_null()
        || ![BOOL, dtype.number].contains(&found.output)
    {
        return false;
    }
    let original = found.function();
    if apply {
        found.replace(front, original);
        return true;
    }
    let size = |number| match number {
        BOOL => 1,
        LONGLONG | DOUBLE => 8,
        _ => 4,
    };
    let sizes = [dtype.number, dtype.number, found.output].map(size);
    elementwise::agrees(
        front,
        original,
        dtype.number,
        &sizes[2 - ufunc.inputs as usize..],
    )
}

/// The position and the output type of the first loop whose inputs all have `dtype`.
unsafe fn position_of(ufunc: &Ufunc, dtype: &Dtype) -> Option<(usize, c_int)> {
    let is_known = is::<Ufunc>(&ufunc.head, c"numpy.ufunc")
        && matches!(
            (ufunc.inputs, ufunc.outputs, ufunc.operands),
            (1, 1, 2) | (2, 1, 3)
        );
    let operands = is_known.then_some(ufunc.operands as usize)?;
    (0..ufunc.loop_count as usize).find_map(|index| {
        let (&output, inputs) =
            slice::from_raw_parts(ufunc.types.add(index * operands), operands).split_last()?;
        inputs
            .iter()
            .all(|&it| c_int::from(it) == dtype.number)
            .then_some((index, output.into()))
    })
}

/// The method whose inputs all have `dtype`.
unsafe fn method_of(ufunc: &Ufunc, dtype: &Dtype) -> Option<*mut ArrayMethod> {
    let entries = match CStr::from_ptr((*(*ufunc.methods).class).name).to_bytes() {
        b"list" => abi::PySequence_List(ufunc.methods),
        b"dict" => abi::PyDict_Values(ufunc.methods),
        _ => return None,
    };
    if entries.is_null() {
        return None;
    }
    let found = (0..abi::PyList_Size(entries)).find_map(|index| {
        let entry = abi::PyList_GetItem(entries, index);
        let classes = abi::PyTuple_GetItem(entry, 0);
        let method = abi::PyTuple_GetItem(entry, 1).cast::<ArrayMethod>();
        let is_dtype = |index| abi::PyTuple_GetItem(classes, index) == dtype.head.class.cast();
        let is_match = !classes.is_null()
            && !method.is_null()
            && (0..ufunc.inputs as isize).all(is_dtype)
            && is_method(&*method, ufunc.inputs);
        is_match.then_some(method)
    });
    // The ufunc keeps the method alive.
    release(entries);
    found
}

#[unsafe(no_mangle)]
unsafe extern "C" fn hook_cast(
    cast: &BoundArrayMethod,
    from: &Dtype,
    to: &Dtype,
    apply: bool,
) -> bool {
    let wrap = match (from.number, to.number) {
        (UINT | ULONG, LONG) => casts::wrap::<u32, i32>,
        (LONGLONG, LONG) => casts::wrap::<i64, i32>,
        (ULONGLONG, LONG) => casts::wrap::<u64, i32>,
        (FLOAT, LONG) => casts::wrap::<f32, i32>,
        (DOUBLE, LONG) => casts::wrap::<f64, i32>,
        (LONGLONG, ULONG) => casts::wrap::<i64, u32>,
        (ULONGLONG, ULONG) => casts::wrap::<u64, u32>,
        (FLOAT, ULONG) => casts::wrap::<f32, u32>,
        (DOUBLE, ULONG) => casts::wrap::<f64, u32>,
        _ => return false,
    };
    let is_known = is::<BoundArrayMethod>(&cast.head, c"numpy._BoundArrayMethod")
        && is_method(&*cast.method, 1)
        && (*cast.method).loops.iter().all(|it| !it.is_null());
    if is_known && apply {
        wrap(&mut (*cast.method).loops);
    }
    is_known
}

/// The table of NumPy 2's C API, as far as this crate calls it.
type Api = *const unsafe extern "C" fn(&Dtype) -> *mut Function;

#[unsafe(no_mangle)]
unsafe extern "C" fn hook_sort(api: Api, dtype: &Dtype, apply: bool) -> bool {
    let slot = &mut *(*api.add(GET_DTYPE_FUNCTIONS))(dtype).add(SORT_FUNCTION);
    let front = sort::front(dtype.number).filter(|_| !slot.is_null());
    if let (Some(front), true) = (front, apply) {
        sort::wrap(dtype.number, slot, front);
    }
    front.is_some()
}

/// The functions of a dtype's class, unless its structure is not the expected one.
unsafe fn slots_of(dtype: &Dtype) -> Option<*mut Function> {
    let (class, offset) = (dtype.head.class, abi::PyType_Type.instance_size);
    let fields = &*class.byte_add(offset).cast::<DtypeClass>();
    let offset = (offset + size_of::<DtypeClass>()).next_multiple_of(align_of::<DtypeSlots>());
    (ptr::eq(fields.singleton, dtype) && fields.scalar_type == dtype.scalar_type)
        .then(|| (*class.byte_add(offset).cast::<DtypeSlots>()).slots)
}

/// Hooks the dot product, the assignment of Python integers and the scalars of a default integer type. `explicit` is the
/// type of C's `int` with the same sign.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_integer_type(
    api: Api,
    dtype: &Dtype,
    explicit: &Dtype,
    apply: bool,
) -> bool {
    let (dot, wrap_scalars): (Function, unsafe fn(_, _, &mut Function)) =
        match (dtype.number, explicit.number) {
            (LONG, INT) => (integers::dot::<i32> as _, scalars::wrap::<i32>),
            (ULONG, UINT) => (integers::dot::<u32> as _, scalars::wrap::<u32>),
            _ => return false,
        };
    let dot_slot = &mut *(*api.add(GET_DTYPE_FUNCTIONS))(dtype).add(DOT_FUNCTION);
    let Some(set_item) = slots_of(dtype).map(|it| &mut *it.add(SET_ITEM_SLOT)) else {
        return false;
    };
    let has_operators = |dtype: &Dtype| {
        let operators = (*dtype.scalar_type).number_methods.as_ref();
        operators.is_some_and(|all| all[..=abi::operator::OR].iter().all(|it| !it.is_null()))
    };
    let is_known = !dot_slot.is_null()
        && !set_item.is_null()
        && has_operators(dtype)
        && has_operators(explicit);
    if is_known && apply {
        *dot_slot = dot;
        wrap_scalars(dtype.scalar_type, explicit.scalar_type, set_item);
    }
    is_known
}

/// Makes a ufunc keep the default integer types, `signed` and `unsigned`. One without a resolver does so already.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_promotion(
    ufunc: &mut Ufunc,
    signed: *mut Dtype,
    unsigned: *mut Dtype,
    apply: bool,
) -> bool {
    is::<Ufunc>(&ufunc.head, c"numpy.ufunc")
        && (!apply || ufunc.type_resolver.is_null() || promotion::wrap(ufunc, [signed, unsigned]))
}

/// Notes a cast that is safe only where C's `long` has 64 bits.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_narrowing_cast(cast: &BoundArrayMethod, apply: bool) -> bool {
    is::<BoundArrayMethod>(&cast.head, c"numpy._BoundArrayMethod")
        && is_method(&*cast.method, 1)
        && (!apply || narrowing::add_cast(cast.method))
}

/// Makes a ufunc choose its loop as if those casts were safe. One with a resolver of its own is left to that.
#[unsafe(no_mangle)]
unsafe extern "C" fn hook_narrowing(api: *const Function, ufunc: &mut Ufunc, apply: bool) -> bool {
    let is_known = is::<Ufunc>(&ufunc.head, c"numpy.ufunc");
    if is_known && apply && ufunc.type_resolver == *api.add(DEFAULT_RESOLVER) {
        narrowing::wrap(ufunc);
    }
    is_known
}

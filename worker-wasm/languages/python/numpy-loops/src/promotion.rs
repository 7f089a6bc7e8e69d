//! A front for the type resolvers of ufuncs, which keeps the default integer apart from C's `int`.
//!
//! For `values % 2`, NumPy takes the first loop to which both operands can be cast. That of `int` comes before that of
//! `long`, so the result would pass for an explicit `int32`, and would no longer be checked.

use core::ffi::c_int;
use core::mem::{replace, transmute};
use core::ptr::{null, null_mut};
use core::slice;

use crate::abi::number::{BOOL, INT, LONG, UINT, ULONG};
use crate::abi::{Array, Dtype, Function, Global, Object, Ufunc};
use crate::macros::{new_reference, release};

pub(crate) type Resolver =
    unsafe extern "C" fn(*const Ufunc, c_int, *const &Array, *mut Object, *mut *mut Dtype) -> c_int;

/// `NPY_ARRAY_WAS_PYTHON_INT`: the operand adopts the type of the others.
const IS_WEAK: c_int = 1 << 30;
const MAX_UFUNCS: usize = 64;

static ORIGINALS: [Global<(*const Ufunc, Function)>; MAX_UFUNCS] =
    [const { Global::new((null(), null())) }; _];
/// The dtypes of `long` and `unsigned long`, which NumPy never frees.
static DEFAULTS: Global<[*mut Dtype; 2]> = Global::new([null_mut(); 2]);

/// Returns whether the table had a free entry.
pub(crate) fn wrap(ufunc: &mut Ufunc, defaults: [*mut Dtype; 2]) -> bool {
    let Some(entry) = ORIGINALS.iter().find(|it| it.0.get().0.is_null()) else {
        return false;
    };
    DEFAULTS.0.set(defaults);
    let original = replace(&mut ufunc.type_resolver, resolve as Function);
    entry.0.set((ufunc, original));
    true
}

/// NumPy caches the choice for each combination of types, so this is not on the path of most calls.
unsafe extern "C" fn resolve(
    ufunc: *const Ufunc,
    casting: c_int,
    operands: *const &Array,
    signature: *mut Object,
    dtypes: *mut *mut Dtype,
) -> c_int {
    let mut entries = ORIGINALS.iter().map(|it| it.0.get());
    let Some((_, original)) = entries.find(|it| it.0 == ufunc) else {
        return -1;
    };
    let status =
        transmute::<Function, Resolver>(original)(ufunc, casting, operands, signature, dtypes);
    if status < 0 || !signature.is_null() {
        return status;
    }
    let inputs = slice::from_raw_parts(operands, (*ufunc).inputs as usize).iter();
    let mut numbers = inputs
        .filter(|it| it.flags & IS_WEAK == 0)
        .map(|it| (*it.dtype).number);
    if numbers.clone().all(|it| it == BOOL) || numbers.any(|it| matches!(it, LONG | ULONG)) {
        let [signed, unsigned] = DEFAULTS.0.get();
        for dtype in slice::from_raw_parts_mut(dtypes, (*ufunc).operands as usize) {
            let default = match (**dtype).number {
                INT => signed,
                UINT => unsigned,
                _ => continue,
            };
            new_reference(default.cast());
            release(replace(dtype, default).cast());
        }
    }
    status
}

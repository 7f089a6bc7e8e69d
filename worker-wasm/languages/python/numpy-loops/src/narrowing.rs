//! A front for the type resolver of ufuncs whose loops for integers take only C's `long`.
//!
//! NumPy takes the first loop to which all operands can be cast safely. Where `long` has 64 bits, `int64` thus gets such
//! a loop. Here it would get a later one for floats, which may be another algorithm. So the casts to `long` count as
//! safe while NumPy chooses. They check their range.
//!
//! They cannot stay safe, because `long` is also the `int32` of libraries, which ask whether their data fits that.

use core::ffi::c_int;
use core::mem::{replace, transmute};
use core::ptr::{null, null_mut};

use crate::abi::{Array, ArrayMethod, Dtype, Function, Global, Object, Ufunc};
use crate::promotion::Resolver;

/// `NPY_SAFE_CASTING`.
const SAFE: c_int = 2;

static CASTS: [Global<*mut ArrayMethod>; 3] = [const { Global::new(null_mut()) }; _];
/// NumPy's default resolver.
static ORIGINAL: Global<Function> = Global::new(null());

/// Returns whether the table had a free entry.
pub(crate) fn add_cast(cast: *mut ArrayMethod) -> bool {
    let entry = CASTS.iter().find(|it| it.0.get().is_null());
    entry.inspect(|it| it.0.set(cast)).is_some()
}

/// `ufunc` must have the default resolver, and the table of casts must be full.
pub(crate) fn wrap(ufunc: &mut Ufunc) {
    let original = replace(&mut ufunc.type_resolver, resolve as Function);
    ORIGINAL.0.set(original);
}

unsafe extern "C" fn resolve(
    ufunc: *const Ufunc,
    casting: c_int,
    operands: *const &Array,
    signature: *mut Object,
    dtypes: *mut *mut Dtype,
) -> c_int {
    let original = transmute::<Function, Resolver>(ORIGINAL.0.get());
    let casts = CASTS.each_ref().map(|it| it.0.get());
    let levels = casts.map(|it| replace(&mut (*it).casting, SAFE));
    let status = original(ufunc, casting, operands, signature, dtypes);
    for (cast, level) in casts.into_iter().zip(levels) {
        (*cast).casting = level;
    }
    status
}

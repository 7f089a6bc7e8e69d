//! Creation of Python classes whose slots are functions of this crate.

use core::ffi::{CStr, c_char, c_int, c_uint};
use core::ptr::null;

use crate::abi::{self, Function, Object, Type};

/// CPython's numbers for the slots of a class.
pub(crate) mod slot {
    use core::ffi::c_int;

    pub(crate) const CALL: c_int = 50;
    pub(crate) const DESCRIPTOR_GET: c_int = 54;
    pub(crate) const GET_ATTRIBUTE: c_int = 58;
    pub(crate) const NEW: c_int = 65;
    pub(crate) const MEMBERS: c_int = 72;
}

const ALLOWS_SUBCLASSES: c_uint = 1 << 10;
pub(crate) const HAS_VECTORCALL: c_uint = 1 << 11;

/// `PyType_Slot`.
#[repr(C)]
pub(crate) struct Slot(pub(crate) c_int, pub(crate) Function);

impl Slot {
    pub(crate) const END: Self = Self(0, null());
}

/// `PyMemberDef`: a field that Python code can set as an attribute.
#[repr(C)]
pub(crate) struct Member {
    name: *const c_char,
    kind: c_int,
    offset: usize,
    flags: c_int,
    documentation: *const c_char,
}

impl Member {
    const OBJECT: c_int = 16;
    const ISIZE: c_int = 19;
    const READ_ONLY: c_int = 1;

    pub(crate) const END: Self = Self::new(null(), 0, 0, 0);

    const fn new(name: *const c_char, kind: c_int, offset: usize, flags: c_int) -> Self {
        Self {
            name,
            kind,
            offset,
            flags,
            documentation: null(),
        }
    }

    pub(crate) const fn object(name: &'static CStr, offset: usize) -> Self {
        Self::new(name.as_ptr(), Self::OBJECT, offset, 0)
    }

    pub(crate) const fn number(name: &'static CStr, offset: usize) -> Self {
        Self::new(name.as_ptr(), Self::ISIZE, offset, 0)
    }

    /// Tells CPython where an instance has the function that calls it.
    pub(crate) const fn vectorcall(offset: usize) -> Self {
        Self::new(
            c"__vectorcalloffset__".as_ptr(),
            Self::ISIZE,
            offset,
            Self::READ_ONLY,
        )
    }
}

/// `PyType_Spec`.
#[repr(C)]
struct Specification {
    name: *const c_char,
    instance_size: c_int,
    item_size: c_int,
    flags: c_uint,
    slots: *const Slot,
}

/// Returns a class whose instances are a `T`. `slots` ends with [`Slot::END`], and a null `base` stands for `object`.
pub(crate) unsafe fn create<T>(
    name: &'static CStr,
    base: *mut Type,
    flags: c_uint,
    slots: &[Slot],
) -> *mut Object {
    let specification = Specification {
        name: name.as_ptr(),
        instance_size: size_of::<T>() as c_int,
        item_size: 0,
        flags: flags | ALLOWS_SUBCLASSES,
        slots: slots.as_ptr(),
    };
    abi::PyType_FromSpecWithBases((&raw const specification).cast(), base)
}

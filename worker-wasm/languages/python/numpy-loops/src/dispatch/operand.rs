//! The inputs and the output of a call that a front handles.

use core::ffi::{c_int, c_void};
use core::mem::transmute;
use core::ptr::{self, null, null_mut};
use core::slice;

use super::{MAX_ELEMENTS, numpy};
use crate::abi::flag::{ALIGNED, C_CONTIGUOUS};
use crate::abi::{self, Array, Dtype, Function, Object, Scalar, Type};
use crate::macros::{new_reference, new_scalar, release, small_integer};

/// The position of `PyArray_NewFromDescr` in NumPy's C API, and its signature.
const NEW_ARRAY: usize = 94;
type NewArray = unsafe extern "C" fn(
    *mut Type,
    *mut Object,
    c_int,
    *const usize,
    *const isize,
    *mut c_void,
    c_int,
    *mut Object,
) -> *mut Object;

/// The type of an operand. Each of the first four converts to the later ones by a safe cast.
#[derive(Clone, Copy, PartialEq, PartialOrd)]
pub(super) enum Kind {
    Bool,
    Long,
    LongLong,
    Double,
    /// One of 32 bits. It adopts the type of the other operand, and so does a Python float.
    PythonInt,
    PythonFloat,
}

impl Kind {
    pub(super) const DTYPES: [Self; 4] = [Self::Bool, Self::Long, Self::LongLong, Self::Double];

    /// Returns the kind for which `is_match` accepts the dtype.
    pub(super) fn find(is_match: impl Fn(&Dtype) -> bool) -> Option<Self> {
        // SAFETY: NumPy never frees these dtypes.
        let mut kinds = Self::DTYPES.into_iter().rev();
        kinds.find(|it| is_match(unsafe { &*it.dtype() }))
    }

    /// Only for [`Self::DTYPES`].
    pub(super) fn dtype(self) -> *mut Dtype {
        numpy().dtypes[self as usize % Self::DTYPES.len()]
    }

    pub(super) fn bytes(self) -> usize {
        match self {
            Self::Bool => 1,
            Self::Long => 4,
            Self::LongLong | Self::Double | Self::PythonInt | Self::PythonFloat => 8,
        }
    }

    pub(super) fn converts_to(self, target: Self) -> bool {
        match self {
            Self::PythonInt => target != Self::Bool,
            Self::PythonFloat => target == Self::Double,
            Self::Bool | Self::Long | Self::LongLong | Self::Double => self <= target,
        }
    }

    /// Returns the value at `data` as a `target`, in the low bytes.
    pub(super) unsafe fn read_as(self, target: Self, data: *const u8) -> u64 {
        let integer = match self {
            // A view of other bytes can have any value, which NumPy passes to a loop as it is.
            Self::Bool if target == Self::Bool => return u64::from(*data),
            Self::Bool => i64::from(*data != 0),
            Self::Long => i64::from(*data.cast::<i32>()),
            Self::LongLong | Self::PythonInt => *data.cast::<i64>(),
            Self::Double | Self::PythonFloat => return *data.cast::<u64>(),
        };
        target.bits_of(integer)
    }

    /// Returns an integer as a value of this kind, in the low bytes.
    pub(super) fn bits_of(self, integer: i64) -> u64 {
        match self {
            Self::Double => (integer as f64).to_bits(),
            Self::Bool | Self::Long | Self::LongLong | Self::PythonInt | Self::PythonFloat => {
                integer as u64
            }
        }
    }

    pub(super) unsafe fn write(self, data: *mut u8, bits: u64) {
        match self.bytes() {
            1 => *data = bits as u8,
            4 => *data.cast() = bits as u32,
            _ => *data.cast() = bits,
        }
    }

    pub(super) unsafe fn copy(self, from: *const u8, to: *mut u8) {
        self.write(to, self.read_as(self, from));
    }

    /// Returns NumPy's scalar with the low bytes of `bits`, or null for lack of memory. Only for [`Self::DTYPES`].
    #[inline(always)]
    pub(super) unsafe fn new_scalar(self, bits: u64) -> *mut Object {
        let class = (*self.dtype()).scalar_type;
        match self.bytes() {
            1 => new_reference(numpy().booleans[usize::from(bits as u8 != 0)]),
            4 => new_scalar(class, bits as u32),
            _ => new_scalar(class, bits),
        }
    }
}

/// The value of a scalar or of a Python number.
#[derive(Clone, Copy)]
pub(super) struct Number {
    pub(super) kind: Kind,
    bits: u64,
}

impl Number {
    /// Accepts no subclass, since that could take over the call.
    #[inline(always)]
    pub(super) unsafe fn of(object: *mut Object) -> Option<Self> {
        let class = (*object).class;
        let (kind, bits) = if class == &raw mut abi::PyFloat_Type {
            (Kind::PythonFloat, (*object.cast::<Scalar<u64>>()).value)
        } else if class == &raw mut abi::PyLong_Type {
            (Kind::PythonInt, i64::from(small_integer(object)?) as u64)
        } else if class == &raw mut abi::PyBool_Type {
            (Kind::Bool, (object == &raw mut abi::_Py_TrueStruct).into())
        } else {
            let kind = Kind::find(|it| it.scalar_type == class)?;
            let data = &raw const (*object.cast::<Scalar<u8>>()).value;
            (kind, kind.read_as(kind, data))
        };
        Some(Self { kind, bits })
    }

    /// Returns the value as a `target` in the low bytes, if it converts to that.
    #[inline(always)]
    pub(super) fn bits_as(self, target: Kind) -> Option<u64> {
        // SAFETY: No kind has more than these eight bytes.
        let read = || unsafe { self.kind.read_as(target, (&raw const self.bits).cast()) };
        self.kind.converts_to(target).then(read)
    }

    /// Returns the value of an integer that is no boolean.
    #[inline(always)]
    pub(super) fn integer(self) -> Option<i64> {
        let bits = self.bits_as(Kind::LongLong);
        bits.filter(|_| self.kind != Kind::Bool)
            .map(u64::cast_signed)
    }
}

/// An input. Scalars and arrays without axes have an empty shape.
pub(super) struct Operand<'a> {
    pub(super) kind: Kind,
    pub(super) shape: &'a [usize],
    pub(super) strides: &'a [isize],
    /// The number of elements, from 1 to [`MAX_ELEMENTS`].
    pub(super) size: usize,
    /// Whether the elements are adjacent, and in C order.
    pub(super) is_dense: bool,
    /// Whether `elements` is a converted copy, which is dense, and to which `strides` does not apply.
    pub(super) is_copy: bool,
    elements: *mut u8,
    /// The value of a scalar. As a copy, it cannot overlap the output.
    value: u64,
}

impl Operand<'_> {
    /// Accepts no subclass, since that could take over the call.
    #[inline(always)]
    pub(super) unsafe fn of(object: *mut Object) -> Option<Self> {
        match (*object).class == numpy().ndarray {
            true => Self::of_array(&*object.cast()),
            false => Number::of(object).map(|it| Self::scalar(it.kind, it.bits)),
        }
    }

    fn scalar(kind: Kind, value: u64) -> Self {
        Self {
            kind,
            shape: &[],
            strides: &[],
            size: 1,
            is_dense: true,
            is_copy: false,
            elements: null_mut(),
            value,
        }
    }

    #[inline(always)]
    unsafe fn of_array(array: &Array) -> Option<Self> {
        let kind = Kind::find(|it| ptr::eq(it, array.dtype))?;
        if array.flags & ALIGNED == 0 {
            return None;
        }
        if array.rank == 0 {
            return Some(Self::scalar(kind, kind.read_as(kind, array.data)));
        }
        let shape = slice::from_raw_parts(array.shape, array.rank as usize);
        // NumPy has checked that the product fits.
        let size = shape.iter().product();
        (1..=MAX_ELEMENTS).contains(&size).then(|| Self {
            kind,
            shape,
            strides: slice::from_raw_parts(array.strides, shape.len()),
            size,
            is_dense: array.flags & C_CONTIGUOUS != 0,
            is_copy: false,
            elements: array.data,
            value: 0,
        })
    }

    pub(super) fn data(&mut self) -> *mut u8 {
        match self.shape {
            [] => (&raw mut self.value).cast(),
            _ => self.elements,
        }
    }

    /// The distance in bytes between all elements, if there is one.
    #[inline(always)]
    pub(super) fn step(&self) -> Option<isize> {
        match *self.strides {
            [] => Some(0),
            [stride] if !self.is_copy => Some(stride),
            _ => self.is_dense.then_some(self.kind.bytes() as isize),
        }
    }

    /// Gives the operand a kind to which its own converts.
    #[inline(always)]
    pub(super) unsafe fn convert(&mut self, target: Kind) -> Option<()> {
        if self.kind != target {
            match self.shape {
                [] => self.value = self.kind.read_as(target, self.data()),
                _ => self.convert_elements(target)?,
            }
            self.kind = target;
        }
        Some(())
    }

    unsafe fn convert_elements(&mut self, target: Kind) -> Option<()> {
        let step = self.step()?;
        let copy = ptr::NonNull::new(abi::malloc(self.size * target.bytes()))?;
        let copy = copy.as_ptr().cast::<u8>();
        let (elements, size) = (self.elements, self.size);
        let convert_all = |source: Kind, target: Kind| {
            for index in 0..size {
                let bits = source.read_as(target, elements.offset(index as isize * step));
                target.write(copy.add(index * target.bytes()), bits);
            }
        };
        // With constant kinds, the compiler takes the choices out of the loop.
        match (self.kind, target) {
            (Kind::Bool, Kind::Long) => convert_all(Kind::Bool, Kind::Long),
            (Kind::Bool, Kind::LongLong) => convert_all(Kind::Bool, Kind::LongLong),
            (Kind::Bool, Kind::Double) => convert_all(Kind::Bool, Kind::Double),
            (Kind::LongLong, Kind::Double) => convert_all(Kind::LongLong, Kind::Double),
            (source, target) => convert_all(source, target),
        }
        (self.elements, self.is_copy, self.is_dense) = (copy, true, true);
        Some(())
    }
}

impl Drop for Operand<'_> {
    fn drop(&mut self) {
        if self.is_copy {
            // SAFETY: `convert_elements` has allocated it.
            unsafe { abi::free(self.elements.cast()) }
        }
    }
}

/// The result of a call: an array in C order, or a scalar.
pub(super) struct Output {
    kind: Kind,
    /// An owned reference, or null for a scalar.
    array: *mut Object,
    value: u64,
}

impl Output {
    /// Returns `None`, with an exception set, for lack of memory.
    #[inline(always)]
    pub(super) unsafe fn new(kind: Kind, shape: &[usize]) -> Option<Self> {
        if shape.is_empty() {
            return Some(Self::of(kind, null_mut()));
        }
        let create = transmute::<Function, NewArray>(*numpy().api.add(NEW_ARRAY));
        let array = create(
            numpy().ndarray,
            new_reference(kind.dtype().cast()),
            shape.len() as c_int,
            shape.as_ptr(),
            null(),
            null_mut(),
            0,
            null_mut(),
        );
        (!array.is_null()).then(|| Self::of(kind, array))
    }

    /// Takes the reference.
    pub(super) fn of(kind: Kind, array: *mut Object) -> Self {
        Self {
            kind,
            array,
            value: 0,
        }
    }

    pub(super) unsafe fn data(&mut self) -> *mut u8 {
        match self.array.cast::<Array>().as_ref() {
            Some(array) => array.data,
            None => (&raw mut self.value).cast(),
        }
    }

    /// Returns the result, or null if the loop has failed.
    #[inline(always)]
    pub(super) unsafe fn finish(self, has_failed: bool) -> *mut Object {
        if has_failed {
            release(self.array);
            return null_mut();
        }
        if !self.array.is_null() {
            return self.array;
        }
        self.kind.new_scalar(self.value)
    }
}

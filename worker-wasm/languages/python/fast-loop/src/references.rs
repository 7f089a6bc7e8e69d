//! Reference counting.
//!
//! Giving up a reference has two steps, so that an instruction can still leave after the first: `check_release`, and
//! then `release`. `Machine::release_last` needs no check.

use crate::cpython::{
    _Py_Dealloc, FALSE, FLOAT, FreeList, IMMORTAL, INT, Int, NONE, Object, Prefix, StackRef, TRUE,
    Tuple, Type,
};
use crate::free_lists::{free_floats, free_ints};

const UNCOUNTED: usize = 1;
/// Both bits are set in a `StackRef` that is a number instead of an address, as in an exception handler.
const TAG: usize = 3;

/// Leaves unless `condition` holds.
#[inline(always)]
pub(crate) fn require(condition: bool) -> Option<()> {
    condition.then_some(())
}

/// Returns `object` as a `T` if its type is exactly `class`.
#[inline(always)]
pub(crate) unsafe fn exactly<T>(object: *mut Object, class: *const Type) -> Option<*mut T> {
    require((*object).class == class)?;
    Some(object.cast())
}

#[inline(always)]
pub(crate) unsafe fn prefix_of(object: *mut Object) -> *mut Prefix {
    object.cast::<Prefix>().sub(1)
}

#[inline(always)]
pub(crate) unsafe fn items_of(tuple: *mut Tuple) -> *mut *mut Object {
    (&raw mut (*tuple).items).cast()
}

impl StackRef {
    pub(crate) const NULL: Self = Self(UNCOUNTED);

    #[inline(always)]
    pub(crate) fn uncounted(object: *mut Object) -> Self {
        Self(object as usize + UNCOUNTED)
    }

    #[inline(always)]
    pub(crate) fn none() -> Self {
        Self::uncounted(NONE)
    }

    #[inline(always)]
    pub(crate) fn boolean(value: bool) -> Self {
        Self::uncounted(match value {
            true => TRUE,
            false => FALSE,
        })
    }

    /// Returns a new reference to `object`.
    #[inline(always)]
    pub(crate) unsafe fn new(object: *mut Object) -> Self {
        if (*object).count >= IMMORTAL {
            return Self::uncounted(object);
        }
        (*object).count += 1;
        Self(object as usize)
    }

    /// Takes over the reference that a container holds to `object`.
    #[inline(always)]
    pub(crate) unsafe fn taken(object: *mut Object) -> Self {
        Self(object as usize | usize::from((*object).count >= IMMORTAL))
    }

    /// Like `taken`, for a container's slot that may be empty.
    #[inline(always)]
    pub(crate) unsafe fn in_slot(slot: *mut *mut Object) -> Self {
        match (*slot).is_null() {
            true => Self::NULL,
            false => Self::taken(*slot),
        }
    }

    #[inline(always)]
    pub(crate) fn object(self) -> *mut Object {
        (self.0 & !UNCOUNTED) as *mut Object
    }

    #[inline(always)]
    pub(crate) fn is_counted(self) -> bool {
        self.0 & UNCOUNTED == 0
    }

    /// Returns whether this is neither null nor a tagged integer.
    #[inline(always)]
    pub(crate) fn is_object(self) -> bool {
        self.0 & TAG != TAG && self != Self::NULL
    }

    /// Returns the object of a counted reference.
    #[inline(always)]
    fn counted(self) -> *mut Object {
        self.0 as *mut Object
    }

    /// Returns whether nothing else refers to the object.
    #[inline(always)]
    pub(crate) unsafe fn is_unique(self) -> bool {
        self.is_counted() && (*self.counted()).count == 1
    }

    #[inline(always)]
    pub(crate) fn borrowed(self) -> Self {
        Self(self.0 | UNCOUNTED)
    }

    #[inline(always)]
    pub(crate) unsafe fn duplicate(self) -> Self {
        if self.is_counted() {
            (*self.counted()).count += 1;
        }
        self
    }

    /// Turns a borrowed reference into one that can outlive its frame.
    #[inline(always)]
    pub(crate) unsafe fn owned(self) -> Self {
        match self.0 & TAG == UNCOUNTED && self != Self::NULL {
            true => Self::new(self.object()),
            false => self,
        }
    }

    /// Turns the reference into one that a container can hold.
    #[inline(always)]
    pub(crate) unsafe fn into_object(self) -> *mut Object {
        match self.is_counted() {
            true => self.counted(),
            false => Self::new(self.object()).object(),
        }
    }

    /// Leaves unless the object outlives this reference.
    #[inline(always)]
    pub(crate) unsafe fn check_shared(self) -> Option<()> {
        require(!self.is_unique())
    }

    /// Gives up a reference whose object outlives it.
    #[inline(always)]
    pub(crate) unsafe fn release_shared(self) {
        if self.is_counted() {
            (*self.counted()).count -= 1;
        }
    }

    /// Gives up any reference. That can run foreign code.
    #[inline(always)]
    pub(crate) unsafe fn close(self) {
        if self.is_counted() {
            (*self.counted()).count -= 1;
            if (*self.counted()).count == 0 {
                _Py_Dealloc(self.counted());
            }
        }
    }

    /// Gives up a reference to an object that belongs into `list` when it is freed.
    #[inline(always)]
    pub(crate) unsafe fn release_into(self, list: *mut FreeList) {
        match self.is_unique() {
            true => FreeList::push(list, self.counted()),
            false => self.release_shared(),
        }
    }

    /// Leaves unless the object is a number, or outlives this reference and `others` that are released with it.
    #[inline(always)]
    pub(crate) unsafe fn check_release<const N: usize>(self, others: [Self; N]) -> Option<()> {
        if !self.is_counted() || (*self.counted()).count > N as i32 + 1 {
            return Some(());
        }
        let released = 1 + others.iter().filter(|it| **it == self).count() as i32;
        require((*self.counted()).count > released || is_number(self.counted()))
    }

    /// Gives up a reference that has passed `check_release`.
    #[inline(always)]
    pub(crate) unsafe fn release(self) {
        match self.is_unique() {
            true if (*self.counted()).class == FLOAT => {
                FreeList::push(free_floats(), self.counted());
            }
            true => FreeList::push(free_ints(), self.counted()),
            false => self.release_shared(),
        }
    }
}

/// Returns whether `object` is a float, or an integer of at most three digits.
#[inline(always)]
pub(crate) unsafe fn is_number(object: *mut Object) -> bool {
    let class = (*object).class;
    class == FLOAT || class == INT && (*object.cast::<Int>()).tag < 4 << 3
}

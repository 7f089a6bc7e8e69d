//! Reference counting, and the free lists through which the loop creates and frees objects.
//!
//! Giving up a reference has two steps, so that an instruction can still leave after the first: `check_release`, and
//! then `release`.

use crate::coverage::case;
use crate::cpython::{
    FALSE, FLOAT, FreeList, IMMORTAL, INT, Int, NONE, Object, Prefix, PyObject_Free, StackRef,
    TRUE, TUPLE, Tuple, Type, interpreter,
};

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

    #[inline(always)]
    pub(crate) fn object(self) -> *mut Object {
        (self.0 & !UNCOUNTED) as *mut Object
    }

    #[inline(always)]
    pub(crate) fn is_counted(self) -> bool {
        self.0 & UNCOUNTED == 0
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

    /// Like `check_release`, but also accepts a tuple that the collector ignores and whose items can be released.
    #[inline(always)]
    pub(crate) unsafe fn check_release_deep<const N: usize>(self, others: [Self; N]) -> Option<()> {
        if self.check_release(others).is_some() {
            return Some(());
        }
        let tuple = self.reusable_tuple()?;
        let length = (*tuple).length;
        for index in 0..length {
            let item = *items_of(tuple).add(index);
            require((*item).count > (length + N) as i32 || is_number(item))?;
        }
        Some(())
    }

    /// Gives up a reference that has passed `check_release_deep`.
    #[inline(always)]
    pub(crate) unsafe fn release_deep(self) {
        if !self.is_unique() || (*self.counted()).class != TUPLE {
            return self.release();
        }
        let tuple = case(self.counted().cast::<Tuple>());
        for index in (0..(*tuple).length).rev() {
            Self::taken(*items_of(tuple).add(index)).release();
        }
        recycle_tuple(tuple);
    }

    /// Returns the tuple to which this is the only reference, if `recycle_tuple` can take it.
    #[inline(always)]
    pub(crate) unsafe fn reusable_tuple(self) -> Option<*mut Tuple> {
        require(self.is_unique())?;
        let tuple = exactly::<Tuple>(self.counted(), TUPLE)?;
        require((*prefix_of(self.counted())).next_tracked == 0)?;
        require((*free_tuples((*tuple).length)?).length < FreeList::MAX_TUPLES)?;
        Some(tuple)
    }
}

/// Returns whether `object` is a float, or an integer of at most two digits.
#[inline(always)]
unsafe fn is_number(object: *mut Object) -> bool {
    let class = (*object).class;
    class == FLOAT || class == INT && (*object.cast::<Int>()).tag < 3 << 3
}

#[inline(always)]
pub(crate) unsafe fn free_floats() -> *mut FreeList {
    &raw mut (*interpreter()).free_floats
}

#[inline(always)]
pub(crate) unsafe fn free_ints() -> *mut FreeList {
    &raw mut (*interpreter()).free_ints
}

#[inline(always)]
pub(crate) unsafe fn free_tuples(length: usize) -> Option<*mut FreeList> {
    let lists = &raw mut (*interpreter()).free_tuples;
    require((1..=(*lists).len()).contains(&length))?;
    Some(lists.cast::<FreeList>().add(length - 1))
}

/// Frees a tuple from `reusable_tuple`, but not its items.
#[inline(always)]
pub(crate) unsafe fn recycle_tuple(tuple: *mut Tuple) {
    FreeList::push(
        free_tuples((*tuple).length).unwrap_unchecked(),
        tuple.cast(),
    );
}

impl FreeList {
    #[inline(always)]
    unsafe fn push(list: *mut Self, object: *mut Object) {
        *object.cast() = (*list).first;
        (*list).first = object;
        (*list).length += 1;
    }

    /// Takes an object, which still has its type, and gives it one reference. Leaves if there is none.
    #[inline(always)]
    pub(crate) unsafe fn pop(list: *mut Self) -> Option<*mut Object> {
        let object = (*list).first;
        require(!object.is_null())?;
        (*list).first = *object.cast();
        (*list).length -= 1;
        (*object).count = 1;
        Some(object)
    }
}

/// Shortens the free lists of numbers to CPython's limit, once they are far beyond it. The loop does not check that
/// for each number that it frees, but it ends at least at each pause.
#[inline(always)]
pub(crate) unsafe fn bound_free_lists() {
    if (*free_floats()).length + (*free_ints()).length > 10 * FreeList::MAX_NUMBERS {
        trim(free_floats());
        trim(free_ints());
    }
}

#[cold]
#[inline(never)]
unsafe fn trim(list: *mut FreeList) {
    while (*list).length > FreeList::MAX_NUMBERS
        && let Some(number) = FreeList::pop(list)
    {
        PyObject_Free(case(number));
    }
}

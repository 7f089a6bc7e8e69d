//! Marks for the cases of the loop. A build with `--cfg coverage` records which of them a test has reached.

/// Returns `value`, and marks the caller's line as a case that the tests must reach.
#[inline(always)]
#[cfg_attr(coverage, track_caller)]
pub(crate) fn case<T>(value: T) -> T {
    #[cfg(coverage)]
    reached::record(core::panic::Location::caller());
    value
}

#[cfg(coverage)]
mod reached {
    use core::panic::Location;

    /// The address and length of a file's name, and a line.
    type Case = [usize; 3];

    const MAX_CASES: usize = 512;

    /// The reached cases, followed by zeros.
    static mut CASES: [Case; MAX_CASES] = [[0; 3]; MAX_CASES];

    #[inline(never)]
    pub(super) fn record(location: &Location<'_>) {
        let file = location.file();
        let case = [file.as_ptr().addr(), file.len(), location.line() as usize];
        let mut slot = fast_loop_cases();
        unsafe {
            while (*slot)[0] != 0 && ((*slot)[0] != case[0] || (*slot)[2] != case[2]) {
                slot = slot.add(1);
            }
            *slot = case;
        }
    }

    #[unsafe(no_mangle)]
    extern "C" fn fast_loop_cases() -> *mut Case {
        (&raw mut CASES).cast()
    }
}

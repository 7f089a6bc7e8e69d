//! The exported functions through which the BLAS and LAPACK routines that `blas.js` has redirected reach this crate.
//!
//! Devices vote on results, so whether a call is taken over depends only on the wheel and on the call's own arguments:
//! never on earlier calls, on free memory or on SIMD.

use core::ffi::{CStr, c_char};
use core::mem::MaybeUninit;
use core::ptr::null_mut;

use crate::abi::{self, Global};
use crate::fortran::{Arguments, ROUTINES, Reader, Routine};
use crate::probe::{self, Original};
use crate::updates::{WORKSPACE, WORKSPACE_BYTES};

/// A redirected routine of one library.
#[repr(C)]
struct Site {
    /// The redirected routine stores its arguments here, and then calls [`blas_call`].
    arguments: Arguments,
    routine: &'static Routine,
    precision: u8,
    original: Original,
    /// One bit per combination of options.
    probed: u32,
    agreed: u32,
}

/// An original may call other redirected routines, which must not start a probe in the same memory.
static IS_PROBING: Global<bool> = Global::new(false);
/// For tests: the calls that were taken over, the probes that agreed, and those that did not.
static COUNTS: [Global<u32>; 3] = [const { Global::new(0) }; 3];

fn count(which: usize) {
    COUNTS[which].0.update(|it| it.wrapping_add(1));
}

#[unsafe(no_mangle)]
extern "C" fn blas_count(which: usize) -> u32 {
    COUNTS.get(which).map_or(0, |it| it.0.get())
}

unsafe fn named(name: *const c_char) -> Option<(u8, &'static Routine)> {
    let (&precision, rest) = CStr::from_ptr(name).to_bytes().split_first()?;
    let (_, routines) = ROUTINES.iter().find(|it| it.0 == precision)?;
    Some((
        precision,
        routines.iter().find(|it| it.name.as_bytes() == rest)?,
    ))
}

/// The number of arguments of a routine such as `dgemm`, or zero if this crate does not have it.
#[unsafe(no_mangle)]
unsafe extern "C" fn blas_argument_count(name: *const c_char) -> usize {
    named(name).map_or(0, |(_, it)| it.options.len() + it.sizes + it.operands.len())
}

/// Prepares calls of a routine that this crate has. `None` means that memory is exhausted.
#[unsafe(no_mangle)]
unsafe extern "C" fn blas_site(name: *const c_char, original: Original) -> Option<&'static Site> {
    let (precision, routine) = named(name)?;
    if WORKSPACE.0.get().is_null() {
        WORKSPACE
            .0
            .set(abi::malloc(WORKSPACE_BYTES + probe::MEMORY_BYTES).cast());
    }
    WORKSPACE.0.get().as_ref()?;
    let site = abi::malloc(size_of::<Site>())
        .cast::<MaybeUninit<Site>>()
        .as_mut()?;
    Some(site.write(Site {
        arguments: [null_mut(); _],
        routine,
        precision,
        original,
        probed: 0,
        agreed: 0,
    }))
}

/// Runs a call, with this crate's routine if that is verified and worthwhile, and otherwise with the original.
#[unsafe(no_mangle)]
unsafe extern "C" fn blas_call(site: *mut Site) {
    let Site {
        routine, original, ..
    } = *site;
    let sizes = (&raw const (*site).arguments)
        .cast::<*const i32>()
        .add(routine.options.len());
    let work = (0..routine.sizes).fold(1.0, |work, index| {
        work * f64::from((**sizes.add(index)).max(0))
    });
    if work < f64::from(routine.min_work) || IS_PROBING.0.get() {
        return original(&raw const (*site).arguments);
    }
    // A probe may reach this site again, and overwrite them.
    let arguments = (*site).arguments;
    if is_verified(site, &arguments) == Some(true)
        && (routine.run)(Reader::new(&arguments)).is_some()
    {
        count(0);
    } else {
        original(&arguments);
    }
}

/// Probes the routine on the first call with these options. `None` if they are invalid.
#[inline(never)]
unsafe fn is_verified(site: *mut Site, arguments: &Arguments) -> Option<bool> {
    let Site {
        routine,
        precision,
        original,
        ..
    } = *site;
    let (mut reader, mut combination) = (Reader::new(arguments), 0);
    for letters in routine.options {
        let letter = reader.option()?;
        combination = combination * letters.len() + letters.iter().position(|&it| it == letter)?;
    }
    let bit = 1 << combination;
    if (*site).probed & bit == 0 {
        let agrees = if matches!(precision, b's' | b'c') {
            probe::agrees::<f32>
        } else {
            probe::agrees::<f64>
        };
        let memory = WORKSPACE.0.get().add(WORKSPACE_BYTES);
        IS_PROBING.0.set(true);
        let has_agreed = agrees(
            routine,
            matches!(precision, b'c' | b'z'),
            original,
            arguments,
            memory,
        );
        IS_PROBING.0.set(false);
        (*site).probed |= bit;
        (*site).agreed |= if has_agreed { bit } else { 0 };
        count(if has_agreed { 1 } else { 2 });
    }
    Some((*site).agreed & bit != 0)
}

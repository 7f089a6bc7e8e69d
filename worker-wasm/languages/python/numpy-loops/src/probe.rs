//! Comparison of one of this crate's BLAS routines with the function that it is meant to replace.
//!
//! The inputs are constants, so every device reaches the same verdict.

use core::array::from_fn;
use core::slice;

use crate::fortran::{Arguments, MAX_ARGUMENTS, Reader, Routine};
use crate::number::Number;

/// Calls a wheel's own routine with as many of the arguments as it takes.
pub(crate) type Original = unsafe extern "C" fn(*const Arguments);

/// Distinct, and larger than what the recursive routines leave unsplit.
const SIZES: [i32; 3] = [19, 18, 17];
const LEADING: usize = 21;
const ELEMENTS: usize = LEADING * 20;
/// Each argument is as large as a matrix, in case the original routine reads it as one.
const ARGUMENT_BYTES: usize = ELEMENTS * 16;
pub(crate) const MEMORY_BYTES: usize = 2 * MAX_ARGUMENTS * ARGUMENT_BYTES;

/// Whether both give the same results apart from rounding, with the options of `call`. `R` is the routine's real type.
#[inline(never)]
pub(crate) unsafe fn agrees<R: Number>(
    routine: &Routine,
    is_complex: bool,
    original: Original,
    call: &Arguments,
    memory: *mut u8,
) -> bool {
    memory.write_bytes(0, MEMORY_BYTES);
    let [theirs, ours]: [Arguments; 2] = from_fn(|side| {
        from_fn(|index| memory.add((side * MAX_ARGUMENTS + index) * ARGUMENT_BYTES))
    });
    let parts = 1 + usize::from(is_complex);
    fill::<R>(routine, parts, call, &theirs);
    ours[0].copy_from_nonoverlapping(theirs[0], MEMORY_BYTES / 2);
    original(&theirs);
    let tolerance = if size_of::<R>() == size_of::<f32>() {
        1e-4
    } else {
        1e-12
    };
    let mut pairs = theirs
        .iter()
        .zip(&ours)
        .skip(routine.options.len() + routine.sizes)
        .zip(routine.operands);
    (routine.run)(Reader::new(&ours)).is_some()
        && pairs.all(|((&theirs, &ours), kind)| {
            if matches!(kind, b'A' | b'G') {
                let numbers =
                    |it: *mut u8| slice::from_raw_parts(it.cast::<R>(), parts * ELEMENTS).iter();
                numbers(theirs).zip(numbers(ours)).all(|(&theirs, &ours)| {
                    theirs.plus(ours.negated()).magnitude() <= tolerance * (1.0 + ours.magnitude())
                })
            } else {
                let words = |it: *mut u8| slice::from_raw_parts(it.cast::<i32>(), LEADING).iter();
                words(theirs).eq(words(ours))
            }
        })
}

unsafe fn fill<R: Number>(
    routine: &Routine,
    parts: usize,
    call: &Arguments,
    arguments: &Arguments,
) {
    let mut state = 1_u32;
    let mut random = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        f64::from(state as i32) / f64::from(i32::MAX) / 4.0
    };
    let mut arguments = arguments.iter().copied();
    for (&letter, argument) in call.iter().take(routine.options.len()).zip(&mut arguments) {
        *argument = *letter;
    }
    for (&size, argument) in SIZES.iter().take(routine.sizes).zip(&mut arguments) {
        *argument.cast() = size;
    }
    for (&kind, argument) in routine.operands.iter().zip(arguments) {
        let (integers, numbers) = (argument.cast::<i32>(), argument.cast::<R>());
        match kind {
            b'l' => *integers = LEADING as i32,
            b'i' => *integers = 2,
            b'o' => *integers = -1,
            b'P' => (0..SIZES[0])
                .for_each(|row| *integers.add(row as usize) = 1 + (row + 7).min(SIZES[0] - 1)),
            b's' | b'r' => (0..parts).for_each(|part| *numbers.add(part) = R::real(0.5 + random())),
            _ => {
                (0..parts * ELEMENTS).for_each(|index| *numbers.add(index) = R::real(random()));
                // A dominant element in each column keeps the problem well conditioned, and positive definite.
                for column in 0..ELEMENTS / LEADING {
                    let row = if kind == b'G' && column < 16 {
                        column ^ 1
                    } else {
                        column
                    };
                    *numbers.add(parts * (column * LEADING + row)) = R::real(4.0 + random());
                }
            }
        }
    }
}

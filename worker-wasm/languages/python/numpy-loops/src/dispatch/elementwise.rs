//! Calls of elementwise ufuncs with one or two inputs.

use core::ptr::null_mut;

use super::operand::{Operand, Output};
use super::plan::{Plan, Request};
use super::{MAX_ELEMENTS, MAX_ROWS};
use crate::abi::flag::{WARNS_ON_WRITE, WRITEABLE};
use crate::abi::{Array, Object, Ufunc};
use crate::macros::new_reference;

/// The most axes of a result that needs broadcasting.
const MAX_RANK: usize = 3;

/// If `is_in_place`, the first input is also the output.
#[inline(always)]
pub(super) unsafe fn call<const INPUTS: usize>(
    ufunc: &Ufunc,
    objects: [*mut Object; INPUTS],
    is_in_place: bool,
) -> Option<*mut Object> {
    let mut a = Operand::of(objects[0])?;
    // With one input, `b` only repeats `a`, and the loop does not get it.
    let mut b = Operand::of(objects[INPUTS - 1])?;
    let plan = Plan::find(ufunc, Request::Call(a.kind, b.kind))?;
    if is_in_place && !can_overwrite(objects[0].cast(), &mut a, &mut b, &plan) {
        return None;
    }
    a.convert(plan.input)?;
    if INPUTS == 2 {
        b.convert(plan.input)?;
    }
    // NumPy's iterator takes a matrix that needs a cast, with strides of its own.
    let is_iterated = |it: &Operand<'_>| it.is_copy && it.shape.len() > 1;
    if !plan.ignores_strides && (is_iterated(&a) || is_iterated(&b)) {
        return None;
    }

    let (shape, size) = match a.shape {
        [] => (b.shape, b.size),
        _ => (a.shape, a.size),
    };
    // `==` on slices would call `memcmp` in another module.
    let has_that_shape = b.shape.is_empty() || b.shape.iter().eq(shape);
    let (Some(a_step), Some(b_step), true) = (a.step(), b.step(), has_that_shape) else {
        let is_possible = INPUTS == 2 && plan.ignores_strides && !is_in_place;
        return is_possible.then(|| broadcast(ufunc, &plan, &mut a, &mut b))?;
    };
    let output = match is_in_place {
        true => Some(Output::of(plan.output, new_reference(objects[0]))),
        false => Output::new(plan.output, shape),
    };
    let Some(mut output) = output else {
        return Some(null_mut());
    };
    let mut places = [a.data(), b.data(), null_mut()];
    let mut steps = [a_step, b_step, 0];
    places[INPUTS] = output.data();
    steps[INPUTS] = plan.output.bytes() as isize;
    let has_failed = plan.fails(ufunc.name, || plan.run(&places, &[size], &steps));
    Some(output.finish(has_failed))
}

/// Whether the loop can write its result over `a`, which is `array` if it has a shape, without changing `b`.
unsafe fn can_overwrite(
    array: *const Array,
    a: &mut Operand<'_>,
    b: &mut Operand<'_>,
    plan: &Plan,
) -> bool {
    let end = |it: &mut Operand<'_>| it.data().add(it.size * it.kind.bytes());
    !a.shape.is_empty()
        && (*array).flags & (WRITEABLE | WARNS_ON_WRITE) == WRITEABLE
        && (a.kind, a.kind) == (plan.input, plan.output)
        && a.step() == Some(a.kind.bytes() as isize)
        && b.is_dense
        && (b.data() >= end(a) || a.data() >= end(b))
}

/// Calls the loop for each row of the result.
#[inline(never)]
unsafe fn broadcast(
    ufunc: &Ufunc,
    plan: &Plan,
    a: &mut Operand<'_>,
    b: &mut Operand<'_>,
) -> Option<*mut Object> {
    let mut shape = [1; MAX_RANK];
    let (a_strides, b_strides) = (strides_in(&mut shape, a)?, strides_in(&mut shape, b)?);
    let [planes, rows, columns] = shape;
    if planes * rows > MAX_ROWS || planes * rows * columns > MAX_ELEMENTS {
        return None;
    }
    let rank = a.shape.len().max(b.shape.len());
    let Some(mut output) = Output::new(plan.output, &shape[MAX_RANK - rank..]) else {
        return Some(null_mut());
    };
    let steps = [a_strides[2], b_strides[2], plan.output.bytes() as isize];
    let mut target = output.data();
    let has_failed = plan.fails(ufunc.name, || {
        for plane in 0..planes as isize {
            for row in 0..rows as isize {
                let offset = |strides: [isize; MAX_RANK]| plane * strides[0] + row * strides[1];
                let a_row = a.data().offset(offset(a_strides));
                let b_row = b.data().offset(offset(b_strides));
                plan.run(&[a_row, b_row, target], &[columns], &steps);
                target = target.add(columns * plan.output.bytes());
            }
        }
    });
    Some(output.finish(has_failed))
}

/// Extends `shape` by an operand's, and returns the operand's strides in it.
///
/// NumPy orders the result's axes by the strides of the inputs. Only if these fall from axis to axis is that C order.
fn strides_in(shape: &mut [usize; MAX_RANK], operand: &Operand<'_>) -> Option<[isize; MAX_RANK]> {
    let first_axis = MAX_RANK.checked_sub(operand.shape.len())?;
    let mut strides = [0; MAX_RANK];
    let (mut dense_stride, mut inner_stride) = (operand.kind.bytes() as isize, 0);
    let axes = operand.shape.iter().zip(operand.strides).enumerate();
    for (axis, (&length, &stride)) in axes.rev().filter(|(_, (length, _))| **length > 1) {
        let at = first_axis + axis;
        if stride <= inner_stride || ![1, length].contains(&shape[at]) {
            return None;
        }
        shape[at] = length;
        strides[at] = if operand.is_copy {
            dense_stride
        } else {
            stride
        };
        (dense_stride, inner_stride) = (dense_stride * length as isize, stride);
    }
    Some(strides)
}

//! Products of vectors and matrices.

use core::ptr::null_mut;

use super::operand::{Operand, Output};
use super::plan::{Plan, Request};
use crate::abi::{Object, Ufunc};

/// The length and the stride of an axis.
type Axis = (usize, isize);

/// The loop gets this length and stride for the axis that a vector lacks.
const ABSENT: Axis = (1, 0);

pub(super) unsafe fn call(ufunc: &Ufunc, a: *mut Object, b: *mut Object) -> Option<*mut Object> {
    let (mut a, mut b) = (Operand::of(a)?, Operand::of(b)?);
    let (rows, a_terms) = match a.shape.len() {
        1 => (ABSENT, axis(&a, 0)),
        2 => (axis(&a, 0), axis(&a, 1)),
        _ => return None,
    };
    let (b_terms, columns) = match b.shape.len() {
        1 => (axis(&b, 0), ABSENT),
        2 => (axis(&b, 0), axis(&b, 1)),
        _ => return None,
    };
    let plan = Plan::find(ufunc, Request::Call(a.kind, b.kind))?;
    if a_terms.0 != b_terms.0 || (a.kind, b.kind) != (plan.input, plan.input) {
        return None;
    }
    let shape = [rows.0, columns.0];
    let Some(mut output) = Output::new(plan.output, &shape[2 - a.shape.len()..b.shape.len()])
    else {
        return Some(null_mut());
    };
    let bytes = plan.output.bytes();
    let [output_rows, output_columns] = [(rows.0, columns.0 * bytes), (columns.0, bytes)]
        .map(|(length, stride)| axis_of(length, stride as isize));
    let core = [rows, a_terms, b_terms, columns, output_rows, output_columns];
    // The first size and the first three steps are those of a stack of products.
    let mut steps = [0; 9];
    steps[3..].copy_from_slice(&core.map(|(_, stride)| stride));
    let sizes = [1, rows.0, a_terms.0, columns.0];
    let places = [a.data(), b.data(), output.data()];
    let has_failed = plan.fails(ufunc.name, || plan.run(&places, &sizes, &steps));
    Some(output.finish(has_failed))
}

fn axis(operand: &Operand<'_>, at: usize) -> Axis {
    axis_of(operand.shape[at], operand.strides[at])
}

/// NumPy passes no stride for an axis of length 1.
fn axis_of(length: usize, stride: isize) -> Axis {
    if length == 1 {
        ABSENT
    } else {
        (length, stride)
    }
}

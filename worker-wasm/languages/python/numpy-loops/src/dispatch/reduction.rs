//! Sums, products, extremes, `any` and `all`, of a whole array or along one axis.

use core::ptr::{self, null_mut};
use core::slice;

use super::operand::{Kind, Operand, Output};
use super::plan::{Plan, Request};
use super::{MAX_ROWS, numpy};
use crate::abi::{self, Object, Ufunc};
use crate::macros::{items, small_integer};
use crate::python::none;

const MAX_RANK: usize = 4;
/// The number of parameters of `ufunc.reduce`.
const PARAMETERS: usize = 7;

/// The arguments of `ufunc.reduce`, if all others have their defaults.
struct Arguments {
    array: *mut Object,
    /// `None` for all axes.
    axis: Option<i32>,
    dtype: Option<Kind>,
    keeps_axes: bool,
}

impl Arguments {
    unsafe fn parse(first: *const *mut Object, count: usize, names: *mut Object) -> Option<Self> {
        let (yes, no) = (&raw mut abi::_Py_TrueStruct, &raw mut abi::_Py_FalseStruct);
        let no_value = numpy().no_value;
        let mut values = [null_mut(), null_mut(), none(), none(), no, no_value, yes];
        let positional = values.get_mut(..count).filter(|it| !it.is_empty())?;
        for (value, &given) in positional
            .iter_mut()
            .zip(slice::from_raw_parts(first, count))
        {
            *value = given;
        }
        for (index, &name) in items(names).iter().enumerate() {
            let is_named = |&at: &usize| items(numpy().reduce_parameters)[at] == name;
            values[(count..PARAMETERS).find(is_named)?] = *first.add(count + index);
        }
        let [array, axis, dtype, out, keeps_axes, initial, mask] = values;
        if (out, initial, mask) != (none(), no_value, yes) || ![yes, no].contains(&keeps_axes) {
            return None;
        }
        Some(Self {
            array,
            axis: match axis {
                _ if axis.is_null() => Some(0),
                _ if axis == none() => None,
                _ => Some(small_integer(axis)?),
            },
            dtype: match dtype == none() {
                true => None,
                false => Some(Kind::find(|it| {
                    ptr::eq(it, dtype.cast()) || it.scalar_type == dtype.cast()
                })?),
            },
            keeps_axes: keeps_axes == yes,
        })
    }
}

pub(super) unsafe fn call(
    ufunc: &Ufunc,
    first: *const *mut Object,
    count: usize,
    names: *mut Object,
) -> Option<*mut Object> {
    let arguments = Arguments::parse(first, count, names)?;
    let mut operand = Operand::of(arguments.array)?;
    let rank = operand.shape.len();
    if !(1..=MAX_RANK).contains(&rank) || operand.step()? <= 0 {
        return None;
    }
    let axes = match arguments.axis {
        None => 0..rank,
        Some(axis) => {
            let from_start = axis + if axis < 0 { rank as i32 } else { 0 };
            let axis = usize::try_from(from_start).ok().filter(|&it| it < rank)?;
            axis..axis + 1
        }
    };
    let plan = plan_for(ufunc, operand.kind, arguments.dtype)?;
    // Only booleans are cast. NumPy casts in pieces, which can change the rounding of other sums.
    if ![plan.input, Kind::Bool].contains(&operand.kind) {
        return None;
    }
    let product = |lengths: &[usize]| lengths.iter().product::<usize>();
    let [blocks, length, width] =
        [0..axes.start, axes.clone(), axes.end..rank].map(|range| product(&operand.shape[range]));
    if blocks * if width == 1 { 1 } else { length } > MAX_ROWS {
        return None;
    }
    operand.convert(plan.input)?;
    let step = operand.step()?;

    let (mut shape, mut kept) = ([0; MAX_RANK], 0);
    for (axis, &length) in operand.shape.iter().enumerate() {
        let is_reduced = axes.contains(&axis);
        if !is_reduced || arguments.keeps_axes {
            shape[kept] = if is_reduced { 1 } else { length };
            kept += 1;
        }
    }
    let Some(mut output) = Output::new(plan.output, &shape[..kept]) else {
        return Some(null_mut());
    };
    let (elements, totals) = (operand.data(), output.data());
    let has_failed = plan.fails(c"reduce".as_ptr(), || {
        for block in 0..blocks {
            let elements = elements.add(block * length * width * step as usize);
            let totals = totals.add(block * width * plan.output.bytes());
            reduce_block(&plan, elements, step, [length, width], totals);
        }
    });
    Some(output.finish(has_failed))
}

/// Without a `dtype`, NumPy keeps the operand's, except that it adds and multiplies booleans as default integers.
unsafe fn plan_for(ufunc: &Ufunc, operand: Kind, dtype: Option<Kind>) -> Option<Plan> {
    let name = core::ffi::CStr::from_ptr(ufunc.name);
    let counts = || operand == Kind::Bool && (name == c"add" || name == c"multiply");
    let kind = dtype.unwrap_or_else(|| if counts() { Kind::Long } else { operand });
    Plan::find(ufunc, Request::Reduction(kind))
}

/// Reduces `length` rows of `width` elements to one such row.
unsafe fn reduce_block(
    plan: &Plan,
    elements: *mut u8,
    step: isize,
    [length, width]: [usize; 2],
    totals: *mut u8,
) {
    let (kind, bytes) = (plan.output, plan.output.bytes());
    for column in 0..width {
        let total = totals.add(column * bytes);
        match plan.identity {
            Some(identity) => kind.write(total, kind.bits_of(identity.into())),
            None => kind.copy(elements.add(column * step as usize), total),
        }
    }
    let rows = usize::from(plan.identity.is_none())..length;
    let row = |index: usize| elements.add(index * width * step as usize);
    if width > 1 {
        let steps = [bytes as isize, step, bytes as isize];
        rows.for_each(|index| plan.run(&[totals, row(index), totals], &[width], &steps));
    } else if !rows.is_empty() {
        // A loop recognises these steps as a reduction, and adds floats pairwise.
        plan.run(
            &[totals, row(rows.start), totals],
            &[rows.len()],
            &[0, step, 0],
        );
    }
}

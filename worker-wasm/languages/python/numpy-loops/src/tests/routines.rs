//! Every BLAS and LAPACK routine, with every option and precision, against the equation that defines it.

use std::ptr::null_mut;

use super::numbers;
use crate::fortran::{ROUTINES, Reader, Routine};
use crate::updates::{WORKSPACE, WORKSPACE_BYTES};

/// Unused rows below each column, which no routine may change.
const PADDING: usize = 2;
const SENTINEL: f64 = 77.0;

/// A complex matrix by columns. A number is a 1 x 1 matrix, and a vector with an increment is a row.
#[derive(Clone)]
struct Dense {
    rows: usize,
    columns: usize,
    values: Vec<[f64; 2]>,
}

fn dense(rows: usize, columns: usize, mut value: impl FnMut(usize, usize) -> [f64; 2]) -> Dense {
    let values = (0..rows * columns)
        .map(|at| value(at % rows, at / rows))
        .collect();
    Dense {
        rows,
        columns,
        values,
    }
}

fn multiply_add([a, b]: [f64; 2], [c, d]: [f64; 2], sum: [f64; 2]) -> [f64; 2] {
    [sum[0] + a * c - b * d, sum[1] + a * d + b * c]
}

impl Dense {
    fn at(&self, row: usize, column: usize) -> [f64; 2] {
        self.values[column * self.rows + row]
    }

    fn op(&self, option: u8) -> Self {
        let sign = if option == b'C' { -1.0 } else { 1.0 };
        match option {
            b'N' => self.clone(),
            _ => dense(self.columns, self.rows, |i, j| {
                [self.at(j, i)[0], sign * self.at(j, i)[1]]
            }),
        }
    }

    fn times(&self, other: &Self) -> Self {
        let terms = 0..self.columns.min(other.rows);
        dense(self.rows, other.columns, |i, j| {
            terms.clone().fold([0.0; 2], |sum, k| {
                multiply_add(self.at(i, k), other.at(k, j), sum)
            })
        })
    }

    fn scaled(&self, factor: &Self) -> Self {
        dense(self.rows, self.columns, |_, _| [0.0; 2]).plus(factor, self)
    }

    fn plus(&self, factor: &Self, other: &Self) -> Self {
        dense(self.rows, self.columns, |i, j| {
            multiply_add(factor.at(0, 0), other.at(i, j), self.at(i, j))
        })
    }

    fn triangle(&self, part: u8, diagonal: u8) -> Self {
        dense(self.rows, self.columns, |i, j| match i == j {
            true if diagonal == b'U' => [1.0, 0.0],
            false if (i > j) != (part == b'L') => [0.0; 2],
            _ => self.at(i, j),
        })
    }

    /// Keeps one triangle with a real diagonal, and takes the rest from `other`.
    fn beside(&self, part: u8, other: &Self) -> Self {
        dense(self.rows, self.columns, |i, j| match i == j {
            true => [self.at(i, j)[0], 0.0],
            false if (i > j) == (part == b'L') => self.at(i, j),
            false => other.at(i, j),
        })
    }

    fn with_swaps_undone(&self, pivots: &[i32]) -> Self {
        let mut order = Vec::from_iter(0..self.rows);
        for (row, pivot) in pivots
            .iter()
            .enumerate()
            .take(self.rows.min(self.columns))
            .rev()
        {
            order.swap(row, *pivot as usize - 1);
        }
        dense(self.rows, self.columns, |i, j| self.at(order[i], j))
    }

    fn product_of_factors(&self, pivots: &[i32]) -> Self {
        self.triangle(b'L', b'U')
            .times(&self.triangle(b'U', b'N'))
            .with_swaps_undone(pivots)
    }
}

struct Call<'a> {
    precision: u8,
    routine: &'a Routine,
    options: Vec<u8>,
    sizes: [usize; 3],
}

impl Call<'_> {
    fn parts(&self) -> usize {
        if matches!(self.precision, b'c' | b'z') {
            2
        } else {
            1
        }
    }

    fn is_single(&self) -> bool {
        matches!(self.precision, b's' | b'c')
    }

    /// Calls the routine with these numbers and matrices, and returns the last one as it is afterwards.
    fn run(&self, operands: &[&Dense], pivots: &mut [i32]) -> Dense {
        let parts = self.parts();
        let flat = |it: &&Dense| {
            let padded = dense(it.rows + PADDING, it.columns, |i, j| {
                if i < it.rows {
                    it.at(i, j)
                } else {
                    [SENTINEL; 2]
                }
            });
            Vec::from_iter(
                padded
                    .values
                    .into_iter()
                    .flat_map(|it| it.into_iter().take(parts)),
            )
        };
        let mut doubles = Vec::from_iter(operands.iter().map(flat));
        let mut singles = Vec::from_iter(
            doubles
                .iter()
                .map(|it| Vec::from_iter(it.iter().map(|it| *it as f32))),
        );
        let leading = Vec::from_iter(operands.iter().map(|it| (it.rows + PADDING) as i32));
        let (sizes, mut status, mut used) = (self.sizes.map(|it| it as i32), 0_i32, 0);
        let address = |it: &i32| std::ptr::from_ref(it).cast_mut().cast();
        let mut arguments = Vec::from_iter(
            self.options
                .iter()
                .map(|it| std::ptr::from_ref(it).cast_mut()),
        );
        arguments.extend(sizes[..self.routine.sizes].iter().map(address));
        for kind in self.routine.operands {
            used += usize::from(b"srAG".contains(kind));
            arguments.push(match kind {
                b'l' | b'i' => address(&leading[used - 1]),
                b'P' => pivots.as_mut_ptr().cast(),
                b'o' => (&raw mut status).cast(),
                _ if self.is_single() => singles[used - 1].as_mut_ptr().cast(),
                _ => doubles[used - 1].as_mut_ptr().cast(),
            });
        }
        let arguments = std::array::from_fn(|at| arguments.get(at).copied().unwrap_or(null_mut()));
        assert_eq!(
            unsafe { (self.routine.run)(Reader::new(&arguments)) },
            Some(())
        );
        assert_eq!(status, 0);
        let Dense { rows, columns, .. } = *operands[used - 1];
        let read = |i: usize, j: usize, part: usize| match (j * (rows + PADDING) + i) * parts + part
        {
            _ if part == parts => 0.0,
            at if self.is_single() => singles[used - 1][at].into(),
            at => doubles[used - 1][at],
        };
        assert!((0..columns).all(|j| read(rows, j, 0) == SENTINEL));
        dense(rows, columns, |i, j| [read(i, j, 0), read(i, j, 1)])
    }

    /// Returns the two sides of the routine's equation.
    fn sides(&self) -> [Dense; 2] {
        let ([m, n, k], option, mut next) = (self.sizes, &self.options, numbers());
        let mut any = |rows, columns| {
            dense(rows, columns, |_, _| {
                [next(), next() * (self.parts() - 1) as f64]
            })
        };
        let number = |value| dense(1, 1, |_, _| [value, 0.0]);
        let size = if option.first() == Some(&b'R') { n } else { m };
        // Well-conditioned, also with a unit diagonal.
        let square = dense(size, size, |i, j| [2.0 * f64::from(i == j), 0.0])
            .plus(&number(1.0 / size as f64), &any(size, size));
        let (alpha, beta, c) = (any(1, 1), any(1, 1), any(m, n));
        let mut pivots = Vec::from_iter((0..m).map(|it| (it + it * 7 % (m - it) + 1) as i32));
        let run = |operands: &[&Dense]| self.run(operands, &mut []);
        let adjoint = |option| if option == b'N' { b'N' } else { b'C' };
        match self.routine.name {
            name @ ("gemv" | "symv" | "hemv") => {
                let (a, whole) = match name {
                    "gemv" => (&c, c.op(option[0])),
                    _ => (&square, square.beside(option[0], &square.op(b'C'))),
                };
                let (x, y) = (any(1, whole.columns), any(1, whole.rows));
                [
                    run(&[&alpha, a, &x, &beta, &y]),
                    y.scaled(&beta).plus(&alpha, &x.times(&whole.op(b'T'))),
                ]
            }
            "ger" | "gerc" => {
                let (x, y) = (any(m, 1), any(n, 1));
                [
                    run(&[&alpha, &x.op(b'T'), &y.op(b'T'), &c]),
                    c.plus(&alpha, &x.times(&y.op(b'C'))),
                ]
            }
            "gemm" => {
                let (a, b) = (any(m, k), any(k, n));
                [
                    run(&[&alpha, &a.op(option[0]), &b.op(option[1]), &beta, &c]),
                    c.scaled(&beta).plus(&alpha, &a.times(&b)),
                ]
            }
            "syrk" | "herk" => {
                let (alpha, beta) = (number(0.5), number(-3.0));
                let sum = square.scaled(&beta).plus(&alpha, &c.times(&c.op(b'C')));
                [
                    run(&[&alpha, &c.op(adjoint(option[1])), &beta, &square]),
                    sum.beside(option[0], &square),
                ]
            }
            "syr2k" | "her2k" => {
                let (b, beta) = (any(m, n), number(-3.0));
                let half = c.times(&b.op(b'C'));
                let sum = square
                    .scaled(&beta)
                    .plus(&alpha, &half)
                    .plus(&alpha.op(b'C'), &half.op(b'C'));
                let [a, b] = [c, b].map(|it| it.op(adjoint(option[1])));
                [
                    run(&[&alpha, &a, &b, &beta, &square]),
                    sum.beside(option[0], &square),
                ]
            }
            name @ ("trmm" | "trsm") => {
                let a = square.triangle(option[1], option[3]).op(option[2]);
                let apply = |it: &Dense| {
                    if option[0] == b'L' {
                        a.times(it)
                    } else {
                        it.times(&a)
                    }
                };
                let (result, scaled) = (run(&[&alpha, &square, &c]), c.scaled(&alpha));
                if name == "trmm" {
                    [result, apply(&scaled)]
                } else {
                    [apply(&result), scaled]
                }
            }
            "getrf" => [self.run(&[&c], &mut pivots).product_of_factors(&pivots), c],
            "getrs" => [
                square
                    .product_of_factors(&pivots)
                    .op(option[0])
                    .times(&self.run(&[&square, &c], &mut pivots)),
                c,
            ],
            "gesv" => {
                let a = square.with_swaps_undone(&pivots);
                [a.times(&self.run(&[&a, &c], &mut pivots)), c]
            }
            "potrf" => {
                let factor = run(&[&square.beside(option[0], &square)]).triangle(option[0], b'N');
                let lower = factor.op(if option[0] == b'L' { b'N' } else { b'C' });
                [
                    lower.times(&lower.op(b'C')),
                    square.beside(option[0], &square.op(b'C')),
                ]
            }
            "trtrs" => [
                square
                    .triangle(option[0], option[2])
                    .op(option[1])
                    .times(&run(&[&square, &c])),
                c,
            ],
            name => panic!("{name} has no reference"),
        }
    }
}

// One test, because the workspace is a global.
#[test]
fn routines_satisfy_their_equations() {
    WORKSPACE.0.set(
        vec![0_u128; WORKSPACE_BYTES.div_ceil(16)]
            .leak()
            .as_mut_ptr()
            .cast(),
    );
    for (precision, routine) in ROUTINES
        .iter()
        .flat_map(|(precision, all)| all.iter().map(|it| (*precision, it)))
    {
        let combinations: usize = routine.options.iter().map(|it| it.len()).product();
        for number in 0..combinations {
            let options = routine.options.iter().scan(number, |rest, letters| {
                Some(letters[std::mem::replace(rest, *rest / letters.len()) % letters.len()])
            });
            // Beyond the leaves of the recursions, and beyond a block's rows and terms.
            for sizes in [[1, 1, 1], [5, 37, 3], [19, 18, 17], [67, 3, 259]] {
                let call = Call {
                    precision,
                    routine,
                    options: options.clone().collect(),
                    sizes,
                };
                let tolerance = if call.is_single() { 1e-4 } else { 1e-12 };
                let [ours, expected] = call.sides().map(|it| it.values.into_flattened());
                let is_close = ours
                    .iter()
                    .zip(&expected)
                    .all(|(a, b)| (a - b).abs() < tolerance);
                let (letter, options) = (char::from(precision), call.options.escape_ascii());
                assert!(
                    is_close && ours.len() == expected.len(),
                    "{letter}{} {options} {sizes:?}",
                    routine.name
                );
            }
        }
    }
}

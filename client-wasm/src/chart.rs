//! The geometry of charts: scales, lines and grids of cells, as SVG paths.

use std::fmt::Write;

use crate::format;

/// The range of an axis.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Scale {
    pub low: f64,
    pub high: f64,
}

impl Scale {
    /// Returns the range of the finite values, if there are any.
    pub fn of(values: impl IntoIterator<Item = f64>) -> Option<Self> {
        let points = values
            .into_iter()
            .filter(|it| it.is_finite())
            .map(|it| Self { low: it, high: it });
        points.reduce(|all, it| Self {
            low: all.low.min(it.low),
            high: all.high.max(it.high),
        })
    }

    /// Widens the range so that its ends and its middle are round numbers.
    pub fn rounded(self) -> Self {
        let spread = if self.high > self.low {
            self.high - self.low
        } else {
            self.high.abs().max(4.0)
        };
        let step = 10f64.powi((spread / 4.0).log10().floor() as i32);
        let low = (self.low / step).floor();
        let half = ((self.high / step - low) / 2.0).ceil().max(1.0);
        let rounded = Self {
            low: low * step,
            high: (low + 2.0 * half) * step,
        };
        if (rounded.high - rounded.low).is_finite() {
            rounded
        } else {
            self
        }
    }

    /// Returns 0 for the low end and 1 for the high end. The halves keep the largest doubles from overflowing.
    pub fn position(self, value: f64) -> f64 {
        if self.high > self.low {
            (value / 2.0 - self.low / 2.0) / (self.high / 2.0 - self.low / 2.0)
        } else {
            0.5
        }
    }

    /// Labels the low end, the middle and the high end, with enough digits to tell them apart.
    pub fn labels(self) -> Vec<String> {
        let ratio = self.low.abs().max(self.high.abs()) / (self.high - self.low);
        let digits = 3 + (ratio.log10() as usize).min(12);
        [self.low, self.low / 2.0 + self.high / 2.0, self.high]
            .map(|it| format::significant(it, digits))
            .into()
    }
}

/// Draws a line through points in a square of 100 units. A value that is not finite leaves a gap.
pub fn line(points: &[[f64; 2]], [across, up]: [Scale; 2]) -> String {
    let mut path = String::new();
    for run in points.split(|[_, y]| !y.is_finite()) {
        for (at, &[x, y]) in run.iter().enumerate() {
            let (x, y) = (
                100.0 * across.position(x),
                100.0 - 100.0 * up.position(y).clamp(-10.0, 10.0),
            );
            // A segment without length shows a lone point. Writing to a string cannot fail.
            let _ = if at == 0 {
                write!(path, "M{x:.2} {y:.2}h0")
            } else {
                write!(path, "L{x:.2} {y:.2}")
            };
        }
    }
    path
}

/// A grid of unit squares, numbered row by row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cells {
    pub count: usize,
    /// At least 1.
    pub columns: usize,
}

impl Cells {
    pub const fn rows(self) -> usize {
        self.count.div_ceil(self.columns)
    }

    /// Adds a rectangle at the bottom left of a cell to `path`.
    pub fn draw(self, path: &mut String, cell: usize, [width, height]: [f64; 2]) {
        // Writing to a string cannot fail.
        let _ = write!(
            path,
            "M{} {}h{width}v-{height:.2}h-{width}z",
            cell % self.columns,
            cell / self.columns + 1
        );
    }

    /// Returns the cell at a position, which is given in parts of the width and the height.
    pub fn at(self, [x, y]: [f64; 2]) -> Option<usize> {
        let column = ((x * self.columns as f64) as usize).min(self.columns - 1);
        Some((y.min(1.0) * self.rows() as f64) as usize * self.columns + column)
            .filter(|it| *it < self.count)
    }

    /// Returns the cell that an arrow key selects; `None` for any other key.
    pub fn after_key(self, selected: Option<usize>, key: &str) -> Option<usize> {
        let step = match key {
            "ArrowLeft" => -1,
            "ArrowRight" => 1,
            "ArrowUp" => -(self.columns as isize),
            "ArrowDown" => self.columns as isize,
            _ => return None,
        };
        Some(selected.map_or(0, |cell| {
            cell.checked_add_signed(step)
                .filter(|it| *it < self.count)
                .unwrap_or(cell)
        }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn labels_are_round_and_distinct() {
        let labels = |values: [f64; 2]| Scale::of(values).unwrap().rounded().labels();
        assert_eq!(labels([3.0, 285.0]), ["0", "150", "300"]);
        assert_eq!(labels([2.500_12, 2.500_87]), ["2.5001", "2.5005", "2.5009"]);
        assert_eq!(labels([0.0, f64::NAN]), ["0", "1", "2"]);
        assert_eq!(labels([-1e308, 1e308]), ["-1e308", "0", "1e308"]);
    }

    #[test]
    fn missing_value_leaves_a_gap_in_a_line() {
        let points = [[0.0, 0.0], [1.0, f64::NAN], [2.0, 4.0], [4.0, 2.0]];
        assert_eq!(
            line(
                &points,
                [Scale {
                    low: 0.0,
                    high: 4.0
                }; 2]
            ),
            "M0.00 100.00h0M50.00 0.00h0L100.00 50.00"
        );
    }

    #[test]
    fn selection_stays_within_an_incomplete_grid() {
        let cells = Cells {
            count: 5,
            columns: 3,
        };
        assert_eq!(
            [cells.at([0.5, 0.9]), cells.at([0.9, 0.9])],
            [Some(4), None]
        );
        assert_eq!(
            [1, 2].map(|it| cells.after_key(Some(it), "ArrowDown")),
            [Some(4), Some(2)]
        );
    }
}

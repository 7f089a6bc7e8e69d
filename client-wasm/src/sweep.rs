//! A sweep: the parameters of a grid, and the numbers that a job has computed for its items.

use std::collections::BTreeMap;

use http_api::{AggregateObject, ResultLine};
use serde_json::value::RawValue;

use crate::chart::Cells;
use crate::format;
use crate::json;

/// The largest grid whose items the page downloads.
pub const MAX_ITEMS: u64 = 50_000;
const MAX_SERIES: usize = 30;
const MAX_LABEL_CHARS: usize = 40;
/// The name of the series of results that are plain numbers.
const PLAIN: &str = "result";

/// A parameter of a grid.
#[derive(Debug)]
pub struct Axis {
    pub name: String,
    pub values: Vec<Box<RawValue>>,
    /// The position in `values` of each item's value.
    positions: Vec<usize>,
}

impl Axis {
    /// Recovers the parameters from all items of a grid.
    pub fn all_of(items: &[Box<RawValue>]) -> Vec<Self> {
        let mut axes: Vec<(Self, BTreeMap<String, usize>)> = Vec::new();
        for fields in items.iter().filter_map(|it| json::object(it)) {
            for (column, (name, value)) in fields.0.into_iter().enumerate() {
                if column == axes.len() {
                    axes.push((
                        Self {
                            name,
                            values: Vec::new(),
                            positions: Vec::new(),
                        },
                        BTreeMap::new(),
                    ));
                }
                let (axis, known) = &mut axes[column];
                let position = known.entry(value.get().into()).or_insert_with(|| {
                    axis.values.push(value);
                    axis.values.len() - 1
                });
                axis.positions.push(*position);
            }
        }
        axes.into_iter().map(|(axis, _)| axis).collect()
    }

    /// Returns the `NAME=VALUES` that gives this parameter.
    pub fn definition(&self) -> String {
        format!(
            "{}=[{}]",
            self.name,
            Vec::from_iter(self.values.iter().map(|it| it.get())).join(",")
        )
    }

    pub fn label(&self, position: usize) -> String {
        json::preview(&json::plain(&self.values[position]), MAX_LABEL_CHARS)
    }
}

/// One numeric field of the results.
#[derive(Debug)]
pub struct Series {
    pub name: String,
    /// The value of each cell; NaN where there is none.
    pub values: Vec<f64>,
}

/// The results that a sweep has, which decide what can be said about the whole grid.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Coverage {
    /// The results of all items that did not fail.
    Whole,
    /// The results with the greatest values of this field.
    Top(String),
    /// The results with the least values of this field.
    Bottom(String),
    /// Any others, such as those of a cancelled job.
    Part,
}

/// The results of a grid in which one or two parameters vary.
#[derive(Debug)]
pub struct Sweep {
    pub across: Axis,
    /// The parameter of the rows, whose first value is at the bottom.
    pub up: Option<Axis>,
    pub series: Vec<Series>,
    pub coverage: Coverage,
}

impl Sweep {
    /// Starts a sweep without results; `None` if no parameter varies, or more than two do.
    pub fn new(mut axes: Vec<Axis>) -> Option<Self> {
        axes.retain(|it| it.values.len() > 1);
        let sweep = Self {
            across: axes.pop()?,
            up: axes.pop(),
            series: Vec::new(),
            coverage: Coverage::Whole,
        };
        axes.is_empty().then_some(sweep)
    }

    pub fn cells(&self) -> Cells {
        let columns = self.across.values.len();
        Cells {
            columns,
            count: columns * self.up.as_ref().map_or(1, |it| it.values.len()),
        }
    }

    /// Adds the numbers of a result. Fields that repeat a parameter are left out.
    pub fn add(&mut self, line: ResultLine) {
        let Some((cell, value)) = line.index.and_then(|it| self.cell_of(it)).zip(line.value) else {
            return;
        };
        let fields =
            json::object(&value).unwrap_or_else(|| AggregateObject(vec![(PLAIN.into(), value)]));
        for (name, value) in fields.0 {
            let is_parameter = self
                .up
                .iter()
                .chain([&self.across])
                .any(|it| it.name == name);
            let Some(number) = number(&value).filter(|_| !is_parameter) else {
                continue;
            };
            let position = self
                .series
                .iter()
                .position(|it| it.name == name)
                .unwrap_or(self.series.len());
            if position == self.series.len() && position < MAX_SERIES {
                self.series.push(Series {
                    name,
                    values: vec![f64::NAN; self.cells().count],
                });
            }
            if let Some(series) = self.series.get_mut(position) {
                series.values[cell] = number;
            }
        }
    }

    /// Names a cell's parameters and its value.
    pub fn describe(&self, series: &Series, cell: usize) -> String {
        let cells = self.cells();
        let row = self.up.as_ref().map(|it| {
            format!(
                "{} = {}, ",
                it.name,
                it.label(cells.rows() - 1 - cell / cells.columns)
            )
        });
        let value = match series.values[cell] {
            value if value.is_nan() => "no value".into(),
            value => format!(
                "{} = {}",
                json::preview(&series.name, MAX_LABEL_CHARS),
                format::significant(value, 10)
            ),
        };
        format!(
            "{}{} = {}: {value}",
            row.unwrap_or_default(),
            self.across.name,
            self.across.label(cell % cells.columns)
        )
    }

    /// Returns the position of the series by which a reducer ranks `field`. A plain number is ranked by itself.
    pub fn ranked(&self, field: &str) -> Option<usize> {
        let position = |name| self.series.iter().position(|it| it.name == name);
        position(field).or_else(|| position(PLAIN))
    }

    /// Describes the cells with the greatest and the least value of the whole grid, as far as they are known.
    pub fn extremes(&self, series: &Series) -> String {
        let [greatest, least] = [-1.0, 1.0].map(|sign| {
            let known = series.values.iter().enumerate().filter(|it| !it.1.is_nan());
            let best = known.min_by(|one, other| (sign * one.1).total_cmp(&(sign * other.1)));
            self.describe(series, best.map_or(0, |it| it.0))
        });
        let is_ranked = |field| {
            self.ranked(field)
                .is_some_and(|it| self.series[it].name == series.name)
        };
        match &self.coverage {
            Coverage::Whole => format!("Greatest at {greatest}. Least at {least}."),
            Coverage::Top(field) if is_ranked(field) => format!("Greatest at {greatest}."),
            Coverage::Bottom(field) if is_ranked(field) => format!("Least at {least}."),
            Coverage::Top(_) | Coverage::Bottom(_) | Coverage::Part => {
                let known = series.values.iter().filter(|it| !it.is_nan()).count();
                let [known, all] =
                    [known, series.values.len()].map(|it| format::grouped(it as u64));
                format!("The chart has {known} of the grid's {all} values.")
            }
        }
    }

    fn cell_of(&self, index: u64) -> Option<usize> {
        let index = usize::try_from(index).ok()?;
        let row = match &self.up {
            Some(up) => up.values.len() - 1 - up.positions.get(index)?,
            None => 0,
        };
        Some(row * self.across.values.len() + self.across.positions.get(index)?)
    }
}

fn number(value: &RawValue) -> Option<f64> {
    match value.get() {
        "true" => Some(1.0),
        "false" => Some(0.0),
        other => serde_json::from_str(other).ok(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::from_str;

    use super::*;

    fn axes(items: &str) -> Vec<Axis> {
        Axis::all_of(&from_str::<Vec<_>>(items).unwrap())
    }

    #[test]
    fn results_land_in_their_cells_and_constant_parameters_do_not_count() {
        let axes = axes(
            r#"[{"s":"a,b","k":0,"x":1},{"s":"a,b","k":0,"x":2},{"s":"7","k":0,"x":1},{"s":"7","k":0,"x":2}]"#,
        );
        assert_eq!(axes[0].definition(), r#"s=["a,b","7"]"#);
        let mut sweep = Sweep::new(axes).unwrap();
        for line in [
            r#"{"index":1,"value":{"x":2,"y":5}}"#,
            r#"{"index":2,"value":{"y":-1}}"#,
            r#"{"index":3,"value":{"y":"9"}}"#,
            r#"{"index":4,"value":1}"#,
        ] {
            sweep.add(from_str(line).unwrap());
        }
        let [series] = &sweep.series[..] else {
            panic!("{sweep:?}")
        };
        assert_eq!(
            sweep.extremes(series),
            "Greatest at s = a,b, x = 2: y = 5. Least at s = 7, x = 1: y = -1."
        );
        assert_eq!(sweep.describe(series, 1), "s = 7, x = 2: no value");
    }

    #[test]
    fn part_of_a_grid_names_only_the_extreme_that_it_was_ranked_by() {
        let mut sweep = Sweep::new(axes(r#"[{"x":1},{"x":2},{"x":3}]"#)).unwrap();
        sweep.add(from_str(r#"{"index":0,"value":{"y":5,"z":1}}"#).unwrap());
        sweep.add(from_str(r#"{"index":1,"value":{"y":6,"z":2}}"#).unwrap());
        let neither = "The chart has 2 of the grid's 3 values.";
        for (coverage, expected) in [
            (Coverage::Top("y".into()), "Greatest at x = 2: y = 6."),
            (Coverage::Bottom("y".into()), "Least at x = 1: y = 5."),
            (Coverage::Top("z".into()), neither),
            (Coverage::Part, neither),
        ] {
            sweep.coverage = coverage;
            assert_eq!(sweep.extremes(&sweep.series[0]), expected);
        }
    }

    #[test]
    fn single_item_and_three_parameters_have_no_chart() {
        assert!(Sweep::new(axes(r#"[{"a":1}]"#)).is_none());
        assert!(Sweep::new(axes(r#"[{"a":1,"b":1,"c":1},{"a":2,"b":2,"c":2}]"#)).is_none());
    }
}

//! The wording of doubts about a column. Each names a line, and the options that settle it.

use http_api::{ColumnType, Doubt};

use super::classify::{classify, is_mark_word, may_be_missing};
use super::row::Row;
use crate::error::excerpt;

/// The most doubts that a dataset stores by column. One more stands for all others.
const MAX_DOUBTS: usize = 100;

/// A cell that a message quotes.
#[derive(Debug, Clone)]
pub(super) struct Example {
    pub(super) line: u64,
    pub(super) text: String,
}

impl Example {
    pub(super) fn new(line: u64, text: &[u8]) -> Self {
        Self {
            line,
            text: excerpt(text),
        }
    }
}

/// The reason why a column may not have the values that its user expects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Cause {
    /// Text among cells of another type, which `types` would read if `fits`.
    OddCell {
        kind: ColumnType,
        fits: bool,
    },
    /// `1,234`, which is either of two numbers.
    UnclearMark,
    /// `2,2`, which is a number or a pair.
    CommaOrList,
    /// `612 345 678` or `12E4`.
    Code,
    /// `$5` or `12 kg`.
    Unit,
    Rounded,
    UnclearDate,
    StoredAsText(ColumnType),
    Formula,
}

/// The row directly below the header, which may have the columns' units.
#[derive(Debug, Clone, Copy)]
pub(super) struct FirstRow {
    line: u64,
    filled: usize,
    is_text: bool,
}

impl FirstRow {
    pub(super) fn of(row: &Row<'_>) -> Self {
        let filled = || row.cells.iter().filter(|cell| cell.from < cell.to);
        Self {
            line: row.line,
            filled: filled().count(),
            is_text: filled().all(|cell| classify(row.text_of(cell), cell.kind).readings == 0),
        }
    }
}

/// Words the doubts about `columns`. `start` has the header's line and the row below it.
pub(super) fn of_columns<'c>(
    columns: impl Iterator<Item = (&'c String, &'c (Example, Cause))>,
    start: Option<(u64, FirstRow)>,
) -> Vec<Doubt> {
    let start = start.filter(|(_, row)| row.is_text);
    let doubtful = columns.map(|(name, (cell, cause))| {
        let may_be_unit = matches!(cause, Cause::OddCell { fits: false, .. })
            && cell
                .text
                .contains(|it: char| it.is_alphabetic() || "%$€£°".contains(it));
        let start = start.filter(|(_, row)| may_be_unit && row.line == cell.line);
        (name, cell, *cause, start.map(|(header, _)| header))
    });
    let doubtful = Vec::from_iter(doubtful);
    let has_units = start.is_some_and(|(_, row)| {
        let odd = doubtful.iter().filter(|(_, cell, cause, _)| {
            cell.line == row.line && matches!(cause, Cause::OddCell { .. })
        });
        odd.count() >= row.filled.min(2)
    });
    let word = |(name, cell, cause, header): (&String, &Example, _, _)| match header {
        Some(header) if has_units && !is_mark_word(cell.text.as_bytes()) => {
            about_units(name, cell, header)
        }
        _ => about(name, cell, cause, header),
    };
    let mut doubts = Vec::from_iter(doubtful.into_iter().map(word));
    // One message is enough for the row of units.
    doubts.sort_by_key(|it| it.column.is_some());
    doubts.dedup_by(|one, other| one.column.is_none() && other.column.is_none());
    doubts
}

/// Words a doubt. `header` is the header's line if the cell's row could be a row of units below it.
fn about(column: &str, cell: &Example, cause: Cause, header: Option<u64>) -> Doubt {
    let Example { line, text } = cell;
    let set = |kind: &str| format!("types={column}:{kind}");
    let or_text = format!("or {} if the column is text", set("text"));
    let (problem, advice) = match cause {
        Cause::OddCell { kind, fits } => {
            // A cell such as `(3.5)` or `<1` has a value, unlike `#DIV/0!`.
            let has_value = text.contains(|it: char| it.is_numeric()) && !text.starts_with('#');
            let mut advice = match fits {
                true if may_be_missing(text.as_bytes()) => {
                    format!("set {} to read such cells as null", set(&kind.to_string()))
                }
                true => format!("set {} to read such cells too", set(&kind.to_string())),
                false if has_value => "correct it".into(),
                false => format!("correct it, set missing={text} if that marks a missing value"),
            };
            if let Some(header) = header {
                advice += &format!(", header={header}-{line} if the row has units");
            }
            (
                format!("whose other cells are {kind}s"),
                format!("{advice}, {or_text}"),
            )
        }
        Cause::UnclearMark => (
            "whose mark may be a decimal mark or separate thousands".into(),
            format!(
                "set {} if the decimal mark is a point, {} if it is a comma, {or_text}",
                set("number"),
                set("decimal-comma")
            ),
        ),
        Cause::CommaOrList => (
            "which may be one number or several values".into(),
            format!("set {} to read decimal commas, {or_text}", set("number")),
        ),
        Cause::Code => (
            "which may be a number or a code".into(),
            format!("set {} for numbers, {or_text}", set("number")),
        ),
        Cause::Unit => (
            "which is a number with a unit".into(),
            format!(
                "set {} to drop the unit, {} if the decimal mark is a comma, {or_text}",
                set("number"),
                set("decimal-comma")
            ),
        ),
        Cause::Rounded => (
            "which has more digits than a number keeps".into(),
            format!("set {} to accept rounding, {or_text}", set("number")),
        ),
        Cause::UnclearDate => (
            "which may begin with the day or with the month".into(),
            format!(
                "set {}, {}, {or_text}",
                set("day-first"),
                set("month-first")
            ),
        ),
        Cause::StoredAsText(kind) => (
            format!("which looks like a {kind} but is stored as text"),
            format!("set {} to convert it, {or_text}", set(&kind.to_string())),
        ),
        Cause::Formula => {
            let message = format!(
                "Line {line} has a formula without a saved value in column '{column}'; open and save the workbook in a \
                 spreadsheet program, or set missing={text} if that cell may be null"
            );
            return in_column(column, message);
        }
    };
    let message = format!("Line {line} has '{text}' in column '{column}', {problem}; {advice}");
    in_column(column, message)
}

/// A row of units is an item too many, so it concerns every program.
fn about_units(column: &str, cell: &Example, header: u64) -> Doubt {
    let Example { line, text } = cell;
    Doubt {
        column: None,
        message: format!(
            "Line {line} seems to be a row of units, such as '{text}' in column '{column}'; set header={header}-{line} \
             to leave it out, missing={text} if that marks a missing value, or types={column}:text if the column is text"
        ),
    }
}

/// The start of the doubt about lines that `totals` names in vain. Among several files, they may be meant for another.
pub const UNLABELLED_TOTALS: &str = "The list of totals names what has no label of totals";

pub(super) fn about_unlabelled(lines: &str) -> Doubt {
    Doubt {
        column: None,
        message: format!(
            "{UNLABELLED_TOTALS}, and would stay an item: {lines}; correct the list, or delete such rows from the file"
        ),
    }
}

pub(super) fn about_merged(column: &str, line: u64) -> Doubt {
    let message = format!(
        "Line {line} has a merged cell in column '{column}'; set merged=fill to repeat its value in each cell, or \
         merged=empty to have it only in the first"
    );
    in_column(column, message)
}

pub(super) fn about_hidden(column: &str) -> Doubt {
    let message = format!(
        "The column '{column}' is hidden, and was left out because volunteers could read it; set types={column}:skip \
         to confirm that, or send it with its type, as in types={column}:text"
    );
    in_column(column, message)
}

fn in_column(column: &str, message: String) -> Doubt {
    Doubt {
        column: Some(column.to_owned()),
        message,
    }
}

/// Bounds the list. The last doubt that remains stands for those that are dropped, so it concerns every program.
pub(crate) fn limit(doubts: &mut Vec<Doubt>) {
    if doubts.len() > MAX_DOUBTS + 1 {
        doubts.truncate(MAX_DOUBTS + 1);
        doubts[MAX_DOUBTS].column = None;
    }
}

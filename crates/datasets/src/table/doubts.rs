//! The wording of doubts about a column. Each names a line, and the options that settle it.

use http_api::{ColumnType, Doubt, DoubtKind, OptionStyle};

use super::classify::{classify, may_be_missing};
use super::header::Layout;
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
        /// Whether the column has the same text again, as it would have a mark but no unit.
        recurs: bool,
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
    style: OptionStyle,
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
    let word = |(name, cell, cause, header): (&String, &Example, _, Option<u64>)| {
        let Some(header) = header else {
            return Doubt::new(Some(name), about(name, cell, cause, None, style));
        };
        let header = format!("{header}-{}", cell.line);
        // A row of units is an item too many, so it concerns every program.
        let is_unit = has_units && matches!(cause, Cause::OddCell { recurs: false, .. });
        let message = |header| match is_unit {
            true => about_units(name, cell, header, style),
            false => about(name, cell, cause, header, style),
        };
        Doubt {
            column: (!is_unit).then(|| name.clone()),
            message: message(Some(&header)),
            kind: Some(DoubtKind::Units {
                other_message: message(None),
                header: header.clone(),
            }),
        }
    };
    let mut doubts = Vec::from_iter(doubtful.into_iter().map(word));
    // One message is enough for the row of units.
    doubts.sort_by_key(|it| it.column.is_some());
    doubts.dedup_by(|one, other| one.column.is_none() && other.column.is_none());
    doubts
}

/// Words a doubt. `header` is the option's value that leaves out the cell's row, if that could have units.
fn about(
    column: &str,
    cell: &Example,
    cause: Cause,
    header: Option<&str>,
    style: OptionStyle,
) -> String {
    let Example { line, text } = cell;
    let set = |kind: &str| style.column_type(column, kind);
    let missing = style.option("missing", text);
    let or_text = format!("or {} if the column is text", set("text"));
    let (problem, advice) = match cause {
        Cause::OddCell { kind, fits, .. } => {
            // A cell such as `(3.5)` or `<1` has a value, unlike `#DIV/0!`.
            let has_value = text.contains(|it: char| it.is_numeric()) && !text.starts_with('#');
            let mut advice = match fits {
                true if may_be_missing(text.as_bytes()) => {
                    format!("set {} to read such cells as null", set(&kind.to_string()))
                }
                true => format!("set {} to read such cells too", set(&kind.to_string())),
                false if has_value => "correct it".into(),
                false => format!("correct it, set {missing} if that marks a missing value"),
            };
            if let Some(header) = header {
                advice += &format!(", {} if the row has units", style.option("header", header));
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
            return format!(
                "Line {line} has a formula without a saved value in column '{column}'; open and save the workbook in a \
                 spreadsheet program, or set {missing} if that cell may be null"
            );
        }
    };
    format!("Line {line} has '{text}' in column '{column}', {problem}; {advice}")
}

fn about_units(column: &str, cell: &Example, header: Option<&str>, style: OptionStyle) -> String {
    let Example { line, text } = cell;
    let first_choice = match header {
        Some(header) => format!("set {} to leave it out,", style.option("header", header)),
        None => "delete that line, set".into(),
    };
    format!(
        "Line {line} seems to be a row of units, such as '{text}' in column '{column}'; {first_choice} {} if that marks \
         a missing value, or {} if the column is text",
        style.option("missing", text),
        style.column_type(column, "text")
    )
}

pub(super) fn about_lost_item(line: u64, layout: &Layout, style: OptionStyle) -> Doubt {
    let first = layout.header_line.unwrap_or(1);
    let message = format!(
        "Line {line} has values, so an item would be lost with the header's lines; set {} if the items begin there, or \
         {} if none of those lines is an item",
        match line - 1 {
            above if above > first => style.option("header", format!("{first}-{above}")),
            _ => style.option("header", first),
        },
        style.option("header", format!("{first}-{}:skip", layout.last_line))
    );
    Doubt::new(None, message)
}

pub(super) fn about_unlabelled(lines: &str) -> Doubt {
    Doubt {
        column: None,
        message: format!(
            "The list of totals names what has no label of totals, and would stay an item: {lines}; correct the list, \
             or delete such rows from the file"
        ),
        kind: Some(DoubtKind::UnlabelledTotals),
    }
}

pub(super) fn about_merged(column: &str, line: u64, style: OptionStyle) -> Doubt {
    let [fill, empty] = ["fill", "empty"].map(|it| style.option("merged", it));
    let message = format!(
        "Line {line} has a merged cell in column '{column}'; set {fill} to repeat its value in each cell, or {empty} \
         to have it only in the first"
    );
    Doubt::new(Some(column), message)
}

/// `kind` is the type of the column's cells, unless that is in doubt too.
pub(super) fn about_hidden(column: &str, kind: Option<ColumnType>, style: OptionStyle) -> Doubt {
    let [skip, number, text] = ["skip", "number", "text"].map(|it| style.column_type(column, it));
    let send = match kind {
        Some(kind) => style.column_type(column, kind),
        None => format!("its type, such as {number} or {text},"),
    };
    let message = format!(
        "The column '{column}' is hidden, so it was left out; set {skip} to confirm that, or {send} to send it to \
         volunteers"
    );
    Doubt::new(Some(column), message)
}

/// Hidden rows may be private, or data that a filter has left out, so they concern every program.
pub(super) fn about_hidden_rows(lines: &str, style: OptionStyle) -> Doubt {
    let [skip, keep] = ["skip", "keep"].map(|it| style.option("filtered", it));
    let message = format!(
        "The sheet hides {lines}; set {skip} to leave hidden rows out, or {keep} to send them to volunteers"
    );
    Doubt::new(None, message)
}

/// Bounds the list. The last doubt that remains stands for those that are dropped, so it concerns every program.
pub(crate) fn limit(doubts: &mut Vec<Doubt>) {
    if doubts.len() > MAX_DOUBTS + 1 {
        doubts.truncate(MAX_DOUBTS + 1);
        doubts[MAX_DOUBTS].column = None;
    }
}

//! A last row with the totals of the others.

use super::row::{Row, Source, Visit};
use crate::error::DatasetError;

const LABELS: [&[u8]; 9] = [
    b"total",
    b"totals",
    b"grand total",
    b"sum",
    b"summe",
    b"gesamt",
    b"somme",
    b"totale",
    b"suma",
];

/// Whether a row has a label of totals, and then a figure.
pub(super) fn is_in(row: &Row<'_>) -> bool {
    let mut cells = row.cells.iter().map(|cell| row.text_of(cell));
    let first = cells.find(|text| !text.is_empty()).unwrap_or_default();
    if !first.first().is_some_and(u8::is_ascii_alphabetic) {
        return false;
    }
    let first = first.strip_suffix(b":").unwrap_or(first);
    LABELS.iter().any(|name| first.eq_ignore_ascii_case(name))
        && cells.flatten().any(u8::is_ascii_digit)
}

/// Returns the line of the last row, if that has totals.
pub(super) fn last_line(table: &mut dyn Source) -> Result<Option<u64>, DatasetError> {
    let mut line = None;
    table.each(&mut |row| {
        line = is_in(row).then_some(row.line);
        Ok(true)
    })?;
    Ok(line)
}

/// The rows of a table before the line `end`.
pub(super) struct Before<'t> {
    pub(super) table: &'t mut dyn Source,
    pub(super) end: Option<u64>,
}

impl Source for Before<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        let end = self.end;
        self.table
            .each(&mut |row| Ok(Some(row.line) != end && visit(row)?))
    }

    fn has_short_rows(&self) -> bool {
        self.table.has_short_rows()
    }

    fn delimiter(&self) -> Option<u8> {
        self.table.delimiter()
    }
}

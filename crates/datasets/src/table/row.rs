//! Rows and cells, and the `Source` trait for tables.

use crate::error::DatasetError;

/// Where a cell lies in the text of its row.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cell {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) kind: Kind,
}

/// What is known of a cell beside its letters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// Nothing: its letters say what it is.
    Plain,
    /// As `Plain`, from quotes.
    Quoted,
    /// As `Quoted`; each of its quotes is written twice.
    Doubled,
    /// Text, whatever it looks like.
    Text,
    /// A number as JSON has it.
    Number,
    /// `true` or `false`.
    Boolean,
    /// A day or time as ISO text.
    Date,
}

impl Cell {
    pub(super) fn plain(from: usize, to: usize) -> Self {
        Self {
            from,
            to,
            kind: Kind::Plain,
        }
    }
}

/// A row that is not empty.
#[derive(Debug, Clone, Copy)]
pub(super) struct Row<'t> {
    /// Where it begins, from 1.
    pub(super) line: u64,
    pub(super) text: &'t [u8],
    pub(super) cells: &'t [Cell],
}

impl<'t> Row<'t> {
    pub(super) fn text_of(&self, cell: &Cell) -> &'t [u8] {
        &self.text[cell.from..cell.to]
    }

    pub(super) fn is_empty(&self) -> bool {
        self.cells.iter().all(|cell| cell.from == cell.to)
    }
}

/// A table that can be read several times.
pub(super) trait Source {
    /// Shows each row that is not empty, until `visit` returns false.
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError>;

    /// Whether a row leaves out the empty cells at its end, so that a short one is whole.
    fn has_short_rows(&self) -> bool;

    /// Whether a decimal comma would need quotes, so that `1.234` is less than two.
    fn has_decimal_points(&self) -> bool;
}

pub(super) type Visit<'v> = dyn FnMut(&Row<'_>) -> Result<bool, DatasetError> + 'v;

//! Rows and cells, and the `Source` trait for tables.

use crate::error::DatasetError;

/// A cell, as a byte range in its row's text.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Cell {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) kind: Kind,
}

/// Type information that the file format gives about a cell.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// No information: the type is inferred from the text.
    Plain,
    /// Like `Plain`, but the cell was quoted.
    Quoted,
    /// A quoted cell that contains doubled quotes; always text.
    Doubled,
    /// Text, whatever it looks like.
    Text,
    /// A number in JSON syntax.
    Number,
    /// `true` or `false`.
    Boolean,
    /// An ISO 8601 date or date-time.
    Date,
    /// A formula whose value the workbook lacks.
    Formula,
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

/// The empty rows that a [`Source`] has passed over between two rows.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Gap {
    /// Lines that have only delimiters.
    pub(super) delimited: u64,
    /// Blank lines, and a sheet's empty rows. They are rows only in a table of one column.
    pub(super) blank: u64,
}

/// A row that has a value, or that was written as an empty row on purpose.
#[derive(Debug, Clone, Copy)]
pub(super) struct Row<'t> {
    /// The line on which the row starts, from 1.
    pub(super) line: u64,
    pub(super) text: &'t [u8],
    pub(super) cells: &'t [Cell],
    /// The empty rows directly above this one.
    pub(super) gap: Gap,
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
    /// Calls `visit` for each row, until it returns false.
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError>;

    /// Whether rows omit trailing empty cells, so that a short row is valid.
    fn has_short_rows(&self) -> bool;

    /// The delimiter of a text table, which hints at its decimal mark.
    fn delimiter(&self) -> Option<u8>;
}

pub(super) type Visit<'v> = dyn FnMut(&Row<'_>) -> Result<bool, DatasetError> + 'v;

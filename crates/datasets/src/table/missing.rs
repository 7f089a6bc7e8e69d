//! The `missing` option: a file's own mark for missing values.

use super::row::{Cell, Row, Source, Visit};
use crate::error::DatasetError;

/// A table in which the cells that have the mark are empty.
pub(super) struct Blanked<'t> {
    table: &'t mut dyn Source,
    mark: &'t str,
    /// The mark's value if it is a number, so that `-999` also stands for `-999.0`.
    number: Option<f64>,
    pub(super) has_found_mark: bool,
}

impl<'t> Blanked<'t> {
    pub(super) fn new(table: &'t mut dyn Source, mark: &'t str) -> Self {
        Self {
            table,
            mark,
            number: mark.parse().ok(),
            has_found_mark: false,
        }
    }
}

impl Source for Blanked<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        let mut cells = Vec::new();
        self.table.each(&mut |row| {
            cells.clear();
            for cell in row.cells {
                let text = row.text_of(cell).trim_ascii();
                let is_mark = text == self.mark.as_bytes()
                    || (self.number.is_some() && number(text) == self.number);
                self.has_found_mark |= is_mark;
                cells.push(if is_mark {
                    Cell::plain(cell.from, cell.from)
                } else {
                    *cell
                });
            }
            visit(&Row {
                cells: &cells,
                ..*row
            })
        })
    }

    fn has_short_rows(&self) -> bool {
        self.table.has_short_rows()
    }

    fn delimiter(&self) -> Option<u8> {
        self.table.delimiter()
    }
}

fn number(text: &[u8]) -> Option<f64> {
    std::str::from_utf8(text).ok()?.parse().ok()
}

//! The `missing` option: a file's own marks for missing values.

use super::row::{Cell, Row, Source, Visit};
use crate::error::DatasetError;

/// A table in which the cells that have one of the marks are empty.
pub(super) struct Blanked<'t> {
    table: &'t mut dyn Source,
    marks: Vec<Mark<'t>>,
}

struct Mark<'t> {
    text: &'t str,
    /// The mark's value if it is a number, so that `-999` also stands for `-999.0`.
    number: Option<f64>,
    is_found: bool,
}

impl<'t> Blanked<'t> {
    pub(super) fn new(table: &'t mut dyn Source, marks: &'t [String]) -> Self {
        let mark = |text: &'t String| Mark {
            text,
            number: text.parse().ok(),
            is_found: false,
        };
        let marks = marks.iter().map(mark).collect();
        Self { table, marks }
    }

    /// Returns the marks that no cell has had.
    pub(super) fn unused_marks(&self) -> impl Iterator<Item = &str> {
        let unused = self.marks.iter().filter(|mark| !mark.is_found);
        unused.map(|mark| mark.text)
    }
}

impl Source for Blanked<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        let mut cells = Vec::new();
        self.table.each(&mut |row| {
            cells.clear();
            for cell in row.cells {
                let text = row.text_of(cell).trim_ascii();
                let mut is_mark = false;
                for mark in &mut self.marks {
                    if text == mark.text.as_bytes()
                        || (mark.number.is_some() && number(text) == mark.number)
                    {
                        (is_mark, mark.is_found) = (true, true);
                    }
                }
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

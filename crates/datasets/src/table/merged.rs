//! Merged cells of a workbook. Only the first of them has a value, which may be a label for all or an amount to count once.

use std::collections::BTreeMap;
use std::rc::Rc;

use calamine::Dimensions;

use super::row::{Cell, Kind, Row, Source, Visit};
use crate::error::DatasetError;

/// A table that notices the cells which a merged one covers, and may fill them.
pub(super) struct Merged<'t> {
    pub(super) table: &'t mut dyn Source,
    /// The merged ranges below the header, in the order of their first cells. They count rows from 0.
    pub(super) ranges: &'t [Dimensions],
    pub(super) width: usize,
    pub(super) fills: bool,
    /// Size limit of one row.
    pub(super) max_bytes: usize,
    /// The first line with a covered cell, for each column that has one.
    pub(super) covered: BTreeMap<usize, u64>,
}

/// A merged cell that reaches into a column.
#[derive(Clone)]
struct Cover {
    last_line: u64,
    text: Rc<[u8]>,
    kind: Kind,
}

impl Source for Merged<'_> {
    fn each(&mut self, visit: &mut Visit<'_>) -> Result<(), DatasetError> {
        if self.ranges.is_empty() {
            return self.table.each(visit);
        }
        let line_of = |row: u32| u64::from(row) + 1;
        let mut ranges = self.ranges.iter().peekable();
        let mut covers: Vec<Option<Cover>> = vec![None; self.width];
        let (mut text, mut cells) = (Vec::new(), Vec::new());
        self.table.each(&mut |row| {
            // Ranges overlap only in a malformed file, which must not cost more than one pass over the row.
            let mut free = 0;
            while let Some(range) = ranges.next_if(|it| line_of(it.start.0) <= row.line) {
                let (first, last) = (range.start.1 as usize, range.end.1 as usize);
                let anchor = row.cells.get(first).filter(|cell| cell.from < cell.to);
                if let Some(anchor) = anchor
                    && line_of(range.start.0) == row.line
                    && (free..=last).contains(&first)
                    && first < covers.len()
                {
                    free = covers.len().min(last + 1);
                    covers[first..free].fill(Some(Cover {
                        last_line: line_of(range.end.0),
                        text: row.text_of(anchor).into(),
                        kind: anchor.kind,
                    }));
                }
            }
            row.text.clone_into(&mut text);
            row.cells.clone_into(&mut cells);
            cells.resize(cells.len().max(self.width), Cell::plain(0, 0));
            for (column, (cell, cover)) in cells.iter_mut().zip(&covers).enumerate() {
                let cover = cover.as_ref().filter(|it| row.line <= it.last_line);
                let Some(cover) = cover.filter(|_| cell.from == cell.to) else {
                    continue;
                };
                self.covered.entry(column).or_insert(row.line);
                if self.fills {
                    (cell.from, cell.kind) = (text.len(), cover.kind);
                    text.extend_from_slice(&cover.text);
                    cell.to = text.len();
                }
                if text.len() > self.max_bytes {
                    let (line, max) = (row.line, self.max_bytes);
                    return Err(DatasetError::ItemTooLarge { line, max });
                }
            }
            visit(&Row {
                text: &text,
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

//! CSV output, streamed one page at a time.

use axum::body::Bytes;
use datasets::export::csv::{CsvOptions, Writer};
use store::StoreError;

use super::Table;

/// The state of one CSV download.
pub(in super::super) struct Reader {
    table: Table,
    writer: Writer,
    is_begun: bool,
}

impl Reader {
    pub(in super::super) const fn new(table: Table, options: CsvOptions) -> Self {
        Self {
            table,
            writer: Writer::new(options),
            is_begun: false,
        }
    }

    /// Returns the next chunk of CSV, or `None` after the last.
    pub(in super::super) async fn piece(mut self) -> Result<Option<(Bytes, Self)>, StoreError> {
        let page = self.table.next().await?;
        let mut text = match std::mem::replace(&mut self.is_begun, true) {
            false => self.writer.start(&self.table.columns),
            true if page.is_none() => return Ok(None),
            true => String::new(),
        };
        for cells in page.iter().flat_map(|page| self.table.cells(page)) {
            self.writer.row(&cells, &mut text);
        }
        Ok(Some((text.into(), self)))
    }
}

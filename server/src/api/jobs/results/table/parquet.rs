//! Parquet output, streamed one row group at a time.

use axum::body::Bytes;
use datasets::export::parquet::{self, ColumnTypes};

use super::{Page, Table, blocking};
use crate::http::problem::ApiError;

pub(in super::super) struct Writer {
    table: Table,
    file: parquet::Writer,
    is_finished: bool,
}

impl Writer {
    /// Reads the table once to choose the column types.
    pub(in super::super) async fn new(mut table: Table) -> Result<Self, ApiError> {
        let mut types = ColumnTypes::new(table.columns.len());
        while let Some(page) = table.next().await? {
            for cells in table.cells(&page) {
                types.narrow(&cells);
            }
        }
        table.rewind();
        let file = parquet::Writer::new(&table.columns, types).map_err(internal)?;
        Ok(Self {
            table,
            file,
            is_finished: false,
        })
    }

    /// Returns the next row group, with the footer after the last one, and then `None`.
    pub(in super::super) async fn chunk(mut self) -> Result<Option<(Bytes, Self)>, ApiError> {
        while !self.is_finished {
            let page = self.table.next().await?;
            self = blocking(move || self.add(page.as_ref()).map(|()| self)).await?;
            let bytes = self.file.take_bytes();
            if !bytes.is_empty() {
                return Ok(Some((bytes.into(), self)));
            }
        }
        Ok(None)
    }

    /// Buffers a page of rows. `None` finishes the file.
    fn add(&mut self, page: Option<&Page>) -> Result<(), ApiError> {
        let Some(page) = page else {
            self.is_finished = true;
            return self.file.finish().map_err(internal);
        };
        for cells in self.table.cells(page) {
            self.file.push(&cells).map_err(internal)?;
        }
        Ok(())
    }
}

fn internal(error: impl std::fmt::Display) -> ApiError {
    tracing::error!(%error, "cannot write Parquet results");
    ApiError::Internal
}
